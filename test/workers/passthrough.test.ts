import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { type Endpoint, passApiThrough } from '../../src/workers/worker/passthrough.ts';
import { CLOSED_PORT, freePort } from '../support/free-port.ts';
import { until } from '../support/until.ts';

const host = '127.0.0.1';

/** Answers when the client has sent everything: with its name, and what it got. */
async function startReplica(t: Test, name: string) {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    sockets.push(socket.on('error', () => {}));
    let got = '';
    socket.on('data', (data) => (got += data)).on('end', () => socket.end(`${name}: ${got}`));
  });
  await once(server.listen(0, host), 'listening');
  t.teardown(() => void server.close());
  return { host, port: (server.address() as AddressInfo).port, sockets };
}

async function startWorker(t: Test, replicas: readonly Endpoint[]) {
  const port = await freePort();
  const { close: stop, disconnect } = await passApiThrough({ host, port }, () => replicas);
  const dial = () => connect({ host, port }).on('error', () => {});
  t.teardown(stop);
  return { dial, stop, disconnect };
}

t.test(
  'passthrough: all bytes reach the first replica that listens, and its answer returns',
  async (t) => {
    const replicas = [await startReplica(t, 'a'), await startReplica(t, 'b')];
    const { dial } = await startWorker(t, [{ host, port: CLOSED_PORT }, ...replicas]);
    const sent = 'x'.repeat(3_000_000);
    t.ok((await text(dial().end(sent))) === `a: ${sent}`);
  },
);

t.test('passthrough: without a replica the connection is closed', async (t) => {
  const { dial } = await startWorker(t, [{ host, port: CLOSED_PORT }]);
  t.equal(await text(dial()), '');
});

t.test('passthrough: a reset of either end, and a stop, close the other end', async (t) => {
  const replica = await startReplica(t, 'a');
  const { dial, stop } = await startWorker(t, [replica]);
  const endings = [
    (client: Socket) => client.resetAndDestroy(),
    (_: Socket, upstream: Socket) => upstream.resetAndDestroy(),
    stop,
  ];
  for (const end of endings) {
    const client = dial().resume();
    await until(() => replica.sockets.length > 0 && !client.connecting);
    const upstream = replica.sockets.pop() as Socket;
    await end(client, upstream);
    await until(() => client.destroyed && upstream.destroyed);
    t.pass(`${end}`.slice(0, 60));
  }
});

t.test("passthrough: disconnecting a replica closes its clients, and no other's", async (t) => {
  const [a, b] = [await startReplica(t, 'a'), await startReplica(t, 'b')];
  const order = [a, b];
  const { dial, disconnect } = await startWorker(t, order);
  const ofA = dial().resume();
  ofA.write('?');
  await until(() => (a.sockets[0]?.bytesRead ?? 0) > 0);
  order.reverse();
  const ofB = dial();
  await until(() => b.sockets.length > 0);
  disconnect({ host, port: a.port });
  await until(() => ofA.destroyed);
  t.equal(await text(ofB.end('still here')), 'b: still here');
});
