/** HTTPChaos in a network namespace, with the real proxy, rules and lease. */

import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import type { Socket } from 'node:net';
import t, { type Test } from 'tap';
import { bootMs } from '../../../../../src/faults/lease.ts';
import { httpChaos } from '../../../../../src/features/chaos/node/injectors/http-chaos.ts';
import { type IpFamily, unmappedIp } from '../../../../../src/lib/ip.ts';
import { tcpSocketIn } from '../../../../../src/lib/linux/network-namespace.ts';
import { endLease } from '../../../../faults/support/lease.ts';
import { until } from '../../../../support/until.ts';
import { FAMILIES, NEIGHBOUR, POD, proxiedPod } from '../support/proxied-pod.ts';

t.setTimeout(0);
const pod = await proxiedPod(t);
const seen: string[] = [];
const held: (() => void)[] = [];
/** Answers with the client's address and the header X-Via; /held when the test says so. */
const serve: RequestListener = ({ url = '', socket, headers }, response) => {
  seen.push(url);
  const answer = () =>
    response.end(`<${unmappedIp(socket.remoteAddress ?? '')} ${headers['x-via'] ?? '-'}>`);
  if (url === '/held') held.push(answer);
  else answer();
};
const [server, remote] = [await listenIn('pod'), await listenIn('neighbour')];
const before = await pod.state();

const ABORT = { target: 'Request', port: 80, path: '/bad', abort: true };
const via = (name: string) => ({
  target: 'Request',
  port: 80,
  patch: { headers: [['X-Via', name]] },
});
const SLOW = { timeout: 120_000 };

async function listenIn(label: 'pod' | 'neighbour') {
  const one = createServer({ keepAliveTimeout: 0 }, serve);
  await once(
    pod.inside(label, () => one.listen(80)),
    'listening',
  );
  t.teardown(() => one.close().closeAllConnections());
  return one;
}

const OUTWARDS = { from: 'pod', to: NEIGHBOUR };
type Way = { from?: string; to?: Record<IpFamily, string>; port?: number };

async function open(
  family: IpFamily = 'IPv4',
  { from = 'neighbour', to = POD, port = 80 }: Way = {},
): Promise<Socket> {
  const socket = tcpSocketIn(pod.namespaces.path(from), family === 'IPv4' ? 4 : 6).unref();
  socket.allowHalfOpen = false;
  await once(socket.connect(port, to[family]), 'connect');
  return socket.on('error', () => {}).resume();
}

/** The body of the answer, or `closed`. */
function get(socket: Socket, path = '/'): Promise<string> {
  socket.write(`GET ${path} HTTP/1.1\r\nHost: pod\r\n\r\n`);
  return new Promise((resolve) => {
    if (socket.destroyed) resolve('closed');
    socket.once('data', (data) => resolve(/<(.*)>/.exec(String(data))?.[1] ?? String(data)));
    socket.once('close', () => resolve('closed'));
  });
}

async function getOnce(path = '/', ...where: Parameters<typeof open>): Promise<string> {
  const socket = await open(...where);
  return get(socket, path).finally(() => socket.destroy());
}

const inject = (t: Test, fault: object, options = {}) => pod.inject(t, httpChaos, fault, options);

t.test(
  'HTTPChaos: hits both families, keeps the client address, and leaves nothing',
  SLOW,
  async (t) => {
    const { status, lease, counters, proxyPid } = await inject(t, ABORT);
    t.same(status, { id: 'default/pod', selectorKey: '.', phase: 'Injected' });
    t.same(await counters(), { requestsAborted: 0, requestsDelayed: 0, requestsChanged: 0 });
    const kept: Socket[] = [];
    for (const family of FAMILIES) {
      kept.push(await open(family));
      t.equal(await get(kept.at(-1) as Socket), `${NEIGHBOUR[family]} -`);
      t.equal(await getOnce('/bad', family), 'closed');
      t.equal(
        await getOnce('/bad', family, { from: 'pod' }),
        `${POD[family]} -`,
        'not from the pod itself',
      );
    }
    t.match(await counters(), { requestsAborted: 2 });
    const facts = await readFile(`/proc/${await proxyPid()}/status`, 'utf8');
    t.match(facts, /Uid:(\t2000530000){4}\n.*CapPrm:\t0+2400\n.*NoNewPrivs:\t1/s);
    await endLease(lease);
    await until(() => kept.every((socket) => socket.destroyed), 'the clients are told');
    await until(
      () => new Promise((done) => server.getConnections((_, count) => done(count === 0))),
    );
    t.equal(await getOnce('/bad'), `${NEIGHBOUR.IPv4} -`);
    t.equal(await pod.state(), before);
  },
);

t.test('HTTPChaos: no connection from before escapes, and no answer is cut', SLOW, async (t) => {
  const quiet = await Promise.all(FAMILIES.map((family) => open(family)));
  for (const socket of quiet) await get(socket);
  const busy = await Promise.all(FAMILIES.map((family) => open(family)));
  const answers = Promise.all(busy.map((socket) => get(socket, '/held')));
  await until(() => held.length === busy.length);
  await inject(t, via('a'));
  await until(() => quiet.every((socket) => socket.destroyed), 'the quiet ones are closed');
  for (const answer of held.splice(0)) answer();
  t.same(await answers, [`${NEIGHBOUR.IPv4} -`, `${NEIGHBOUR.IPv6} -`]);
  for (const socket of busy) t.equal(await get(socket, '/escaped'), 'closed');
  t.notOk(seen.includes('/escaped'));
  server.closeAllConnections();
});

t.test(
  'HTTPChaos: hits the requests that the pod sends, also after earlier ones',
  SLOW,
  async (t) => {
    const quiet = await Promise.all(FAMILIES.map((family) => open(family, OUTWARDS)));
    const inner = await open('IPv4', { from: 'pod' });
    for (const socket of [...quiet, inner]) await get(socket);
    const busy = await open('IPv4', OUTWARDS);
    const answer = get(busy, '/held');
    await until(() => held.length === 1);
    const { counters } = await inject(t, ABORT);
    await until(() => quiet.every((socket) => socket.destroyed), 'the quiet ones are closed');
    held.pop()?.();
    t.equal(await answer, `${POD.IPv4} -`);
    t.equal(await get(busy, '/bad'), 'closed');
    t.equal(await get(inner, '/bad'), `${POD.IPv4} -`, 'a connection within the pod stays');
    for (const family of FAMILIES) {
      t.equal(await getOnce('/bad', family, OUTWARDS), 'closed');
      t.equal(await getOnce('/', family, OUTWARDS), `${POD[family]} -`);
    }
    t.match(await counters(), { requestsAborted: 2 });
    for (const one of [server, remote]) one.closeAllConnections();
  },
);

t.test('HTTPChaos: its end lets delayed requests through', SLOW, async (t) => {
  const { lease, counters } = await inject(t, { target: 'Request', port: 80, delay: '1h' });
  const answers = Promise.all(Array.from({ length: 50 }, () => getOnce()));
  const outgoing = getOnce('/', 'IPv4', OUTWARDS);
  await until(async () => (await counters())['requestsDelayed'] === 51);
  await endLease(lease);
  t.equal(await outgoing, `${POD.IPv4} -`);
  t.same(new Set(await answers), new Set([`${NEIGHBOUR.IPv4} -`]));
});

t.test(
  'HTTPChaos: four experiments on a port all work, and a fifth says why not',
  SLOW,
  async (t) => {
    const first = await inject(t, via('a'));
    for (const name of ['b', 'c', 'd']) await inject(t, via(name));
    for (const one of FAMILIES) t.equal(await getOnce('/', one), `${NEIGHBOUR[one]} a, b, c, d`);
    t.equal(await getOnce('/', 'IPv6', OUTWARDS), `${POD.IPv6} a, b, c, d`);
    const fifth = await inject(t, via('e'));
    t.match(fifth.status, {
      phase: 'Failed',
      message: /4 other HTTPChaos experiments act on this pod/,
    });
    t.same(await fifth.lease.names(), []);
    await endLease(first.lease);
    t.equal(await getOnce(), `${NEIGHBOUR.IPv4} b, c, d`);
    await httpChaos.inject(fifth.context);
    t.equal(await getOnce(), `${NEIGHBOUR.IPv4} e, b, c, d`);
  },
);

t.test(
  'HTTPChaos: traffic passes a dead proxy, which the next inject replaces',
  SLOW,
  async (t) => {
    const { context, counters, proxyPid } = await inject(t, via('a'));
    const kept = await open();
    const pid = await proxyPid();
    await httpChaos.inject(context);
    t.equal(await get(kept), `${NEIGHBOUR.IPv4} a`, 'a second inject changes nothing');
    process.kill(pid, 'SIGKILL');
    await until(() => kept.destroyed);
    await until(
      () =>
        counters().then(
          () => false,
          () => true,
        ),
      'measure rejects',
    );
    t.equal(await getOnce('/', 'IPv4', OUTWARDS), `${POD.IPv4} -`);
    t.equal(await getOnce(), `${NEIGHBOUR.IPv4} -`);
    await httpChaos.inject(context);
    t.equal(await getOnce(), `${NEIGHBOUR.IPv4} a`);
    await httpChaos.inject({ ...context, targets: [] });
    t.match(await counters(), { requestsChanged: 2 });
    t.equal(await pod.state(), before);
  },
);

t.test('HTTPChaos: the rules expire in the kernel unless they are renewed', SLOW, async (t) => {
  const { context, lease } = await inject(t, via('a'));
  // The real lease lasts, so the watchdog does nothing.
  const short = Object.assign(Object.create(lease), { remainingMs: () => 1 });
  await httpChaos.renew?.({ ...context, lease: short });
  await until(async () => (await getOnce()).endsWith(' -'), 'the expiry', { pollMs: 100 });
  lease.renew(bootMs() + 60_000);
  await httpChaos.renew?.(context);
  t.equal(await getOnce(), `${NEIGHBOUR.IPv4} a`);
});

t.test('HTTPChaos: a closed port stays closed, and hostNetwork is refused', SLOW, async (t) => {
  const { context } = await inject(t, { ...ABORT, port: 81 });
  await t.rejects(open('IPv4', { port: 81 }), { code: 'ECONNREFUSED' });
  const targets = [{ ...pod.target, running: { ...pod.target.running, hostNetwork: true } }];
  t.match(await httpChaos.inject({ ...context, targets }), [{ message: /has hostNetwork/ }]);
  t.equal(await pod.state(), before);
});
