/** Mutants of joins by role, promotion and removal; see mutants.ts. */

import type { Mutant } from './mutants.ts';
import { switches, switchOff } from './switches.ts';

const mutant = (
  name: string,
  [file, find, replace]: readonly [string, string, string],
): Mutant => ({ name, edits: [{ file: `src/membership/${file}`, find, replace }] });

/** No faults and slow commits, so that many commands succeed, and overlap. */
const amidRaces = (of: Mutant): Mutant => ({
  ...of,
  adjust: (drawn) => ({
    ...switchOff(Object.keys(switches))(drawn),
    founders: 1,
    foundedAlone: false,
    membersMax: 1,
    faultyMs: 20_000,
    disk: { ...drawn.disk, floorMs: 10, meanMs: 10 },
    clients: {
      ...drawn.clients,
      count: 1,
      thinkMeanMs: 200,
      watchers: 0,
      floodEveryMs: Infinity,
      singletonMs: Infinity,
    },
  }),
});

export const roleMutants: readonly Mutant[] = [
  mutant('an untrusted worker is promoted', [
    'node-roles.ts',
    'trusted !== true',
    'trusted === undefined',
  ]),
  mutant('a rotation overlooks a promotion', ['node-roles.ts', ', recordJoin(record.peer)]', ']']),
  mutant("a promotion keeps the worker's record", [
    'node-roles.ts',
    "{ op: 'delete', key } as const, ",
    '',
  ]),
  mutant('two joins take the last place of a replica', [
    'joining/accept-join.ts',
    'checks.push(checkUnchanged(NEWEST_JOIN_KEY, store.get(NEWEST_JOIN_KEY)));',
    '',
  ]),
  mutant("a worker takes a joining replica's name", [
    'workers.ts',
    'checkUnchanged(nameKey, store.get(nameKey)),',
    '',
  ]),
  mutant("a replica takes a joining worker's name", [
    'members.ts',
    'checkUnchanged(workerKey(record.node), store.get(workerKey(record.node))),',
    '',
  ]),
  amidRaces(
    mutant('a removed worker announces its addresses', [
      'workers.ts',
      "if (mustExist && existing === undefined) return { kind: 'absent' };",
      '',
    ]),
  ),
  mutant('a removal overlooks a promotion', [
    'removal.ts',
    'wasWorker || !memberOfPeer(store, peer)',
    'true',
  ]),
];
