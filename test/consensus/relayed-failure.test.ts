/** Consensus does not wait for the apply in the other thread, so it learns of a failure late. */

import t from 'tap';
import type { CommittedEntry } from '../../src/consensus/types.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { StoreState } from '../../src/store/state.ts';
import { relay, TestCluster } from '../support/consensus-cluster.ts';
import { until } from '../support/until.ts';

relay.on = true;

const POISON = Buffer.from('poison');

class FragileState extends StoreState {
  override apply(entries: readonly CommittedEntry[]) {
    if (!entries.some(({ data }) => POISON.equals(data))) return super.apply(entries);
    throw new SkeinError('version-unsupported', 'a command of a later release');
  }
}

t.test('relayed consensus: a failed apply ends the member, and confirms nothing', async (t) => {
  const cluster = await TestCluster.of(['a'], { state: () => new FragileState() });
  t.teardown(() => cluster.stop());
  const { consensus, fatal } = await cluster.leader();
  await consensus.readBarrier();
  const failed = await consensus.propose(POISON);
  // This read is on its way before consensus has learned of the failure.
  const read = consensus.readBarrier({ deadlineMs: 300 });
  t.equal(failed.kind, 'unknown');
  await t.rejects(read);
  await until(() => fatal.length > 0, 'the end of the member');
  t.match(fatal, [{ code: 'version-unsupported', message: 'a command of a later release' }]);
});
