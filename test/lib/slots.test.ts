/** The semaphore for concurrent starts. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { Slots } from '../../src/lib/slots.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const signal = new AbortController().signal;

function work(): { run: () => Promise<void>; end: () => void; started: () => boolean } {
  let end = () => {};
  let started = false;
  const done = new Promise<void>((resolve) => {
    end = resolve;
  });
  const run = () => {
    started = true;
    return done;
  };
  return { run, end, started: () => started };
}

t.test('slots: concurrency is limited and waiters run in order', async (t) => {
  const slots = new Slots(new VirtualClock(), { slotsMax: 2 });
  const works = [work(), work(), work(), work()];
  const all = works.map(({ run }) => slots.run(run, signal));
  await nextTurn();
  t.same(
    works.map(({ started }) => started()),
    [true, true, false, false],
  );
  works[1]?.end();
  await nextTurn();
  t.same(
    works.map(({ started }) => started()),
    [true, true, true, false],
  );
  for (const { end } of works) end();
  await Promise.all(all);
});

t.test('slots: a hung holder releases its slot exactly once', async (t) => {
  const clock = new VirtualClock();
  const slots = new Slots(clock, { slotsMax: 1, heldMsMax: 1_000 });
  const [hung, second, third] = [work(), work(), work()];
  const first = slots.run(hung.run, signal);
  const next = slots.run(second.run, signal);
  await nextTurn();
  clock.advance(1_000);
  await nextTurn();
  t.equal(second.started(), true);
  hung.end();
  await first;
  const last = slots.run(third.run, signal);
  await nextTurn();
  t.equal(third.started(), false, 'the place is still taken by the second');
  second.end();
  await next;
  third.end();
  await last;
});

t.test('slots: a slow holder keeps its slot for as long as the option says so', async (t) => {
  const clock = new VirtualClock();
  let isKept = true;
  const slots = new Slots(clock, { slotsMax: 1, heldMsMax: 1_000, isKept: () => isKept });
  const works = [work(), work()];
  const all = works.map(({ run }) => slots.run(run, signal));
  await nextTurn();
  clock.advance(5_000);
  await nextTurn();
  t.equal(works[1]?.started(), false);
  isKept = false;
  clock.advance(1_000);
  await nextTurn();
  t.equal(works[1]?.started(), true);
  for (const { end } of works) end();
  await Promise.all(all);
});

t.test('slots: an aborted waiter leaves the queue', async (t) => {
  const slots = new Slots(new VirtualClock(), { slotsMax: 1 });
  const [first, second, third] = [work(), work(), work()];
  const running = slots.run(first.run, signal);
  const given = new AbortController();
  const waiting = slots.run(second.run, given.signal);
  const behind = slots.run(third.run, signal);
  given.abort();
  await t.rejects(waiting, { code: 'aborted' });
  first.end();
  await running;
  await nextTurn();
  t.equal(second.started(), false);
  t.equal(third.started(), true);
  third.end();
  await behind;
});

t.test('slots: work that runs ahead passes the waiters, but keeps its own order', async (t) => {
  const slots = new Slots(new VirtualClock(), { slotsMax: 1 });
  const holder = work();
  const order: string[] = [];
  const note = (name: string) => async () => order.push(name);
  const all = [
    slots.run(holder.run, signal),
    slots.run(note('waiter'), signal),
    slots.runAhead(note('first'), signal),
    slots.runAhead(note('second'), signal),
  ];
  await nextTurn();
  t.same(order, [], 'it needs a slot too');
  holder.end();
  await Promise.all(all);
  t.same(order, ['first', 'second', 'waiter']);
});

t.test('slots: endless work that runs ahead does not starve the other waiters', async (t) => {
  const slots = new Slots(new VirtualClock(), { slotsMax: 1 });
  const order: string[] = [];
  const note = (name: string) => async () => order.push(name);
  const ahead = Array.from({ length: 12 }, () => slots.runAhead(note('.'), signal));
  await Promise.all([...ahead, slots.run(note('a'), signal), slots.run(note('b'), signal)]);
  t.equal(order.join(''), '.....a....b...');
});
