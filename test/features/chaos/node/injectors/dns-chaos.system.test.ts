/** DNSChaos in a network namespace, with the real proxy, rules and lease. */

import { createSocket, type Socket as UdpSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import packet, { type StringAnswer } from 'dns-packet';
import t, { type Test } from 'tap';
import { COMPANIONS_MAX } from '../../../../../src/faults/companion-limit.ts';
import { dnsChaos } from '../../../../../src/features/chaos/node/injectors/dns-chaos.ts';
import { framed, messagesOf } from '../../../../../src/lib/dns-transport.ts';
import type { IpFamily } from '../../../../../src/lib/ip.ts';
import { tcpSocketIn } from '../../../../../src/lib/linux/network-namespace.ts';
import { endLease, leaseDirectory, testLease } from '../../../../faults/support/lease.ts';
import { until } from '../../../../support/until.ts';
import { FAMILIES, NEIGHBOUR, proxiedPod } from '../support/proxied-pod.ts';

const REAL = '10.77.0.99';
const RANDOM = /^(192\.0\.2|198\.51\.100|203\.0\.113)\.\d+$/;
const SLOW = { timeout: 120_000 };

t.setTimeout(0);
const pod = await proxiedPod(t);

/** Binding is synchronous with this lookup. */
function udpSocket(label: 'pod' | 'neighbour', family: IpFamily, port = 0): UdpSocket {
  const type = family === 'IPv4' ? 'udp4' : 'udp6';
  const socket = createSocket({ type, lookup: (host, _, done) => done(null, host, 0) });
  t.teardown(() => void socket.close());
  return pod.inside(label, () => socket.bind(port, family === 'IPv4' ? '0.0.0.0' : '::'));
}

function realReply(message: Buffer): Buffer {
  const { id, questions = [] } = packet.decode(message);
  const answers = questions.map(({ name }) => ({ name, type: 'A' as const, data: REAL }));
  return packet.encode({ id, type: 'response', questions, answers });
}

const udpServer = udpSocket('neighbour', 'IPv6', 53).on('message', (query, from) =>
  udpServer.send(realReply(query), from.port, from.address),
);
const tcpServer = createServer(async (socket) => {
  // The end of a connection may be lost with the pod's namespace.
  socket.unref();
  try {
    for await (const query of messagesOf(socket)) socket.write(framed(realReply(query)));
  } catch {
    // The proxy closes with a reset.
  }
});
pod.inside('neighbour', () => tcpServer.listen(53));
t.teardown(() => void tcpServer.close());

/** Connected from before the first fault, so that they accept only replies from the server. */
const clients = { IPv4: udpSocket('pod', 'IPv4'), IPv6: udpSocket('pod', 'IPv6') };
for (const family of FAMILIES) await once(connected(family), 'connect');
const before = await pod.state();

function connected(family: IpFamily): UdpSocket {
  clients[family].connect(53, NEIGHBOUR[family]);
  return clients[family].on('error', () => {});
}

const queryFor = (name: string) => packet.encode({ questions: [{ name, type: 'A' }] });

function outcomeOf(message: Buffer): string {
  const { answers = [], flags = 0 } = packet.decode(message);
  const rcode = (flags & 0xf) === 2 ? 'SERVFAIL' : `flags ${flags}`;
  return (answers[0] as StringAnswer | undefined)?.data ?? rcode;
}

async function overUdp(name: string, family: IpFamily = 'IPv4', waitMs = 30_000): Promise<string> {
  clients[family].send(queryFor(name));
  const signal = AbortSignal.timeout(waitMs);
  return outcomeOf((await once(clients[family], 'message', { signal }))[0]);
}

/** Asks for the names in turn on one connection. */
async function overTcp(names: readonly string[], family: IpFamily): Promise<string[]> {
  const socket = tcpSocketIn(pod.namespaces.path('pod'), family === 'IPv4' ? 4 : 6);
  await once(socket.connect(53, NEIGHBOUR[family]), 'connect');
  const replies = messagesOf(socket);
  const outcomes: string[] = [];
  for (const name of names) {
    socket.write(framed(queryFor(name)));
    outcomes.push(outcomeOf((await replies.next()).value));
  }
  await replies.return(undefined);
  return outcomes;
}

const inject = (t: Test, action: string, ...patterns: string[]) =>
  pod.inject(t, dnsChaos, { action, patterns });

t.test(
  'DNSChaos: hits its names over UDP and TCP in both families, and no other',
  SLOW,
  async (t) => {
    t.equal(await overUdp('db.test'), REAL);
    const { status, lease, counters, proxyPid } = await inject(t, 'error', 'db.*');
    t.same(status, { id: 'default/pod', selectorKey: '.', phase: 'Injected' });
    for (const family of FAMILIES) {
      t.equal(await overUdp('db.test', family), 'SERVFAIL');
      t.equal(await overUdp('shop.test', family), REAL);
      t.same(await overTcp(['shop.test', 'db.test', 'a.test'], family), [REAL, 'SERVFAIL', REAL]);
    }
    t.same(await counters(), { queriesFailed: 4, queriesAnsweredWrongly: 0 });
    const facts = await readFile(`/proc/${await proxyPid()}/status`, 'utf8');
    t.match(facts, /Uid:(\t2000530000){4}\n.*CapPrm:\t0+\n/s);
    await until(() => new Promise((done) => tcpServer.getConnections((_, n) => done(n === 0))));
    await endLease(lease);
    for (const family of FAMILIES) t.equal(await overUdp('db.test', family), REAL);
    t.equal(await pod.state(), before);
  },
);

t.test('DNSChaos: two experiments on a pod both work, and end apart', SLOW, async (t) => {
  const first = await inject(t, 'error', 'db.test');
  const second = await inject(t, 'random', 'shop.test');
  const names = ['db.test', 'shop.test', 'a.test'];
  const outcomes: string[] = [];
  for (const name of names) outcomes.push(await overUdp(name));
  t.match(outcomes, ['SERVFAIL', RANDOM, REAL]);
  t.match(await overTcp(names, 'IPv6'), ['SERVFAIL', RANDOM, REAL]);
  t.same(await second.counters(), { queriesFailed: 0, queriesAnsweredWrongly: 2 });
  await endLease(first.lease);
  t.match(await overTcp(names, 'IPv4'), [REAL, RANDOM, REAL]);
});

t.test('DNSChaos: queries pass a frozen proxy, and return to it when it runs', SLOW, async (t) => {
  const pid = await (await inject(t, 'error')).proxyPid();
  const becomes = (wanted: string) =>
    until(async () => (await overUdp('a.test', 'IPv4', 200).catch(String)) === wanted, wanted);
  process.kill(pid, 'SIGSTOP');
  await becomes(REAL).finally(() => process.kill(pid, 'SIGCONT'));
  await until(async () => (await overTcp(['a.test'], 'IPv6').catch(() => []))[0] === 'SERVFAIL');
  t.pass();
});

t.test('DNSChaos: rules that the pod has flushed are noticed and made again', SLOW, async (t) => {
  const { context } = await inject(t, 'error');
  await pod.namespaces.run('pod', ['nft', 'flush ruleset']);
  await t.rejects(async () => dnsChaos.renew?.(context));
  await dnsChaos.inject(context);
  t.same(await overTcp(['a.test'], 'IPv4'), ['SERVFAIL']);
});

t.test("DNSChaos: a proxy counts towards the node's limit", SLOW, async (t) => {
  const runDirectory = await leaseDirectory(t);
  const other = await testLease(t, { runDirectory });
  for (let number = 1; number < COMPANIONS_MAX; number++) {
    await other.start({ name: `${number}`, command: ['sleep', '120'], isCounted: true });
  }
  const last = await pod.inject(t, dnsChaos, { action: 'random' }, { runDirectory });
  const refused = await pod.inject(t, dnsChaos, { action: 'error' }, { runDirectory });
  t.match(refused.status, { phase: 'Failed', message: /its limit: end an experiment/ });
  await endLease(last.lease);
  t.equal(await pod.state(), before);
  t.match(await dnsChaos.inject(refused.context), [{ phase: 'Injected' }]);
});

t.test('DNSChaos: a pod without a usable name server fails with the reason', SLOW, async (t) => {
  await writeFile(pod.target.running.resolvConfPath, 'nameserver 10.1\nnameserver ::1;drop\n');
  const { status } = await inject(t, 'error');
  t.match(status, { phase: 'Failed', message: /no name server in \/etc\/resolv.conf/ });
  t.equal(await pod.state(), before);
});
