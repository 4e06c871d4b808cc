import t from 'tap';
import { TokenBucket } from '../../src/lib/token-bucket.ts';

function takeAll(bucket: TokenBucket, nowMs: number): number {
  return Array.from({ length: 10 }).filter(() => bucket.maybeTake(nowMs)).length;
}

t.test(
  'token bucket: it gives its burst, then its rate, and saves no more than the burst',
  async (t) => {
    const bucket = new TokenBucket({ burst: 3, everyMs: 100 });
    const taken = [0, 99, 100, 350, 400, 60_000].map((nowMs) => takeAll(bucket, nowMs));
    t.strictSame(taken, [3, 0, 1, 2, 1, 3]);
  },
);

t.test('token bucket: refusals neither cost nor delay the next token', async (t) => {
  const bucket = new TokenBucket({ burst: 1, everyMs: 10 });
  const times = Array.from({ length: 31 }, (_, nowMs) => nowMs);
  t.strictSame(
    times.filter((nowMs) => bucket.maybeTake(nowMs)),
    [0, 10, 20, 30],
  );
});

t.test('token bucket: a debt is paid off before the next token', async (t) => {
  const bucket = new TokenBucket({ burst: 2, everyMs: 100 });
  t.equal(bucket.waitMs(0), 0);
  bucket.take(0, 5);
  t.strictSame([bucket.tokens(50), bucket.waitMs(50, 0), bucket.waitMs(50)], [-2.5, 250, 350]);
  t.strictSame([takeAll(bucket, 399), takeAll(bucket, 400)], [0, 1]);
});

t.test('token bucket: a clock that is set back neither adds nor takes tokens', async (t) => {
  const bucket = new TokenBucket({ burst: 3, everyMs: 100 });
  bucket.take(60_000, 2);
  t.strictSame([bucket.tokens(0), bucket.tokens(100)], [1, 2]);
});
