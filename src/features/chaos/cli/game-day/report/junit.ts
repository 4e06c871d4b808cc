/** The report as JUnit XML: a test case for each fault, and one for the run as a whole. Pure. */

import type { StepStatus } from '../../../kinds/game-day.ts';
import { type Markup, markup } from './markup.ts';
import type { Report } from './report.ts';
import { adviceLines } from './text.ts';
import {
  causeOf,
  countersOf,
  faultOf,
  firstBreakOf,
  namesOf,
  outcomeOf,
  tallyOf,
} from './words.ts';

type Case = {
  readonly name: string;
  readonly timeMs: number;
  /**
   * Absent if the case passed. `error` means that the case proved nothing about the application.
   */
  readonly result?: 'failure' | 'error' | 'skipped';
  readonly type?: string | undefined;
  readonly message: string;
  readonly details: readonly string[];
};

/** The XML has a failure or an error if and only if the report's outcome is not Passed. */
export function toJunit(report: Report): string {
  const { metadata, status } = report.gameDay;
  const steps = status?.steps ?? [];
  const ofSteps = steps.map((step, index) => stepCase(report, step, index));
  const unplanned = report.leftOut
    .filter(({ fault }) => !steps.some(({ name }) => name === fault))
    .map(
      ({ fault, reason, optional }): Case => ({
        name: fault,
        timeMs: 0,
        result: optional ? 'skipped' : 'error',
        type: 'LeftOut',
        message: reason,
        details: [],
      }),
    );
  const cases = [runCase(report, [...ofSteps, ...unplanned]), ...ofSteps, ...unplanned];
  const count = (result: Case['result']) => cases.filter((one) => one.result === result).length;
  const suite = `${metadata.namespace}.${report.name}`;
  const totals = markup`name="${suite}" tests="${cases.length}" failures="${count('failure')}" errors="${count('error')}" time="${seconds(status?.countedUntilMs ?? 0)}"`;
  const timestamp = status && markup` timestamp="${status.startTime.slice(0, 19)}"`;
  return markup`<?xml version="1.0" encoding="UTF-8"?>
<testsuites ${totals}>
  <testsuite ${totals} skipped="${count('skipped')}"${timestamp}>
    <properties><property name="seed" value="${status?.seed}"/></properties>
${cases.map((one) => caseMarkup(suite, one))}  </testsuite>
</testsuites>
`.source;
}

function runCase(report: Report, ofSteps: readonly Case[]): Case {
  const { verdict, steps = [], countedUntilMs = 0 } = report.gameDay.status ?? {};
  const isExplained = ofSteps.some(({ result }) => result === 'failure' || result === 'error');
  const first = firstBreakOf(report);
  return {
    name: 'steady state',
    timeMs: steps[0]?.startedAtMs ?? countedUntilMs,
    ...(report.outcome !== 'Passed' && !isExplained && { result: 'error' }),
    type: verdict?.outcome === report.outcome ? verdict.reason : report.outcome,
    message: report.summary,
    details: first ? [first.text, causeOf(first.why)] : [],
  };
}

function stepCase(report: Report, step: StepStatus, index: number): Case {
  const { name, startedAtMs = 0, endedAtMs = startedAtMs, targets = [], probes = [], why } = step;
  const result = RESULTS[step.phase];
  return {
    // CI tells cases apart by name, and with `spec.draw` the same fault can run twice.
    name: report.gameDay.spec.draw === undefined ? name : `${index + 1} ${name}`,
    timeMs: endedAtMs - startedAtMs,
    ...(result && { result }),
    type: step.reason,
    message: step.message ?? outcomeOf(step),
    details: [
      `${faultOf(step)} hit ${namesOf(targets)}. ${countersOf(step)}`.trim(),
      ...probes.map((probe) => `${probe.name}: ${tallyOf(probe)}`),
      ...(why ? [causeOf(why)] : []),
      ...report.advice.filter(({ faults }) => faults.includes(name)).flatMap(adviceLines),
    ],
  };
}

const RESULTS: Readonly<Record<StepStatus['phase'], Case['result']>> = {
  Passed: undefined,
  Failed: 'failure',
  Inconclusive: 'error',
  Aborted: 'error',
  Injecting: 'error',
  Recovering: 'error',
  Pending: 'skipped',
  Skipped: 'skipped',
};

function caseMarkup(suite: string, one: Case): Markup {
  const { name, timeMs, result, type, message } = one;
  const details = one.details.map((line) => markup`${line}\n`);
  const body =
    result === undefined
      ? markup`<system-out>${details}</system-out>`
      : result === 'skipped'
        ? markup`<skipped message="${message}"/>`
        : markup`<${result} type="${type}" message="${message}">${details}</${result}>`;
  return markup`    <testcase classname="${suite}" name="${name}" time="${seconds(timeMs)}">
      ${body}
    </testcase>
`;
}

const seconds = (ms: number): string => (ms / 1000).toFixed(3);
