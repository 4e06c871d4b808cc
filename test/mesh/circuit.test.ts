import { randomBytes } from 'node:crypto';
import t, { type Test } from 'tap';
import type { MeshLimits } from '../../src/mesh/limits.ts';
import type { MeshStream } from '../../src/mesh/types.ts';
import { until } from '../support/until.ts';
import {
  admit,
  type Host,
  lossesOf,
  NatNetwork,
  pass,
  pathOf,
  untilLinked,
} from './nat-network.ts';

const within = { deadlineMs: 10_000 };
const ECHO = '/skein/echo/1';
const limits = { relayHeadStartMs: 50, relayAfterMs: 100, relayRetryMaxMs: 400 };

/** A reachable host, and two behind routers of their own. None is admitted yet. */
async function startSites(t: Test, more: Partial<MeshLimits> = {}) {
  const network = new NatNetwork(t);
  const start = async (isHidden: boolean) => {
    const host = await network.host(isHidden ? network.router() : undefined, {
      limits: { ...limits, ...more },
    });
    host.node.serve('node.who', async (_, from) => from);
    host.node.handle(ECHO, async (stream) => {
      for await (const frame of stream.frames) await stream.send(frame);
    });
    return host;
  };
  return { network, start, hub: await start(false), a: await start(true), b: await start(true) };
}

async function startRelayed(t: Test) {
  const sites = await startSites(t);
  admit([sites.hub, sites.a, sites.b]);
  await untilLinked(sites.a, sites.b, sites.hub);
  return sites;
}

async function echo(stream: MeshStream, frame: Uint8Array): Promise<boolean> {
  await stream.send(frame);
  const { value } = await stream.frames[Symbol.asyncIterator]().next();
  return Buffer.from(frame).equals(value);
}

const who = (from: Host, to: Host) => from.node.request(to.node.self, 'node.who', null, within);

t.test('circuit: two nodes that nobody can dial talk through a third', async (t) => {
  const { hub, a, b } = await startRelayed(t);
  t.strictSame([await who(a, b), await who(b, a)], [a.node.self, b.node.self]);
  const stream = await a.node.openStream(b.node.self, ECHO, within);
  t.ok(await echo(stream, randomBytes(3 * 1024 * 1024)), 'far more than 128 KiB');
  t.match(
    a.node.peers().find(({ peer }) => peer === b.node.self),
    { connected: true, via: hub.node.self },
  );
  await until(() => pathOf(a, hub)?.canDialUs !== undefined && !!pathOf(a, b)?.reason);
  t.match(pathOf(a, b), { reason: new RegExp(`^TCP ${b.address}:\\d+: the connection is`) });
  t.match(pathOf(a, hub), { behindNat: true, seenAs: a.router?.outer, dialledBy: 'self' });
  t.match(pathOf(hub, a), { behindNat: false, peerBehindNat: true, address: a.router?.outer });
  t.strictSame([pathOf(a, hub)?.canDialUs, pathOf(hub, a)?.canDialUs], [false, true]);
  const measured = await a.node.measurePaths();
  t.strictSame(
    measured.map(({ roundTripMs }) => typeof roundTripMs),
    ['number', 'number'],
  );
});

t.test('circuit: a slow reader stops the sender of its stream, and no other', async (t) => {
  const { hub, a, b } = await startRelayed(t);
  b.node.handle('/skein/unread/1', () => {});
  const stream = await a.node.openStream(b.node.self, '/skein/unread/1', within);
  let sentBytes = 0;
  const flood = async () => {
    for (; ; sentBytes += 65_536) await stream.send(new Uint8Array(65_536));
  };
  flood().catch(() => {});
  await pass(1000);
  t.ok(sentBytes < 8 * 1024 * 1024, `${sentBytes} bytes`);
  t.strictSame([await who(a, b), await who(hub, b)], [a.node.self, hub.node.self]);
});

t.test('circuit: a relay that stops or falls silent is replaced', async (t) => {
  const { network, start, hub, a, b } = await startRelayed(t);
  const second = await start(false);
  admit([hub, second, a, b]);
  await Promise.all([untilLinked(a, second), untilLinked(b, second)]);
  await hub.node.stop();
  await untilLinked(a, b, second);
  const third = await start(false);
  admit([second, third, a, b]);
  await Promise.all([untilLinked(a, third), untilLinked(b, third)]);
  network.cut(second);
  await untilLinked(a, b, third);
  t.equal(await who(a, b), a.node.self);
});

t.test('circuit: a direct way is taken when it appears, and open streams go on', async (t) => {
  const { hub, a, b } = await startRelayed(t);
  const stream = await a.node.openStream(b.node.self, ECHO, within);
  Object.assign(b.router ?? {}, { forwards: true });
  await untilLinked(a, b);
  await pass(1200);
  t.ok(await echo(stream, Uint8Array.of(7)));
  stream.abort();
  await until(() => [...hub.metrics.own.text()].join('').includes('\nskein_mesh_circuits 0\n'));
  t.strictSame(lossesOf(a, b), []);
});

t.test('circuit: a witness relays until a node can', async (t) => {
  const { start, hub: witness, a, b } = await startSites(t);
  admit([witness, a, b], [witness]);
  await untilLinked(a, b, witness);
  t.equal(await who(a, b), a.node.self, 'what is closed to the witness passes through it');
  const node = await start(false);
  admit([witness, node, a, b], [witness]);
  await untilLinked(a, b, node);
  t.strictSame(lossesOf(a, b), []);
});

t.test('circuit: a replica and a worker, both behind NAT, meet at its home', async (t) => {
  const { hub, a, b: worker } = await startSites(t, { unusedStayMs: 300 });
  admit([hub, a]);
  for (const { node } of [hub, a]) {
    node.admitOnDemand(worker.node.self, { role: 'worker', addresses: worker.node.addresses() });
    worker.node.admitOnDemand(node.self, { role: 'replica', addresses: node.addresses() });
  }
  hub.node.handle('/skein/worker/session', () => {});
  await worker.node.openStream(hub.node.self, '/skein/worker/session', within);
  await untilLinked(a, hub);
  t.equal(await who(a, worker), a.node.self);
  t.equal(pathOf(a, worker)?.via, hub.node.self);
  await until(() => pathOf(worker, a) === undefined && pathOf(a, worker) === undefined);
  await t.rejects(who(worker, a), { code: 'not-admitted' }, 'it has the rights of a worker');
  t.match(pathOf(worker, a), { via: hub.node.self, dialledBy: 'self' });
});

t.test('circuit: a peer that the other end does not admit gets no link', async (t) => {
  const { hub, a, b } = await startSites(t);
  admit([hub, a, b]);
  b.node.admit(new Map([[hub.node.self, hub.node.addresses()]]));
  await Promise.all([untilLinked(a, hub), untilLinked(b, hub)]);
  await pass(1000);
  t.strictSame([pathOf(a, b), pathOf(b, a)], [undefined, undefined]);
  admit([hub, a, b]);
  await untilLinked(a, b, hub);
});

t.test('circuit: the circuits of a member end when the relay no longer admits it', async (t) => {
  const { hub, a, b } = await startRelayed(t);
  hub.node.admit(new Map([[a.node.self, a.node.addresses()]]));
  await until(() => pathOf(a, b) === undefined && pathOf(b, a) === undefined);
  await pass(1000);
  await t.rejects(who(b, a), { code: 'peer-unreachable' });
});

t.test('circuit: a cut cable in one network is not hidden by a relay', async (t) => {
  const { network, start } = await startSites(t);
  const hub = await network.host(undefined, { limits, isMultiHomed: true });
  const [left, right] = [await start(false), await start(false)];
  network.cut(left, right);
  // Each end sees the hub at another address, as with two IP families: one dials it, one is dialled.
  hub.node.admit(
    new Map([
      [left.node.self, []],
      [right.node.self, right.node.addresses()],
    ]),
  );
  left.node.admit(new Map([[hub.node.self, hub.node.addresses()]]));
  right.node.admit(new Map([[hub.node.self, []]]));
  await Promise.all([untilLinked(left, hub), untilLinked(right, hub)]);
  admit([hub, left, right]);
  await pass(1500);
  t.strictSame([pathOf(left, right), pathOf(right, left)], [undefined, undefined]);
});
