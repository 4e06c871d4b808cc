/** The result of a run: counts, pauses, and violations; as data and as text. Pure. */

import type { ClientsTally } from './clients.ts';
import type { FaultKind } from './fault-kinds.ts';

export type StepOutcome = {
  readonly kinds: readonly FaultKind[];
  /**
   * The longest time without an acknowledged write, from the start of the fault until the recovery.
   */
  readonly pauseMs: number;
  /** Time from the fault's end until every host followed one leader again. */
  readonly recoveryMs: number;
};

export type Verdict = {
  readonly seed: number;
  readonly durationMs: number;
  readonly operations: ClientsTally;
  readonly steps: readonly StepOutcome[];
  readonly terms: number;
  readonly containers: number;
  readonly churn: { readonly scaled: number; readonly rolled: number; readonly deleted: number };
  /** The longest time without an acknowledged write in the whole run. */
  readonly longestPauseMs: number;
  /** Violations by law; each list must be empty. */
  readonly violations: Readonly<Record<Law, readonly string[]>>;
};

export type Law = keyof typeof LAWS;

/** The laws, with their descriptions. */
export const LAWS = {
  lost: 'lost writes',
  stale: 'stale reads',
  contradictions: 'histories that no order explains',
  leaders: 'terms with two leaders',
  answers: 'wrong answers',
  differences: 'differences between hosts',
  containers: 'containers made anew without need',
  availability: 'pauses that were too long',
  recovery: 'faults not recovered from',
  stalls: 'event loops held for too long',
  leftovers: 'things left behind by the lab',
} as const;

const SHOWN_MAX = 10;

/**
 * A run without violations is inconclusive if it lacks something that could have revealed one: a
 * fault, a write, a read, a watch event, a leader or a container.
 */
export function outcomeOf(verdict: Verdict): 'PASSED' | 'FAILED' | 'INCONCLUSIVE' {
  if (Object.values(verdict.violations).some((list) => list.length > 0)) return 'FAILED';
  return missingObservations(verdict).length > 0 ? 'INCONCLUSIVE' : 'PASSED';
}

/** True for the outcome PASSED. */
export const passed = (verdict: Verdict): boolean => outcomeOf(verdict) === 'PASSED';

/** Formats the verdict: a table of faults, then counts, then laws with their violations. */
export function describeVerdict(verdict: Verdict): readonly string[] {
  const { operations: ops, churn } = verdict;
  const lines = [
    '',
    'fault                times   pause of writes: median, longest   recovery: longest',
  ];
  for (const [kind, steps] of byKind(verdict.steps)) {
    const pauses = steps.map(({ pauseMs }) => pauseMs).sort((a, b) => a - b);
    const median = pauses[Math.floor(pauses.length / 2)] ?? 0;
    const recovery = Math.max(...steps.map(({ recoveryMs }) => recoveryMs));
    lines.push(
      `${kind.padEnd(20)} ${String(steps.length).padStart(5)}   ${seconds(median).padStart(23)}, ${seconds(pauses.at(-1) ?? 0).padStart(7)}   ${seconds(recovery).padStart(17)}`,
    );
  }
  lines.push(
    '',
    `${ops.writes} writes acknowledged, ${ops.conflicts} refused on condition, ${ops.refused} refused for want of a quorum, ` +
      `${ops.unknown} of unknown outcome, ${ops.unreached} not connected`,
    `${ops.reads} linearizable reads, ${ops.events} events over ${ops.watches} watches`,
    `work: scaled ${churn.scaled} times, rolled out ${churn.rolled} times, ${churn.deleted} pods deleted; ${verdict.containers} containers seen`,
    `${verdict.terms} terms; longest time without an acknowledged write: ${seconds(verdict.longestPauseMs)}`,
    '',
  );
  for (const [law, what] of Object.entries(LAWS) as [Law, string][]) {
    const broken = verdict.violations[law];
    lines.push(`${broken.length === 0 ? 'ok  ' : 'FAIL'} ${what}: ${broken.length}`);
    lines.push(...broken.slice(0, SHOWN_MAX).map((text) => `       ${text}`));
    if (broken.length > SHOWN_MAX) lines.push(`       and ${broken.length - SHOWN_MAX} more`);
  }
  return [...lines, ...missingObservations(verdict).map((what) => `NONE ${what}`)];
}

/** Formats milliseconds as seconds. */
export const seconds = (ms: number): string => `${(ms / 1000).toFixed(2)} s`;

function missingObservations({ steps, operations, terms, containers }: Verdict): string[] {
  const counts = {
    'faults injected': steps.length,
    'writes acknowledged': operations.writes,
    'linearizable reads': operations.reads,
    'watch events': operations.events,
    'leaders seen': terms,
    'containers seen': containers,
  };
  return Object.entries(counts).flatMap(([what, count]) => (count === 0 ? what : []));
}

function byKind(steps: readonly StepOutcome[]): [string, StepOutcome[]][] {
  // Two simultaneous faults are counted under the first, the main one.
  const found = Map.groupBy(steps, ({ kinds }) => kinds[0] ?? '');
  return [...found].sort(([a], [b]) => a.localeCompare(b));
}
