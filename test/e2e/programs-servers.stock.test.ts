/** Vault and Traefik do their everyday jobs in pods, while a leader is killed. */

import t from 'tap';
import { traefikSuite } from './programs/traefik.ts';
import { vaultSuite } from './programs/vault.ts';
import { runSuites } from './support/suites.ts';

await runSuites(t, { name: 'servers' }, { vault: vaultSuite, traefik: traefikSuite });
