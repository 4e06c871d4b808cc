/** Mutants of the comparison of lineages; see ../mutants.ts. */

import type { Mutant } from '../mutants.ts';

const mutant = (
  name: string,
  file: string,
  [find, replace]: readonly [string, string],
): Mutant => ({
  name,
  world: 'rollback',
  edits: [{ file: `src/consensus/${file}`, find, replace }],
});

export const rollbackMutants: readonly Mutant[] = [
  mutant('the messages of another history reach the core', 'message-flow.ts', [
    'if (!forkGuard.admits(message)) return;',
    '',
  ]),
  mutant('two leaders of one term pass for one', 'lineage/lineage.ts', [
    'nonce !== otherNonce',
    'false',
  ]),
  mutant('a snapshot forgets its lineage', 'snapshot-parts.ts', ['{ ...meta, epochs }', 'meta']),
  mutant('a member stays on a diverged log', 'lineage/fork-guard.ts', ['rival.heartbeats++;', '']),
  mutant('a sole voter that went back wins', 'lineage/fork-guard.ts', [
    'report.soleVoter === id',
    'false',
  ]),
];
