/** The report for a terminal. */

import {
  escapeControls,
  formatTable,
  pasteable,
  pasteableKubectl,
} from '../../../../../cli/output.ts';
import type { Advice, Report } from './report.ts';
import { causeOf, faultOf, firstBreakOf, formatSeconds, headlineOf, quotesOf } from './words.ts';

/** The steps, what broke first, the advice, and the verdict as the last line. */
export function describeReport(report: Report): string {
  const { advice, leftOut, gameDay } = report;
  const first = firstBreakOf(report);
  const failures = (gameDay.status?.steps ?? []).filter(({ phase }) => phase === 'Failed');
  const { quotes, notes } = quotesOf(report);
  const quoted = quotes.flatMap(({ heading, lines }) => [
    heading,
    ...lines.map((one) => `  | ${one}`),
  ]);
  const blocks = [
    stepTable(report),
    section(
      'Left out:',
      leftOut.map(({ fault, reason }) => `${fault}: ${reason}`),
    ),
    section(
      'Not survived:',
      failures.map(({ name, message }) => `${name}: ${message}`),
    ),
    section('What broke first:', first ? [first.text, causeOf(first.why)] : []),
    section('Last lines of dead containers:', [...quoted, ...notes]),
    section('What would fix it:', advice.filter(explains).flatMap(pasteableLines)),
    section('Other risks:', advice.filter((one) => !explains(one)).flatMap(pasteableLines)),
    [`${headlineOf(report)}. ${report.summary}`],
  ];
  return blocks
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map(escapeControls).join('\n'))
    .join('\n\n');
}

/** The problem and its remedy, then the commands. */
export function adviceLines({ problem, remedy, commands, faults }: Advice): string[] {
  return [
    `- ${problem}${faults.length > 0 ? ` (${faults.join(', ')})` : ''}`,
    `  ${remedy}${commands.length > 0 ? ':' : '.'}`,
    ...commands.map((command) => `    ${command}`),
  ];
}

/**
 * Adapts the advice's commands for pasting into a shell. The first line is left as it is, because
 * it states the problem and may quote the application.
 */
function pasteableLines(advice: Advice): string[] {
  const [problem = '', ...remedy] = adviceLines(advice);
  return [problem, ...remedy.map((line) => pasteable(pasteableKubectl(line)))];
}

const explains = ({ faults }: Advice): boolean => faults.length > 0;

function stepTable(report: Report): string[] {
  const rows = (report.gameDay.status?.steps ?? []).map((step) => [
    step.name,
    faultOf(step),
    step.phase,
    step.recoveryMs === undefined || step.phase === 'Inconclusive'
      ? undefined
      : formatSeconds(step.recoveryMs),
  ]);
  if (rows.length === 0) return [];
  return formatTable(['FAULT', 'KIND', 'RESULT', 'RECOVERY'], rows).split('\n');
}

function section(heading: string, lines: readonly string[]): string[] {
  return lines.length > 0 ? [heading, ...lines.map((line) => `  ${line}`)] : [];
}
