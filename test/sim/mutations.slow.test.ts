/**
 * The quick part of the proof that the checkers detect faults; `scripts/sim mutations` is the
 * whole.
 */

import t from 'tap';
import { mutants } from './mutants.ts';
import { tryMutant } from './mutation-run.ts';

/**
 * Mutants of every part, each with the seed that detects it soonest. After a change of the product
 * the same seeds give other runs; then the following ones detect it.
 */
const QUICK: Readonly<Record<string, number>> = {
  'send acknowledgements before entries are durable': 1,
  'do not write votes and terms to disk': 1,
  'writes of the log are not synced': 1,
  'a retried write takes effect twice': 3,
  'a read is not confirmed by a quorum': 1,
  'a read is not confirmed by a quorum, by what clients see': 1,
  'a write is acknowledged when it is proposed': 1,
  'a request whose response was lost is reported as refused': 3,
  'the leader answers forwarded writes under the numbers of others': 5,
  'a page of entries is overtaken by later messages to the store': 1,
  'the log is compacted before its snapshot is durable': 17,
  'a snapshot lacks its configuration': 1,
  'a new leader answers reads at once': 12,
  'entries of older terms are committed by counting': 4,
  'half of the voters are a quorum': 1,
  'a corrupt middle is read as the end of the log': 1,
  'a snapshot contains unencrypted values': 3,
  'a leader relies on lease promises after TimeoutNow': 13,
  'membership changes may overlap': 5,
  'terms are not made durable': 1,
  'the fence accepts an older term': 83,
  'a transaction ignores its checks': 3,
  'a rotation overlooks a node that is removed': 1,
  'an unreachable node counts as confirmed': 1,
  'an old log brings an earlier phase back': 12,
  'an untrusted worker is promoted': 29,
  'two joins take the last place of a replica': 6,
  'a removed worker announces its addresses': 1,
  'a stalled member never campaigns': 1,
  'a stalled leader never steps down': 29,
  'a witness keeps only the positions of entries': 2,
  'a witness keeps only the tail of the log': 3,
  'a witness never campaigns': 3,
  'a witness does not hand over': 2,
  'a resting witness counts in the commit': 1,
  'a witness is sent snapshots in plaintext': 1,
};
/** Enough for the rarest of them. */
const SEEDS = 60;

t.test('sim: mutants are detected', async (t) => {
  for (const [name, from] of Object.entries(QUICK)) {
    const mutant = mutants.find((candidate) => candidate.name === name);
    if (mutant === undefined) {
      t.fail(`there is no fault ${name}`);
      continue;
    }
    const { caught } = await tryMutant(mutant, { from, seeds: SEEDS });
    t.ok(caught !== undefined, `${name}: ${caught?.checker} at seed ${caught?.seed}`);
  }
});

t.test('sim: an edit that does not match the source is refused, not skipped', async (t) => {
  const edits = [{ file: 'raft/quorum.ts', find: 'there is no such text', replace: '' }];
  await t.rejects(tryMutant({ name: 'misfit', edits }, { from: 1, seeds: 1 }), /places to change/);
});
