/** The whole pod agent on the in-memory runtime, under failures of the runtime, CNI and the API. */

import { type AddressInfo, createServer } from 'node:net';
import t from 'tap';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { LABEL } from '../../../../agents/node/pods/common/labels.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { until } from '../../../support/dockerd.ts';
import { interceptClient } from '../../../support/intercept-client.ts';
import { MemoryImages } from './memory-images.ts';
import { isReady, NODE } from './support/cluster.ts';
import { CutClient } from './support/cut-client.ts';
import { execIn, logsOf, shell } from './support/streams.ts';
import {
  containerId,
  containersOf,
  isGone,
  remove,
  restarts,
  sleeper,
  world,
} from './support/world.ts';

t.jobs = 16;
// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

t.test('node: a new extended resource becomes allocatable immediately', async (t) => {
  const { node } = await world(t);
  const shown = async () => (await node.client.get('Node', { name: NODE })).status;
  await until('the node is there', 5_000, () => shown().then(Boolean, () => false));
  // The second one arrives while no other sync is pending.
  for (const name of ['example.com/dongle', 'example.com/key']) {
    const body = { status: { capacity: { [name]: '3' } } };
    const patch = { type: 'merge', body } as const;
    await node.client.patch('Node', { name: NODE }, patch, { subresource: 'status' });
    await until(`${name} is allocatable`, 5_000, async () => {
      return (await shown())?.allocatable?.[name] === '3';
    });
    t.equal((await shown())?.capacity?.[name], '3');
  }
});

t.test('node: a sync without a change does not call the API', async (t) => {
  const { node, runtime } = await world(t);
  const own = () => node.client.informer('Node').get({ name: NODE });
  await until('the node is there', 5_000, async () => own()?.status?.images?.length === 2);
  let [syncs, reads] = [0, 0];
  const images = runtime.images.bind(runtime);
  runtime.images = (...args) => {
    syncs++;
    return images(...args);
  };
  const client = interceptClient(node.client, (method, inner) =>
    method !== 'get'
      ? undefined
      : (...args: Parameters<typeof inner.get>) => {
          if (args[0] === 'Node') reads++;
          return inner.get(...args);
        },
  );
  await node.restartAgent({ client });
  const syncAgain = async (times: number) => {
    const wanted = syncs + times;
    await until('further syncs', 10_000, async () => {
      runtime.reconnect();
      return syncs >= wanted;
    });
  };
  await syncAgain(3);
  const before = reads;
  await syncAgain(5);
  t.equal(reads, before);
});

t.test('pods: old dead containers are removed and their status is kept', async (t) => {
  // Skips the five minutes between garbage collections.
  const GC_PERIOD_MS = 300_000;
  const AGE_MS_MAX = 3_600_000;
  let skippedMs = 0;
  const after = (ms: number, action: () => void) =>
    systemClock.after(ms === GC_PERIOD_MS ? 50 : ms, action);
  const w = await world(t, {
    clock: { ...systemClock, after, nowMs: () => systemClock.nowMs() + skippedMs },
    deps: { imageStore: new MemoryImages() },
    agent: { deadContainerMsMax: AGE_MS_MAX },
  });
  const { node } = w;
  await node.run('stays', { containers: [sleeper] });
  await node.run('done', { containers: [shell('exit 0')], restartPolicy: 'Never' });
  const ended = (pod: Pod | undefined) => pod?.status?.phase === 'Succeeded';
  await node.podUntil('done', 'ends', ended);
  const runs = async () =>
    (await containersOf(w, 'done')).filter(({ labels }) => labels[LABEL.container] !== undefined);
  t.equal((await runs()).length, 1, 'its log can be read');
  skippedMs = AGE_MS_MAX;
  await until('its container is gone', 10_000, async () => (await runs()).length === 0);
  t.ok(ended(await node.pod('done')));
  t.equal(restarts(await node.podUntil('stays', 'runs', isReady)), 0);
});

t.test('pods: a hung start does not delay other pods', async (t) => {
  const { node, runtime } = await world(t);
  runtime.fault('start', 'hung', 'hang');
  await node.run('hung', { containers: [sleeper] });
  for (const name of ['a', 'b', 'c']) await node.run(name, { containers: [sleeper] });
  for (const name of ['a', 'b', 'c']) await node.podUntil(name, 'is ready', isReady);
  t.equal((await node.pod('hung'))?.status?.phase, 'Pending');
});

t.test('node: when another one fails it asks its own runtime, but not without pause', async (t) => {
  const { node, runtime } = await world(t);
  const failAnother = async () => {
    for (const status of ['True', 'False']) {
      const body = { status: { conditions: [{ type: 'Ready', status }] } };
      await node.client.patch(
        'Node',
        { name: 'other' },
        { type: 'merge', body },
        { subresource: 'status' },
      );
    }
  };
  await node.client.create('Node', { metadata: { name: 'other' }, spec: {} });
  await until('the first list', 10_000, async () => node.agent.runtimeProblem() === undefined);
  let lists = 0;
  const list = runtime.list.bind(runtime);
  runtime.list = (...args) => {
    lists++;
    return list(...args);
  };
  const beganMs = performance.now();
  for (let count = 0; count < 30; count++) await failAnother();
  // The start lists once more by itself.
  t.ok(lists <= 3 + (performance.now() - beganMs) / 5_000, `${lists} lists`);
  runtime.list = () => Promise.reject(new Error('it has failed here too'));
  // The next periodic relist is about 30 s away.
  await until('its own problem', 20_000, async () => {
    await failAnother();
    return node.agent.runtimeProblem() !== undefined;
  });
  t.match(node.agent.runtimeProblem(), 'it has failed here too');
});

t.test('pods: a relist finds an exit whose event was lost', async (t) => {
  const { node, runtime } = await world(t);
  await node.run('lost', { containers: [sleeper] });
  const pod = await node.podUntil('lost', 'is ready', isReady);
  runtime.deaf = true;
  runtime.crash(containerId(pod));
  runtime.reconnect();
  await node.podUntil('lost', 'was restarted', (now) => restarts(now) === 1 && isReady(now));
  t.pass('the container runs again');
});

t.test('pods: a relist finds a sandbox whose exit event was lost', async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  await node.run('boxless', { containers: [sleeper] });
  const main = containerId(await node.podUntil('boxless', 'is ready', isReady));
  const sandbox = (await containersOf(w, 'boxless')).find(({ id }) => id !== main);
  runtime.deaf = true;
  runtime.crash(sandbox?.id ?? '');
  runtime.reconnect();
  const again = (now: Pod | undefined) => isReady(now) && containerId(now) !== main;
  t.equal(restarts(await node.podUntil('boxless', 'is back', again)), 1);
});

t.test('pods: a start in a sandbox that has died counts as no restart', async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  await node.run('orphan', { containers: [sleeper] });
  const pod = await node.podUntil('orphan', 'is ready', isReady);
  const main = containerId(pod);
  const sandbox = (await containersOf(w, 'orphan')).find(({ id }) => id !== main);
  // Both died with the runtime, and the container's exit event arrives first.
  runtime.deaf = true;
  runtime.crash(sandbox?.id ?? '');
  runtime.deaf = false;
  runtime.crash(main);
  const again = (now: Pod | undefined) => isReady(now) && containerId(now) !== main;
  t.equal(restarts(await node.podUntil('orphan', 'is back', again)), 1);
  const { items } = await node.client.list('Event');
  t.notMatch(JSON.stringify(items), /cannot join/);
});

t.test('pods: an exit seen by event and relist causes one restart', async (t) => {
  const { node, runtime } = await world(t);
  await node.run('twice', { containers: [sleeper] });
  const pod = await node.podUntil('twice', 'is ready', isReady);
  runtime.crash(containerId(pod));
  for (let time = 0; time < 5; time++) runtime.reconnect();
  const after = await node.podUntil('twice', 'is back', (now) => restarts(now) > 0 && isReady(now));
  t.equal(restarts(after), 1);
});

t.test('pods: a partitioned node runs its checkpointed pods after a reboot', async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  await node.client.create('Secret', {
    metadata: { name: 'key', namespace: 'default' },
    data: { k: Buffer.from('v').toString('base64') },
  });
  const env = [{ name: 'K', valueFrom: { secretKeyRef: { name: 'key', key: 'k' } } }];
  const keyed = {
    name: 'main',
    image: 'busybox:1',
    command: ['sh', '-c'],
    args: ['echo $(K); sleep 10000'],
    env,
  };
  await node.run('stays', { containers: [keyed], automountServiceAccountToken: false });
  await node.run('leaves', { containers: [sleeper], automountServiceAccountToken: false });
  await node.run('done', { restartPolicy: 'Never', containers: [shell('exit 0')] });
  await node.podUntil('stays', 'is ready', isReady);
  await node.podUntil('leaves', 'is ready', isReady);
  await node.podUntil('done', 'has ended', (pod) => pod?.status?.phase === 'Succeeded');
  const cut = new CutClient(node.client);
  cut.cut();
  await node.restartAgent({ client: cut.client }, async () => {
    runtime.crashAll();
    // With the containers pruned, only the checkpoint shows that this pod is terminal.
    for (const { id } of await containersOf(w, 'done')) {
      await runtime.remove(id, new AbortController().signal);
    }
  });
  await until('both run again', 10_000, async () => {
    const states = [...(await containersOf(w, 'stays')), ...(await containersOf(w, 'leaves'))];
    return states.filter(({ state }) => state === 'running').length === 4;
  });
  t.notOk((await containersOf(w, 'done')).some(({ state }) => state === 'running'));
  await node.client.delete(
    'Pod',
    { namespace: 'default', name: 'leaves' },
    { gracePeriodSeconds: 0 },
  );
  cut.join();
  await node.podUntil('stays', 'shows its restart', (pod) => restarts(pod) === 1 && isReady(pod));
  t.match(await logsOf(node, 'stays'), 'v\n');
  await until('the deleted one is removed', 10_000, async () => {
    return (await containersOf(w, 'leaves')).length === 0;
  });
});

t.test('pods: a restarted agent adopts containers with their readiness', async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  const readinessProbe = { exec: { command: ['true'] }, periodSeconds: 60 };
  const main = { ...shell('echo here; sleep 10000'), readinessProbe };
  await node.run('adopted', { containers: [main], terminationGracePeriodSeconds: 0 });
  const before = await node.podUntil('adopted', 'is ready', isReady);
  const containers = await containersOf(w, 'adopted');
  // No probe completes, so readiness must come from the reported status.
  await node.restartAgent({}, () => runtime.fault('exec', 'adopted', 'hang'));
  await until('it answers again', 5_000, async () => {
    return (await logsOf(node, 'adopted').catch(() => '')) === 'here\n';
  });
  await new Promise((resolve) => setTimeout(resolve, 500));
  t.same(await containersOf(w, 'adopted'), containers);
  t.same((await node.pod('adopted'))?.status, before?.status);
});

t.test('pods: an in-place resize is applied, and retried after a failure', async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  const sized = (cpu: string) => ({ requests: { cpu }, limits: { cpu } });
  await node.run('grows', { containers: [{ ...sleeper, resources: sized('500m') }] });
  const before = await node.podUntil('grows', 'is ready', isReady);
  runtime.fault('resize', 'grows', 'no room');
  const name = before?.spec.containers[0]?.name ?? '';
  await node.client.patch(
    'Pod',
    { namespace: 'default', name: 'grows' },
    { type: 'strategic', body: { spec: { containers: [{ name, resources: sized('1') }] } } },
    { subresource: 'resize' },
  );
  const progress = (pod: Pod | undefined) =>
    pod?.status?.conditions?.find(({ type }) => type === 'PodResizeInProgress');
  const told = await node.podUntil(
    'grows',
    'tells of it',
    (pod) => progress(pod)?.reason === 'Error',
  );
  t.match(progress(told), { status: 'True', message: /no room/ });
  runtime.heal();
  const quota = async () => {
    const info = await runtime.inspect(containerId(before), new AbortController().signal);
    return info?.limits.cpuQuotaUs;
  };
  t.equal(await quota(), 50_000);
  const after = await node.podUntil('grows', 'is resized', (pod) => progress(pod) === undefined);
  t.equal(await quota(), 100_000);
  t.equal(restarts(after), 0);
  t.match(after?.status?.containerStatuses?.[0]?.resources, sized('1'));
  t.equal(containerId(after), containerId(before));
});

t.test('pods: reverting a failed resize clears PodResizeInProgress', async (t) => {
  const { node, runtime } = await world(t);
  const sized = (cpu: string) => ({ requests: { cpu }, limits: { cpu } });
  await node.run('back', { containers: [{ ...sleeper, resources: sized('500m') }] });
  const before = await node.podUntil('back', 'is ready', isReady);
  runtime.fault('resize', 'back', 'no room');
  const resize = (cpu: string) => {
    const containers = [{ name: before?.spec.containers[0]?.name, resources: sized(cpu) }];
    const patch = { type: 'strategic', body: { spec: { containers } } } as const;
    return node.client.patch('Pod', { namespace: 'default', name: 'back' }, patch, {
      subresource: 'resize',
    });
  };
  const isTold = (pod: Pod | undefined) =>
    pod?.status?.conditions?.some(({ type }) => type === 'PodResizeInProgress') ?? false;
  await resize('1');
  await node.podUntil('back', 'tells of it', isTold);
  await resize('500m');
  t.ok(await node.podUntil('back', 'tells of nothing', (pod) => !isTold(pod)));
});

t.test('pods: failed calls are retried as soon as the runtime reconnects', async (t) => {
  const { node, runtime } = await world(t);
  runtime.fault('create', 'skein_main_early', 'connect ECONNREFUSED');
  await node.run('early', { containers: [sleeper] });
  const waits = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason === 'CreateContainerError';
  await node.podUntil('early', 'cannot be started', waits);
  runtime.heal();
  runtime.reconnect();
  await node.podUntil('early', 'is ready', isReady, 5_000);
  t.equal(restarts(await node.pod('early')), 0);
});

t.test('pods: orphaned containers are removed', async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  await node.run('known', { containers: [sleeper] });
  await node.podUntil('known', 'is ready', isReady);
  const [first] = await containersOf(w, 'known');
  const labels = {
    ...first?.labels,
    'io.kubernetes.pod.uid': 'unknown-uid',
    'io.kubernetes.pod.name': 'unknown',
  };
  const request = { name: 'x', image: 'busybox:1', labels, command: ['sleep', '1000'] };
  const modes = { network: 'private', ipc: 'private', pid: 'private' } as const;
  const signal = new AbortController().signal;
  await runtime.start(await runtime.createContainer({ ...request, ...modes }, signal), signal);
  runtime.reconnect();
  await until('it is removed', 10_000, async () => (await containersOf(w, 'unknown')).length === 0);
  t.equal((await containersOf(w, 'known')).length, 2);
});

t.test('pods: a name that is used again belongs to the new pod', async (t) => {
  const w = await world(t);
  const { node } = w;
  await node.run('again', { containers: [sleeper] });
  const first = await node.podUntil('again', 'is ready', isReady);
  const key = { namespace: 'default', name: 'again' };
  await node.client.delete('Pod', key, { gracePeriodSeconds: 0 });
  const second = await node.run('again', { containers: [sleeper] });
  t.not(second.metadata.uid, first?.metadata.uid);
  await node.podUntil('again', 'is ready', isReady);
  await until('only the new one has containers', 10_000, async () => {
    const uids = (await containersOf(w, 'again')).map(
      ({ labels }) => labels['io.kubernetes.pod.uid'],
    );
    return uids.length === 2 && uids.every((uid) => uid === second.metadata.uid);
  });
});

t.test('pods: a status that did not change is not written', async (t) => {
  const { node, runtime } = await world(t);
  await node.run('quiet', { containers: [sleeper] });
  const before = await node.podUntil('quiet', 'is ready', isReady);
  for (let time = 0; time < 5; time++) runtime.reconnect();
  await new Promise((resolve) => setTimeout(resolve, 700));
  const after = await node.pod('quiet');
  t.equal(after?.metadata.resourceVersion, before?.metadata.resourceVersion);
});

t.test('pods: a CNI failure is reported and retried', async (t) => {
  const w = await world(t);
  const { node } = w;
  node.network.failure = 'no addresses left';
  await node.run('networked', { containers: [sleeper] });
  t.equal(
    await node.eventUntil('networked', 'FailedCreatePodSandBox'),
    'Failed to create pod sandbox: no addresses left',
  );
  node.network.failure = undefined;
  await node.podUntil('networked', 'is ready', isReady);
  t.equal((await containersOf(w, 'networked')).length, 2);
});

t.test('pods: an unsupported volume type is reported and does not block deletion', async (t) => {
  const { node } = await world(t);
  const volumeMounts = [{ name: 'data', mountPath: '/data' }];
  await node.run('ceph', {
    containers: [{ ...sleeper, volumeMounts }],
    volumes: [{ name: 'data', cephfs: { monitors: ['x'] } }],
  });
  t.equal(
    await node.eventUntil('ceph', 'FailedMount'),
    'MountVolume.SetUp failed for volume "data" : volumes of type cephfs are not supported by this node',
  );
  t.equal((await node.pod('ceph'))?.status?.phase, 'Pending');
  await remove(node, 'ceph');
  await node.podUntil('ceph', 'is gone', isGone);
});

t.test('pods: a terminal pod stays terminal after a restart of the agent', async (t) => {
  const w = await world(t);
  const { node } = w;
  await node.run('done', { restartPolicy: 'Never', containers: [shell('echo bye; exit 0')] });
  const ended = (pod: Pod | undefined) => pod?.status?.phase === 'Succeeded';
  const before = await node.podUntil('done', 'ends', ended);
  await node.restartAgent();
  await until('its log can be read', 5_000, async () => {
    return (await logsOf(node, 'done').catch(() => '')) === 'bye\n';
  });
  t.same((await node.pod('done'))?.status, before?.status);
  await remove(node, 'done');
  await node.podUntil('done', 'is gone', isGone);
});

t.test('pods: an imported image skips the pull backoff', async (t) => {
  const { node, runtime } = await world(t);
  const reason = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason ?? '';
  await node.run('early', { containers: [{ ...sleeper, image: 'late:1' }] });
  await node.podUntil('early', 'has no image', (pod) => reason(pod).startsWith('ErrImage'));
  runtime.addImage('late:1');
  node.agent.imagesArrived(['docker.io/library/late:1']);
  // The pull backoff is ten seconds.
  await node.podUntil('early', 'is ready', isReady, 5_000);
});

t.test('pods: exec and logs report why they are unavailable', async (t) => {
  const { node } = await world(t);
  await node.run('waiting', { containers: [{ ...sleeper, image: 'absent:1' }] });
  const backsOff = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.state?.waiting?.reason === 'ErrImagePull';
  await node.podUntil('waiting', 'waits', backsOff);
  await t.rejects(logsOf(node, 'waiting'), {
    code: 'runtime-failed',
    message: /^container "main" in pod "waiting" is waiting to start: (Err|)Image/,
  });
  await t.rejects(execIn(node, 'waiting', ['true']), { message: 'container not found ("main")' });
  await t.rejects(logsOf(node, 'absent'), { message: /not on this node/ });
});

t.test('pods: an exec just after a restart waits until the pod is adopted', async (t) => {
  const { node } = await world(t);
  await node.run('web', { containers: [sleeper] });
  await node.podUntil('web', 'is ready', isReady);
  await node.restartAgent();
  t.has(await execIn(node, 'web', ['true']), { code: 0 });
});

t.test('pods: a hung TokenRequest does not block deletion', async (t) => {
  const never = new Promise<never>(() => {});
  const { node } = await world(t, { deps: { tokens: { create: () => never } } });
  await node.run('tokenless', { containers: [sleeper] });
  await new Promise((resolve) => setTimeout(resolve, 200));
  await remove(node, 'tokenless');
  await node.podUntil('tokenless', 'is gone', isGone, 5_000);
});

t.test('pods: a pruned pause image is rebuilt', async (t) => {
  const { node, runtime } = await world(t);
  await until('the image is there', 5_000, async () => {
    return (await runtime.images()).some(({ names }) => names.includes('skein/pause:1'));
  });
  runtime.removeImage('skein/pause:1');
  await node.run('pruned', { containers: [sleeper] });
  await node.podUntil('pruned', 'is ready', isReady);
  t.pass('it runs');
});

t.test('pods: port-forward reaches a port of the pod, both ways', async (t) => {
  const { node } = await world(t);
  const server = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  await node.run('forward', { hostNetwork: true, containers: [sleeper] });
  const pod = await node.podUntil('forward', 'is ready', isReady);
  const target = { namespace: 'default', pod: 'forward', podUid: pod?.metadata.uid ?? '' };
  const { port } = server.address() as AddressInfo;
  const signal = AbortSignal.timeout(30_000);
  const stream = await node.agent.streams.portForward(target, port, signal);
  await stream.write(Buffer.from('to and fro'));
  stream.closeWrite();
  let text = '';
  for await (const chunk of stream.input) text += Buffer.from(chunk).toString();
  t.equal(text, 'to and fro');
  t.equal(pod?.status?.podIP, '192.0.2.1');
});

t.test('node: the agent registers the Node and writes only changes', async (t) => {
  const { node, runtime } = await world(t, { agent: { nodeLabels: { zone: 'z' } } });
  const get = () => node.client.get('Node', { name: 'node-a' }).catch(() => undefined);
  await until('the node shows its capacity', 10_000, async () => {
    runtime.reconnect();
    const { capacity, images = [] } = (await get())?.status ?? {};
    return capacity?.['pods'] === '110' && images.length === 2;
  });
  const before = await get();
  t.match(before?.metadata.labels, { zone: 'z', 'kubernetes.io/hostname': 'node-a' });
  t.match(before?.status?.addresses, [
    { type: 'InternalIP', address: '192.0.2.1' },
    { type: 'Hostname', address: 'node-a' },
  ]);
  t.match(before?.status?.nodeInfo, {
    kubeletVersion: 'v1.32.0-skein.test',
    operatingSystem: 'linux',
  });
  t.match(
    before?.status?.conditions?.find(({ type }) => type === 'Ready'),
    { status: 'True', reason: 'KubeletReady' },
  );
  for (let time = 0; time < 3; time++) runtime.reconnect();
  await new Promise((resolve) => setTimeout(resolve, 300));
  t.equal((await get())?.metadata.resourceVersion, before?.metadata.resourceVersion);
});

t.test("pods: exit code 255 is the program's own, unless its sandbox has it too", async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  const reasons = { cut: 'Unknown', own: 'Error' };
  for (const name of Object.keys(reasons)) {
    await node.run(name, { containers: [sleeper], automountServiceAccountToken: false });
    await node.podUntil(name, 'is ready', isReady);
  }
  const lastExitOf = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.lastState?.terminated;
  const own = containerId(await node.pod('own'));
  await node.restartAgent({}, async () => {
    for (const { id } of await containersOf(w, 'cut')) runtime.crash(id, 255);
    runtime.crash(own, 255);
  });
  for (const [name, reason] of Object.entries(reasons)) {
    const pod = await node.podUntil(
      name,
      'runs again',
      (one) => restarts(one) === 1 && isReady(one),
    );
    t.match(lastExitOf(pod), { exitCode: 255, reason }, name);
  }
  // The new generation shows that the next agent has written the status.
  await node.restartAgent({}, async () => {
    const body = { spec: { activeDeadlineSeconds: 3600 } };
    await node.client.patch('Pod', { namespace: 'default', name: 'cut' }, { type: 'merge', body });
  });
  const adopted = await node.podUntil(
    'cut',
    'is adopted',
    (one) => one?.status?.observedGeneration === 2,
  );
  t.equal(lastExitOf(adopted)?.reason, 'Unknown', 'also after that sandbox is removed');
});

t.test(
  'pods: the agent tells routing which pods are ready, and which wait for volumes',
  async (t) => {
    const { node } = await world(t);
    const ready = await node.run('ready', { containers: [sleeper] });
    const waiting = await node.run('waiting', {
      containers: [{ ...sleeper, volumeMounts: [{ name: 'data', mountPath: '/data' }] }],
      volumes: [{ name: 'data', configMap: { name: 'missing' } }],
    });
    const ip = (await node.podUntil('ready', 'is ready', isReady))?.status?.podIP;
    await node.eventUntil('waiting', 'FailedMount', 40_000);
    const observed = await waitUntil('both pods to answer', async () => {
      const pods = await node.agent.observe();
      return pods.size === 2 && pods;
    });
    t.strictSame(
      [ready, waiting].map(({ metadata }) => observed.get(metadata.uid ?? '')),
      [
        { key: 'default/ready', ips: [ip], isReady: true, waitsForVolumes: false },
        { key: 'default/waiting', ips: [], isReady: false, waitsForVolumes: true },
      ],
    );
  },
);
