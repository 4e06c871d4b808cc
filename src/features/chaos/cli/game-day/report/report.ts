/** The result of a run, as the JSON report has it. The other formats are drawn from this. Pure. */

import type { EndedReport } from '../../../../../contracts/last-lines.ts';
import type { Finding, GameDay, Outcome, StepStatus } from '../../../kinds/game-day.ts';

/** A weakness of the application, with its remedy. */
export type Advice = {
  readonly weakness:
    | 'OneReplica'
    | 'OneNode'
    | 'NoReadinessProbe'
    | 'NoBudget'
    | 'RequestsLost'
    | 'DependencyRequired'
    | 'DependencySlow';
  /** For example `deployment/shop`. */
  readonly workload: string;
  readonly problem: string;
  readonly remedy: string;
  /** For a POSIX shell. */
  readonly commands: readonly string[];
  /** The failed faults that this weakness can explain. Empty if it is only a risk. */
  readonly faults: readonly string[];
};

/** A fault of `skein chaos try` that tested nothing. */
export type LeftOut = {
  readonly fault: string;
  readonly reason: string;
  /**
   * True if `--skip` names the fault, or if it does not apply to the workload. Any other fault that
   * is left out keeps the run from passing.
   */
  readonly optional?: true;
};

/** The one fault of `try` that leaves the application alone. */
export const LEADER_FAULT = 'kill-leader';
/** The entry of `leftOut` for a workload in which no dependency was found. */
export const NO_DEPENDENCIES = 'dependencies';

/** The containers that ended during the run, or why they are not quoted. */
export type ReportedLines = EndedReport | { readonly withheld: string };

export type Report = {
  /**
   * The name in the user's file or plan. The GameDay in the cluster has a random suffix as well.
   */
  readonly name: string;
  readonly outcome: Outcome | 'NoVerdict';
  readonly summary: string;
  readonly firstFailure?: Finding & { readonly fault: string };
  readonly advice: readonly Advice[];
  readonly leftOut: readonly LeftOut[];
  readonly lastLines?: ReportedLines;
  readonly gameDay: GameDay;
};

export type ReportInput = Pick<Report, 'name' | 'gameDay' | 'advice'> & {
  /** Why there is no verdict. */
  readonly problem?: string | undefined;
  /** Only for `skein chaos try`: the faults that were left out of its GameDay. */
  readonly leftOut?: readonly LeftOut[] | undefined;
  readonly lastLines?: ReportedLines | undefined;
};

export function reportOf(input: ReportInput): Report {
  const { name, gameDay, advice, leftOut, lastLines } = input;
  const steps = gameDay.status?.steps ?? [];
  const idle = leftOut === undefined ? [] : steps.filter(testedNothing);
  const allLeftOut = [
    ...(leftOut ?? []),
    ...idle.map((one) => ({ fault: one.name, reason: one.message ?? '' })),
  ];
  const failed = steps.find(({ phase }) => phase === 'Failed');
  return {
    name,
    ...conclude(input, allLeftOut),
    ...(failed && { firstFailure: failureOf(failed) }),
    advice,
    leftOut: allLeftOut,
    ...(lastLines && { lastLines }),
    gameDay: withoutSecrets(gameDay),
  };
}

/** Decides the report's outcome, which is never better than the verdict of the GameDay. */
function conclude(
  { gameDay, problem }: ReportInput,
  leftOut: readonly LeftOut[],
): Pick<Report, 'outcome' | 'summary'> {
  const { verdict, steps = [] } = gameDay.status ?? {};
  if (verdict === undefined) {
    return { outcome: 'NoVerdict', summary: `There is no verdict, since ${problem}.` };
  }
  const tested = steps.filter((step) => !testedNothing(step) && step.phase !== 'Skipped');
  const failed = steps.filter(({ phase }) => phase === 'Failed').map(({ name }) => name);
  if (verdict.outcome === 'Failed' && failed.length > 0) {
    const count = `${failed.length} of ${faults(tested.length)}`;
    const summary = `The application did not survive ${count}: ${[...new Set(failed)].join(', ')}.`;
    return { outcome: 'Failed', summary };
  }
  const lacking = leftOut.filter(({ optional }) => !optional).map(({ fault }) => fault);
  const lacksOnlyFaults =
    verdict.outcome !== 'Aborted' &&
    steps.every((step) => step.phase === 'Passed' || testedNothing(step));
  if (lacking.length > 0 && lacksOnlyFaults) {
    const remedy =
      tested.length > 0 ? ` Remove the cause, or accept that with --skip ${lacking.join()}.` : '';
    const summary = `It is not known whether the application survives ${lacking.join(', ')}.${remedy}`;
    return { outcome: 'Inconclusive', summary };
  }
  if (verdict.outcome !== 'Passed') return { outcome: verdict.outcome, summary: verdict.message };
  const names = leftOut.map(({ fault }) => fault);
  if (names.includes(NO_DEPENDENCIES) && tested.every(({ name }) => name === LEADER_FAULT)) {
    const summary = `Only ${LEADER_FAULT} was run: every fault that touches the application was left out.`;
    return { outcome: 'Inconclusive', summary };
  }
  const untried = names.length > 0 ? ` Not tried: ${names.join(', ')}.` : '';
  return {
    outcome: 'Passed',
    summary: `The application survived ${faults(tested.length)}.${untried}`,
  };
}

const faults = (count: number): string => `${count} ${count === 1 ? 'fault' : 'faults'}`;

function testedNothing({ phase, reason }: StepStatus): boolean {
  return phase === 'Inconclusive' && (reason === 'FaultBlocked' || reason === 'NoEffect');
}

function failureOf(step: StepStatus): NonNullable<Report['firstFailure']> {
  const { name, reason = 'NotRecovered', message = '', probe, atMs, why } = step;
  return {
    fault: name,
    reason,
    message,
    ...(probe !== undefined && { probe }),
    ...(atMs !== undefined && { atMs }),
    ...(why && { why }),
  };
}

/** Reports become artifacts of CI, and a probe's headers and body may hold credentials. */
function withoutSecrets({ metadata, spec, ...rest }: GameDay): GameDay {
  const { managedFields: _, ...kept } = metadata;
  const steadyState = spec.steadyState.map((probe) => {
    if (probe.http === undefined) return probe;
    const { headers: _headers, body: _body, ...http } = probe.http;
    return { ...probe, http };
  });
  return { ...rest, metadata: kept, spec: { ...spec, steadyState } };
}
