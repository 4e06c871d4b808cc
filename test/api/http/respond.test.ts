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
