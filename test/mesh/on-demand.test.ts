import t, { type Test } from 'tap';
import { hasCode } from '../../src/lib/errors.ts';
import type { MeshLimits } from '../../src/mesh/limits.ts';
import type { MeshStream } from '../../src/mesh/types.ts';
import { pacedClock } from '../support/paced-clock.ts';
import { until } from '../support/until.ts';
import { portOf, startNode, startRelay } from './support.ts';

const within = { deadlineMs: 10_000 };
const ECHO = '/skein/worker/echo/1';

/** A replica and its worker. The worker dials through `wire`, which counts its connections. */
async function pair(t: Test, limits: Partial<MeshLimits> = {}) {
  const [replica, worker] = [await startNode(t, { limits }), await startNode(t, { limits })];
  const wire = await startRelay(t, portOf(replica));
  const addresses = [`/ip4/127.0.0.1/tcp/${wire.port}`];
  replica.admitOnDemand(worker.self, { role: 'worker', addresses: worker.addresses() });
  worker.admitOnDemand(replica.self, { role: 'replica', addresses });
  for (const node of [replica, worker]) {
    node.serve('worker.who', async (_, from) => from, { senders: ['replica', 'worker'] });
    node.serve('node.who', async (_, from) => from);
    for (const protocol of [ECHO, '/skein/echo/1']) {
      node.handle(protocol, async (stream) => {
        for await (const frame of stream.frames) await stream.send(frame);
      });
    }
  }
  const ask = (method: string, body: unknown = null) =>
    worker.request(replica.self, method, body, within);
  const open = (protocol: string) => worker.openStream(replica.self, protocol, within);
  return { replica, worker, wire, ask, open };
}

async function echoes(opening: MeshStream | Promise<MeshStream>): Promise<boolean> {
  try {
    const stream = await opening;
    await stream.send(Uint8Array.of(7));
    const { value } = await stream.frames[Symbol.asyncIterator]().next();
    return value?.[0] === 7;
  } catch {
    return false;
  }
}

const pass = (ms: number) => new Promise<void>((resolve) => pacedClock.after(ms, resolve));

t.test('on demand: the first request dials, and neither end becomes a peer', async (t) => {
  const { replica, worker, wire, ask } = await pair(t);
  const events: unknown[] = [];
  for (const node of [replica, worker]) node.onPeer((event) => events.push(event));
  await pass(400);
  t.equal(wire.connections, 0);
  t.equal(await ask('worker.who'), worker.self);
  t.strictSame([wire.connections, replica.peers(), worker.peers(), events], [1, [], [], []]);
});

t.test(
  'on demand: a worker may use only what is named for workers, a replica everything',
  async (t) => {
    const { replica, worker, ask, open } = await pair(t);
    await t.rejects(ask('node.who'), { code: 'not-admitted', message: /not open to workers/ });
    await t.resolves(ask('mesh.echo'), 'but it may test its link');
    t.strictSame([await echoes(open(ECHO)), await echoes(open('/skein/echo/1'))], [true, false]);
    t.equal(await replica.request(worker.self, 'node.who', null, within), replica.self);
    t.ok(await echoes(replica.openStream(worker.self, '/skein/echo/1', within)));
  },
);

t.test('on demand: revoking a peer breaks its streams, and it cannot return', async (t) => {
  const { replica, worker, ask, open } = await pair(t);
  const stream = await open(ECHO);
  replica.admitOnDemand(worker.self, undefined);
  await until(() => stream.closed.aborted);
  await t.rejects(ask('worker.who'), { code: 'peer-unreachable' });
});

t.test(
  'on demand: a promoted worker has the rights of a member, in either order of the news',
  async (t) => {
    for (const revokesFirst of [true, false]) {
      const { replica, worker, ask } = await pair(t);
      await ask('worker.who');
      if (revokesFirst) replica.admitOnDemand(worker.self, undefined);
      replica.admit(new Map([[worker.self, worker.addresses()]]));
      if (!revokesFirst) replica.admitOnDemand(worker.self, undefined);
      await until(() => replica.peers().some(({ connected }) => connected));
      await until(async () => (await ask('node.who').catch(() => undefined)) === worker.self);
      t.pass();
    }
  },
);

t.test(
  'on demand: a link is closed when it is unused, not during a stream or a long request',
  async (t) => {
    const { replica, wire, ask, open } = await pair(t, { unusedStayMs: 100 });
    replica.serve('worker.slow', () => pass(400), { senders: ['worker'] });
    await ask('worker.slow');
    const stream = await open(ECHO);
    await pass(400);
    t.strictSame([await echoes(stream), wire.connections], [true, 1]);
    stream.abort();
    await pass(400);
    await ask('worker.who');
    t.equal(wire.connections, 2);
  },
);

t.test('on demand: a silent worker is reported with the length of its silence', async (t) => {
  const { replica, worker, wire, open } = await pair(t, { heartbeatMs: 50, silenceMs: 300 });
  const silent = Promise.withResolvers<[string, number]>();
  replica.onSilence((...facts) => silent.resolve(facts));
  await open(ECHO);
  wire.silent = true;
  const [peer, silentMs] = await silent.promise;
  t.equal(peer, worker.self);
  t.ok(silentMs >= 300, `${silentMs} ms`);
});

t.test("on demand: a worker's requests and streams are limited", async (t) => {
  const limits = { workerRequestsMax: 2, workerStreamsMax: 5, workerFrameBytesMax: 1000 };
  const { replica, ask, open } = await pair(t, limits);
  const gate = Promise.withResolvers<void>();
  replica.serve('worker.wait', () => gate.promise, { senders: ['worker'] });
  const waiting = [ask('worker.wait'), ask('worker.wait')];
  t.ok(hasCode(await ask('worker.who').catch((error) => error), 'overloaded'));
  gate.resolve();
  await Promise.all(waiting);
  // The control stream and that of the requests count too.
  const served = [];
  for (let n = 0; n < 4; n++) served.push(await echoes(open(ECHO)));
  t.strictSame(served, [true, true, true, false]);
  await t.rejects(ask('worker.who', 'x'.repeat(2000)));
});
