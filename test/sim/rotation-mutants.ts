/** Mutants of `skein rotate`; see mutants.ts. */

import type { Mutant } from './mutants.ts';

const mutant = (
  name: string,
  [file, find, replace]: readonly [string, string, string],
): Mutant => ({
  name,
  edits: [{ file: `src/${file}`, find, replace }],
});

const lostEnvelope = mutant('a new data key loses the envelope', [
  'rotation/secrets-at-rest.ts',
  '{ ...record, ...(current?.envelope && { envelope: current.envelope }) }',
  'record',
]);

export const rotationMutants: readonly Mutant[] = [
  mutant('a rotation overlooks a node that joins', [
    'rotation/begin.ts',
    'ROTATION_KEY, NEWEST_JOIN_KEY]',
    'ROTATION_KEY]',
  ]),
  mutant('a rotation overlooks a node that is removed', [
    'rotation/begin.ts',
    "...members.map(({ peer }) => ({ key: memberKey(peer), is: 'present' }) as const),",
    '',
  ]),
  lostEnvelope,
  { ...lostEnvelope, name: `${lostEnvelope.name}, by its consequences`, skip: ['rotation'] },
  mutant('an old log brings an earlier phase back', [
    'encryption/key-set.ts',
    '!isBefore(rotation, stage)',
    'rotation.phase === stage.phase',
  ]),
  mutant('an unreachable node counts as confirmed', [
    'rotation/decide.ts',
    "answers.get(node) !== 'confirmed'",
    "answers.get(node) === 'working'",
  ]),
  mutant('an offline member stops a rotation', [
    'rotation/decide.ts',
    "pending.some((node) => answers.get(node) === 'working')",
    'pending.length > 0',
  ]),
  mutant('a step of a rotation overwrites a later record', [
    'rotation/key-rotation.ts',
    'store.transact({ checks, operations }',
    'store.transact({ checks: [], operations }',
  ]),
];
