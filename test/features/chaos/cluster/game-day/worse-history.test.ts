/** A GameDay that passes a history also passes every better one. */

import fc from 'fast-check';
import t from 'tap';
import {
  decideGameDay,
  initialStatus,
} from '../../../../../src/features/chaos/cluster/game-day/decide-game-day.ts';
import { joinSeconds } from '../../../../../src/features/chaos/cluster/probes/join-seconds.ts';
import { chooseProbers } from '../../../../../src/features/chaos/cluster/probes/probers.ts';
import type { Tally } from '../../../../../src/features/chaos/kinds/game-day.ts';
import { planGameDay } from '../../../../../src/features/chaos/kinds/game-day-plan.ts';

/** For each of three pods, what its probe saw in one second. */
type Second = readonly Tally[];
type History = {
  /** Between the steady state and the fault. */
  readonly before: readonly Second[];
  /** Until the fault is undone, which may take longer than its duration. */
  readonly fault: readonly Second[];
  /** While a fourth pod is not ready. */
  readonly recovery: readonly Second[];
  /** From then on. Good seconds follow. */
  readonly after: readonly Second[];
};
/** The percentages that are allowed, and whether the pods share one probe. */
type Limits = readonly [errors: number, slow: number, isShared?: boolean];
type Place = { readonly part: keyof History; readonly at: number; readonly pod: number };

const PODS = [0, 1, 2];
const GOOD: Tally = { samples: 10, errors: 0, slow: 0 };
const CALM: Second = PODS.map(() => GOOD);
const BASELINE = [CALM, CALM];
const FAULT_SECONDS = 3;

const POD_PROBERS = PODS.map((pod) => ({
  nodeName: 'a',
  domain: 'a',
  isReady: true,
  target: { id: `${pod}`, selectorKey: '.', pod: { namespace: '', name: '', uid: `${pod}` } },
}));

const reported = (atMs: number, tally = GOOD) => (tally.samples > 0 ? [{ ...tally, atMs }] : []);

/** What one probe with the labels of all pods sees, in those that the controller chooses. */
function seenInPods(atMs: number, second: Second) {
  const pods = chooseProbers(POD_PROBERS, new Set()).map(({ target: { id } }) => ({
    id,
    ableSinceMs: 0,
    seconds: reported(atMs, second[Number(id)]),
  }));
  return joinSeconds(
    pods.flatMap((pod) => pod.seconds),
    pods,
    200,
  );
}

function gameOf([errors, slow, isShared]: Limits, { steadyFor = '2s', recovery = '20s' } = {}) {
  const limits = { maxErrorPercent: errors, maxLatency: '100ms', latencyPercentile: 100 - slow };
  const probes = isShared
    ? [{ name: 'web', tcp: { address: 'db:80', from: { labelSelectors: { app: 'web' } } } }]
    : PODS.map((pod) => ({ name: `web-${pod}`, tcp: { address: `web-${pod}:80` } }));
  const steadyState = [
    ...probes.map((probe) => ({ ...probe, ...limits })),
    { name: 'worker', ready: { kind: 'Pod', name: 'worker' } } as const,
  ];
  const faults = [
    { name: 'f', kind: 'PodChaos', spec: { duration: `${FAULT_SECONDS}s` } } as const,
  ];
  return { ...planGameDay({ steadyState, faults, steadyFor, recovery }, 1), prefix: 'day' };
}

const seenByProbes = (atMs: number, second: Second, [, , isShared]: Limits) =>
  isShared ? [seenInPods(atMs, second)] : second.map((one) => reported(atMs, one));

/** Whether the first fault follows these seconds of the baseline, and good ones after them. */
function isSteady(baseline: readonly Second[], limits: Limits, wasPaused: boolean): boolean {
  const game = gameOf(limits, { steadyFor: '3s', recovery: '2s' });
  const seen = { nowMs: 0, untilMs: 0, seconds: [], entries: [], isPaused: false };
  let status = initialStatus(game, '2030-01-01T00:00:00Z');
  for (const isPaused of [wasPaused, false])
    status = decideGameDay(game, status, { ...seen, isPaused });
  for (let at = 0; status.phase === 'Baseline'; at++) {
    const [atMs, nowMs] = [at * 1000, (at + 1) * 1000];
    const seconds = [...seenByProbes(atMs, baseline[at] ?? CALM, limits), reported(atMs)];
    status = decideGameDay(game, status, { ...seen, nowMs, untilMs: nowMs, seconds });
  }
  return status.phase === 'Running';
}

function outcomeOf({ before, fault, recovery, after }: History, limits: Limits) {
  const game = gameOf(limits);
  const rows = [...BASELINE, ...before, ...fault, ...recovery, ...after];
  const undoneAt = BASELINE.length + before.length + fault.length;
  let status = initialStatus(game, '2030-01-01T00:00:00Z');
  for (let at = 0; status.verdict === undefined; at++) {
    const isReady = at < undoneAt || at >= undoneAt + recovery.length;
    const [atMs, second] = [at * 1000, rows[at] ?? CALM];
    const now = at + 1 + before.length;
    const phase = now >= undoneAt ? 'Finished' : 'Injected';
    const experiment = { containerRecords: [{ id: 'db', injectedCount: 1 }] };
    status = decideGameDay(game, status, {
      nowMs: now * 1000,
      untilMs: (at + 1) * 1000,
      seconds: [
        ...seenByProbes(atMs, second, limits),
        reported(atMs, { samples: 1, errors: Number(!isReady), slow: 0 }),
      ],
      entries: [],
      isPaused: false,
      experiment: {
        metadata: { uid: 'u' },
        status: { phase, effect: 'Proven', experiment },
      } as never,
    });
  }
  return status.verdict.outcome;
}

const tallies = fc.oneof(
  { weight: 5, arbitrary: fc.constant(GOOD) },
  {
    weight: 1,
    arbitrary: fc.record({ samples: fc.constant(10), errors: fc.nat(5), slow: fc.nat(5) }),
  },
);
const seconds = (minLength: number, maxLength: number) =>
  fc.array(fc.tuple(...PODS.map(() => tallies)), { minLength, maxLength });
const histories = fc.record({
  before: seconds(1, 2),
  fault: seconds(FAULT_SECONDS, FAULT_SECONDS + 1),
  recovery: seconds(1, 4),
  after: seconds(2, 2),
});
const percents = fc.constantFrom(5, 10, 15, 20, 30, 100);
const places = fc.record({
  part: fc.constantFrom('before', 'fault', 'recovery', 'after'),
  at: fc.nat(11),
  pod: fc.constantFrom(...PODS),
});

const changing =
  (change: (tally: Tally) => Tally) =>
  (history: History, { part, at, pod }: Place): History => ({
    ...history,
    [part]: history[part].map((second, index, all) =>
      index === at % all.length ? second.with(pod, change(second[pod] ?? GOOD)) : second,
    ),
  });
const prolonging =
  (part: keyof History) =>
  (history: History, { at }: Place): History => ({
    ...history,
    [part]: history[part].toSpliced(at % 5, 0, ...Array<Second>(1 + at).fill(CALM)),
  });
const everywhere =
  (change: (second: Second) => Second) =>
  ({ before, fault, recovery, after }: History): History => ({
    before: before.map(change),
    fault: fault.map(change),
    recovery: recovery.map(change),
    after: after.map(change),
  });
const goodOf = ({ samples, errors, slow }: Tally) => samples - errors - slow;

const failing = (one: Tally) => ({ ...one, errors: one.errors + Math.min(3, goodOf(one)) });
const slowed = (one: Tally) => ({ ...one, slow: one.slow + Math.min(3, goodOf(one)) });
const thinned = (one: Tally) => ({ ...one, samples: one.errors + one.slow });

const NO_BETTER: Record<string, (history: History, place: Place) => History> = {
  'more samples fail': changing(failing),
  'more answers are slow': changing(slowed),
  'slow answers time out': everywhere((second) =>
    second.map((one) => ({ ...one, slow: 0, errors: one.errors + one.slow, timeouts: one.slow })),
  ),
  'good samples are lost': changing(thinned),
  'the recovery takes longer': prolonging('recovery'),
  'the fault takes longer to undo': prolonging('fault'),
  'the same happens to other pods': everywhere((second) => second.toReversed()),
  'the same happens at other moments': ({ before, fault, recovery, after }) => {
    const all = [...before, ...fault, ...recovery].reverse();
    return {
      before: all.splice(0, before.length),
      fault: all.splice(0, fault.length),
      recovery: all,
      after,
    };
  },
};

for (const [name, worsen] of Object.entries(NO_BETTER)) {
  t.test(`game day: what has failed does not pass if ${name}`, async (t) => {
    const outcomes = new Set<string>();
    const property = fc.property(
      histories,
      places,
      fc.tuple(percents, percents, fc.boolean()),
      (history, place, limits) => {
        const outcome = outcomeOf(history, limits);
        outcomes.add(outcome);
        return outcome === 'Passed' || outcomeOf(worsen(history, place), limits) === 'Failed';
      },
    );
    fc.assert(property, { numRuns: 200 });
    t.strictSame(
      [...outcomes].sort(),
      ['Failed', 'Passed'],
      'histories lie on both sides of the limit',
    );
  });
}

const lossy = fc.oneof({ weight: 9, arbitrary: tallies }, fc.constant(thinned(GOOD)));
const baselines = fc.array(fc.tuple(...PODS.map(() => lossy)), { minLength: 6, maxLength: 6 });

for (const wasPaused of [false, true]) {
  const when = wasPaused ? 'after a pause' : 'at the start';
  t.test(
    `game day: no harm to any pod in any second makes a baseline ${when} steady`,
    async (t) => {
      const outcomes = new Set<boolean>();
      const harmed = (second: Second) =>
        [failing, slowed, thinned].flatMap((harm) => [
          second.map(harm),
          ...second.map((one, pod) => second.with(pod, harm(one))),
        ]);
      const strict = fc.constantFrom(0, 3, 5, 10, 100);
      const property = fc.property(
        baselines,
        fc.tuple(strict, strict, fc.boolean()),
        fc.nat(5),
        (baseline, limits, at) => {
          const passes = (one: readonly Second[]) => isSteady(one, limits, wasPaused);
          const hasPassed = passes(baseline);
          outcomes.add(hasPassed);
          return (
            hasPassed || !harmed(baseline[at] ?? CALM).some((one) => passes(baseline.with(at, one)))
          );
        },
      );
      fc.assert(property, { numRuns: 150 });
      t.equal(outcomes.size, 2, 'baselines lie on both sides of the limit');
    },
  );
}

t.test('game day: a late prober does not fail a baseline that is within its limit', async (t) => {
  const flaky = CALM.with(0, { ...GOOD, errors: 1 });
  const late = Array<Second>(8).fill(flaky.with(1, thinned(GOOD)));
  t.ok(isSteady([...late, flaky, flaky, flaky], [10, 10], false));
});

t.test(
  'game day: errors that stay within the limit do not add up in a long recovery',
  async (t) => {
    const flaky = (length: number) =>
      Array<Second>(length).fill(CALM.with(0, { ...GOOD, errors: 1 }));
    t.equal(
      outcomeOf({ before: [], fault: flaky(3), recovery: flaky(18), after: flaky(2) }, [10, 10]),
      'Passed',
    );
  },
);

t.test('game day: no pod may be broken or silent through the fault, or from then on', async (t) => {
  const harms = fc.constantFrom({ ...GOOD, errors: 10 }, { ...GOOD, samples: 0 });
  const property = fc.property(histories, places, harms, (history, { part, pod }, harm) => {
    const harmed = (length: number) => Array<Second>(length).fill(CALM.with(pod, harm));
    const worse =
      part === 'after' ? { after: harmed(30) } : { fault: harmed(history.fault.length) };
    return outcomeOf({ ...history, ...worse }, [15, 100, true]) !== 'Passed';
  });
  t.doesNotThrow(() => fc.assert(property));
});
