/** Consensus does not wait for the apply in the other thread, so it learns of a failure late. */

import t from 'tap';
import { startRelayedConsensus } from '../../src/consensus/relay/relayed-consensus.ts';
import type { CommittedEntry } from '../../src/consensus/types.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { ThreadCalls } from '../../src/lib/event-loop/thread-calls.ts';
import { StoreState } from '../../src/store/state.ts';
import { connectedPorts } from '../support/connected-ports.ts';
import { relay, TestCluster } from '../support/consensus-cluster.ts';
import { until } from '../support/until.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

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

t.test('relayed consensus: after a failed apply no reader passes, and nobody leads', async (t) => {
  const onError = (error: unknown) => t.error(error);
  const [near, far] = connectedPorts();
  const [calls, beyond] = [new ThreadCalls(near, onError), new ThreadCalls(far, onError)];
  t.teardown(() => calls.end());
  const clock = new VirtualClock();
  const components = { nodeId: 'a', calls, stateMachine: new FragileState(), clock, onError };
  const consensus = await startRelayedConsensus(components, async () => {});
  consensus.onLeadership((event) => t.fail(`leadership is ${event.kind}`));
  // The other thread counts the entry as applied, and has not heard of the failure.
  beyond.serve('consensus.position', () => 1);
  beyond.serve('consensus.oldest', () => null);
  beyond.tell('machine.apply', [[1, 1, POISON]]);
  const status = { ...consensus.status(), commit: 1, applied: 1 };
  beyond.tell('consensus.status', { status, levels: { level: 1, members: [] }, writeAgeMs: 0 });
  beyond.tell('consensus.leadership', { kind: 'gained', term: 1 });
  const read = consensus.readBarrier({ deadlineMs: 1_000 });
  // This answer comes after all of the above, and after the read index.
  await consensus.oldestStored();
  t.equal(consensus.status().applied, 1);
  clock.advance(1_000);
  await t.rejects(read, { code: 'no-leader' });
});
