/** The verdict of a GameDay for scripted samples. `game-day.slow.test.ts` runs its controller. */

import t from 'tap';
import {
  decideGameDay,
  initialStatus,
} from '../../../../../src/features/chaos/cluster/game-day/decide-game-day.ts';
import { followFault } from '../../../../../src/features/chaos/cluster/game-day/follow-fault.ts';
import {
  histogramWith,
  worstSeconds,
} from '../../../../../src/features/chaos/cluster/game-day/worst-seconds.ts';
import { joinSeconds } from '../../../../../src/features/chaos/cluster/probes/join-seconds.ts';
import type {
  GameDayStatus,
  StepStatus,
} from '../../../../../src/features/chaos/kinds/game-day.ts';
import {
  type PlannedStep,
  planGameDay,
} from '../../../../../src/features/chaos/kinds/game-day-plan.ts';
import type { ProbeSecond } from '../../../../../src/features/chaos/kinds/probes.ts';
import type {
  GameDaySpec,
  SteadyProbe,
} from '../../../../../src/features/chaos/kinds/schemas/game-day.ts';

type Terms = Partial<GameDaySpec> & {
  readonly probe?: Partial<SteadyProbe>;
  /** Replaces fields in the status of each experiment. */
  readonly fault?: object;
  /** How far the samples lag behind the leader's clock. Default 0. */
  readonly lagMs?: number;
};

const FAULT = { name: 'kill', kind: 'PodChaos', spec: {} } as const;
const TWICE = { faults: [FAULT, FAULT] };
const GOES_ON = { ...TWICE, onFailure: 'Continue' } as const;
const LASTING = { faults: [{ ...FAULT, spec: { duration: '1s' } }] };
const UNPROVEN = { effect: 'None' };
const OF_LEADER = {
  steadyState: [{ name: 'p', ready: { kind: 'Pod', name: 'db' }, mode: 'Continuous' }],
} as const;

const hit = (injectedCount: number) => ({
  experiment: { containerRecords: [{ id: 'db', injectedCount }] },
});
const experimentWith = (fields: object = {}) =>
  ({
    metadata: { uid: 'u' },
    status: { phase: 'Finished', effect: 'Proven', ...hit(1), ...fields },
  }) as never;

/**
 * Each letter of `script` is a second, and the last repeats: `.` is good, `x` has an error in ten
 * samples, `s` a slow answer, `_` no sample. `P` is a pause and `A` an abort. Spaces are ignored.
 * The steady state must hold for 2 s, a fault takes 2 s, and the recovery may take 8 s.
 */
function play(script: string, { probe, fault, lagMs = 0, ...spec }: Terms = {}): GameDayStatus {
  const steadyState = [{ name: 'p', http: { url: 'http://shop/' }, ...probe }];
  const plan = planGameDay(
    { steadyState, faults: [FAULT], steadyFor: '2s', recovery: '8s', ...spec },
    1,
  );
  const game = { ...plan, prefix: 'day' };
  const letters = script.replaceAll(' ', '');
  const seconds: ProbeSecond[] = [];
  return [...letters.padEnd(60, letters.at(-1))].reduce(
    (status, letter, index) => {
      const atMs = index * 1000;
      const second = {
        atMs,
        samples: 10,
        errors: Number(letter === 'x'),
        slow: Number(letter === 's'),
      };
      if (letter !== '_') seconds.push(second);
      return decideGameDay(game, status, {
        nowMs: atMs + 1000 + lagMs,
        untilMs: atMs + 1000,
        seconds: [seconds],
        entries: [],
        experiment: experimentWith(fault),
        isPaused: letter === 'P',
        abort: letter === 'A' ? 'enough' : undefined,
      });
    },
    initialStatus(game, '2030-01-01T00:00:00Z'),
  );
}

/** The outcome is the verdict with its reason, then the phase of each step. */
const RUNS: Record<string, readonly [script: string, outcome: string, Terms?]> = {
  'all is well': ['.', 'Passed SteadyStateHeld: Passed,Passed', TWICE],
  'the probers start late': ['_____ .', 'Passed SteadyStateHeld: Passed'],
  'they never do': ['_', 'Inconclusive SamplesMissing: Skipped'],
  'they stop after one sample': ['._', 'Inconclusive SamplesMissing: Skipped'],
  'an error before the fault': ['.x .', 'Inconclusive NotSteady: Skipped'],
  'one before it that is reported late': [
    '.. x .',
    'Failed ErrorsAboveLimit: Failed',
    { lagMs: 1000 },
  ],
  'an error during it': ['.. x. .', 'Failed ErrorsAboveLimit: Failed,Skipped', TWICE],
  'with Continue': ['.. x. .', 'Failed ErrorsAboveLimit: Failed,Passed', GOES_ON],
  'exactly at the limit': [
    '.. x. .',
    'Passed SteadyStateHeld: Passed',
    { probe: { maxErrorPercent: 5 } },
  ],
  'later seconds do not make up for a lost one': [
    '.. x_ .',
    'Failed ErrorsAboveLimit: Failed',
    { probe: { maxErrorPercent: 5 } },
  ],
  'seconds between samples are not among the worst': [
    '._._ x_ ._ ._ ._',
    'Passed SteadyStateHeld: Passed',
    { probe: { maxErrorPercent: 5, interval: '2s' }, steadyFor: '4s' },
  ],
  'of a probe that only looks at the edges': [
    '.. xx xxx .',
    'Passed SteadyStateHeld: Passed',
    { probe: { mode: 'Edge' } },
  ],
  'an error in the last second': ['.. .. .x .', 'Failed ErrorsAboveLimit: Failed'],
  'a slow answer': ['.. s. .', 'Failed LatencyAboveLimit: Failed'],
  'no recovery': ['.. x', 'Failed NotRecovered: Failed,Skipped', GOES_ON],
  'no samples after the fault': ['.. .. _', 'Inconclusive SamplesMissing: Inconclusive'],
  'a gap of 5 s': ['.. __ ___ .', 'Passed SteadyStateHeld: Passed'],
  'one that covers a fault with a duration': [
    '.. __ .',
    'Inconclusive SamplesMissing: Inconclusive',
    LASTING,
  ],
  'one just after that fault': ['.. ._ _ .', 'Passed SteadyStateHeld: Passed', LASTING],
  'a gap of 7 s': ['.. __ _____ .', 'Inconclusive SamplesMissing: Inconclusive'],
  'which an election explains': ['.. __ _____ .', 'Passed SteadyStateHeld: Passed', OF_LEADER],
  'no leader for minutes': ['.', 'Inconclusive SamplesMissing: Skipped', { lagMs: 121_000 }],
  'a fault without effect': ['.', 'Inconclusive NoEffect: Inconclusive', { fault: UNPROVEN }],
  'and an error all the same': ['.. x. .', 'Failed ErrorsAboveLimit: Failed', { fault: UNPROVEN }],
  'a fault that goes on': [
    '.. ...... A',
    'Aborted Aborted: Aborted',
    { fault: { phase: 'Running' } },
  ],
  'an abort hides no failure': ['.. x. .. A', 'Failed ErrorsAboveLimit: Failed,Aborted', GOES_ON],
  'nor does a pause': ['.. x P .', 'Failed ErrorsAboveLimit: Failed'],
  'after a pause it may recover': ['.. . PP xxx .', 'Passed SteadyStateHeld: Passed'],
  'a verdict is final': ['.. .. .. A', 'Passed SteadyStateHeld: Passed'],
  'a pause forgets no earlier failure': [
    '.. x. .. P .',
    'Failed ErrorsAboveLimit: Failed,Passed',
    GOES_ON,
  ],
};

t.test(
  'game day: it passes only if the steady state was seen to hold through each fault',
  async (t) => {
    for (const [name, [script, expected, terms]] of Object.entries(RUNS)) {
      const { verdict, steps } = play(script, terms);
      t.equal(
        `${verdict?.outcome} ${verdict?.reason}: ${steps.map(({ phase }) => phase)}`,
        expected,
        name,
      );
    }
  },
);

t.test('game day: only a step that has recovered has a time of recovery', async (t) => {
  t.equal(play('.. xx xxx .').steps[0]?.recoveryMs, 3000);
  t.equal(play('.. x').steps[0]?.recoveryMs, undefined);
});

t.test('game day: a fault counts only if it was carried out as written', async (t) => {
  const selected = (reason: string) => ({ conditions: [{ type: 'Selected', reason }] });
  const waiting = { phase: 'Waiting', ...hit(0) };
  const begun: StepStatus = { name: 'kill', kind: 'PodChaos', phase: 'Injecting', startedAtMs: 0 };
  const follow = (step: StepStatus, fields: object | undefined, nowMs = 0, refusal?: string) =>
    followFault(step, { durationMs: 0 } as PlannedStep, {
      nowMs,
      refusal,
      experiment: fields && experimentWith(fields),
    });
  const running = follow(begun, { phase: 'Running' });
  for (const [name, step, expected] of [
    ['it has finished', follow(running, {}), 'Recovering'],
    ['its target is gone afterwards', follow(running, selected('NoTargets')), 'Recovering'],
    ['a guard spared a target', follow(running, selected('DisruptionBudget')), 'FaultBlocked'],
    ['it failed on one', follow(running, { targets: { failed: 1 } }), 'FaultBlocked'],
    ['it hit none', follow(begun, hit(0)), 'FaultBlocked'],
    ['it is deleted', follow(running, undefined), 'FaultBlocked'],
    ['it is not made yet', follow(begun, undefined), 'Injecting'],
    ['it is refused', follow(begun, undefined, 0, 'no'), 'FaultBlocked'],
    ['it was made after a refusal', follow(begun, {}, 0, 'no'), 'Recovering'],
    ['it waits', follow(begun, waiting, 10_000), 'Injecting'],
    ['for too long', follow(begun, waiting, 10_001), 'FaultBlocked'],
    ['for a further target', follow(running, waiting, 10_001), 'Injecting'],
    ['it is slow to inject', follow(begun, { ...waiting, phase: 'Running' }, 10_001), 'Injecting'],
    ['it does not end', follow(running, { phase: 'Running' }, 180_001), 'FaultBlocked'],
  ] as const)
    t.equal(step.reason ?? step.phase, expected, name);
});

t.test('game day: the errors that a leader of release 0.4 has counted are kept', async (t) => {
  const result = { name: 'p', samples: 40, errors: 9, slow: 0, histogram: { '10/0/0/0': 2 } };
  t.match(
    worstSeconds(result, 2, ({ errors }) => errors),
    { samples: 40, errors: 9 },
  );
});

t.test(
  'game day: the histogram of a long step is limited, and keeps its worst seconds',
  async (t) => {
    const errors = Array.from({ length: 400 }, (_, at) => (at * 37) % 400);
    let result = { name: 'p', samples: 400 * 400, errors: 0, slow: 0, histogram: {} };
    for (const count of errors) {
      const second = { samples: 400, errors: count, slow: count % 2 };
      const histogram = histogramWith(result, { intervalMs: 200 } as never, { atMs: 0, second });
      result = { ...result, histogram };
    }
    t.equal(Object.keys(result.histogram).length, 100);
    errors.sort((a, b) => b - a);
    for (const count of [5, 50, 333, 400]) {
      const exact = errors.slice(0, count).reduce((sum, one) => sum + one);
      const found = worstSeconds(result, count, (one) => one.errors).errors;
      t.ok(Math.abs(found - exact) < 10, `${found} for ${exact} errors in ${count} s`);
    }
  },
);

t.test('game day: one lost sample of a pod does not end a long baseline', async (t) => {
  const steadyState = [{ name: 'p', exec: { labelSelectors: {}, command: ['true'] } }];
  const faults = [{ name: 'f', kind: 'PodChaos', spec: {} } as const];
  const game = { ...planGameDay({ steadyState, faults, steadyFor: '40s' }, 1), prefix: 'day' };
  const seconds = Array.from({ length: 42 }, (_, at) => ({
    atMs: at * 1000,
    samples: 2,
    errors: 0,
    slow: 0,
    ...(at === 35 && { unseen: { pod: 'web-3', isGap: true } }),
  }));
  const seen = { nowMs: 42_000, untilMs: 42_000, seconds: [seconds], entries: [], isPaused: false };
  t.equal(decideGameDay(game, initialStatus(game, '2030-01-01T00:00:00Z'), seen).phase, 'Running');
  const failing = [seconds.map((one) => (one.unseen ? { ...one, errors: 2 } : one))];
  const { verdict } = decideGameDay(game, initialStatus(game, '2030-01-01T00:00:00Z'), {
    ...seen,
    seconds: failing,
  });
  t.equal(verdict?.reason, 'NotSteady', "the other pods' errors in that second count");
});

t.test('game day: NetworkPolicies are not blamed for a server that has answered', async (t) => {
  const steadyState = [{ name: 'p', http: { url: 'http://web/' } }];
  const game = { ...planGameDay({ steadyState, faults: [], steadyFor: '1s' }, 1), prefix: 'day' };
  for (const [message, hint] of [
    ['status code 404, not 200-399', /399. Check the path of its URL.$/],
    ['no answer within 1000 ms', /If NetworkPolicies/],
  ] as const) {
    const seconds = [[{ atMs: 0, samples: 1, errors: 1, slow: 0, message }]];
    const seen = { nowMs: 1000, untilMs: 1000, seconds, entries: [], isPaused: false };
    const { verdict } = decideGameDay(game, initialStatus(game, '2030-01-01T00:00:00Z'), seen);
    t.match(verdict?.message, hint);
  }
});

t.test('game day: a bad sample names its pod, once', async (t) => {
  const good = { atMs: 0, samples: 1, errors: 0, slow: 0 };
  for (const message of ['failed', 'failed in shop/web-1']) {
    const all = [good, { ...good, errors: 1, message }];
    const pods = all.map((one, at) => ({ id: `shop/web-${at}`, ableSinceMs: 0, seconds: [one] }));
    t.equal(joinSeconds(all, pods, 1000)[0]?.message, 'failed in shop/web-1');
  }
});
