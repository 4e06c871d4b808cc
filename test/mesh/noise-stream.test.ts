import { noise } from '@chainsafe/libp2p-noise';
import { multiaddrConnectionPair } from '@libp2p/utils';
import t, { type Test } from 'tap';
import { NoiseStream } from '../../src/mesh/noise-stream.ts';
import { until } from '../support/until.ts';
import { startHost } from './plain-libp2p.ts';

/** The library as the initiator, and our responder, whose handshake returns only at `finish`. */
async function connect(t: Test) {
  const encrypter = noise()((await startHost(t)).services.parts.components);
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 });
  const gate = Promise.withResolvers<void>();
  const secured = NoiseStream.secure(inbound, 'responder', (stream) =>
    encrypter.secureInbound(stream).finally(() => gate.promise),
  );
  const theirs = (await encrypter.secureOutbound(outbound)).connection;
  const finish = async () => {
    gate.resolve();
    return (await secured).connection;
  };
  return { outbound, inbound, theirs, finish };
}

t.test('noise stream: what follows the handshake at once is delivered, in order', async (t) => {
  const { inbound, theirs, finish } = await connect(t);
  let carried = '';
  inbound.addEventListener('message', ({ data }) => {
    carried += Buffer.from(data.subarray()).toString('hex');
  });
  theirs.send(Buffer.from('early'));
  await until(() => /0015.{42}$/.test(carried));
  const ours = await finish();
  let text = '';
  const take = (bytes: Uint8Array) => {
    text += Buffer.from(bytes);
  };
  ours.onBytes = take;
  ours.addEventListener('message', ({ data }) => take(data.subarray()));
  theirs.send(Buffer.from(' late'));
  await t.resolves(until(() => text === 'early late'));
});

t.test('noise stream: the bytes that wait for the end of the handshake are limited', async (t) => {
  const { outbound, inbound } = await connect(t);
  outbound.send(Buffer.alloc(50_000));
  await t.resolves(until(() => inbound.status === 'aborted'));
});

t.test('noise stream: a message that is shorter than a tag ends the connection', async (t) => {
  const { outbound, inbound, finish } = await connect(t);
  await finish();
  outbound.send(Buffer.of(0, 3, 1, 2, 3));
  await t.resolves(until(() => inbound.status === 'aborted'));
});
