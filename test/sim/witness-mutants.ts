/** Mutants of witnesses, in the core and in the driver; see mutants.ts. */

import type { Mutant } from './mutants.ts';
import type { SwarmOptions } from './world/swarm.ts';
import { themeOfSnapshots } from './world/swarm.ts';

type Change = readonly [file: string, find: string, replace: string];

/** Two replicas and a witness that has joined. */
const atSite = (drawn: SwarmOptions): SwarmOptions => ({
  ...drawn,
  witnesses: { ...drawn.witnesses, enabled: true, replicas: 2, count: 1, settled: true },
});
const mutant = (name: string, ...changes: readonly Change[]): Mutant => ({
  name,
  edits: changes.map(([file, find, replace]) => ({ file, find, replace })),
  adjust: atSite,
});
const amidSnapshots = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => themeOfSnapshots(atSite(drawn)),
});
const amidChanges = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...drawn,
    witnesses: { ...atSite(drawn).witnesses, count: 2, keepsShape: false },
    changeEveryMs: 300,
  }),
});

const BOUNDARY = 'src/consensus/witness-boundary/boundary.ts';

const staysLeader = mutant('a witness does not hand over', [
  'raft/replication.ts',
  '  maybeHandOver(core, progress);\n',
  '',
]);
const votesForAnyLog = mutant('a witness votes for a survivor that is behind', [
  'raft/election.ts',
  'const granted = free && upToDate;',
  'const granted = free && (upToDate || witnesses(core));',
]);

export const witnessMutants: readonly Mutant[] = [
  // The leader and the witness commit, the leader dies, the survivor is behind.
  mutant('a witness keeps only the positions of entries', [
    BOUNDARY,
    'if (this.#components.witnessing) return entry;',
    "if (this.#components.witnessing) return wrapped.form === 'signed' ? entry : { ...entry, data: entry.data.subarray(0, 64) };",
  ]),
  amidSnapshots(
    mutant('a witness keeps only the tail of the log', [
      'raft/replication.ts',
      'if (!progress.recentlyActive) return false;',
      'if (!progress.recentlyActive || core.confState.witnesses?.includes(core.id)) return false;',
    ]),
  ),
  mutant('a witness never campaigns', [
    'raft/election.ts',
    "if (kind === 'transfer' && witnesses(core)) return",
    'if (witnesses(core)) return',
  ]),
  votesForAnyLog,
  {
    ...votesForAnyLog,
    name: `${votesForAnyLog.name}, by its consequences`,
    skip: ['leader completeness'],
  },
  staysLeader,
  { ...staysLeader, name: `${staysLeader.name}, by its consequences`, skip: ['witness'] },
  mutant(
    'a witness takes proposals',
    [
      'raft/proposals.ts',
      "if (witnesses(core)) return { kind: 'dropped'",
      "if (witnesses(core) && false) return { kind: 'dropped'",
    ],
    [
      'raft/proposals.ts',
      'if (core.transferTarget !== undefined) {',
      'if (core.transferTarget !== undefined && !witnesses(core)) {',
    ],
  ),
  mutant('a resting witness counts in the commit', [
    'raft/replication.ts',
    'function ackOf(core: Core, node: NodeId): number {',
    `function ackOf(core: Core, node: NodeId): number {
      const peer = core.peers.get(node);
      if (peer?.witness && peer.restHeartbeats > 0) return core.log.lastIndex;`,
  ]),
  mutant('a witness confirms reads without being asked', [
    'raft/read-index.ts',
    'node === core.id ? reads.context :',
    'node === core.id || core.peers.get(node)?.witness ? reads.context :',
  ]),
  mutant('a leader hands over to a witness', [
    'raft/transfer.ts',
    "if (isWitness(core.confState, target)) return 'is a witness';",
    '',
  ]),
  amidChanges(
    mutant('witnesses may be a majority of the voters', [
      'raft/config-change.ts',
      'return areWitnessesMajority(confState, confState.voters)\n',
      'return false\n',
    ]),
  ),
  mutant('commands for a witness are signed, not encrypted', [
    'src/consensus/witness-boundary/cipher.ts',
    "kind === 'config' || isGroupCommand(data) ? 'signed' : 'encrypted'",
    "'signed'",
  ]),
  amidSnapshots(
    mutant('a witness is sent snapshots in plaintext', [
      BOUNDARY,
      'return encryptSnapshot(stored, key);',
      'return stored;',
    ]),
  ),
];
