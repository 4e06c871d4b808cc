/** The answers of `skein why` for a terminal. They quote messages of users' programs. */

import type {
  Explanation,
  ObjectRef,
  Overview,
  Problem,
  Remedy,
} from '../contracts/diagnostics.ts';

/** Control characters, line separators, and the marks that reorder text. */
const UNPRINTABLE = /[\p{Cc}\p{Bidi_Control}\u2028\u2029]/gu;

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

/** Each problem with what it affects and its first remedy. */
export function describeProblems(
  { problems, problemCount }: Pick<Overview, 'problems' | 'problemCount'>,
  { isFiltered }: { readonly isFiltered: boolean },
): string {
  if (problemCount === 0)
    return `No problems found${isFiltered ? ' among the objects that you may get' : ''}.`;
  const more = problemCount - problems.length;
  const blocks = [...problems.map(problemLines), ...(more > 0 ? [[`and ${more} more`]] : [])];
  return blocks.map(print).join('\n\n');
}

/** JSON that is safe to print: `JSON.stringify` leaves the C1 controls as they are. */
export function toJson(answer: object): string {
  return escapeControls(JSON.stringify(answer));
}

/** `Service shop/web`, `Node a`. */
export function describeObject({ kind, namespace, name }: ObjectRef): string {
  return `${kind} ${namespace ? `${namespace}/` : ''}${name}`;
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

function remedyLines({ text, command }: Remedy): string[] {
  return command ? [`  ${text}:`, `    ${command}`] : [`  ${text}`];
}

function section(heading: string, lines: readonly string[]): string[] {
  return lines.length > 0 ? ['', heading, ...lines] : [];
}

function print(lines: readonly string[]): string {
  return lines.map(escapeControls).join('\n');
}

/** Makes the text of others safe for a terminal. */
export function escapeControls(text: string): string {
  return text.replace(
    UNPRINTABLE,
    (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}
