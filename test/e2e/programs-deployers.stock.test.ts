/** Argo CD and OpenTofu deploy applications, while a leader is killed. */

import t from 'tap';
import { argoCdSuite } from './programs/argo-cd.ts';
import { openTofuSuite } from './programs/opentofu.ts';
import { runSuites } from './support/suites.ts';

await runSuites(t, { name: 'deployers' }, { opentofu: openTofuSuite, 'argo-cd': argoCdSuite });
