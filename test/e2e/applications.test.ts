/** Applications on three nodes: every kind of workload, their volumes, and why they fail. */

import t from 'tap';
import { chartsSuite } from './applications/charts.ts';
import { kindsSuite } from './applications/kinds.ts';
import { manifestsSuite } from './applications/manifests.ts';
import { storageSuite } from './applications/storage.ts';
import { whySuite } from './applications/why.ts';
import { runSuites, type Suites } from './support/suites.ts';

const SUITES: Suites = {
  storage: storageSuite,
  manifests: manifestsSuite,
  kinds: kindsSuite,
  charts: chartsSuite,
  why: whySuite,
};

// The suite `storage` applies a manifest whose StorageClass names a cloud's provisioner.
await runSuites(t, { name: 'applications', flags: ['--cloud-volumes=local'] }, SUITES);
