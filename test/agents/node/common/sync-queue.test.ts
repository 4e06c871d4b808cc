import t, { type Test } from 'tap';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { syncQueue } from '../../../../agents/node/common/sync-queue.ts';
import { runReconciler } from '../../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../../src/client/types.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import { settle } from '../../../client/harness.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { agentDeps } from './agent-deps.ts';

/** An agent whose runs end when the test says so. */
async function start(t: Test) {
  const clock = new VirtualClock();
  const deps = agentDeps(t, { client: new FakeInformers().client, clock }, 'a');
  const runs: PromiseWithResolvers<ReconcileResult>[] = [];
  const run = () => {
    const outcome = Promise.withResolvers<ReconcileResult>();
    runs.push(outcome);
    return outcome.promise;
  };
  const agent = nodeAgent(deps, { name: 'syncer' }, (context) => ({
    ...syncQueue(context, { name: 'syncer', run }),
    crash: () => context.background(Promise.reject(new Error('on purpose'))),
  }));
  await agent.start();
  const pass = async (ms: number): Promise<void> => {
    await settle();
    clock.advance(ms);
    await settle();
  };
  await pass(0);
  const end = (result: ReconcileResult = { kind: 'done' }) => {
    runs.at(-1)?.resolve(result);
    return pass(0);
  };
  return { deps, clock, agent, runs, pass, end, sync: () => agent.ask((queue) => queue.sync()) };
}

t.test('sync queue: callers share the next run, not the one under way', async (t) => {
  const { runs, end, sync } = await start(t);
  const outcomes = Promise.all([sync(), sync()]);
  await end();
  await end({ kind: 'retry', reason: 'refused' });
  t.strictSame([await outcomes, runs.length], [[false, false], 2]);
});

t.test('sync queue: a run overlaps neither the next one nor the next start', async (t) => {
  const { agent, runs, pass, end } = await start(t);
  await pass(600_000);
  await pass(600_000);
  agent.current?.crash();
  // The supervisor's wait ends, and then its backoff.
  await pass(600_000);
  await pass(600_000);
  t.strictSame([runs.length, agent.current], [1, undefined]);
  await end();
  await pass(1000);
  t.equal(runs.length, 2);
  await end();
  await end();
});

t.test('sync queue: the next start answers a caller whose run has crashed', async (t) => {
  const { runs, pass, end, sync } = await start(t);
  const outcome = sync();
  await end();
  runs.at(-1)?.reject(new InvariantError('on purpose', {}));
  await pass(1000);
  await end();
  await end();
  t.equal(await outcome, true);
});

t.test('sync queue: nobody waits for an agent that has stopped', async (t) => {
  const { agent, end, sync } = await start(t);
  await end();
  await agent.stop();
  await t.rejects(sync(), { code: 'aborted' });
});

t.test("sync queue: a run does not wait for the leader's busy controllers", async (t) => {
  const { deps, clock, agent, runs, end } = await start(t);
  await end();
  const seen: number[] = [];
  const stop = new AbortController();
  t.teardown(() => stop.abort());
  const controller = runReconciler({
    ...deps,
    name: 'busy',
    logger: deps.log,
    signal: stop.signal,
    watches: [],
    async reconcile() {
      seen.push(runs.length);
      clock.advance(10);
      agent.current?.request();
      return { kind: 'done' };
    },
  });
  for (const key of ['a', 'b', 'c']) controller.add(key);
  await end();
  await end();
  await end();
  t.strictSame(seen.slice(0, 2), [1, 2]);
});
