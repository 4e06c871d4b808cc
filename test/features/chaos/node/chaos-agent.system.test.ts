import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import type { NodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { readBootId } from '../../../../src/extension/disruption/boot-id.ts';
import { bootMs, type Lease, openLeases } from '../../../../src/faults/lease.ts';
import { readText, recordOf } from '../../../../src/faults/lease-files.ts';
import type { InjectionSpec } from '../../../../src/features/chaos/kinds/injection.ts';
import { CHAOS_KINDS } from '../../../../src/features/chaos/kinds/kinds.ts';
import type { Injector } from '../../../../src/features/chaos/node/injector.ts';
import type { ChaosPorts } from '../../../../src/features/chaos/node/ports.ts';
import { leaseDirectory } from '../../../faults/support/lease.ts';
import { scratch } from '../../../support/data-dir.ts';
import { until } from '../../../support/until.ts';
import {
  amend,
  chaosApi,
  fileInjector,
  injectionOf,
  NODE,
  order,
  startAgent,
} from './support/rig.ts';

t.jobs = 4;

const targets = (...ids: string[]) => ids.map((id) => ({ id, selectorKey: '.' }));
const noQuorum = () => Promise.reject(new Error('no quorum'));
const fileOf = (lease: Lease, name: string) => join(lease.directory, '..', name);

async function node(t: Test, wrap = (injector: Injector) => injector) {
  const [client, runDirectory] = [await chaosApi(), await leaseDirectory(t)];
  const host = join(await scratch(t), 'host');
  mkdirSync(host);
  let agent: NodeAgent | undefined;
  let loads = 0;
  const injectorOf = async () => wrap(fileInjector(host));
  const holdDown = () => void loads++;
  const stop = async () => agent?.stop();
  const start = async (ports: Partial<ChaosPorts> = {}) => {
    agent = await startAgent(client, runDirectory, { injectorOf, holdDown, ...ports });
  };
  t.teardown(() => stop().then(() => client.stop()));
  const status = () => injectionOf(client, 'x')?.status ?? {};
  const leases = () => openLeases(runDirectory);
  return {
    client,
    host,
    start,
    stop,
    status,
    leases,
    lease: () => leases()[0] as Lease,
    isLoaded: () => loads > 0,
    faults: () => readdirSync(host),
    injected: () => until(() => status().targets?.[0]?.phase === 'Injected'),
    ended: () => until(() => status().ended !== undefined && leases().length === 0),
  };
}

t.test(
  'chaos agent: it follows the targets, and reports the end with the last counters',
  async (t) => {
    const { client, start, status, faults, injected, ended, isLoaded } = await node(t);
    await start();
    await order(client, 'other', { nodeName: 'node-ab' });
    await client.informer(CHAOS_KINDS.Injection).whenSynced();
    t.notOk(isLoaded(), "another node's Injection loads nothing");
    await order(client, 'x');
    await injected();
    t.same(faults(), ['a']);
    await amend(client, 'x', { targets: targets('b', 'c') });
    await until(() => status().observedGeneration === 2);
    t.same(faults(), ['b', 'c']);
    await amend(client, 'x', { stop: true });
    await ended();
    t.same(faults(), []);
    t.same(status(), {
      started: true,
      observedGeneration: 2,
      counters: { changes: 3 },
      ended: 'Requested',
      bootId: await readBootId(),
      targets: targets('b', 'c').map((target) => ({ ...target, phase: 'Recovered' })),
    });
    t.equal(injectionOf(client, 'other')?.status, undefined);
  },
);

t.test('chaos agent: a fault ends with its duration', async (t) => {
  const { client, start, status, faults, ended } = await node(t);
  await start();
  await order(client, 'x', { remainingMs: 1500 });
  await ended();
  t.same([status().ended, faults()], ['DurationOver', []]);
});

for (const how of ['deletion', 'stop'] as const) {
  t.test(`chaos agent: a ${how} ends the fault of an injector that hangs`, async (t) => {
    const { client, start, faults, leases } = await node(t, (injector) => ({
      ...injector,
      inject: (context) => injector.inject(context).then(() => new Promise(() => {})),
    }));
    await start();
    await order(client, 'x');
    await until(() => faults().length > 0);
    if (how === 'stop') await amend(client, 'x', { stop: true });
    else await client.delete(CHAOS_KINDS.Injection, { name: 'x' });
    await until(() => leases().length === 0, 'before the lease expires', { deadlineMs: 20_000 });
    t.same(faults(), []);
  });
}

t.test(
  'chaos agent: after a restart it adopts the lease, and renews it only with a quorum',
  async (t) => {
    const { client, start, stop, status, faults, lease, injected, ended } = await node(t);
    await start();
    await order(client, 'x');
    await injected();
    await stop();
    const deadline = () => Number(readText(fileOf(lease(), 'deadline'))) * 10;
    const before = deadline();
    let [asked, hasQuorum, askedAtMs] = [0, false, 0];
    const readBarrier = async () => {
      [asked, askedAtMs] = [asked + 1, bootMs()];
      if (!hasQuorum) await noQuorum();
    };
    await start({ readBarrier });
    await until(() => asked > 1);
    t.same([deadline(), faults()], [before, ['a']]);
    hasQuorum = true;
    await until(() => deadline() > before);
    t.ok(deadline() <= askedAtMs + 25_000);
    await amend(client, 'x', { targets: targets('a', 'b') });
    await until(() => status().observedGeneration === 2);
    await amend(client, 'x', { stop: true });
    await ended();
    t.same([status().counters, faults()], [{ changes: 2 }, []]);
  },
);

t.test('chaos agent: without a quorum it replaces a watchdog that was killed', async (t) => {
  const { client, start, stop, faults, lease, injected } = await node(t);
  await start();
  await order(client, 'x');
  await injected();
  await stop();
  const [pid, group] = readText(fileOf(lease(), 'watchdog')).split(' ').map(Number);
  process.kill(-(group as number), 'SIGKILL');
  await until(() => recordOf(pid as number) === undefined);
  writeFileSync(fileOf(lease(), 'deadline'), '1\n');
  await start({ readBarrier: noQuorum });
  await until(() => lease().state().kind === 'ended');
  t.same(faults(), []);
});

const WHILE_DEAD = {
  'a stop': ['Stopped', (lease: Lease) => lease.end('Stopped')],
  'an expiry': ['LeaseExpired', (lease: Lease) => lease.end('LeaseExpired')],
  'a reboot': ['LeaseExpired', (lease: Lease) => lease.end('Stopped').then(() => lease.remove())],
} as const;

for (const [what, [reason, happen]] of Object.entries(WHILE_DEAD)) {
  t.test(`chaos agent: after ${what} without it, it never injects again`, async (t) => {
    const { client, host, start, stop, status, lease, injected, ended } = await node(t);
    await start();
    await order(client, 'x');
    await injected();
    await stop();
    await happen(lease());
    await start();
    await ended();
    await amend(client, 'x', { targets: targets('b') });
    await order(client, 'y', { targets: targets('c') });
    await until(() => injectionOf(client, 'y')?.status?.targets !== undefined);
    t.same([status().ended, readdirSync(host), readText(`${host}/../log`)], [reason, ['c'], '..']);
  });
}

for (const hasRebooted of [true, false]) {
  t.test(
    `chaos agent: a vanished lease, ${hasRebooted ? 'after' : 'without'} a boot`,
    async (t) => {
      const afterReboot = () => ({ reboots: 1 });
      const rig = await node(t, (injector) => ({ ...injector, afterReboot }));
      await rig.start();
      await order(rig.client, 'x');
      await rig.injected();
      await rig.stop();
      await WHILE_DEAD['a reboot'][1](rig.lease());
      if (hasRebooted) {
        const patch = { type: 'merge', body: { status: { bootId: 'an earlier one' } } } as const;
        const asNode = rig.client.as(`system:node:${NODE}`, ['system:nodes']);
        await asNode.patch(CHAOS_KINDS.Injection, { name: 'x' }, patch, { subresource: 'status' });
      }
      await rig.start();
      await rig.ended();
      const { ended, counters } = rig.status();
      const expected = hasRebooted ? ['DurationOver', 1] : ['LeaseExpired', undefined];
      t.same([ended, counters?.['reboots']], expected);
    },
  );
}

t.test('chaos agent: it ends a lease whose Injection was replaced while it was dead', async (t) => {
  const { client, start, stop, faults, leases, injected } = await node(t);
  await start();
  await order(client, 'x');
  await injected();
  await stop();
  await client.delete(CHAOS_KINDS.Injection, { name: 'x' });
  await order(client, 'x', { targets: targets('b') });
  await start();
  await injected();
  await until(() => leases().length === 1);
  t.same(faults(), ['b']);
});

t.test('chaos agent: a failure is reported and retried, also one of measuring', async (t) => {
  let [isBroken, isDead] = [true, false];
  const { client, start, status, injected } = await node(t, (injector) => ({
    async inject(context) {
      if (isBroken) throw new Error('no such device');
      isDead = false;
      return injector.inject(context);
    },
    measure: (context) => (isDead ? noQuorum() : injector.measure(context)),
  }));
  await start();
  await order(client, 'x');
  await until(() => status().targets !== undefined);
  t.match(status().targets, [{ phase: 'Failed', message: 'no such device' }]);
  isBroken = false;
  await injected();
  isDead = true;
  await until(() => !isDead);
});

t.test('chaos agent: it reports no end while an inverse fails', async (t) => {
  const mended = join(await scratch(t), 'mended');
  const { client, start, status, injected, ended } = await node(t, (injector) => ({
    ...injector,
    async inject(context) {
      await context.lease.change({ name: 'a', apply: ['true'], undo: ['cat', mended] });
      return injector.inject(context);
    },
  }));
  await start();
  await order(client, 'x');
  await injected();
  await amend(client, 'x', { stop: true });
  await until(() => status().targets?.[0]?.phase === 'Failed');
  t.match(status(), { ended: undefined, targets: [{ message: /could not undo.*No such file/ }] });
  writeFileSync(mended, '');
  await ended();
  t.match(status().targets, [{ phase: 'Recovered' }]);
});

t.test('chaos agent: a node may report only on its own Injections', async (t) => {
  const { client } = await node(t);
  await order(client, 'x');
  const write = (name: string, body: object, subresource?: 'status') =>
    client
      .as(`system:node:${name}`, ['system:nodes'])
      .patch(
        CHAOS_KINDS.Injection,
        { name: 'x' },
        { type: 'merge', body },
        subresource && { subresource },
      );
  const forbidden = /is forbidden/;
  await t.rejects(write('node-b', { status: { ended: 'Stopped' } }, 'status'), forbidden);
  await t.rejects(write('node-a', { spec: { nodeName: 'node-b' } }), forbidden);
  await t.resolves(write('node-a', { status: { started: true } }, 'status'));
});

t.test(
  'chaos agent: a namespace gets 12 faults at once, which leaves room for others',
  async (t) => {
    const { client, start, stop, status, faults, leases, injected } = await node(t);
    const orderIn = (namespace: string, name: string, more: Partial<InjectionSpec> = {}) => {
      const experiment = { kind: 'PodChaos', namespace, name, uid: name };
      const spec = { experiment, faultKind: 'PodChaos', targets: targets(name) } as const;
      return order(client, name, { ...spec, ...more });
    };
    const names = Array.from({ length: 13 }, (_, index) => `shop-${index}`);
    const phaseOf = (name: string) => injectionOf(client, name)?.status?.targets?.[0]?.phase;
    for (const name of names) await orderIn('shop', name);
    await start();
    await until(() => names.every(phaseOf));
    const refused = names.filter((name) => phaseOf(name) === 'Failed');
    t.same([refused.length, leases().length], [1, 12], 'also at once');
    for (const name of refused) await client.delete(CHAOS_KINDS.Injection, { name });

    await stop();
    await orderIn('shop', 'x', { remainingMs: 600_000 });
    await start();
    await orderIn('shop', 'short', { remainingMs: 100 });
    await orderIn('shop', 'probe', { faultKind: 'Probe' });
    await orderIn('other', 'other');
    await until(() => ['x', 'probe', 'other'].every(phaseOf));
    t.match(status().targets, [
      { phase: 'Failed', message: 'namespace shop already has 12 faults' },
    ]);
    t.same(['probe', 'other'].map(phaseOf), ['Injected', 'Injected']);
    await until(() => injectionOf(client, 'short')?.status?.ended === 'DurationOver');
    t.equal(faults().length, 14);

    await amend(client, names.find(phaseOf) ?? '', { stop: true });
    await injected();
    t.same(status().targets, [{ id: 'x', selectorKey: '.', phase: 'Injected' }]);
  },
);
