import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import t from 'tap';
import { RequestsInProgress, type Slot } from '../../../src/api/server/in-progress.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const LIMITS = { requestsMax: 2, longRequestsMax: 1, requestTimeoutMs: 1000 };

class CountingClock extends VirtualClock {
  timers = 0;

  override after(delayMs: number, action: () => void) {
    this.timers++;
    return super.after(delayMs, action);
  }
}

function setUp() {
  const clock = new CountingClock();
  const inProgress = new RequestsInProgress(clock, LIMITS);
  const begin = (deadlineMs = LIMITS.requestTimeoutMs) => {
    const request = new IncomingMessage(new Socket());
    request.method = 'GET';
    const asked = { request, response: new ServerResponse(request) };
    return inProgress.begin(asked, clock.monotonicMs(), deadlineMs);
  };
  return { clock, inProgress, begin };
}

const reasonsOf = (...slots: Slot[]) =>
  slots.map(({ controller }) => controller.signal.reason?.code);

t.test('in progress: requests share one timer, and each gets its whole time', async (t) => {
  const { clock, inProgress, begin } = setUp();
  for (let count = 0; count < 100; count++) inProgress.end(begin());
  t.equal(clock.timers, 1);
  clock.advance(300);
  const first = begin();
  clock.advance(300);
  const second = begin();
  clock.advance(699);
  t.same(reasonsOf(first, second), [undefined, undefined]);
  clock.advance(1);
  t.same(reasonsOf(first, second), ['deadline-exceeded', undefined]);
  t.equal(first.asked.response.statusCode, 504);
  clock.advance(300);
  t.same(reasonsOf(second), ['deadline-exceeded']);
  t.equal(clock.msToNext(), undefined, 'an idle server has no timer');
  const [later, shortened] = [begin(), begin(10)];
  clock.advance(10);
  t.same(reasonsOf(later, shortened), [undefined, 'deadline-exceeded']);
  clock.advance(990);
  t.same(reasonsOf(later), ['deadline-exceeded']);
});

t.test('in progress: a request counts toward one limit, until it ends', async (t) => {
  const { clock, inProgress, begin } = setUp();
  const [controlled, watch] = [begin(), begin(10)];
  t.ok(inProgress.isFull);
  inProgress.control(controlled);
  inProgress.lengthen(watch);
  t.throws(() => inProgress.lengthen(controlled), /too many requests/i);
  inProgress.end(controlled);
  clock.advance(5000);
  t.same(reasonsOf(controlled, watch), [undefined, undefined]);
  inProgress.end(watch);
  inProgress.lengthen(begin());
  begin();
  t.notOk(inProgress.isFull);
  begin();
  clock.advance(5000);
  t.ok(inProgress.isFull, 'work that ignores its deadline still counts');
});

t.test('in progress: a stop aborts watches first, and then all requests', async (t) => {
  const { inProgress, begin } = setUp();
  const [watch, lateWatch, short] = [begin(), begin(), begin()];
  inProgress.lengthen(watch);
  inProgress.close();
  inProgress.end(watch);
  inProgress.lengthen(lateWatch);
  t.same(reasonsOf(watch, lateWatch, short), ['aborted', 'aborted', undefined]);
  inProgress.cut();
  t.same(reasonsOf(short, begin()), ['aborted', 'aborted']);
});

t.test('in progress: a closed response aborts only a request that has not ended', async (t) => {
  const { inProgress, begin } = setUp();
  const [ended, open] = [begin(), begin()];
  inProgress.end(ended);
  for (const { asked } of [ended, open]) asked.response.emit('close');
  t.same(reasonsOf(ended, open), [undefined, 'aborted']);
});
