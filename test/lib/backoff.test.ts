import t from 'tap';
import { backoffMs } from '../../src/lib/backoff.ts';
import { seededRandom } from '../../src/lib/random.ts';

t.test('backoff: without randomness it grows by its factor up to the ceiling', async (t) => {
  const waits = (factor: number) =>
    [0, 1, 2, 4, 5, 5000, Infinity].map((attempt) =>
      backoffMs(attempt, { initialMs: 10, maxMs: 300, factor }),
    );
  t.strictSame(waits(2), [10, 20, 40, 160, 300, 300, 300]);
  t.strictSame(waits(3), [10, 30, 90, 300, 300, 300, 300]);
});

t.test('backoff: a first wait of zero stays zero', async (t) => {
  t.equal(backoffMs(Infinity, { initialMs: 0 }), 0);
});

t.test('backoff: jitter shortens the wait by up to its share, also at the ceiling', async (t) => {
  const half = { ...seededRandom(1), float: () => 0.5 };
  t.equal(backoffMs(1, {}, half), 180);
  t.equal(backoffMs(99, { maxMs: 1000, jitter: 0.5 }, half), 750);
  t.equal(backoffMs(1, { jitter: 0 }, half), 200);
});
