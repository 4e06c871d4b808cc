import t from 'tap';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { MemoryRuntime } from '../memory-runtime.ts';
import { TestNode } from '../support/cluster.ts';
import { memoryMounter } from '../support/volumes.ts';
import { sleeper } from '../support/world.ts';

t.test(
  'start: a container that runs although the call has failed does not count as done',
  async (t) => {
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
    const pod = await node.podUntil('job', 'has ended', (one) =>
      ['Failed', 'Succeeded'].includes(one?.status?.phase ?? ''),
    );
    t.equal(pod?.status?.phase, 'Failed');
    t.match(pod?.status?.containerStatuses?.[0]?.state?.terminated, { exitCode: 137 });
  },
);
