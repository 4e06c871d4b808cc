/** A client that sends pings and reads nothing stays connected, and costs little memory. */

import { Duplex } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { SpdyConnection } from '../../../src/api/streams/spdy-connection.ts';
import { acceptWebSocket } from '../../../src/api/streams/takeover.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { pingFrame } from '../../../src/lib/spdy/frames.ts';
import { until } from '../../support/until.ts';

const BATCHES = 50;
const PINGS_PER_BATCH = 1000;
const UNSENT_BYTES_MAX = 200_000;

/** A connection whose client reads only while `isReading` is set. */
class Connection extends Duplex {
  isReading = false;
  readonly taken: Buffer[] = [];
  #take: (() => void) | undefined;

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#take = () => {
      this.#take = undefined;
      this.taken.push(chunk);
      done();
    };
    if (this.isReading) this.#take();
  }

  async receive(frame: Buffer): Promise<void> {
    const batch = Buffer.concat(Array.from({ length: PINGS_PER_BATCH }, () => frame));
    for (let count = 0; count < BATCHES; count++) {
      this.push(batch);
      await nextTurn();
    }
  }

  startReading(): void {
    this.isReading = true;
    this.#take?.();
  }
}

t.test('spdy: pings are not read while many replies are unsent', async (t) => {
  const transport = new Connection();
  const connection = new SpdyConnection(transport, { clock: systemClock, onStream() {} });
  void connection.run();
  t.teardown(() => connection.abort());
  await transport.receive(pingFrame(1));
  t.ok(transport.writableLength < UNSENT_BYTES_MAX, `${transport.writableLength} bytes wait`);
  transport.startReading();
  await t.resolves(until(() => transport.taken.length === BATCHES * PINGS_PER_BATCH));
});

t.test(
  'websocket: of the pings that arrive while a pong is unsent, the last gets one',
  async (t) => {
    const socket = new Connection();
    const headers = {
      upgrade: 'websocket',
      'sec-websocket-version': '13',
      'sec-websocket-key': Buffer.alloc(16).toString('base64'),
    };
    const exchange = {
      request: { method: 'GET', headers, socket },
      response: { detachSocket() {} },
      upgrade: { socket, head: Buffer.alloc(0) },
      warnings: [],
    };
    const webSocket = await acceptWebSocket(exchange as never, '', systemClock);
    t.teardown(() => webSocket.abort());
    /** A ping with a mask of zeros. */
    const ping = (text: string) =>
      Buffer.concat([Buffer.of(0x89, 0x80 | text.length, 0, 0, 0, 0), Buffer.from(text)]);
    await socket.receive(ping('early'));
    socket.push(ping('last'));
    await nextTurn();
    t.ok(socket.writableLength < UNSENT_BYTES_MAX, `${socket.writableLength} bytes wait`);
    socket.startReading();
    await t.resolves(until(() => String(socket.taken.at(-1)) === 'last'));
  },
);
