import t from 'tap';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { until } from '../../../support/until.ts';
import { restartsOf } from '../common/agent-deps.ts';
import { MemoryRuntime } from './memory-runtime.ts';
import { isReady, NODE, TestNode } from './support/cluster.ts';
import { memoryMounter } from './support/volumes.ts';
import { prepareCrash, sleeper } from './support/world.ts';

const SPEC = { containers: [sleeper] };

t.test('pods: a failed agent restarts alone, and adopts its containers', async (t) => {
  const runtime = new MemoryRuntime(systemClock);
  runtime.addImage('busybox:1');
  const crash = prepareCrash(runtime);
  const node = await TestNode.start({ runtime, mounter: memoryMounter });
  t.teardown(() => node.stop());
  const { actors, client, clock } = node;
  const deps = {
    actors,
    client,
    clock,
    random: seededRandom(1),
    log: silentLogger,
    nodeName: NODE,
  };
  await nodeAgent(deps, { name: 'bystander' }, () => {}).start();
  await node.run('before', SPEC);
  const before = await node.podUntil('before', 'is ready', isReady);

  crash();
  await until(() => restartsOf(deps)['kubelet'] === 1);
  await node.run('after', SPEC);
  await node.podUntil('after', 'is ready', isReady);

  t.match(restartsOf(deps), { kubelet: 1, bystander: 0 });
  t.equal(node.podActors().length, 2);
  const statusOf = (pod: typeof before) => pod?.status?.containerStatuses;
  t.strictSame(statusOf(await node.pod('before')), statusOf(before));
});
