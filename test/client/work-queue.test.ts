import t from 'tap';
import { WorkQueue } from '../../src/client/work-queue.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

function setUp() {
  const clock = new VirtualClock();
  const queue = new WorkQueue(
    { clock, random: seededRandom(1) },
    { initialMs: 100, maxMs: 1_000, factor: 2, jitter: 0 },
  );
  const abort = new AbortController();
  const taken: string[] = [];
  const take = async (): Promise<string> => {
    const key = await queue.take(abort.signal);
    taken.push(key);
    return key;
  };
  return { clock, queue, abort, taken, take };
}

t.test('work queue: a queued key is not added again', async (t) => {
  const { queue, take } = setUp();
  queue.add('a');
  queue.add('b');
  queue.add('a');
  t.equal(queue.depth, 2);
  t.equal(await take(), 'a');
  t.equal(await take(), 'b');
  t.equal(queue.depth, 0);
});

t.test('work queue: keys come out in the order in which they were added', async (t) => {
  const { queue, take } = setUp();
  for (const key of ['c', 'a', 'b']) queue.add(key);
  t.strictSame([await take(), await take(), await take()], ['c', 'a', 'b']);
});

t.test('work queue: a key being processed is not handed out again', async (t) => {
  const { queue, take, taken } = setUp();
  queue.add('a');
  await take();
  queue.add('a');
  const second = take();
  await Promise.resolve();
  t.strictSame(taken, ['a'], 'the second taker waits');
  queue.done('a');
  t.equal(await second, 'a', 'and gets the key once the first is done');
});

t.test('work queue: adds during processing requeue the key exactly once', async (t) => {
  const { queue, take } = setUp();
  queue.add('a');
  await take();
  queue.add('a');
  queue.add('a');
  queue.done('a');
  await take();
  queue.done('a');
  t.ok(queue.idle);
});

t.test('work queue: a taker that waits gets the next key at once', async (t) => {
  const { queue, take } = setUp();
  const first = take();
  const second = take();
  queue.add('a');
  queue.add('b');
  t.strictSame(await Promise.all([first, second]), ['a', 'b']);
});

t.test('work queue: of several delayed adds the earliest counts', async (t) => {
  const { queue, clock, take, taken } = setUp();
  queue.addAfter('a', 500);
  queue.addAfter('a', 200);
  queue.addAfter('a', 900);
  const turn = take();
  clock.advance(199);
  await Promise.resolve();
  t.strictSame(taken, []);
  clock.advance(1);
  t.equal(await turn, 'a');
  queue.done('a');
  clock.advance(10_000);
  t.ok(queue.idle, 'the later ones are gone');
});

t.test('work queue: an immediate add replaces a delayed one', async (t) => {
  const { queue, clock, take } = setUp();
  queue.addAfter('a', 500);
  queue.add('a');
  t.equal(await take(), 'a');
  queue.done('a');
  clock.advance(1_000);
  t.ok(queue.idle);
});

t.test(
  'work queue: failures of one key double its wait up to the limit, and no other key waits',
  async (t) => {
    const { queue } = setUp();
    const waits = Array.from({ length: 6 }, () => queue.addRateLimited('a'));
    t.strictSame(waits, [100, 200, 400, 800, 1_000, 1_000]);
    t.equal(queue.addRateLimited('b'), 100);
  },
);

t.test('work queue: forget resets the backoff of a key', async (t) => {
  const { queue } = setUp();
  queue.addRateLimited('a');
  queue.addRateLimited('a');
  t.equal(queue.failures('a'), 2);
  queue.forget('a');
  t.equal(queue.failures('a'), 0);
  t.equal(queue.addRateLimited('a'), 100);
});

t.test('work queue: an aborted take removes no key', async (t) => {
  const { queue, abort, take } = setUp();
  const waiting = take();
  abort.abort();
  await t.rejects(waiting, { code: 'aborted' });
  queue.add('a');
  t.equal(queue.depth, 1, 'the key waits for somebody else');
});

t.test('work queue: a closed queue drops its keys and accepts no more', async (t) => {
  const { queue, clock } = setUp();
  queue.add('a');
  queue.addAfter('b', 100);
  queue.close();
  queue.add('c');
  clock.advance(1_000);
  t.ok(queue.idle);
});

t.test('work queue: adding a key again before its work begins does not requeue it', async (t) => {
  const { queue, take } = setUp();
  queue.add('a');
  await take();
  queue.add('a');
  queue.begin('a');
  queue.done('a');
  t.equal(queue.depth, 0);
  queue.add('a');
  await take();
  queue.begin('a');
  queue.add('a');
  queue.done('a');
  t.equal(queue.depth, 1);
});

t.test(
  'work queue: keys that can wait come behind the others, and come all the same',
  async (t) => {
    const { queue, take } = setUp();
    for (const key of ['x', 'y']) queue.addLater(key);
    for (let index = 0; index < 20; index++) queue.add(`now-${index}`);
    queue.addLater('now-0');
    t.equal(await take(), 'now-0');
    queue.add('y');
    const taken: string[] = [];
    while (queue.depth > 0) taken.push(await take());
    t.equal(taken.length, 21, 'nothing is taken twice');
    t.ok(taken.indexOf('x') < 10, 'however much there is to do');
    t.ok(taken.indexOf('x') > 0);
  },
);
