import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { DRAIN_DEADLINE_MS } from '../../../src/api/http/drain.ts';
import { PIECE_BYTES, writePieces } from '../../../src/api/http/respond.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

t.test(
  'large body: a slow client is served, and a client that stops is disconnected',
  async (t) => {
    const clock = new VirtualClock();
    const unread: (() => void)[] = [];
    const response = new Writable({ write: (_piece, _encoding, read) => void unread.push(read) });
    writePieces(response, Array(5).fill(Buffer.alloc(PIECE_BYTES)).values(), clock);
    for (const _ of [1, 2]) {
      clock.advance(DRAIN_DEADLINE_MS - 1);
      unread.shift()?.();
      await nextTurn();
    }
    t.equal(response.destroyed, false);
    clock.advance(DRAIN_DEADLINE_MS);
    await nextTurn();
    t.equal(response.destroyed, true);
  },
);

t.test('large body: it is not kept for an HTTP/2 client that has already left', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  t.teardown(() => {
    session.destroy();
    server.close();
  });
  const request = session.request().end();
  const [, response] = await once(server, 'request');
  request.destroy();
  await once(response, 'close');
  const clock = new VirtualClock();
  writePieces(response, Array(5).fill(Buffer.alloc(PIECE_BYTES)).values(), clock);
  t.equal(clock.msToNext(), undefined, 'no timer holds the pieces');
});
