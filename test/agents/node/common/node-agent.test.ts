import t, { type Test } from 'tap';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { sleep } from '../../../../src/lib/async.ts';
import { invariant } from '../../../../src/lib/invariant.ts';
import { TestCluster } from '../../cluster/support.ts';
import { agentDeps, restartsOf } from './agent-deps.ts';

const NEVER = new AbortController().signal;

async function setUp(t: Test) {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  return { cluster, deps: agentDeps(t, cluster, 'n1') };
}

t.test('node agent: an error is retried, and a violated invariant restarts it alone', async (t) => {
  const { cluster, deps } = await setUp(t);
  const story: string[] = [];
  const outcomes = ['error', 'bug', 'done'];
  let starts = 0;
  const agent = nodeAgent(deps, { name: 'fragile' }, (context) => {
    const start = ++starts;
    context.defer(() => story.push(`cleanup ${start}`));
    const reconciler = context.reconcile({
      name: 'fragile',
      watches: [],
      async reconcile() {
        const outcome = outcomes.shift();
        story.push(`${outcome} ${start}`);
        if (outcome === 'error') throw new Error('refused');
        invariant(outcome !== 'bug', 'a bug');
        return { kind: 'done' };
      },
    });
    reconciler.add('all');
  });
  await Promise.all([agent.start(), nodeAgent(deps, { name: 'bystander' }, () => {}).start()]);
  await cluster.pass(5000);
  t.strictSame(story, ['error 1', 'bug 1', 'cleanup 1', 'done 2']);
  t.strictSame(restartsOf(deps), { fragile: 1, bystander: 0 });
});

t.test('node agent: callers wait for the next start, which waits for the old work', async (t) => {
  const { cluster, deps } = await setUp(t);
  const crash = Promise.withResolvers<void>();
  let starts = 0;
  const agent = nodeAgent(deps, { name: 'slow' }, (context) => {
    if (++starts === 1) {
      context.background(crash.promise);
      context.background(sleep(3000, deps.clock));
    }
    return starts;
  });
  await agent.start();
  t.equal(agent.current, 1);
  crash.reject(new Error('broken'));
  await cluster.pass(2000);
  t.strictSame([agent.current, starts], [undefined, 1]);
  t.equal(agent.failure, 'the slow agent has failed and is restarted: broken');
  const next = agent.whenRunning(NEVER);
  await cluster.pass(2000);
  t.strictSame([await next, agent.failure], [2, undefined]);
  await agent.stop();
  t.strictSame([agent.current, restartsOf(deps)], [undefined, {}]);
});

t.test('node agent: a failed first start is reported, and cleaned up', async (t) => {
  const { deps } = await setUp(t);
  const cleaned: number[] = [];
  const agent = nodeAgent(deps, { name: 'unfit' }, (context) => {
    for (const step of [1, 2]) context.defer(() => cleaned.push(step));
    throw new Error('no such device');
  });
  await t.rejects(agent.start(), { message: 'no such device' });
  await agent.stop();
  t.strictSame(cleaned, [2, 1]);
});

t.test('node agent: its client has the permissions of its account', async (t) => {
  const { deps } = await setUp(t);
  const agent = nodeAgent(deps, { name: 'greedy', account: 'nobody' }, ({ client }) => client);
  await agent.start();
  const client = await agent.whenRunning(NEVER);
  await t.rejects(client.create('Namespace', { metadata: { name: 'mine' } }), /kube-system:nobody/);
});
