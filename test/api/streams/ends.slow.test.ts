/** How streams end: an orderly close loses nothing, and a break is reported and leaves nothing. */

import { once } from 'node:events';
import { finished } from 'node:stream/promises';
import t from 'tap';
import type WebSocket from 'ws';
import { LINGER_MS } from '../../../src/api/streams/lifetime.ts';
import { dataFrame, goAwayFrame, RST, rstStreamFrame } from '../../../src/lib/spdy/frames.ts';
import { until } from '../../support/until.ts';
import { http2Client } from '../http/http2-client.ts';
import { POD, type ScriptedPod, scriptedPod } from './scripted-node.ts';
import { SpdyClient } from './spdy-client.ts';

const V4 = 'v4.channel.k8s.io';
const V5 = 'v5.channel.k8s.io';
const EXEC = '/exec?command=x&stdin=1&stdout=1';
const FORWARD = '/portforward?ports=80';
const PIECE = Buffer.alloc(10_000, 1);
/** Fits into the server's buffer, so that it sees the close while the pod has read nothing. */
const FEW = 10;
/** Exceeds that buffer, so that the server stops reading. */
const MANY = 300;

function send(socket: WebSocket, pieces: number): void {
  for (let n = 0; n < pieces; n++) socket.send(Buffer.concat([Buffer.of(0), PIECE]));
}

async function close(socket: WebSocket): Promise<void> {
  socket.close(1000);
  await once(socket, 'close');
}

/** Opens streams 1, 3, ... of the given types, and sends input on stream 3. */
async function sendOverSpdy(pod: ScriptedPod, kind: 'exec' | 'forward'): Promise<SpdyClient> {
  const [path, protocol, types] =
    kind === 'exec'
      ? [EXEC, V4, ['error', 'stdin', 'stdout']]
      : ['/portforward', 'portforward.k8s.io', ['error', 'data']];
  const client = new SpdyClient(await pod.spdy(path, protocol));
  for (const [index, streamType] of types.entries()) {
    client.end.write(await client.synStream(2 * index + 1, { streamType, port: '80' }));
  }
  await until(() => client.frames.length === types.length);
  for (let n = 0; n < FEW; n++) client.end.write(dataFrame(3, PIECE, false));
  return client;
}

for (const where of ['local', 'remote'] as const) {
  t.test(`ends: a ${where} pod`, async (t) => {
    const pod = await scriptedPod(t, where);

    for (const [path, protocol] of [
      [EXEC, V4],
      [EXEC, V5],
      ['/attach?stdin=1&stdout=1', V4],
      [FORWARD, V4],
    ] as const) {
      await t.test(`${path} over ${protocol}`, async (t) => {
        const early = await pod.webSocket(path, protocol);
        const slow = await pod.next();
        send(early, FEW);
        await close(early);
        slow.output.push(PIECE);
        slow.read();
        t.same(await slow.outcome(), ['ended', FEW * PIECE.length], 'input outlasts the close');
        slow.output.end();

        const large = await pod.webSocket(path, protocol);
        const reader = await pod.next();
        send(large, MANY);
        reader.read();
        await close(large);
        t.same(await reader.outcome(), ['ended', MANY * PIECE.length], 'also with backpressure');
        reader.output.end();

        const answered = await pod.webSocket(path, protocol);
        const writer = await pod.next();
        const channel = path === FORWARD ? 0 : 1;
        let bytes = 0;
        answered.on('message', (data: Buffer) => {
          if (data[0] === channel && data[1] === 1) bytes += data.length - 1;
        });
        for (let n = 0; n < MANY; n++) writer.output.push(PIECE);
        writer.output.end();
        const [code] = await once(answered, 'close');
        t.same([code, bytes], [1000, MANY * PIECE.length], 'all output precedes the close');

        const mute = await pod.webSocket(path, protocol);
        // The library answers a close message with this method.
        mute.close = () => {};
        (await pod.next()).output.end();
        await until(() => mute.readyState === mute.CLOSED);
        t.pass('the connection ends without an answer to the close message');

        const vanishing = await pod.webSocket(path, protocol);
        const left = await pod.next();
        send(vanishing, FEW);
        vanishing.terminate();
        t.same(await left.outcome(), ['aborted', 0], 'a client that vanishes leaves nothing');

        const failing = await pod.webSocket(path, protocol);
        let text = '';
        failing.on('message', (data: Buffer) => {
          text += String(data);
        });
        (await pod.next()).output.abort(new Error('it broke'));
        await once(failing, 'close');
        t.match(text, 'it broke', 'a failure is reported');
        t.notMatch(text, 'Success');
      });
    }

    for (const kind of ['exec', 'forward'] as const) {
      await t.test(`${kind} over SPDY`, async (t) => {
        const endings = {
          GOAWAY: [],
          'FIN, RST_STREAM and GOAWAY': [
            dataFrame(3, Buffer.of(), true),
            rstStreamFrame(3, RST.cancel),
          ],
        };
        for (const [name, frames] of Object.entries(endings)) {
          const { end } = await sendOverSpdy(pod, kind);
          const slow = await pod.next();
          end.end(Buffer.concat([...frames, goAwayFrame(0)]));
          await once(end, 'close');
          slow.read();
          t.same(await slow.outcome(), ['ended', FEW * PIECE.length], name);
          slow.output.end();
        }
        const { end } = await sendOverSpdy(pod, kind);
        const left = await pod.next();
        end.destroy();
        t.same(await left.outcome(), ['aborted', 0], 'a client that vanishes leaves nothing');
      });
    }

    await t.test('a server that has ended its half still gets the input', async (t) => {
      const client = await sendOverSpdy(pod, 'forward');
      const server = await pod.next();
      server.output.end();
      await until(() => client.frames.some(({ head }) => head.kind === 'data' && head.fin));
      client.end.write(dataFrame(3, PIECE, true));
      client.end.end(goAwayFrame(0));
      await once(client.end, 'close');
      server.read();
      t.same(await server.outcome(), ['ended', (FEW + 1) * PIECE.length]);
    });

    await t.test('a session without input ends with an orderly close', async (t) => {
      const socket = await pod.webSocket(EXEC, V4);
      const command = await pod.next();
      await close(socket);
      await t.resolves(until(() => command.isAborted));
    });

    await t.test('a command that never reads is ended at the deadline', async (t) => {
      const socket = await pod.webSocket(EXEC, V4);
      const command = await pod.next();
      send(socket, FEW);
      await close(socket);
      t.notOk(command.isAborted);
      await until(() => {
        pod.clock.advance(LINGER_MS);
        return command.isAborted;
      });
    });

    await t.test('a terminal gets its last keys, and then hangs up', async (t) => {
      const socket = await pod.webSocket(`${EXEC}&tty=1`, V4);
      const shell = await pod.next();
      send(socket, 1);
      await close(socket);
      shell.read();
      await until(() => shell.received === PIECE.length);
      const startMs = pod.clock.monotonicMs();
      await until(() => {
        pod.clock.advance(100);
        return shell.isAborted;
      });
      t.ok(pod.clock.monotonicMs() - startMs < LINGER_MS);
    });

    await t.test('a client whose input waits is sent pongs', async (t) => {
      const socket = await pod.webSocket(EXEC, V5);
      const command = await pod.next();
      let pongs = 0;
      socket.on('pong', () => pongs++);
      send(socket, 10 * MANY);
      await until(() => {
        pod.clock.advance(20_000);
        return pongs > 0;
      });
      socket.terminate();
      await until(() => {
        pod.clock.advance(20_000);
        return command.isAborted;
      });
      t.equal(command.received, 0, 'they also show that it has vanished');
    });

    await t.test('a broken log does not look complete', async (t) => {
      const socket = await pod.webSocket('/log', 'binary.k8s.io');
      (await pod.next()).output.abort(new Error('it broke'));
      t.equal((await once(socket, 'close'))[0], 1006, 'WebSocket');

      const answer = await pod.server.open(`${POD}/log`);
      (await pod.next()).output.abort(new Error('it broke'));
      await t.rejects(finished(answer.resume()), 'HTTP/1.1');

      const { url, authority, admin } = pod.server;
      const identity = {
        ca: authority.certificatePem,
        cert: admin.certificatePem,
        key: admin.keyPem,
      };
      const { session } = http2Client(url, identity);
      t.teardown(() => session.destroy());
      const stream = session.request({ ':path': `${POD}/log` }).resume();
      await once(stream, 'response');
      (await pod.next()).output.abort(new Error('it broke'));
      await t.rejects(once(stream, 'close'), { code: 'ERR_HTTP2_STREAM_ERROR' }, 'HTTP/2');
    });

    await t.test('a proxied body without a length does not look complete', async (t) => {
      const opening = pod.server.open(`${POD}:80/proxy/`);
      const server = await pod.next();
      server.read();
      await until(() => server.received > 0);
      server.output.push(Buffer.from('HTTP/1.1 200 OK\r\n\r\nhalf'));
      const answer = await opening;
      await once(answer, 'data');
      server.output.abort(new Error('it broke'));
      await t.rejects(finished(answer.resume()));
    });

    await t.test('a proxied upgrade passes on all bytes before each end', async (t) => {
      const opening = pod.spdy(':80/proxy/', V4);
      const server = await pod.next();
      server.read();
      await until(() => server.received > 0);
      const headBytes = server.received;
      server.output.push(
        Buffer.from('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n'),
      );
      const socket = await opening;
      socket.end(Buffer.alloc(MANY * PIECE.length));
      t.same(await server.outcome(), ['ended', headBytes + MANY * PIECE.length]);
      let bytes = 0;
      socket.on('data', (data: Buffer) => {
        bytes += data.length;
      });
      for (let n = 0; n < MANY; n++) server.output.push(PIECE);
      server.output.end();
      await once(socket, 'close');
      t.equal(bytes, MANY * PIECE.length);
    });
  });
}
