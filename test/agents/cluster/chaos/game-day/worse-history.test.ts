/** A GameDay that passes a history also passes every better one. */

import fc from 'fast-check';
import t from 'tap';
import {
  decideGameDay,
  initialStatus,
} from '../../../../../agents/cluster/chaos/game-day/decide-game-day.ts';
import { joinSeconds } from '../../../../../agents/cluster/chaos/probes/join-seconds.ts';
import { chooseProbers } from '../../../../../agents/cluster/chaos/probes/probers.ts';
import type { Tally } from '../../../../../src/resources/chaos/game-day.ts';
import { planGameDay } from '../../../../../src/resources/chaos/game-day-plan.ts';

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

/** The second argument has the percentages that are allowed, and whether the pods share one probe. */
function outcomeOf(
  { before, fault, recovery, after }: History,
  [errors, slow, isShared]: readonly [number, number, boolean?],
) {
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
  const plan = planGameDay({ steadyState, faults, steadyFor: '2s', recovery: '20s' }, 1);
  const game = { ...plan, prefix: 'day' };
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
        ...(isShared ? [seenInPods(atMs, second)] : second.map((one) => reported(atMs, one))),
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

const NO_BETTER: Record<string, (history: History, place: Place) => History> = {
  'more samples fail': changing((one) => ({
    ...one,
    errors: one.errors + Math.min(3, goodOf(one)),
  })),
  'more answers are slow': changing((one) => ({
    ...one,
    slow: one.slow + Math.min(3, goodOf(one)),
  })),
  'slow answers time out': everywhere((second) =>
    second.map((one) => ({ ...one, slow: 0, errors: one.errors + one.slow, timeouts: one.slow })),
  ),
  'good samples are lost': changing((one) => ({ ...one, samples: one.errors + one.slow })),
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
