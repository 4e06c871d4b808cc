/** Each test shows on the real library that its workaround is needed, and that it works. */

import { gossipsub } from '@libp2p/gossipsub';
import type { MessageStream, Startable } from '@libp2p/interface';
import t from 'tap';
import { decorate } from '../../src/mesh/libp2p-adapters.ts';
import {
  ciphersOf,
  maybeTakeSocket,
  socketOf,
  withCleanStop,
} from '../../src/mesh/libp2p-internals.ts';
import { until } from '../support/until.ts';
import { encryptedPair, startHost } from './plain-libp2p.ts';

t.test('libp2p internals: a TCP connection has its socket', async (t) => {
  const [a, b] = [await startHost(t), await startHost(t)];
  const connection = await a.dial(b.getMultiaddrs());
  const socket = socketOf(connection);
  t.match(String(connection.remoteAddr), `/ip4/127.0.0.1/tcp/${socket?.remotePort}/`);
  t.equal(socket?.localAddress, '127.0.0.1');
});

t.test(
  'libp2p internals: Noise makes an exception per packet, unless only its ciphers are used',
  async (t) => {
    const { ours, theirs } = await encryptedPair(t);
    let received = 0;
    for (const end of [ours, theirs]) end.addEventListener('message', () => received++);
    let exceptions = 0;
    const original = RangeError;
    const create = () => {
      exceptions++;
      return new original();
    };
    globalThis.RangeError = new Proxy(original, { apply: create, construct: create });
    t.teardown(() => void Object.assign(globalThis, { RangeError: original }));
    const exceptionsOfPacket = async (sender: MessageStream) => {
      [received, exceptions] = [0, 0];
      sender.send(new Uint8Array(300));
      await until(() => received === 1);
      return exceptions;
    };
    t.ok((await exceptionsOfPacket(ours)) > 0);
    t.equal(await exceptionsOfPacket(theirs), 0);
    t.equal(ciphersOf(theirs).encrypt(new Uint8Array(3)).length, 3 + 16);
  },
);

t.test('libp2p internals: the packets of a socket that is taken make no events', async (t) => {
  const [a, b] = [await startHost(t), await startHost(t)];
  const connection = await a.dial(b.getMultiaddrs());
  const { maConn } = connection as unknown as { maConn: MessageStream };
  let [events, packets] = [0, 0];
  maConn.addEventListener('message', () => events++);
  t.equal(
    maybeTakeSocket(maConn, () => packets++),
    socketOf(connection),
  );
  await until(() => b.getConnections().length === 1);
  b.getConnections()[0]
    ?.newStream('/test/1')
    .catch(() => {});
  await until(() => packets > 0);
  t.equal(events, 0);
  b.getConnections()[0]?.abort(new Error('enough'));
  await t.resolves(until(() => connection.status !== 'open'));
});

t.test('libp2p internals: gossipsub leaves a timer, unless it is stopped cleanly', async (t) => {
  const { components: real } = (await startHost(t)).services.parts;
  // A change of the host's protocols sets timers of its own.
  const registrar = decorate(real.registrar, { async handle() {}, async unhandle() {} });
  const components = decorate(real, { registrar });
  const timers = () => process.getActiveResourcesInfo().filter((kind) => kind === 'Timeout').length;
  const timersLeftBy = async (service: Startable) => {
    await new Promise(setImmediate);
    const before = timers();
    await service.start();
    await service.stop();
    return timers() - before;
  };
  t.equal(await timersLeftBy(withCleanStop(gossipsub()(components))), 0);
  t.equal(await timersLeftBy(gossipsub()(components) as unknown as Startable), 1);
});
