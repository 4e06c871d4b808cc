/** The text of `skein upgrade --check`. Pure. */

import { escapeControls } from '../../../../cli/output.ts';
import type { Machine } from './releases.ts';
import type { Finding, ManualCheck, Report } from './report.ts';

const COLUMNS = 100;
const NAMES_MAX = 10;
const PAGE = 'docs/operate/release-notes.md';

export function describeReport(report: Report): string {
  const { release, machines, applies, byHand, notApplicable, unread } = report;
  const paragraphs = [[`This program: ${release}`, ...describeMachines(machines)].join('\n')];
  if (applies.length + byHand.length + notApplicable.length + unread.length === 0) {
    const advice = 'To check an upgrade, run this command with the program of the new release.';
    return [...paragraphs, `No machine runs an older release than this program.\n${advice}`].join(
      '\n\n',
    );
  }
  paragraphs.push(...applies.map(describeFinding));
  for (const [reason, checks] of Map.groupBy(byHand, (check) => check.reason))
    paragraphs.push(describeManualChecks(reason, checks));
  const summary = [
    `Notes that apply: ${applies.length}. To check by hand: ${byHand.length}. Not for this cluster: ${notApplicable.length}.`,
    `Each #name is a section of ${PAGE} in the manual of ${release}.`,
  ];
  if (unread.length > 0)
    summary.push(wrap(`The check is incomplete. It could not read: ${unread.join(', ')}.`, ''));
  return [...paragraphs, summary.join('\n')].join('\n\n');
}

/** `JSON.stringify` leaves some control characters as they are, and a role's name can have any. */
export function reportAsJson(report: Report): string {
  return JSON.stringify(report, null, 2).split('\n').map(escapeControls).join('\n');
}

function describeMachines(machines: readonly Machine[]): string[] {
  return [...Map.groupBy(machines, ({ release }) => release)].map(([release, group]) => {
    const names = group.map(({ name, role }) => (role === 'witness' ? `${name} (witness)` : name));
    const label = release === undefined ? 'Unknown release' : `Release ${release}`;
    return wrap(`${label}: ${shorten(names, names.length).join(', ')}`, '', '  ');
  });
}

function describeFinding({ id, section, change, found, foundCount, action }: Finding): string {
  return [
    `APPLIES: ${id} (#${section})`,
    wrap(change, '  '),
    ...shorten(found, foundCount).map((name) => `    ${escapeControls(name)}`),
    wrap(`To do: ${action}`, '  '),
  ].join('\n');
}

function describeManualChecks(reason: string, checks: readonly ManualCheck[]): string {
  return [
    wrap(`CHECK BY HAND, because ${reason}:`, ''),
    ...checks.map(({ text, section }) => wrap(`${text} (#${section})`, '  - ', '    ')),
  ].join('\n');
}

/** Returns the first names, and the number of the others among `count`. */
function shorten(names: readonly string[], count: number): string[] {
  const shown = names.slice(0, NAMES_MAX);
  return count > shown.length ? [...shown, `and ${count - shown.length} more`] : shown;
}

/** Breaks a text into lines, but never inside quotes, so that flags can be copied. */
function wrap(text: string, firstIndent: string, indent = firstIndent): string {
  const [first = '', ...words] = escapeControls(text).match(/(?:"[^"]*"|\S)+/g) ?? [];
  const lines: string[] = [];
  let line = firstIndent + first;
  for (const word of words) {
    if (line.length + 1 + word.length <= COLUMNS) {
      line += ` ${word}`;
    } else {
      lines.push(line);
      line = indent + word;
    }
  }
  return [...lines, line].join('\n');
}
