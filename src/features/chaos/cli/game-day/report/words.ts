/** The phrases that the terminal and the report's files share. Pure. */

import type { Cause, ProbeResult, StepStatus } from '../../../kinds/game-day.ts';
import { formatOffset } from '../../../plots/game-day.ts';
import { caveatsOf, headingOf } from '../../../plots/last-lines.ts';
import type { Report } from './report.ts';

const NAMES_MAX = 3;

export const formatSeconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

/** For example `a, b, c and 2 more`. */
export function namesOf(names: readonly string[]): string {
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  return `${names.slice(0, NAMES_MAX).join(', ')}${more}` || 'nothing';
}

/** For example `NetworkChaos delay`. */
export const faultOf = ({ kind, action }: StepStatus): string => `${kind} ${action ?? ''}`.trim();

/** For example `packetsDropped 12, packetsSeen 40`. */
export function countersOf({ counters = {} }: StepStatus): string {
  return Object.entries(counters)
    .map(([name, count]) => `${name} ${count}`)
    .join(', ');
}

export function headlineOf({ outcome }: Report): string {
  return outcome === 'NoVerdict' ? 'No verdict' : outcome;
}

/** The outcome of a step in one line. */
export function outcomeOf({ phase, message, recoveryMs }: StepStatus): string {
  if (phase !== 'Passed') return `${phase.toLowerCase()}${message ? `: ${message}` : ''}`;
  return `passed${recoveryMs ? `; steady again after ${formatSeconds(recoveryMs)}` : ''}`;
}

/** For example `3 of 120 samples failed, 2 too slow`. */
export function tallyOf({ samples, errors, slow }: ProbeResult): string {
  return `${errors} of ${samples} samples failed${slow > 0 ? `, ${slow} too slow` : ''}`;
}

/** What broke first, or why the baseline was not steady; undefined if neither happened. */
export function firstBreakOf(
  report: Report,
): { readonly text: string; readonly why?: Cause } | undefined {
  const { firstFailure, gameDay } = report;
  const { verdict, steps = [], baseline } = gameDay.status ?? {};
  const finding = firstFailure ?? (verdict?.reason === 'NotSteady' ? verdict : undefined);
  if (finding === undefined) return undefined;
  const { probe, atMs, why, message } = finding;
  const results = steps.find(({ phase }) => phase === 'Failed')?.probes ?? baseline;
  const error = results?.find(({ name }) => name === probe)?.firstError?.message;
  const when = firstFailure ? `during ${firstFailure.fault}` : 'without any fault';
  const time = atMs === undefined ? '' : ` at ${formatOffset(atMs)}`;
  const text = probe ? `The probe ${probe}${time}, ${when}${error ? `: ${error}` : '.'}` : message;
  return { text, ...(why && { why }) };
}

/** What `skein why` said at the first break. */
export function causeOf(why: Cause | undefined): string {
  return why ? `skein why: ${why.cause}` : 'skein why gave no cause at that time.';
}

/**
 * Each dead container with its last log lines, and notes about the containers that are not quoted.
 */
export function quotesOf({ lastLines, gameDay: { status } }: Report): {
  readonly quotes: readonly { readonly heading: string; readonly lines: readonly string[] }[];
  readonly notes: readonly string[];
} {
  if (lastLines === undefined || status === undefined) return { quotes: [], notes: [] };
  if ('withheld' in lastLines) return { quotes: [], notes: [`Left out: ${lastLines.withheld}.`] };
  const quotes = lastLines.quotes.map((one) => ({
    heading: headingOf(one, status),
    lines: one.lines,
  }));
  return { quotes, notes: caveatsOf(lastLines) };
}
