import t from 'tap';
import {
  runInSharedBudget,
  runYielding,
  TimeBudget,
} from '../../../src/lib/event-loop/time-budget.ts';

t.test('slices: the event loop runs as soon as a slice has used up its time', async (t) => {
  let nowMs = 0;
  const turns: number[] = [];
  const clock = {
    monotonicMs: () => nowMs,
    soon(action: () => void) {
      turns.push(nowMs);
      setImmediate(action);
    },
  };
  function* steps(): Generator<void, string> {
    for (; nowMs < 10; nowMs++) yield;
    return 'done';
  }
  t.equal(await runYielding(steps(), clock), 'done');
  t.strictSame(turns, [4, 8]);
});

/** A clock whose time and turns move only when the test says so. */
function steppedClock() {
  let due: (() => void)[] = [];
  const clock = {
    elapsedMs: 0,
    monotonicMs: () => clock.elapsedMs,
    soon: (action: () => void) => void due.push(action),
    async turn() {
      const actions = due;
      due = [];
      for (const action of actions) action();
      await new Promise(setImmediate);
    },
  };
  return clock;
}

t.test('slices: a shared budget has one slice a turn, from its first use on', async (t) => {
  const clock = steppedClock();
  const isSpent = (users: 'reconcilers' | 'readers') => TimeBudget.shared(clock, users).isSpent;
  t.equal(isSpent('reconcilers'), false);
  clock.elapsedMs += 4;
  t.equal(isSpent('reconcilers'), true);
  t.equal(isSpent('readers'), false, 'readers have their own');
  await clock.turn();
  clock.elapsedMs += 1000;
  t.equal(isSpent('reconcilers'), false, 'idle time does not count');
});

t.test('slices: in a shared budget short work does not wait for long work', async (t) => {
  const clock = steppedClock();
  const done: string[] = [];
  function* steps(name: string, count: number): Generator<void, void> {
    for (let step = 0; step < count; step++) {
      yield;
      clock.elapsedMs += 4;
    }
    done.push(name);
  }
  const stop = new AbortController();
  const long = runInSharedBudget({ clock, signal: stop.signal }, steps('long', 100));
  for (let turn = 0; turn < 10; turn++) await clock.turn();
  void runInSharedBudget({ clock }, steps('short', 2));
  for (let turn = 0; turn < 2; turn++) await clock.turn();
  t.strictSame(done, ['short']);
  stop.abort(new Error('stopped'));
  await Promise.all([t.rejects(long, /stopped/), clock.turn()]);
});

t.test('slices: after an overrun the event loop gets a whole turn', async (t) => {
  const clock = steppedClock();
  for (const timeBudget of [new TimeBudget(clock), TimeBudget.shared(clock, 'readers')]) {
    const turnsAfter = async (workMs: number) => {
      void timeBudget.isSpent;
      clock.elapsedMs += workMs;
      let [turns, isResumed] = [0, false];
      void timeBudget.yieldNow().then(() => {
        isResumed = true;
      });
      for (; !isResumed && turns < 5; turns++) await clock.turn();
      return turns;
    };
    t.strictSame([await turnsAfter(15), await turnsAfter(16), await turnsAfter(4)], [1, 2, 1]);
  }
});
