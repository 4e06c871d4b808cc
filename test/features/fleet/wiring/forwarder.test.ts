/** How a follower ends the connections that it forwards. */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { Forwarder } from '../../../../src/features/fleet/wiring/forwarder.ts';
import { Instruments } from '../../../../src/lib/instruments.ts';
import { FleetPort } from '../../../../src/mesh/fleet/fleet-port.ts';
import { withInbox } from '../../../support/inbox.ts';
import { MemoryNetwork } from '../../../support/memory-mesh.ts';
import { until } from '../../../support/until.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';

const HOST = '127.0.0.1';
const SITES = 300;

/** A server on loopback, with the connections that it has accepted. */
async function listen(t: Test, accept: (socket: Socket) => void) {
  const sockets: Socket[] = [];
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    sockets.push(socket.on('error', () => {}));
    accept(socket);
  });
  t.teardown(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, HOST), 'listening');
  return { sockets, port: (server.address() as AddressInfo).port };
}

/** Sites that have reached a hub through a follower. */
async function forwardSites(t: Test) {
  const network = new MemoryNetwork();
  let greeted = 0;
  const hub = await listen(t, (socket) => socket.once('data', () => greeted++).resume());
  network.start('leader').serve('fleet.target', async () => ({ host: HOST, port: hub.port }));
  const forwarder = new Forwarder(
    {
      ...withInbox(network.start('follower')),
      clock: new VirtualClock(),
      consensus: { status: () => ({ leader: 'leader' }) },
      metrics: { own: new Instruments() },
    },
    new FleetPort({ host: HOST, port: 0 }),
    HOST,
  );
  const follower = await listen(t, (socket) => forwarder.take(socket));
  const received = Array.from({ length: SITES }, () => {
    const site = connect(follower.port, HOST);
    site.write('hello');
    return text(site);
  });
  await until(() => greeted === SITES);
  return { network, hub: hub.sockets, forwarded: follower.sockets, received };
}

/** Waits until all have begun to close; returns the most that did in one turn of the event loop. */
async function mostClosedInTurn(sockets: readonly Socket[]): Promise<number> {
  let most = 0;
  for (let before = 0; before < sockets.length; await nextTurn()) {
    const now = sockets.filter((one) => one.destroyed || one.writableEnded).length;
    most = Math.max(most, now - before);
    before = now;
  }
  return most;
}

type Scene = Awaited<ReturnType<typeof forwardSites>>;

/** Each has what happens to the leader, and what the sites read before the end. */
const ENDS: Record<string, readonly [(scene: Scene) => unknown, string]> = {
  'loses power': [({ network }) => network.kill('leader'), ''],
  'resets its connections': [({ hub }) => hub.map((one) => one.resetAndDestroy()), ''],
  'closes them with a reason': [({ hub }) => hub.map((one) => one.end('why')), 'why'],
};

for (const [what, [end, lastBytes]] of Object.entries(ENDS)) {
  t.test(`forwarder: when the leader ${what}, sites are closed a few at a time`, async (t) => {
    const scene = await forwardSites(t);
    end(scene);
    const most = await mostClosedInTurn(scene.forwarded);
    t.ok(most <= 64, `${most} in a turn`);
    t.same(new Set(await Promise.all(scene.received)), new Set([lastBytes]));
    await until(() => [...scene.hub, ...scene.forwarded].every(({ destroyed }) => destroyed));
  });
}

t.test(
  'forwarder: a dial that fails while its site waits to be closed is no problem',
  async (t) => {
    const gone = createServer();
    await once(gone.listen(0, HOST), 'listening');
    const { port } = gone.address() as AddressInfo;
    const target = Promise.withResolvers<object>();
    const forwarder = new Forwarder(
      {
        inbox: { serve() {} },
        mesh: { onPeer: () => () => {}, request: () => target.promise as never },
        clock: new VirtualClock(),
        consensus: { status: () => ({ leader: 'leader' }) },
        metrics: { own: new Instruments() },
      },
      new FleetPort({ host: HOST, port: 0 }),
      HOST,
    );
    const follower = await listen(t, (socket) => forwarder.take(socket));
    for (let left = SITES; left > 0; left--) connect(follower.port, HOST).resume();
    await until(() => follower.sockets.length === SITES);
    gone.close();
    forwarder.reset();
    target.resolve({ host: HOST, port });
    await until(() => follower.sockets.every(({ destroyed }) => destroyed));
    t.equal(forwarder.problem(), undefined);
  },
);
