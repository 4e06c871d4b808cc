import t from 'tap';
import { LABEL } from '../../../../../agents/node/pods/common/labels.ts';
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
    if ((await runtime.inspect(id, signal))?.labels[LABEL.container] === sleeper.name)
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

t.test('start: a pod that is deleted during the call stops its container gracefully', async (t) => {
  const runtime = new MemoryRuntime(systemClock);
  runtime.addImage('busybox:1');
  const start = runtime.start.bind(runtime);
  const [begun, deleted] = [Promise.withResolvers<string>(), Promise.withResolvers<void>()];
  runtime.start = async (id, signal) => {
    await start(id, signal);
    if ((await runtime.inspect(id, signal))?.labels[LABEL.container] !== sleeper.name) return;
    begun.resolve(id);
    await deleted.promise;
  };
  const stops = t.capture(runtime, 'stop', runtime.stop.bind(runtime));
  const node = await TestNode.start({ runtime, mounter: memoryMounter });
  t.teardown(() => node.stop());
  await node.run('web', { terminationGracePeriodSeconds: 20, containers: [sleeper] });
  const id = await begun.promise;
  await node.client.delete('Pod', { namespace: 'default', name: 'web' });
  // The agent sees changes in order. So once a later pod runs, it has seen the deletion.
  await node.run('later', { containers: [{ ...sleeper, name: 'other' }] });
  await node.podUntil('later', 'is ready', isReady);
  deleted.resolve();
  await node.podUntil('web', 'is gone', (pod) => pod === undefined);
  t.ok(stops().some(({ args }) => args[0] === id && args[1] > 0));
});

t.test('start: a pod that is deleted during the start of its sandbox waits for it', async (t) => {
  const runtime = new MemoryRuntime(systemClock);
  runtime.addImage('busybox:1');
  const runSandbox = runtime.runSandbox.bind(runtime);
  const [begun, released] = [Promise.withResolvers<AbortSignal>(), Promise.withResolvers<void>()];
  runtime.runSandbox = async (request, signal) => {
    if (request.pod.name === 'web') {
      begun.resolve(signal);
      await released.promise;
    }
    return runSandbox(request, signal);
  };
  const node = await TestNode.start({ runtime, mounter: memoryMounter });
  t.teardown(() => node.stop());
  await node.run('web', { containers: [sleeper] });
  const signal = await begun.promise;
  await node.client.delete('Pod', { namespace: 'default', name: 'web' });
  await node.run('later', { containers: [sleeper] });
  await node.podUntil('later', 'is ready', isReady);
  t.equal(signal.aborted, false);
  t.ok(await node.pod('web'), 'the teardown has not overtaken the start');
  released.resolve();
  await node.podUntil('web', 'is gone', (pod) => pod === undefined);
  t.same(await runtime.list(`${LABEL.podName}=web`, signal), []);
});
