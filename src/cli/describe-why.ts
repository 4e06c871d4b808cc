/**
 * Formats the answers of `skein why` for a terminal. The answers quote messages of users' programs,
 * so control characters are escaped.
 */

import type {
  Down,
  Explanation,
  Overview,
  Problem,
  Remedy,
  Unobserved,
} from '../contracts/diagnostics.ts';
import { describeObject, escapeAllButTabs, pasteable, pasteableKubectl } from './output.ts';

/** The cause, then the evidence, then the remedies. */
export function describeExplanation({ severity, cause, evidence, remedies }: Explanation): string {
  const facts = evidence.map(
    ({ text, time }) => `  ${time ? `${time.replace(/\.\d+/, '')}  ` : ''}${text}`,
  );
  return print([
    severity === 'unknown' ? `Unknown: ${cause}` : cause,
    ...section('Evidence:', facts),
    ...section('Remedy:', remedies.flatMap(remedyLines)),
  ]);
}

/**
 * The applications that are down, then each problem with what it affects and its first remedy, then
 * what could not be observed.
 */
export function describeProblems(
  {
    down,
    problems,
    problemCount,
    unobserved,
  }: Pick<Overview, 'down' | 'problems' | 'problemCount' | 'unobserved'>,
  { isFiltered }: { readonly isFiltered: boolean },
): string {
  const [summary, ...named] = unobserved ? unobservedLines(unobserved) : [];
  if (problemCount === 0 && !down) {
    const verdict = unobserved?.missedCount ? 'Unknown: no fault is known' : 'No problems found';
    const scope = isFiltered ? ' among the objects that you may get' : '';
    return print([`${verdict}${scope}${summary ? `, but ${summary}` : '.'}`, ...named]);
  }
  const more = problemCount - problems.length;
  const blocks = [...(down ? downBlocks(down) : []), ...problems.map(problemLines)];
  if (more > 0) blocks.push([`and ${more} more`]);
  if (summary) blocks.push([summary, ...named]);
  return blocks.map(print).join('\n\n');
}

/** Advice that is no problem, with its remedies. */
export function describeAdvice({
  cause,
  remedies,
}: Pick<Explanation, 'cause' | 'remedies'>): string {
  return print([`Advice: ${cause}`, ...remedies.flatMap(remedyLines)]);
}

/** `2 objects could not be observed`. */
export function countUnobserved(count: number): string {
  return `${count} ${count === 1 ? 'object' : 'objects'} could not be observed`;
}

function downBlocks({ count, applications }: Down): string[][] {
  const more = count - applications.length;
  const blocks = applications.map(({ cause, remedies }) => [
    cause,
    ...remedies.slice(0, 1).flatMap(remedyLines),
  ]);
  return more > 0 ? [...blocks, [`Further applications that are down: ${more}`]] : blocks;
}

function problemLines({ severity, cause, affected, affectedCount, remedies }: Problem): string[] {
  const [first] = affected;
  const others = affectedCount > 1 ? ` and ${affectedCount - 1} more` : '';
  return [
    `${severity}: ${cause}`,
    ...(first ? [`  Affects ${describeObject(first)}${others}`] : []),
    ...remedies.slice(0, 1).flatMap(remedyLines),
  ];
}

function unobservedLines({ count, objects }: Unobserved): string[] {
  const more = count > objects.length ? [`  and ${count - objects.length} more`] : [];
  return [`${countUnobserved(count)}:`, ...objects.map(({ cause }) => `  ${cause}`), ...more];
}

/** A remedy and its command, indented and ready to paste. */
export function remedyLines({ text, command }: Remedy): string[] {
  const lines = command ? [`  ${text}:`, `    ${command}`] : [`  ${text}`];
  // Rewritten together, since the text may say that the command is for another machine.
  return pasteable(pasteableKubectl(print(lines))).split('\n');
}

function section(heading: string, lines: readonly string[]): string[] {
  return lines.length > 0 ? ['', heading, ...lines] : [];
}

function print(lines: readonly string[]): string {
  return lines.map(escapeAllButTabs).join('\n');
}
