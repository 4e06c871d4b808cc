/** The verdict as text, JSON and JUnit, and the lines of progress. */

import t from 'tap';
import { progressLines } from '../../../../../src/features/chaos/cli/game-day/progress.ts';
import { toJunit } from '../../../../../src/features/chaos/cli/game-day/report/junit.ts';
import {
  type ReportInput,
  reportOf,
} from '../../../../../src/features/chaos/cli/game-day/report/report.ts';
import { describeReport } from '../../../../../src/features/chaos/cli/game-day/report/text.ts';
import type {
  GameDayStatus,
  Outcome,
  StepStatus,
} from '../../../../../src/features/chaos/kinds/game-day.ts';
import { failedStep, gameDayWith, HOSTILE, SPEC, statusOf, step } from './support.ts';

const report = (status: GameDayStatus | undefined, more: Partial<ReportInput> = {}) =>
  reportOf({ name: 'shop', gameDay: gameDayWith(status), advice: [], ...more });
const inconclusive = (index: number, reason: NonNullable<StepStatus['reason']>) =>
  step(index, { phase: 'Inconclusive', reason, message: `It was ${reason}.` });
const endedAs = (outcome: Outcome, ...steps: StepStatus[]): GameDayStatus => ({
  ...statusOf(steps),
  verdict: { outcome, reason: 'Aborted', message: 'It was cut short.' },
});
const TRY = { leftOut: [] };

t.test('report: only a run that tested something and held has passed; JUnit agrees', async (t) => {
  const { verdict: _, ...unfinished } = statusOf([step(0), step(1, { phase: 'Pending' })]);
  const notSteady: GameDayStatus = {
    ...statusOf([step(0, { phase: 'Skipped' })]),
    verdict: { outcome: 'Inconclusive', reason: 'NotSteady', message: 'Not steady.' },
  };
  const leader = step(0, { name: 'kill-leader', kind: 'NodeChaos' });
  const without = (fault: string) => ({ leftOut: [{ fault, reason: 'Forbidden.' }] });
  const excused = (fault: string) => ({
    leftOut: [{ fault, reason: '', optional: true as const }],
  });
  const cases = [
    ['Inconclusive', statusOf([inconclusive(0, 'FaultBlocked'), leader]), TRY],
    ['Inconclusive', statusOf([leader]), without('kill-pod')],
    ['Inconclusive', statusOf([step(0), leader]), without('lose-node')],
    ['Passed', statusOf([step(0), leader]), excused('lose-node')],
    ['Passed', statusOf([step(0), leader]), excused('dependencies')],
    ['Inconclusive', statusOf([leader]), excused('dependencies')],
    // The user has asked for nothing else, with --skip.
    ['Passed', statusOf([leader]), excused('kill-pod')],
    ['Passed', statusOf([step(0), step(1)]), {}],
    ['Failed', statusOf([failedStep(0), step(1)]), {}],
    ['Inconclusive', statusOf([step(0), inconclusive(1, 'NoEffect')]), {}],
    ['Inconclusive', statusOf([step(0), inconclusive(1, 'NoEffect')]), TRY],
    ['Inconclusive', statusOf([inconclusive(0, 'FaultBlocked'), step(1)]), TRY],
    ['Inconclusive', statusOf([inconclusive(0, 'FaultBlocked')]), TRY],
    ['Inconclusive', statusOf([step(0), inconclusive(1, 'SamplesMissing')]), TRY],
    [
      'Inconclusive',
      statusOf([step(0), inconclusive(1, 'NoEffect'), step(1, { phase: 'Skipped' })]),
      TRY,
    ],
    ['Failed', statusOf([inconclusive(0, 'NoEffect'), failedStep(1)]), TRY],
    ['Aborted', statusOf([step(0), step(1, { phase: 'Aborted', reason: 'Aborted' })]), TRY],
    ['Aborted', endedAs('Aborted', step(0)), {}],
    ['Aborted', endedAs('Aborted', failedStep(0)), {}],
    ['Inconclusive', endedAs('Inconclusive'), {}],
    ['Inconclusive', notSteady, TRY],
    ['NoVerdict', unfinished, { problem: 'it was deleted' }],
    ['NoVerdict', undefined, { problem: 'nobody answers' }],
  ] as const;
  for (const [index, [outcome, status, more]] of cases.entries()) {
    const made = report(status, more);
    const isGreen = toJunit(made).includes('failures="0" errors="0"');
    t.strictSame([made.outcome, isGreen], [outcome, outcome === 'Passed'], `case ${index}`);
  }
});

/** Each test case with its first element, which is all that CI reads. */
const casesOf = (junit: string): string[] =>
  [...junit.matchAll(/<testcase [^>]* name="([^"]+)"[^>]*>\s*<([\w-]+)/g)].map(
    ([, name, element]) => `${name}: ${element === 'system-out' ? 'passed' : element}`,
  );

t.test('report: JUnit shows a fault as passed only if it has, and blames one case', async (t) => {
  const results: Record<StepStatus['phase'], readonly [ofRun: string, ofFault: string]> = {
    Passed: ['passed', 'passed'],
    Failed: ['passed', 'failure'],
    Inconclusive: ['passed', 'error'],
    Aborted: ['passed', 'error'],
    Injecting: ['passed', 'error'],
    Recovering: ['passed', 'error'],
    Pending: ['error', 'skipped'],
    Skipped: ['error', 'skipped'],
  };
  for (const [phase, [ofRun, ofFault]] of Object.entries(results)) {
    const junit = toJunit(report(statusOf([step(0, { phase: phase as StepStatus['phase'] })])));
    t.strictSame(casesOf(junit), [`steady state: ${ofRun}`, `kill-pod: ${ofFault}`], phase);
  }
});

t.test(
  'report: a fault that was left out is an error in JUnit, unless it is optional',
  async (t) => {
    const leftOut = [
      { fault: 'lose-node', reason: 'Forbidden.' },
      { fault: 'kill-leader', reason: 'Unwanted.', optional: true as const },
    ];
    const made = report(statusOf([step(0), inconclusive(1, 'NoEffect')]), { leftOut });
    t.strictSame(casesOf(toJunit(made)), [
      'steady state: passed',
      'kill-pod: passed',
      'cut-db: error',
      'lose-node: error',
      'kill-leader: skipped',
    ]);
    t.match(toJunit(made), '<error type="LeftOut" message="Forbidden.">');
    t.match(made.summary, / --skip lose-node,cut-db\.$/);
  },
);

t.test(
  'report: a fault that is drawn twice and fails once is not hidden by its pass',
  async (t) => {
    const status = statusOf([step(0), failedStep(0), step(1, { phase: 'Skipped' })]);
    const made = report(status, { gameDay: gameDayWith(status, { ...SPEC, draw: 3 }) });
    t.strictSame(casesOf(toJunit(made)).slice(1, 3), ['1 kill-pod: passed', '2 kill-pod: failure']);
    t.match(toJunit(made), 'No pod is ready');
    t.equal(made.firstFailure?.reason, 'ErrorsAboveLimit');
    t.match(made.summary, '1 of 2 faults');
  },
);

t.test('report: the text says what broke first, with its cause and the advice', async (t) => {
  const advice = {
    weakness: 'OneReplica' as const,
    workload: 'deployment/shop',
    problem: 'One replica.',
    remedy: 'Run several',
    commands: ['kubectl scale'],
    faults: ['kill-pod'],
  } as const;
  const status = statusOf([failedStep(0), inconclusive(1, 'NoEffect')]);
  t.equal(
    describeReport(report(status, { ...TRY, advice: [advice] })),
    `FAULT     KIND                    RESULT        RECOVERY
kill-pod  PodChaos pod-kill       Failed        2.0 s
cut-db    NetworkChaos partition  Inconclusive  -

Left out:
  cut-db: It was NoEffect.

Not survived:
  kill-pod: Probe requests: 40 of 190 samples failed. The first: connection refused.

What broke first:
  The probe requests at 0:06, during kill-pod: connection refused
  skein why: No pod is ready: connection refused

What would fix it:
  - One replica. (kill-pod)
    Run several:
      kubectl scale

Failed. The application did not survive 1 of 1 fault: kill-pod.`,
  );
});

t.test("report: a pod's answer cannot drive the terminal, and no header is kept", async (t) => {
  const made = report(statusOf([failedStep(0, HOSTILE)]));
  t.notMatch(describeReport(made).replaceAll('\n', ''), /\p{Cc}/u);
  t.notMatch(JSON.stringify(made), 's3cret');
});

t.test('progress: each event is told once, also if its text has changed', async (t) => {
  const before = statusOf([
    step(0, { targets: ['a'] }),
    { name: 'cut-db', kind: 'NetworkChaos', phase: 'Pending' },
  ]);
  const after = { ...before, steps: [step(0, { targets: ['a', 'b'] }), failedStep(1)] };
  t.equal(progressLines(undefined, before)[0], '   0:00  checking the steady state; the seed is 7');
  t.match(progressLines(before, after), [
    /^ {3}0:25 {2}\[2\/2\] cut-db: injected into default\/shop-1$/,
    /0:35 .* the fault is over/,
    /0:44 .* cut-db: failed: Probe requests/,
  ]);
  t.strictSame(progressLines(after, after), []);
});
