import { spawn } from 'node:child_process';
import { once } from 'node:events';
import t from 'tap';
import { LABEL, TYPE_SANDBOX } from '../../../../agents/node/pods/common/labels.ts';
import {
  type RunningPodsComponents,
  runningPodsOf,
} from '../../../../agents/node/pods/running-pods.ts';
import { systemClock as clock } from '../../../../src/lib/clock.ts';

t.test('running pods: the id of a process that has ended is not handed out', async (t) => {
  const child = spawn('cat');
  t.teardown(() => void child.kill());
  const pod = { namespace: 'shop', name: 'web', uid: 'u' };
  const labels = {
    [LABEL.node]: 'a',
    [LABEL.type]: TYPE_SANDBOX,
    [LABEL.podUid]: pod.uid,
    [LABEL.podNamespace]: pod.namespace,
    [LABEL.podName]: pod.name,
  };
  const sandbox = { id: 's', state: 'running', pid: child.pid, labels };
  let isDockerUp = true;
  const runtime = {
    watch: async () => {},
    list: async () => (isDockerUp ? [sandbox] : Promise.reject(new Error('Docker is down'))),
    inspect: async () => sandbox,
  };
  const client = {
    informer: () => ({ get: () => ({ metadata: pod, spec: { hostNetwork: true } }) }),
  };
  const components = { runtime, client, clock, nodeName: 'a', root: '/nonexistent' };
  const { signal } = new AbortController();
  const pods = runningPodsOf(components as unknown as RunningPodsComponents)(() => {}, signal);
  const found = [{ netnsPath: `/proc/${child.pid}/ns/net` }];
  t.match(await pods.find([pod], signal), found);
  isDockerUp = false;
  t.match(await pods.find([pod], signal), found, 'Docker is not needed while the process runs');
  child.kill();
  await once(child, 'exit');
  await t.rejects(pods.find([pod], signal), /Docker is down/);
});
