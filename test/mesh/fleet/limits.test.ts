import { PassThrough } from 'node:stream';
import t, { type Test } from 'tap';
import type { MeshStream } from '../../../src/contracts/channels.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { createHandshaker } from '../../../src/mesh/fleet/handshake.ts';
import { FLEET_LIMITS } from '../../../src/mesh/fleet/limits.ts';
import { ReadThrottle } from '../../../src/mesh/fleet/read-throttle.ts';
import { Turnstile } from '../../../src/mesh/fleet/turnstile.ts';
import { createIdentity } from '../../../src/mesh/identity.ts';
import { dataFrame, FLAG, joinFrames, windowUpdate } from '../../../src/mesh/yamux-frames.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { openSocket, startHub, WAIT } from './support.ts';

const MIB = 1024 * 1024;
const HUB_RECEIVED = 'bytes_total{role="hub",direction="received"}';
/** The first message of Noise: a length and a public key. */
const GREETING = Buffer.concat([Buffer.of(0, 32), Buffer.alloc(32, 9)]);

const update = (stream: number, flags: number, length = 0) =>
  joinFrames([windowUpdate(stream, flags, length)]);
const dataHeader = (length: number) => joinFrames([{ ...dataFrame(1, 0, Buffer.of()), length }]);

/** An admitted site without yamux, which sends frames as they are and answers nothing. */
async function startRawSite(t: Test) {
  const hub = await startHub(t, { wireHeldBytesMax: MIB, streamsHeldBytesMax: MIB });
  const handshaker = createHandshaker(await createIdentity(), {
    log: silentLogger,
    turnstile: new Turnstile(hub.clock),
  });
  const socket = await openSocket(t, hub.port);
  const { encrypted } = await handshaker.initiate({ socket, carrier: socket }, hub.peerId);
  await until(() => hub.accepted.length === 1);
  hub.accepted[0]?.admit('shop');
  const send = (...frames: Uint8Array[]) => encrypted.send(Buffer.concat(frames));
  return { hub, send, ended: hub.accepted[0]?.ended };
}

t.test('fleet limits: a stranger gets no stream, few requests and few bytes', async (t) => {
  const hub = await startHub(t);
  hub.streams.set('/secret', () => void t.fail('the handler ran'));
  await t.rejects((await hub.dial()).openStream('/secret', WAIT), { code: 'remote-failed' });
  const talker = await hub.dial();
  for (let n = 0; n < FLEET_LIMITS.strangerRequestsMax; n++) await talker.request('echo', n, WAIT);
  await t.rejects(talker.request('echo', 0, WAIT));
  t.match(await talker.ended, { by: 'peer', reason: /too many requests/ });
  await t.rejects((await hub.dial()).request('echo', Buffer.alloc(100_000), WAIT));
  t.equal(hub.metric('refused_connections_total{reason="bytes"}'), 1);
});

t.test('fleet limits: strangers are dropped in time, and admitted sites stay', async (t) => {
  const hub = await startHub(t);
  const [silent, garbled] = [await openSocket(t, hub.port), await openSocket(t, hub.port)];
  garbled.write(Buffer.of(0, 1, 0));
  await until(() => garbled.destroyed);
  const stranger = await hub.dial();
  const { atSite } = await hub.admitted();
  hub.clock.advance(FLEET_LIMITS.strangerSilenceMs);
  await until(() => silent.destroyed);
  hub.clock.advance(FLEET_LIMITS.strangerStayMs - FLEET_LIMITS.strangerSilenceMs);
  await stranger.ended;
  t.equal(await atSite.request('echo', 1, WAIT), 1);
});

t.test('fleet limits: one address that fills all places keeps no other out', async (t) => {
  const hub = await startHub(t, { strangersMax: 4 });
  for (let n = 0; n < 6; n++) await openSocket(t, hub.port, '127.0.0.2');
  await hub.admitted();
  t.equal(hub.metric('refused_connections_total{reason="full"}'), 3);
});

t.test('fleet limits: handshakes are paced, and addresses take turns', async (t) => {
  const hub = await startHub(t, { handshakeGapMs: 10 });
  const answered: number[] = [];
  for (const [at, host] of [2, 2, 2, 2, 3].entries()) {
    const socket = await openSocket(t, hub.port, `127.0.0.${host}`);
    socket.once('data', () => answered.push(host)).write(GREETING);
    await until(() => hub.metric(HUB_RECEIVED) === (at + 1) * GREETING.length);
  }
  for (let count = 1; count <= 5; count++) {
    await until(() => answered.length === count);
    hub.clock.advance(10);
  }
  t.strictSame(answered, [2, 2, 3, 2, 2]);
});

t.test("fleet limits: a site's requests are limited in size and number", async (t) => {
  const hub = await startHub(t, { requestsServedMax: 1 });
  const { atSite } = await hub.admitted();
  await t.rejects(atSite.request('echo', Buffer.alloc(MIB), WAIT), { code: 'frame-too-large' });
  atSite.request('hang', null, WAIT).catch(() => {});
  await t.rejects(atSite.request('echo', 1, WAIT), { code: 'overloaded' });
});

t.test('fleet limits: the fullest unread stream is reset, and the others live', async (t) => {
  const hub = await startHub(t, { streamsHeldBytesMax: MIB });
  const unread: MeshStream[] = [];
  hub.streams.set('/unread', (stream) => void unread.push(stream));
  const { atSite } = await hub.admitted();
  for (const bytes of [200_000, 600_000, 300_000]) {
    const received = hub.metric(HUB_RECEIVED);
    await (await atSite.openStream('/unread', WAIT)).send(Buffer.alloc(bytes));
    await until(() => hub.metric(HUB_RECEIVED) > received + bytes);
  }
  t.equal(await atSite.request('echo', 1, WAIT), 1);
  t.strictSame(
    unread.map(({ closed }) => closed.aborted),
    [false, true, false],
  );
});

t.test('fleet limits: an endless frame ends the connection', async (t) => {
  const { send, ended } = await startRawSite(t);
  send(dataHeader(2 ** 31));
  t.match(await ended, { reason: /exceeds every window/ });
});

t.test('fleet limits: single bytes of a long frame count with their buffers', async (t) => {
  const { send, ended } = await startRawSite(t);
  send(dataHeader(FLEET_LIMITS.windowBytesMax));
  for (let n = 0; n < 6000; n++) send(Buffer.of(0));
  t.match(await ended, { reason: 'too much data waits' });
});

t.test('fleet limits: single bytes on a paused stream count with their buffers', async (t) => {
  const { hub, send } = await startRawSite(t);
  let unread: MeshStream | undefined;
  hub.streams.set('/unread', (stream) => {
    unread = stream;
  });
  const pausing = Buffer.alloc(4 + 100_000);
  pausing.writeUInt32BE(100_000);
  send(update(1, FLAG.syn), dataHeader(7), Buffer.from('/unread'));
  send(dataHeader(pausing.length), pausing);
  send(...Array.from({ length: 6000 }, () => [dataHeader(1), Buffer.of(0)]).flat());
  await t.resolves(until(() => unread?.closed.aborted === true));
});

t.test('fleet limits: a huge window does not draw a download into memory', async (t) => {
  const { hub, send, ended } = await startRawSite(t);
  hub.streams.set('/blob', async (stream) => {
    for (let n = 0; n < 100; n++) await stream.send(Buffer.alloc(MIB / 16));
  });
  send(update(1, FLAG.syn, 2 ** 31), dataHeader(5), Buffer.from('/blob'));
  t.match(await ended, { reason: 'too much data waits' });
});

t.test(
  'fleet limits: a packet of streams that are reset at once ends the connection',
  async (t) => {
    const { send, ended } = await startRawSite(t);
    send(...Array.from({ length: 2500 }, (_, n) => update(2 * n + 1, FLAG.syn | FLAG.rst)));
    t.match(await ended, { reason: /too many streams/ });
  },
);

t.test('fleet limits: beyond its burst a socket is not read until it has paid', async (t) => {
  const clock = new VirtualClock();
  let read = '';
  const socket = new PassThrough().on('data', (bytes) => {
    read += bytes;
  });
  const throttle = new ReadThrottle({ clock, turnstile: new Turnstile(clock) }, socket);
  for (let n = 0; n < 1000; n++) throttle.count('request');
  socket.write('a');
  await until(() => read === 'a');
  for (let n = 0; n < 500; n++) throttle.count('request');
  socket.write('b');
  await until(() => clock.msToNext() === 500);
  t.equal(read, 'a');
  clock.advance(500);
  await until(() => read === 'ab');
});

t.test('fleet limits: a crowd passes the turnstile in order, over several turns', async (t) => {
  const turns: (() => void)[] = [];
  const turnstile = new Turnstile({ soon: (action) => void turns.push(action) });
  const passed: number[] = [];
  for (let n = 0; n < 70; n++) void turnstile.pass().then(() => passed.push(n));
  for (const count of [32, 64, 70]) {
    await new Promise(setImmediate);
    t.strictSame(passed, [...Array(count).keys()]);
    turns.shift()?.();
  }
  t.equal(turns.length, 0, 'an idle one asks for no turn');
});
