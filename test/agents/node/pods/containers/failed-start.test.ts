import t from 'tap';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { MemoryRuntime } from '../memory-runtime.ts';
import { isReady, TestNode } from '../support/cluster.ts';
import { memoryMounter } from '../support/volumes.ts';
import { sleeper } from '../support/world.ts';

t.test('start: a container that runs although the call has failed counts as started', async (t) => {
  const runtime = new MemoryRuntime(systemClock);
  runtime.addImage('busybox:1');
  const start = runtime.start.bind(runtime);
  runtime.start = async (id, signal) => {
    await start(id, signal);
    if (
      (await runtime.inspect(id, signal))?.labels['io.kubernetes.container.name'] === sleeper.name
    )
      throw new Error('the answer was lost');
  };
  const node = await TestNode.start({ runtime, mounter: memoryMounter });
  t.teardown(() => node.stop());
  await node.run('job', { restartPolicy: 'Never', containers: [sleeper] });
  const pod = await node.podUntil(
    'job',
    'is ready or has ended',
    (one) => isReady(one) || ['Failed', 'Succeeded'].includes(one?.status?.phase ?? ''),
  );
  t.equal(pod?.status?.phase, 'Running');
  t.equal(pod?.status?.containerStatuses?.[0]?.restartCount, 0);
});
