/** The API of three nodes: what it refuses, whom it admits, its extensions and its clients. */

import t from 'tap';
import { admissionSuite } from './api/admission.ts';
import { badInputSuite } from './api/bad-input.ts';
import { clientLibrarySuite } from './api/client-library.ts';
import { customResourcesSuite } from './api/custom-resources.ts';
import { discoverySuite } from './api/discovery.ts';
import { permissionsSuite } from './api/permissions.ts';
import { runSuites, type Suites } from './support/suites.ts';

const SUITES: Suites = {
  // First: it allows no error in the logs.
  'bad-input': badInputSuite,
  discovery: discoverySuite,
  permissions: permissionsSuite,
  'custom-resources': customResourcesSuite,
  'client-library': clientLibrarySuite,
  // Last: it leaves webhooks.
  admission: admissionSuite,
};

await runSuites(t, { name: 'api' }, SUITES);
