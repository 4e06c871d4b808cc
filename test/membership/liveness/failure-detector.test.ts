import t from 'tap';
import {
  FailureDetector,
  type Question,
} from '../../../src/membership/liveness/failure-detector.ts';

const RUNNING = { kind: 'running' } as const;

/** The detector of leader `a`, at time 0, with `b` and `c` present. */
function settled(): FailureDetector {
  const detector = new FailureDetector('a', ['b', 'c']);
  detector.setMembers(new Set('abc'), 0);
  for (const question of detector.step(0).questions) detector.reported(question, RUNNING, 0);
  return detector;
}

/** Steps from `fromMs` on, and returns when `b` is lost. */
function lostAtMs(detector: FailureDetector, fromMs: number, intermediaryReplies: boolean): number {
  for (let nowMs = fromMs; ; nowMs += 10) {
    for (const question of detector.step(nowMs).questions) {
      if (question.kind === 'confirm' && intermediaryReplies)
        detector.probed(question, false, nowMs);
    }
    if (detector.presenceOf('b')?.kind === 'lost') return nowMs;
  }
}

t.test('failure detector: present members need no timer', async (t) => {
  const detector = settled();
  t.strictSame(detector.step(0), { questions: [], changed: true, nextMs: Infinity });
  t.equal(detector.step(1).changed, false);
});

t.test('failure detector: an answer that may be older than a doubt settles nothing', async (t) => {
  const detector = settled();
  detector.doubt('b', 0, 100);
  const [first] = detector.step(100).questions;
  detector.doubt('b', 0, 110);
  const [second] = detector.step(110).questions;
  detector.reported(first as Question, RUNNING, 120);
  t.equal(detector.presenceOf('b')?.kind, 'suspect');
  detector.reported(second as Question, RUNNING, 130);
  t.equal(detector.presenceOf('b')?.kind, 'present');
});

t.test('failure detector: a leader that hears no intermediary waits longer', async (t) => {
  for (const [intermediaryReplies, expectedMs] of [
    [true, 2500],
    [false, 3250],
  ] as const) {
    const detector = settled();
    detector.disconnected('b', 1750, 1750);
    t.equal(lostAtMs(detector, 1750, intermediaryReplies), expectedMs);
  }
});

t.test(
  'failure detector: intermediaries are heard first, however long the silence was',
  async (t) => {
    const detector = settled();
    detector.disconnected('b', 20_000, 20_000);
    t.equal(lostAtMs(detector, 20_000, true), 20_500);
  },
);

t.test('failure detector: a late intermediary does not revive a lost member', async (t) => {
  const detector = settled();
  detector.disconnected('b', 0, 0);
  const nowMs = lostAtMs(detector, 0, true);
  detector.probed({ kind: 'confirm', peer: 'b', intermediary: 'c' }, true, nowMs);
  t.equal(detector.presenceOf('b')?.kind, 'lost');
});

t.test('failure detector: a removed member is forgotten, and its late answer too', async (t) => {
  const detector = settled();
  detector.doubt('b', 0, 0);
  const [question] = detector.step(0).questions;
  detector.setMembers(new Set('ac'), 0);
  detector.reported(question as Question, RUNNING, 10);
  detector.connected('b', 10);
  t.equal(detector.presenceOf('b'), undefined);
  t.match(detector.step(10), { nextMs: Infinity });
});
