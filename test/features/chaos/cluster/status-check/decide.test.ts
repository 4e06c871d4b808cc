/** The end of a StatusCheck that runs every 5 s for 10 s. */

import t from 'tap';
import {
  decideStatusCheck,
  type StartedStatus,
} from '../../../../../src/features/chaos/cluster/status-check/decide-status-check.ts';
import type { StatusCheckSpec } from '../../../../../src/features/chaos/kinds/status-check.ts';

const SPEC = {
  mode: 'Continuous',
  duration: '10s',
  intervalSeconds: 5,
  failureThreshold: 1,
  successThreshold: 1,
  recordsHistoryLimit: 10,
} as StatusCheckSpec;
const START = { startTime: '2030-01-01T00:00:00Z' };

/** `reported` has the errors of each execution. */
function seenAt(nowMs: number, reported: readonly number[]) {
  const seconds = reported.map((errors, at) => ({ atMs: at * 5000, samples: 1, errors, slow: 0 }));
  return { results: { seconds, untilMs: nowMs }, nowMs };
}

const statusAt = (nowMs: number, reported: readonly number[], before: StartedStatus = START) =>
  decideStatusCheck(SPEC, before, seenAt(nowMs, reported));

t.test('status check: it passes when its time is over and each execution is known', async (t) => {
  for (const [name, status, ending] of [
    ['it has just begun', statusAt(0, []), undefined],
    ['its time is not over', statusAt(9000, [0, 0]), undefined],
    ['then it is', statusAt(10_000, [0, 0], statusAt(9000, [0, 0])), 'DurationExceed'],
    ['the last report is late', statusAt(11_000, [0]), undefined],
    ['it never comes', statusAt(16_000, [0]), 'FailureThresholdExceed'],
    ['it is of a failure', statusAt(11_000, [0, 1]), 'FailureThresholdExceed'],
    ['a failure comes after the end', statusAt(11_000, [0, 0, 1]), 'DurationExceed'],
  ] as const) {
    t.equal(status.conditions?.[0]?.reason, ending ? `StatusCheck${ending}` : '', name);
    t.equal(status.completionTime !== undefined, ending !== undefined, name);
  }
});

t.test('status check: the end of its time is a pass only after a success', async (t) => {
  const patient = { failureThreshold: 3 };
  for (const [more, reported, expected] of [
    [patient, [1, 0], 'Passed Succeeded'],
    [patient, [1, 1], 'Inconclusive NoThresholdReached'],
    [patient, [0], 'Inconclusive SamplesMissing'],
    [patient, [], 'Inconclusive SamplesMissing'],
    [{ mode: 'Synchronous', successThreshold: 3 }, [0, 0], 'Inconclusive NoThresholdReached'],
    [{}, [0], 'Inconclusive SamplesMissing'],
    [{}, [0, 1], 'Failed FailureThresholdExceed'],
  ] as const) {
    const { verdict } = decideStatusCheck({ ...SPEC, ...more }, START, seenAt(30_000, reported));
    t.equal(`${verdict?.outcome} ${verdict?.reason}`, expected, JSON.stringify([more, reported]));
  }
});

t.test('status check: a later success makes up for a gap only if it is Synchronous', async (t) => {
  const results = { seconds: [{ atMs: 15_000, samples: 1, errors: 0, slow: 0 }], untilMs: 20_000 };
  const outcomes = (['Continuous', 'Synchronous'] as const).map((mode) => {
    const spec = { ...SPEC, mode, duration: '20s', failureThreshold: 3 };
    return decideStatusCheck(spec, START, { results, nowMs: 20_000 }).verdict?.outcome;
  });
  t.strictSame(outcomes, ['Inconclusive', 'Passed']);
});

t.test('status check: a gap counts even after its record is gone', async (t) => {
  const spec = { ...SPEC, duration: '40s', failureThreshold: 2, recordsHistoryLimit: 2 };
  let status: StartedStatus = START;
  for (let atMs = 15_000; atMs < 40_000; atMs += 5000) {
    const results = { seconds: [{ atMs, samples: 1, errors: 0, slow: 0 }], untilMs: atMs + 5000 };
    status = decideStatusCheck(spec, status, { results, nowMs: atMs + 5000 });
  }
  t.match(status.verdict, { outcome: 'Inconclusive', message: START.startTime });
});
