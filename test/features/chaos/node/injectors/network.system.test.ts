/** NetworkChaos on real packets: through netem if the kernel has it, else through the delay line. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { decode, encode } from 'dns-packet';
import t, { type Test } from 'tap';
import {
  RESOLVER_ADDRESSES,
  RESOLVER_PORT,
} from '../../../../../agents/node/common/resolver-address.ts';
import { Prober } from '../../../../../src/diagnostics/traffic/prober.ts';
import type { ProberComponents } from '../../../../../src/diagnostics/traffic/protocol.ts';
import type { Lease } from '../../../../../src/faults/lease.ts';
import { partitionHost } from '../../../../../src/features/chaos/faults/network/host-partition.ts';
import { readCounters } from '../../../../../src/features/chaos/faults/network/tables.ts';
import type { NetworkChaosSpec } from '../../../../../src/features/chaos/kinds/schemas/pod-faults.ts';
import type {
  InjectorContext,
  LocalTarget,
} from '../../../../../src/features/chaos/node/injector.ts';
import { networkChaos as injector } from '../../../../../src/features/chaos/node/injectors/network-chaos.ts';
import { type Clock, systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { sendSyn } from '../../../../../src/lib/linux/half-open.ts';
import { tcpSocketIn } from '../../../../../src/lib/linux/network-namespace.ts';
import { endLease, testLease } from '../../../../faults/support/lease.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { until } from '../../../../support/until.ts';
import {
  at,
  connect,
  ECHO_PORT,
  echoMs,
  type Machine,
  NODE_PORTS,
  OWN_NAMESPACE,
  SERVICES,
  startHost,
} from '../../faults/network/support/host.ts';
import {
  connectMs,
  type Endpoint,
  inNamespace,
  sendDatagrams,
  shortestInHundreds,
  udpIn,
} from '../../faults/network/support/traffic.ts';
import { injectorContext } from '../support/context.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(600_000);
const host = await startHost();
t.teardown(() => host.end());
const { client, one, two, limited, remote, outside } = host;
const hasNetem = await runCommand('sh', [
  '-c',
  'tc qdisc add dev lo root netem && tc qdisc del dev lo root',
]).then(
  () => true,
  () => false,
);
t.comment(hasNetem ? 'with netem' : 'with the delay line');

type Fault = Partial<NetworkChaosSpec>;
type Parties = { readonly pods: readonly Machine[]; readonly targets?: readonly Machine[] };
const DELAY: Fault = { action: 'delay', delay: { latency: '100ms' } };
const PARTITION: Fault = { action: 'partition' };

function contextOf(lease: Lease, fault: Fault, { pods, targets }: Parties): InjectorContext {
  const local = (selectorKey: string, machines: readonly Machine[] = []): LocalTarget[] =>
    machines
      .filter((machine) => machine !== remote)
      .map((machine) => ({
        id: `default/${machine.name}`,
        selectorKey,
        running: { ...machine, sandboxId: machine.name, hostNetwork: false, containers: [] },
      }));
  const ipsOf = (machines: readonly Machine[] = []) => machines.flatMap(({ ips }) => ips);
  return injectorContext({
    lease,
    spec: {
      fault: { ...fault, ...(targets && { target: { mode: 'all', selector: {} } }) },
      addresses: { '.': ipsOf(pods), '.Target': ipsOf(targets) },
    },
    targets: [...local('.', pods), ...local('.Target', targets)],
  });
}

async function inject(t: Test, fault: Fault, parties: Parties) {
  const lease = await testLease(t);
  const context = contextOf(lease, fault, parties);
  const failed = (await injector.inject(context)).filter(({ phase }) => phase !== 'Injected');
  if (failed.length > 0) throw new Error(JSON.stringify(failed));
  return { lease, context, counters: async () => (await injector.measure(context)).counters };
}

/** The delay of a new connection, in hundreds of milliseconds. */
function hundreds(from: Machine | string, to: Endpoint): Promise<number> {
  return shortestInHundreds(() => connectMs(typeof from === 'string' ? from : from.netnsPath, to));
}

/** The servers that answer ten datagrams, each of a new flow. */
async function answers(from: Machine, to: Endpoint): Promise<string[]> {
  const replies = await sendDatagrams(from.netnsPath, to, { count: 10, newFlows: true });
  return replies.map(({ text }) => text.split(' ')[0] ?? '');
}

const times = (count: number, name: string): string[] => Array(count).fill(name);

const echoHundreds = (socket: Socket): Promise<number> => shortestInHundreds(() => echoMs(socket));

const within = (t: Test, value: number, [low, high]: readonly [number, number], what: string) =>
  t.ok(value >= low && value <= high, `${what}: ${value.toFixed(1)} is from ${low} to ${high}`);

t.test(
  'a delay without a target hits all that the pod sends, and leaves nothing behind',
  async (t) => {
    const before = await host.state();
    const open = await connect(client.netnsPath, at(SERVICES.one));
    t.teardown(() => open.destroy());
    const { lease, counters } = await inject(t, DELAY, { pods: [one] });
    t.equal(await hundreds(client, at(one.ips[0])), 1, 'directly');
    t.equal(await hundreds(client, at(SERVICES.one6)), 1, 'through a Service of IPv6');
    t.equal(await hundreds(outside, NODE_PORTS.one), 1, 'through a node port');
    t.equal(await hundreds(OWN_NAMESPACE, at(one.ips[0])), 1, 'from the node, as Ingress does');
    t.equal(await echoHundreds(open), 1, 'on an open connection');
    t.equal(await hundreds(client, at(two.ips[0])), 0, 'other pods are left alone');
    within(t, (await counters())['packetsDelayed'] ?? 0, [25, 1000], 'packetsDelayed');
    await endLease(lease);
    t.equal(await hundreds(client, at(one.ips[0])), 0);
    t.equal(await host.state(), before);
  },
);

for (const [direction, expected] of [
  ['to', 1],
  ['from', 1],
  ['both', 2],
] as const) {
  t.test(`a delay ${direction} a target is applied once in each direction`, async (t) => {
    await inject(t, { ...DELAY, direction }, { pods: [client], targets: [one] });
    t.equal(await hundreds(client, at(SERVICES.one)), expected, 'through a Service');
    t.equal(await hundreds(client, at(SERVICES.one6)), expected, 'with IPv6');
    t.equal(await hundreds(client, NODE_PORTS.one), expected, 'through a node port');
    t.equal(await hundreds(one, at(client.ips[0])), expected, 'as the server');
    t.equal(await hundreds(client, at(two.ips[0])), 0, 'another receiver');
    t.equal(await hundreds(two, at(SERVICES.one)), 0, 'another sender');
  });
}

/** With it a probe gives up after 1.3 s. */
const hurried: Clock = { ...systemClock, after: (ms, run) => systemClock.after(ms / 3, run) };

for (const fault of [PARTITION, { ...DELAY, delay: { latency: '1m' } }]) {
  for (const direction of ['to', 'from'] as const) {
    t.test(
      `path probes meet a ${fault.action} (${direction}), and only clients prove it`,
      async (t) => {
        const probe = (path: string, ...targets: Endpoint[]) =>
          new Prober({ clock: hurried } as ProberComponents, (...syn) =>
            inNamespace(path, () => sendSyn(...syn)),
          ).probe(targets.map((target) => ({ kind: 'port', ...target })));
        // The pod repeats its answer to this one during the fault.
        t.same(await probe(OWN_NAMESPACE, at(one.ips[0])), ['open']);
        const { counters } = await inject(t, { ...fault, direction }, { pods: [one] });
        const outcomes = await Promise.all([
          probe(OWN_NAMESPACE, at(one.ips[0]), at(one.ips[1]), at(one.ips[0], ECHO_PORT + 1)),
          probe(outside.netnsPath, NODE_PORTS.one),
        ]);
        t.same(outcomes.flat(), times(4, 'timeout'));
        const hasCounted = async () => Object.values(await counters()).some(Boolean);
        t.notOk(await hasCounted());
        const { address, port } = NODE_PORTS.one;
        const socket = tcpSocketIn(outside.netnsPath, 4).connect(port, address);
        await until(hasCounted).finally(() => socket.destroy());
      },
    );
  }
}

t.test('a connection that this node masquerades is hit here', async (t) => {
  await inject(t, { ...DELAY, direction: 'both' }, { pods: [client], targets: [remote] });
  const open = await connect(client.netnsPath, NODE_PORTS.remote);
  t.teardown(() => open.destroy());
  t.equal(await echoHundreds(open), 2, 'both directions');
  t.equal(await hundreds(client, at(remote.ips[0])), 1, "else one is the other node's part");
  await inject(t, PARTITION, { pods: [client], targets: [remote] });
  t.same(await answers(client, NODE_PORTS.remote), [], 'a partition, from the first packet on');
});

t.test(
  'a partition from one backend fails its share of the flows, and follows the targets',
  async (t) => {
    const { lease, counters } = await inject(t, PARTITION, { pods: [client], targets: [one] });
    t.same(await answers(client, at(SERVICES.oneAndTwo)), times(5, 'two'));
    t.same(await answers(client, at(SERVICES.one6)), []);
    t.same(await answers(two, at(SERVICES.one)), times(10, 'one'));
    t.same(await counters(), { packetsDropped: 15 });
    await injector.inject(contextOf(lease, PARTITION, { pods: [client], targets: [two] }));
    t.same(await answers(client, at(SERVICES.oneAndTwo)), times(5, 'one'));
    t.same(await counters(), { packetsDropped: 20 });
    const flow = await sendDatagrams(client.netnsPath, at(SERVICES.oneAndTwo), { count: 10 });
    const next = await sendDatagrams(client.netnsPath, at(SERVICES.oneAndTwo), { count: 10 });
    t.same([flow.length, next.length], [10, 0], 'a flow keeps its backend');
    await injector.inject(contextOf(lease, PARTITION, { pods: [client], targets: [] }));
    t.equal((await answers(client, at(SERVICES.oneAndTwo))).length, 10, 'no target means nobody');
  },
);

t.test(
  'external targets match by range, port and dialled address, also behind a Service',
  async (t) => {
    const externalTargets = ['10.9.0.15/32:7', '10.9.0.12:8', SERVICES.one, '[fd09::14/127]:7'];
    for (const direction of ['to', 'from'] as const) {
      const fault = { ...PARTITION, direction, externalTargets };
      const { lease } = await inject(t, fault, { pods: [client] });
      const addresses = [SERVICES.outside, outside.ips[1], SERVICES.one, one.ips[0], two.ips[0]];
      const all = await Promise.all(addresses.map((address) => answers(client, at(address))));
      t.same(
        all.map(({ length }) => length),
        [0, 0, 0, 10, 10],
        direction,
      );
      await endLease(lease);
    }
    await inject(t, { ...DELAY, externalTargets }, { pods: [client] });
    t.equal(await hundreds(client, at(outside.ips[0])), 1);
    t.equal(await hundreds(client, at(two.ips[0])), 0);
    const open = await connect(client.netnsPath, at(SERVICES.outside));
    t.teardown(() => open.destroy());
    t.equal(await echoHundreds(open), 1, 'behind a Service');
  },
);

t.test(
  'a name is resolved again at each renewal, and one without an address is reported',
  async (t) => {
    let addresses: string[] = [];
    await runCommand('ip', ['addr', 'add', RESOLVER_ADDRESSES.IPv4, 'dev', 'lo']);
    const resolver = createSocket('udp4').bind(RESOLVER_PORT, RESOLVER_ADDRESSES.IPv4);
    t.teardown(() => resolver.close());
    resolver.on('message', (query, { port, address }) => {
      const { id, questions = [] } = decode(query);
      const records = questions[0]?.type === 'A' ? addresses : [];
      const answers = records.map((data) => ({ type: 'A' as const, name: 'db.test', data }));
      resolver.send(encode({ type: 'response', id, questions, answers }), port, address);
    });
    const fault = { ...PARTITION, externalTargets: ['db.test:7'] };
    const context = contextOf(await testLease(t), fault, { pods: [client] });
    t.match(await injector.inject(context), [
      { phase: 'Failed', message: /no address for db.test/ },
    ]);
    t.equal((await answers(client, at(one.ips[0]))).length, 10, 'nothing is hit');
    addresses = [one.ips[0]];
    t.match(await injector.inject(context), [{ phase: 'Injected' }]);
    addresses = [two.ips[0]];
    await injector.renew?.(context);
    t.same(await answers(client, at(SERVICES.oneAndTwo)), []);
  },
);

t.test('loss, duplication and corruption have their rates through a Service', async (t) => {
  // The standard deviation is at most 0.52 points.
  const count = 6000;
  const cases: [Fault, number][] = [
    [{ action: 'loss', loss: { loss: '20' } }, 80],
    [{ action: 'netem', loss: { loss: '20' }, delay: { latency: '1ms' } }, 80],
    [{ action: 'duplicate', duplicate: { duplicate: '20' } }, 120],
    [{ action: 'corrupt', corrupt: { corrupt: '20' } }, 80],
  ];
  for (const [fault, percent] of cases) {
    const { lease, counters } = await inject(t, fault, { pods: [client], targets: [one] });
    const replies = await sendDatagrams(client.netnsPath, at(SERVICES.one), { count });
    within(t, (100 * replies.length) / count, [percent - 3, percent + 3], `${fault.action}`);
    const counted = await counters();
    if (fault.loss) t.equal(counted['packetsDropped'], count - replies.length, 'the counter');
    else
      t.ok(
        Object.values(counted).some((packets) => packets > 1000),
        JSON.stringify(counted),
      );
    await endLease(lease);
  }
});

t.test('jitter spreads the delay, and reordered packets skip it', async (t) => {
  const delaysOf = async (delay: NonNullable<Fault['delay']>): Promise<number[]> => {
    const { lease } = await inject(t, { ...DELAY, delay }, { pods: [client] });
    const options = { count: 400, patienceMs: 1500 };
    const replies = await sendDatagrams(client.netnsPath, at(one.ips[0]), options);
    await endLease(lease);
    return replies.map(({ text, atMs }) => atMs - Number(text.split(' ')[2]));
  };
  const spread = await delaysOf({ latency: '1400ms', jitter: '1200ms' });
  within(t, Math.min(...spread), [195, 800], 'the shortest');
  t.ok(Math.max(...spread) > 2300, 'the longest');
  const reordered = await delaysOf({ latency: '1s', reorder: { reorder: '100', gap: 4 } });
  t.same([reordered.length, reordered.filter((ms) => ms < 990).length], [400, 100]);
});

t.test('each sender has its own bandwidth or rate towards its targets', async (t) => {
  const faults: Fault[] = [
    {
      action: 'bandwidth',
      bandwidth: {
        rate: '250kbps',
        limit: 1_000_000,
        buffer: 10_000,
        peakrate: 80e6,
        minburst: 2000,
      },
    },
    { action: 'netem', rate: { rate: '2mbit' }, delay: { latency: '1ms' } },
  ];
  for (const fault of faults) {
    const { lease, counters } = await inject(t, fault, { pods: [client, two], targets: [one] });
    const transfer = async ({ netnsPath }: Machine, address: string): Promise<number> => {
      const socket = await connect(netnsPath, at(address));
      return echoMs(socket, 500_000).finally(() => socket.destroy());
    };
    await hundreds(client.netnsPath, at(one.ips[0]));
    t.has(await counters(), { timesThrottled: 0 }, 'below the rate');
    const both = await Promise.all([transfer(client, SERVICES.one), transfer(two, one.ips[0])]);
    // A shared bucket would need 4 s.
    for (const ms of both) within(t, ms, [1950, 3500], `${fault.action}, 500 kB`);
    const { packetsShaped = 0, timesThrottled } = await counters();
    t.ok(timesThrottled);
    within(t, packetsShaped, [690, 2000], 'packetsShaped');
    await transfer(client, two.ips[0]);
    within(
      t,
      ((await counters())['packetsShaped'] ?? 0) - packetsShaped,
      [0, 10],
      'other receivers',
    );
    await endLease(lease);
  }
});

t.test('experiments on one pod add up, and end one by one', async (t) => {
  const parties = { pods: [client], targets: [one] };
  const all = await Promise.all([
    inject(t, DELAY, { pods: [client] }),
    inject(t, DELAY, { pods: [client] }),
    inject(t, DELAY, parties),
    inject(t, DELAY, parties),
  ]);
  for (const [index, { lease }] of all.entries()) {
    t.equal(await hundreds(client, at(SERVICES.one)), all.length - index);
    await endLease(lease);
  }
});

t.test('packets that are delayed when the fault ends still arrive', async (t) => {
  const fault = { ...DELAY, delay: { latency: '1500ms' } };
  const { lease, counters } = await inject(t, fault, { pods: [client], targets: [one] });
  const socket = udpIn(client.netnsPath, one.ips[0]);
  t.teardown(() => socket.close());
  const reply = once(socket, 'message', { signal: AbortSignal.timeout(15_000) });
  socket.send('held', ECHO_PORT, one.ips[0]);
  await until(async () => ((await counters())['packetsDelayed'] ?? 0) > 0);
  await Promise.all([endLease(lease), t.resolves(reply)]);
});

t.test('a delay follows its pods', async (t) => {
  const { lease } = await inject(t, DELAY, { pods: [one] });
  for (const [pod, other] of [
    [two, one],
    [one, two],
  ] as const) {
    await injector.inject(contextOf(lease, DELAY, { pods: [pod] }));
    t.equal(await hundreds(client, at(pod.ips[0])), 1);
    t.equal(await hundreds(client, at(other.ips[0])), 0);
  }
});

t.test('a pod with bandwidth annotations gets the fault and keeps its limits', async (t) => {
  const { netnsPath, link } = limited;
  const limits = { egressRate: 2e6, egressBurst: 80_000, ingressRate: 1e9, ingressBurst: 1e7 };
  const interfaces = [{ name: link }, { name: 'eth0', sandbox: netnsPath }];
  const prevResult = { cniVersion: '1.0.0', interfaces };
  await runCommand('/usr/lib/cni/bandwidth', [], {
    input: JSON.stringify({
      cniVersion: '1.0.0',
      name: 'test',
      type: 'bandwidth',
      ...limits,
      prevResult,
    }),
    env: {
      CNI_COMMAND: 'ADD',
      CNI_CONTAINERID: 'limited',
      CNI_NETNS: netnsPath,
      CNI_IFNAME: 'eth0',
      CNI_PATH: '/usr/lib/cni',
    },
  });
  const before = await host.state();
  const first = await inject(t, { ...DELAY, direction: 'both' }, { pods: [limited] });
  const second = await inject(t, DELAY, { pods: [limited] });
  t.equal(await hundreds(limited, at(SERVICES.one)), 3);
  await endLease(first.lease);
  const socket = await connect(netnsPath, at(SERVICES.one));
  t.teardown(() => socket.destroy());
  t.ok((await echoMs(socket, 500_000)) > 1950, 'the limit holds');
  await endLease(second.lease);
  t.equal(await host.state(), before);
});

t.test('the kernel ends a fault whose lease does nothing', async (t) => {
  for (const fault of [PARTITION, DELAY]) {
    const lease = await testLease(t);
    const context = contextOf(lease, { ...fault, direction: 'both' }, { pods: [one] });
    await injector.inject(context);
    const remainingMs = () => 2500;
    const names = () => lease.names();
    await injector.renew?.({
      ...context,
      lease: { ...lease, id: lease.id, directory: lease.directory, names, remainingMs } as Lease,
    });
    const isHit = async (): Promise<boolean> => {
      const [reply] = await sendDatagrams(client.netnsPath, at(one.ips[0]), { count: 1 });
      return reply === undefined || reply.atMs - Number(reply.text.split(' ')[2]) > 190;
    };
    t.ok(await isHit(), `${fault.action} holds`);
    await until(async () => !(await isHit()));
    t.ok((await lease.names()).includes('tables'), 'nothing was undone');
    await injector.renew?.(context);
    t.ok(await isHit(), 'a renewal extends it');
    await endLease(lease);
  }
});

t.test(
  'netem is used if the kernel has it; else frames pass while the delay line is dead',
  async (t) => {
    const { lease, context } = await inject(t, DELAY, { pods: [one] });
    t.equal((await lease.names()).includes('delay-line'), !hasNetem);
    if (hasNetem) return;
    for (const pid of await readdir('/proc')) {
      const words = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
      const isOurs = words.startsWith(process.execPath) && words.includes(lease.directory);
      if (isOurs) process.kill(Number(pid), 'SIGKILL');
    }
    await until(() => !lease.companion('delay-line').isRunning);
    t.equal(await hundreds(client, at(one.ips[0])), 0);
    await t.rejects(injector.measure(context), /the delay line has ended/);
    await injector.inject(context);
    t.equal(await hundreds(client, at(one.ips[0])), 1);
  },
);

t.test('a fault whose tables another program has removed is noticed and made again', async (t) => {
  const { lease, context } = await inject(t, PARTITION, { pods: [one] });
  await runCommand('nft', [`delete table inet skein-chaos-${lease.id}`]);
  await t.rejects(injector.measure(context), /is gone/);
  await injector.inject(context);
  t.same(await answers(client, at(one.ips[0])), []);
});

t.test("a pod in the node's network is refused", async (t) => {
  const context = contextOf(await testLease(t), PARTITION, { pods: [one] });
  const targets = context.targets.map((target) => ({
    ...target,
    running: { ...one, sandboxId: '', hostNetwork: true, containers: [] },
  }));
  t.match(await injector.inject({ ...context, targets }), [
    { phase: 'Failed', message: /hostNetwork/ },
  ]);
  t.same(await context.lease.names(), []);
});

t.test('a partition of the host cuts its peers off, but for the spared ports', async (t) => {
  const lease = await testLease(t);
  for (const direction of ['to', 'from'] as const) {
    await partitionHost(lease, { peers: outside.ips, direction });
    t.same(await answers(client, at(outside.ips[1])), [], direction);
  }
  t.same(await readCounters(lease), { packetsDropped: 20 });
  t.equal((await answers(client, at(one.ips[0]))).length, 10);
  const spared = { localPorts: [1024, 65535], peerPorts: [7] } as const;
  await partitionHost(lease, { peers: ['10.9.0.14/31'], direction: 'both', spared });
  t.same(await answers(client, at(outside.ips[0])), []);
  t.equal(await hundreds(OWN_NAMESPACE, at(outside.ips[0])), 0);
  await t.rejects(partitionHost(lease, { peers: ['x }'], direction: 'to' }), {
    code: 'config-invalid',
  });
});
