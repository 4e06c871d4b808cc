/** pod-failure, container-kill and StressChaos on processes in cgroups of the test's own. */

import { existsSync, readlinkSync } from 'node:fs';
import t, { type Test } from 'tap';
import { parseCgroups } from '../../../../../src/extension/containers/container-cgroups.ts';
import { readText } from '../../../../../src/faults/lease-files.ts';
import { heldDown } from '../../../../../src/features/chaos/faults/pods/held-down.ts';
import type {
  InjectorContext,
  LocalTarget,
} from '../../../../../src/features/chaos/node/injector.ts';
import { podChaos } from '../../../../../src/features/chaos/node/injectors/pod-chaos.ts';
import { stressChaos } from '../../../../../src/features/chaos/node/injectors/stress-chaos.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { CGROUP_VERSIONS, testContainer } from '../../../../faults/support/container.ts';
import { endLease, testLease } from '../../../../faults/support/lease.ts';
import { until } from '../../../../support/until.ts';
import { injectorContext } from '../support/context.ts';

const MIB = 2 ** 20;

async function setUp(t: Test, fault: object, version?: number) {
  const container = await testContainer(t, version);
  const lease = await testLease(t);
  const on = (...targets: LocalTarget[]) => injectorContext({ lease, targets, spec: { fault } });
  return { container, lease, on, context: on(container.target), before: await container.state() };
}

const changed = (target: LocalTarget, running: object) =>
  ({ ...target, running: { ...target.running, ...running } }) as LocalTarget;

/** A freeze counts once it has reached every process. */
const untilCounted = (context: InjectorContext) =>
  until(async () => (await podChaos.measure(context)).counters['podsFailed'] === 1);

t.test('cgroups: only those below the directory of the container count', async (t) => {
  const v1 = '3:cpu,cpuacct:/pods/abc\n2:freezer:/\n1:name=systemd:/pods/abc/init\n0::/../abc\n';
  t.same(parseCgroups(v1, 'abc'), [
    {
      controllers: ['cpu', 'cpuacct'],
      top: '/sys/fs/cgroup/cpu,cpuacct/pods/abc',
      leaf: '/sys/fs/cgroup/cpu,cpuacct/pods/abc',
    },
    {
      controllers: ['name=systemd'],
      top: '/sys/fs/cgroup/systemd/pods/abc',
      leaf: '/sys/fs/cgroup/systemd/pods/abc/init',
    },
  ]);
  const top = '/sys/fs/cgroup/a.slice/docker-abc.scope';
  t.same(parseCgroups('0::/a.slice/docker-abc.scope/x\n', 'abc'), [
    { controllers: [], top, leaf: `${top}/x` },
  ]);
  t.same(parseCgroups('0::/system.slice/docker.service\n', 'abc'), []);
});

for (const version of CGROUP_VERSIONS) {
  t.test(
    `pod-failure: it freezes and refuses until the end, with cgroup v${version}`,
    async (t) => {
      const { container, lease, context, before } = await setUp(
        t,
        { action: 'pod-failure' },
        version,
      );
      const client = await testContainer(t);
      const link = [
        'link',
        'add',
        'eth0',
        'type',
        'veth',
        'peer',
        'name',
        'eth0',
        'netns',
        `${client.pid}`,
      ];
      await container.inside('ip', ...link);
      for (const [at, one] of [container, client].entries()) {
        await one.inside(
          'sh',
          '-c',
          `ip address add 10.9.0.${at + 1}/24 dev eth0 && ip link set eth0 up`,
        );
      }
      const fetch = () => client.inside('busybox', 'wget', '-qO-', 'http://10.9.0.1/boot_id');
      await fetch();
      for (const _ of [1, 2]) t.match(await podChaos.inject(context), [{ phase: 'Injected' }]);
      t.same([container.isFrozen(), heldDown(lease)], [true, [`sandbox-${container.id}`]]);
      await t.rejects(fetch(), /Connection refused/);
      await untilCounted(context);
      container.thaw();
      await t.rejects(podChaos.measure(context), /was thawed/);
      await podChaos.inject(context);
      t.ok(container.isFrozen());
      await endLease(lease);
      await until(() => container.pids().length === 1);
      t.same([await container.state(), heldDown(lease)], [before, []]);
      await t.resolves(fetch());
    },
  );
}

t.test('pod-failure: a pod that is being deleted runs again, and stays counted', async (t) => {
  const { container, lease, on, context, before } = await setUp(t, { action: 'pod-failure' });
  await podChaos.inject(context);
  await untilCounted(context);
  const later = on(changed(container.target, { isTerminating: true }));
  t.same(await podChaos.inject(later), []);
  t.same([await container.state(), heldDown(lease)], [before, []]);
  t.same(await podChaos.measure(later), { counters: { podsFailed: 1 } });
});

t.test('pod-failure: a container without a cgroup of its own is refused', async (t) => {
  const { container, lease, on, before } = await setUp(t, { action: 'pod-failure' });
  const containers = [{ name: 'main', id: 'another', pid: container.pid }];
  const context = on(changed(container.target, { containers }));
  t.match(await podChaos.inject(context), [{ phase: 'Failed', message: /no cgroup/ }]);
  t.same(await podChaos.measure(context), { counters: { podsFailed: 0 } });
  t.same([await container.state(), heldDown(lease)], [before, []]);
});

t.test('container-kill: it kills once, and spares the successor', async (t) => {
  const { container, on, context } = await setUp(t, { action: 'container-kill' });
  t.same(await podChaos.inject(on(changed(container.target, { containers: [] }))), []);
  await podChaos.inject(context);
  t.same(await container.exited, [null, 'SIGKILL']);
  const successor = await testContainer(t);
  const later = on({ ...successor.target, id: container.target.id });
  t.match(await podChaos.inject(later), [{ phase: 'Injected' }]);
  t.same(await podChaos.measure(later), { counters: { containersKilled: 1 } });
  await t.resolves(successor.inside('busybox', 'wget', '-qO-', 'http://127.0.0.1/boot_id'));
});

t.test('container-kill: a process that lives on fails its target until it is gone', async (t) => {
  const { container, lease, context } = await setUp(t, { action: 'container-kill' });
  const change = lease.change.bind(lease);
  const time = performance.now.bind(performance);
  // The signal has no effect, and the wait for the exit passes a hundred times faster.
  t.capture(lease, 'change', (one) => change({ ...one, apply: ['busybox', 'true'] }));
  const { restore } = t.capture(performance, 'now', () => time() * 100);
  const attempts = [await podChaos.inject(context), await podChaos.inject(context)];
  restore();
  for (const one of attempts) t.match(one, [{ phase: 'Failed', message: /outlived SIGKILL/ }]);
  t.same(await podChaos.measure(context), { counters: { containersKilled: 0 } });
  process.kill(container.pid, 'SIGKILL');
  await container.exited;
  t.match(await podChaos.inject(context), [{ phase: 'Injected' }]);
  t.same(await podChaos.measure(context), { counters: { containersKilled: 1 } });
});

t.test(
  "StressChaos: it runs unprivileged in the container's cgroups, and is counted",
  async (t) => {
    const stressors = { cpu: { workers: 1 }, memory: { workers: 2, size: '25%' } };
    const { container, lease, context, before } = await setUp(t, { stressors });
    for (const _ of [1, 2]) t.match(await stressChaos.inject(context), [{ phase: 'Injected' }]);
    const counters = async () => (await stressChaos.measure(context)).counters;
    await until(async () => ((await counters())['memoryBytes'] ?? 0) >= 32 * MIB, 'memory', {
      pollMs: 200,
    });
    await until(async () => ((await counters())['cpuSeconds'] ?? 0) > 0, 'CPU', { pollMs: 200 });
    // A worker has its parent's name until it has run, which the CPU limit may put off for long.
    const named = (name: string) =>
      container.pids().filter((pid) => readText(`/proc/${pid}/comm`) === `${name}\n`);
    await until(() => named('stress-ng-cpu').length > 0 && named('stress-ng').length <= 2);
    t.equal(named('stress-ng').length, 2, 'one for each stressor, after two injections');
    t.ok(((await counters())['memoryBytes'] ?? 0) < 64 * MIB, 'the size is that of both workers');
    const added = container.pids().filter((pid) => pid !== container.pid);
    for (const pid of added) {
      t.match(
        readText(`/proc/${pid}/status`),
        /Uid:\t2147480000.*CapEff:\t0+\nCapBnd:\t0+\n.*NoNewPrivs:\t1/s,
      );
      t.not(readlinkSync(`/proc/${pid}/ns/net`), readlinkSync('/proc/self/ns/net'));
    }
    await endLease(lease);
    t.same(await container.state(), before);
  },
);

t.test('StressChaos: it ends with its container', async (t) => {
  const { container, context } = await setUp(t, { stressors: { cpu: { workers: 1, load: 10 } } });
  await stressChaos.inject(context);
  await until(() => container.pids().length > 1);
  process.kill(container.pid, 'SIGKILL');
  await until(() => container.pids().length === 0);
  await t.resolves(stressChaos.measure(context));
});

t.test('StressChaos: its own timeout ends it for good, and its files are removed', async (t) => {
  const stressngStressors = '--hdd 1 --hdd-bytes 1M --timeout 1';
  const { container, lease, context } = await setUp(t, { stressngStressors });
  await stressChaos.inject(context);
  const directory = `/var/tmp/skein-stress-${lease.id}`;
  t.equal(await runCommand('stat', ['-c', '%a', directory]), '700\n');
  await until(() => !lease.companion(`${container.id}/stressng`).isRunning);
  t.match(await stressChaos.inject(context), [{ phase: 'Injected' }]);
  t.notOk(lease.companion(`${container.id}/stressng`).isRunning);
  await endLease(lease);
  t.notOk(existsSync(directory));
});

t.test('StressChaos: a failure of stress-ng is reported in its words', async (t) => {
  const { container, lease, context } = await setUp(t, {
    stressngStressors: '-c 1 --cpu-method none',
  });
  await stressChaos.inject(context);
  await until(() => !lease.companion(`${container.id}/stressng`).isRunning);
  await t.rejects(stressChaos.measure(context), /stress-ng has ended: .*cpu-method/);
});
