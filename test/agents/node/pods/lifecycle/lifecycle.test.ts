/** The pod lifecycle on the in-memory runtime: start order, hooks, probes and termination. */

import { createServer as createHttp } from 'node:http';
import type { AddressInfo } from 'node:net';
import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { until } from '../../../../support/dockerd.ts';
import { isReady } from '../support/cluster.ts';
import { shell } from '../support/streams.ts';
import {
  containerId,
  containersOf,
  isGone,
  remove,
  restarts,
  sleeper,
  world,
} from '../support/world.ts';

t.jobs = 16;
// Timers of the clock do not keep the process alive, and here nothing else does.
const alive = setInterval(() => {}, 1_000);
t.teardown(() => clearInterval(alive));

t.test('pods: exceeding activeDeadlineSeconds fails the pod', async (t) => {
  const { node } = await world(t);
  await node.run('late', { containers: [sleeper], activeDeadlineSeconds: 1 });
  const failed = (pod: Pod | undefined) => pod?.status?.phase === 'Failed';
  const pod = await node.podUntil('late', 'fails', failed);
  t.match(pod?.status, {
    reason: 'DeadlineExceeded',
    message: 'Pod was active on the node longer than the specified deadline',
  });
  t.equal(node.network.attached.size, 0);
});

t.test('pods: forbidden sysctls fail the pod before anything runs', async (t) => {
  const w = await world(t);
  await w.node.run('sysctl', {
    containers: [sleeper],
    securityContext: { sysctls: [{ name: 'kernel.msgmax', value: '1' }] },
  });
  const failed = (pod: Pod | undefined) => pod?.status?.phase === 'Failed';
  const pod = await w.node.podUntil('sysctl', 'fails', failed);
  t.match(pod?.status, {
    reason: 'SysctlForbidden',
    message: 'Pod was rejected: forbidden sysctl: "kernel.msgmax" not allowlisted',
    containerStatuses: undefined,
  });
  t.equal(
    await w.node.eventUntil('sysctl', 'SysctlForbidden'),
    'forbidden sysctl: "kernel.msgmax" not allowlisted',
  );
  t.same(await containersOf(w, 'sysctl'), []);
});

t.test('pods: a failed stop is retried until it succeeds', async (t) => {
  const { node, runtime } = await world(t);
  await node.run('stubborn', { containers: [sleeper] });
  await node.podUntil('stubborn', 'is ready', isReady);
  runtime.fault('stop', 'stubborn', 'the daemon is confused');
  await remove(node, 'stubborn');
  t.match(
    await node.eventUntil('stubborn', 'FailedKillPod'),
    /does not stop: .*the daemon is confused/,
  );
  t.ok(await node.pod('stubborn'), 'it is still there');
  runtime.heal();
  await node.podUntil('stubborn', 'is gone', isGone);
});

t.test('pods: with restartPolicy Never, a lost container fails the pod', async (t) => {
  const { node, runtime } = await world(t);
  await node.run('once', { restartPolicy: 'Never', containers: [sleeper] });
  await node.podUntil('once', 'is ready', isReady);
  runtime.crashAll();
  const pod = await node.podUntil('once', 'fails', (now) => now?.status?.phase === 'Failed');
  t.match(pod?.status?.containerStatuses?.[0]?.state?.terminated, {
    exitCode: 137,
    reason: 'Error',
  });
});

t.test('pods: a changed image replaces the container', async (t) => {
  const { node, runtime } = await world(t);
  runtime.addImage('busybox:2');
  await node.run('changing', { containers: [sleeper] });
  await node.podUntil('changing', 'is ready', isReady);
  const body = [{ op: 'replace', path: '/spec/containers/0/image', value: 'busybox:2' }];
  const key = { namespace: 'default', name: 'changing' };
  await node.client.patch('Pod', key, { type: 'json', body });
  const pod = await node.podUntil('changing', 'runs the new one', (now) => restarts(now) === 1);
  t.equal(pod?.status?.containerStatuses?.[0]?.image, 'busybox:2');
  t.equal(
    await node.eventUntil('changing', 'Killing'),
    'Container main definition changed, will be restarted',
  );
});

t.test('pods: sidecars run beside the main container and stop after it', async (t) => {
  const { node } = await world(t);
  await node.run('job', {
    restartPolicy: 'Never',
    initContainers: [{ ...sleeper, name: 'proxy', restartPolicy: 'Always' }],
    containers: [shell('sleep 0.3; exit 0')],
  });
  const pod = await node.podUntil('job', 'ends', (now) => now?.status?.phase === 'Succeeded');
  t.ok(pod?.status?.initContainerStatuses?.[0]?.state?.terminated);
});

t.test('pods: readiness probes continue during termination, liveness probes do not', async (t) => {
  const { node, runtime } = await world(t);
  const failing = { exec: { command: ['false'] }, periodSeconds: 1, failureThreshold: 1 };
  const passing = { ...failing, exec: { command: ['true'] } };
  await node.run('leaving', {
    terminationGracePeriodSeconds: 6,
    containers: [{ ...shell('sleep 10000'), readinessProbe: passing, livenessProbe: passing }],
  });
  await node.podUntil('leaving', 'is ready', isReady);
  await remove(node, 'leaving');
  // From now on both probes fail.
  runtime.execSync = async () => ({ exitCode: 1, output: 'no more' });
  await node.podUntil('leaving', 'is unready', (pod) => pod !== undefined && !isReady(pod), 5_000);
  const said = (await node.events('leaving')).map(({ message }) => message);
  t.notOk(said.some((message) => message?.startsWith('Liveness')));
  await node.podUntil('leaving', 'is gone', isGone);
});

t.test('pods: a sidecar runs preStop with the others but stops last', async (t) => {
  const w = await world(t);
  const { node } = w;
  // Each hook gets its response once both have arrived.
  const asked: (() => void)[] = [];
  const seen: unknown[] = [];
  const server = createHttp((request, response) => {
    seen.push([request.url, request.headers['x-who'], request.headers['user-agent']]);
    asked.push(() => response.end());
    if (asked.length === 2) for (const answer of asked) answer();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const { port } = server.address() as AddressInfo;
  const hook = (name: string) => {
    const httpHeaders = [{ name: 'X-Who', value: name }];
    const httpGet = { host: '127.0.0.1', port, path: '/bye', httpHeaders };
    return { ...sleeper, name, lifecycle: { preStop: { httpGet } } };
  };
  await node.run('hooks', {
    terminationGracePeriodSeconds: 60,
    initContainers: [{ ...hook('proxy'), restartPolicy: 'Always' }],
    containers: [hook('main')],
  });
  await node.podUntil('hooks', 'is ready', isReady);
  await remove(node, 'hooks');
  await node.podUntil('hooks', 'is gone', isGone);
  const agent = 'kube-lifecycle/1.37';
  t.same(seen.sort(), [
    ['/bye', 'main', agent],
    ['/bye', 'proxy', agent],
  ]);
});

t.test('pods: a startup probe holds the other probes back', async (t) => {
  const { node } = await world(t);
  const passing = { exec: { command: ['true'] }, periodSeconds: 1 };
  await node.run('slow', {
    containers: [
      {
        ...sleeper,
        startupProbe: { ...passing, initialDelaySeconds: 1 },
        readinessProbe: passing,
        livenessProbe: { ...passing, exec: { command: ['true'] } },
      },
    ],
  });
  const running = (pod: Pod | undefined) =>
    pod?.status?.containerStatuses?.[0]?.state?.running !== undefined;
  const first = await node.podUntil('slow', 'runs', running);
  t.match(first?.status?.containerStatuses?.[0], { started: false, ready: false });
  await node.podUntil('slow', 'is ready', isReady);
});

t.test('pods: a paused container is unpaused', async (t) => {
  const w = await world(t);
  const { node, runtime } = w;
  await node.run('frozen', { containers: [sleeper] });
  const pod = await node.podUntil('frozen', 'is ready', isReady);
  const thawed = async () => (await containersOf(w, 'frozen')).every(({ paused }) => !paused);
  runtime.pause(containerId(pod));
  await until('it goes on', 5_000, thawed);
  t.match(await node.eventUntil('frozen', 'Paused'), /^Container main was paused/);
  runtime.deaf = true;
  runtime.pause(containerId(pod));
  t.notOk(await thawed());
  runtime.reconnect();
  await until('it goes on although no event came', 5_000, thawed);
  t.equal(restarts(await node.pod('frozen')), 0);
});

t.test('pods: runtimeClassName selects the runtime handler', async (t) => {
  const { node } = await world(t);
  for (const [name, handler] of [
    ['usual', 'runc'],
    ['strange', 'kata'],
  ] as const) {
    await node.client.create('RuntimeClass', { metadata: { name }, handler });
  }
  await node.run('usual', { runtimeClassName: 'usual', containers: [sleeper] });
  await node.run('strange', { runtimeClassName: 'strange', containers: [sleeper] });
  await node.podUntil('usual', 'is ready', isReady);
  t.match(
    await node.eventUntil('strange', 'FailedCreatePodSandBox'),
    /^Failed to create pod sandbox: .*unknown or invalid runtime name: kata$/,
  );
  t.equal((await node.pod('strange'))?.status?.phase, 'Pending');
});

t.test('pods: a pod with hostUsers false does not run', async (t) => {
  const w = await world(t);
  await w.node.run('own', { containers: [sleeper], hostUsers: false });
  t.match(
    await w.node.eventUntil('own', 'FailedCreatePodSandBox'),
    /spec\.hostUsers: false is not/,
  );
  t.same(await containersOf(w, 'own'), []);
});

t.test('pods: setHostnameAsFQDN fails for an FQDN that is too long', async (t) => {
  const { node } = await world(t);
  const spec = { setHostnameAsFQDN: true, subdomain: 'a'.repeat(40), containers: [sleeper] };
  await node.run('long-name', spec);
  t.match(
    await node.eventUntil('long-name', 'FailedCreatePodSandBox'),
    /FQDN long-name\.a+\.default\.svc\.cluster\.local is too long \(64 characters is the max, 76 /,
  );
});

t.test('pods: a probe’s terminationGracePeriodSeconds overrides the pod’s', async (t) => {
  const { node } = await world(t);
  const livenessProbe = {
    exec: { command: ['false'] },
    periodSeconds: 1,
    failureThreshold: 1,
    terminationGracePeriodSeconds: 1,
  };
  // The container ignores SIGTERM, so it runs until the grace period ends.
  await node.run('stubborn', {
    terminationGracePeriodSeconds: 600,
    containers: [{ ...shell('sleep 10000'), livenessProbe }],
  });
  const pod = await node.podUntil('stubborn', 'was restarted', (now) => restarts(now) > 0);
  t.match(pod?.status?.containerStatuses?.[0]?.lastState?.terminated, { exitCode: 137 });
  await node.client.delete(
    'Pod',
    { namespace: 'default', name: 'stubborn' },
    { gracePeriodSeconds: 0 },
  );
});

t.test('pods: restartPolicyRules restart a container until none matches', async (t) => {
  const { node, runtime } = await world(t);
  const restartPolicyRules = [{ action: 'Restart', exitCodes: { operator: 'In', values: [42] } }];
  const worker = { ...sleeper, restartPolicy: 'Never', restartPolicyRules };
  await node.run('worker', { restartPolicy: 'Never', containers: [worker] });
  const first = await node.podUntil('worker', 'is ready', isReady);
  runtime.crash(containerId(first), 42);
  const again = (pod: Pod | undefined) => isReady(pod) && restarts(pod) === 1;
  const second = await node.podUntil('worker', 'runs again', again);
  runtime.crash(containerId(second), 1);
  await node.podUntil('worker', 'fails', (pod) => pod?.status?.phase === 'Failed');
  t.equal(restarts(await node.pod('worker')), 1);
});

t.test('pods: a readiness gate set to True makes the pod Ready', async (t) => {
  const { node } = await world(t);
  const conditionType = 'example.com/warm';
  await node.run('gated', { containers: [sleeper], readinessGates: [{ conditionType }] });
  const of = (pod: Pod | undefined, name: string) =>
    pod?.status?.conditions?.find(({ type }) => type === name);
  const running = (pod: Pod | undefined) => of(pod, 'ContainersReady')?.status === 'True';
  const closed = await node.podUntil('gated', 'runs', running);
  t.match(of(closed, 'Ready'), { status: 'False', reason: 'ReadinessGatesNotReady' });
  const condition = { type: conditionType, status: 'True', lastTransitionTime: null };
  await node.client.patch(
    'Pod',
    { namespace: 'default', name: 'gated' },
    { type: 'strategic', body: { status: { conditions: [condition] } } },
    { subresource: 'status' },
  );
  const open = await node.podUntil('gated', 'is ready', isReady);
  t.equal(of(open, conditionType)?.status, 'True', 'which stays theirs');
});

t.test('pods: a started sidecar is ready once its readiness probe passes', async (t) => {
  const { node } = await world(t);
  const probe = (command: string) => ({ exec: { command: [command] }, periodSeconds: 1 });
  const proxy = { ...sleeper, name: 'proxy', restartPolicy: 'Always' };
  await node.run('beside', {
    initContainers: [{ ...proxy, startupProbe: probe('true'), readinessProbe: probe('false') }],
    containers: [sleeper],
  });
  const failing = (pod: Pod | undefined) => pod?.status?.containerStatuses?.[0]?.ready === true;
  const pod = await node.podUntil('beside', 'has its main container', failing);
  t.match(pod?.status?.initContainerStatuses?.[0], { started: true, ready: false });
  t.notOk(isReady(pod));
});

t.test('pods: the latest two runs of a container are kept', async (t) => {
  const w = await world(t);
  await w.node.run('often', { containers: [sleeper] });
  let pod = await w.node.podUntil('often', 'is ready', isReady);
  for (let time = 1; time <= 4; time++) {
    w.runtime.crash(containerId(pod));
    const again = (now: Pod | undefined) => isReady(now) && restarts(now) === time;
    pod = await w.node.podUntil('often', `was restarted ${time} times`, again);
  }
  await until('the others are removed', 5_000, async () => {
    const found = await containersOf(w, 'often');
    return found.map(({ state }) => state).join() === 'running,exited,running';
  });
});

t.test('pods: a probe that changes nothing computes no status', async (t) => {
  let statuses = 0;
  // Computing a status reads hostIPs, but so does other code.
  const hostIPs = new Proxy(['192.0.2.1'], {
    get(target, name) {
      if (name === 'map' && new Error().stack?.includes('statusOf')) statuses++;
      return Reflect.get(target, name);
    },
  });
  const { node, runtime } = await world(t, { agent: { hostIPs } });
  let probes = 0;
  const execSync = runtime.execSync.bind(runtime);
  runtime.execSync = (...call) => {
    probes++;
    return execSync(...call);
  };
  const probe = { exec: { command: ['true'] }, periodSeconds: 1 };
  await node.run('steady', {
    containers: [{ ...sleeper, readinessProbe: probe, livenessProbe: probe }],
  });
  await node.podUntil('steady', 'is ready', isReady);
  const probed = async (more: number) => {
    const before = probes;
    await until(`${more} more probes`, 20_000, async () => probes >= before + more);
  };
  // The watch event of the last write causes one more comparison.
  await probed(2);
  t.ok(statuses > 0);
  const before = statuses;
  await probed(4);
  t.equal(statuses, before);
});
