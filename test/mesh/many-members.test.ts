import { type AddressInfo, createServer, type Socket } from 'node:net';
import t from 'tap';
import { createIdentity } from '../../src/mesh/identity.ts';
import { until } from '../support/until.ts';
import { startNode } from './support.ts';

t.test('many members: a live one is reached behind 520 that do not answer', async (t) => {
  const sockets: Socket[] = [];
  const mute = createServer((socket) => sockets.push(socket.on('error', () => {})));
  await new Promise<void>((resolve) => mute.listen(0, '127.0.0.1', 1024, resolve));
  const muteAddress = `/ip4/127.0.0.1/tcp/${(mute.address() as AddressInfo).port}`;
  // No dial ends during the test, so none makes room for another.
  const limits = { dialMs: 600_000, dialAddressMs: 600_000, handshakeMs: 600_000, dialDeferMs: 0 };
  const node = await startNode(t, { listen: [], limits });
  const live = await startNode(t);
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
    mute.close();
  });
  const dead = await Promise.all(Array.from({ length: 520 }, () => createIdentity()));
  const members = new Map<string, readonly string[]>(dead.map(({ id }) => [id, [muteAddress]]));
  node.admit(members);
  await until(() => sockets.length === dead.length);

  live.serve('echo', async (body) => body);
  live.admit(new Map([[node.self, []]]));
  node.admit(members.set(live.self, live.addresses()));
  t.equal(await node.request(live.self, 'echo', 1, { deadlineMs: 30_000 }), 1);
});
