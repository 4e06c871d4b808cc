/**
 * docs/reference/benchmarks.md. Each section begins with its method, written by hand. A run replaces
 * what follows, from the line "Command: ..." on, and then the summary, which is taken from the sections.
 */

import { readFile, writeFile } from 'node:fs/promises';
import { VERSION } from '../../../src/lib/version.ts';
import { tableOf } from './report.ts';

export type Results = {
  /** The arguments of `scripts/bench`. */
  readonly part: string;
  /** Markdown that names the machine, and ends with the table. */
  readonly text: string;
};

const PATH = new URL('../../../docs/reference/benchmarks.md', import.meta.url).pathname;
const RESULTS = /^Command: /m;
const TABLE = /^\|.*(?:\n\|.*)*/m;
/** The heads of the columns that only the terminal shows. */
const UNSAVED = /^(goal|profile)/;
const CONSENSUS = 'Consensus and store beside etcd';

/** A row of the summary. `row` is the beginning of one in `section`; `column` is 1 by default. */
type Headline = readonly [words: string, section: string, row: string, column?: number];

const HEADLINES: readonly Headline[] = [
  ['An idle node with Docker and Unbound (PSS)', 'Memory of a whole node', 'PSS of an idle node'],
  ["Skein's process on an idle voter (resident)", 'Idle node', 'resident memory'],
  ['Rate of puts beside etcd, 1 client', CONSENSUS, 'put, 1 client', 3],
  ['Rate of puts beside etcd, 128 clients', CONSENSUS, 'put, 128 clients', 3],
  ["Writes pause when the leader's process dies", 'Fail-over: hosts', 'pause of writes: SIGKILL'],
  ['Writes pause when the leader loses power', 'Fail-over: hosts', 'pause of writes: power cut'],
  ['Creates on one node', 'API throughput', 'create, one node'],
  ['From creating a pod until it is Ready', 'Pods', 'a pod, API call to Ready'],
  ['An address leaves a dead node', 'Network: address-move', 'an IPv4 pool address'],
];

/** Replaces the results of one section. */
export async function saveResults(heading: string, results: Results): Promise<void> {
  await writeFile(PATH, withSummary(withResults(await readFile(PATH, 'utf8'), heading, results)));
}

/** `page` with new results under `heading`; the method stays, goals and profiles go. Pure. */
export function withResults(page: string, heading: string, { part, text }: Results): string {
  const [method = ''] = sectionOf(page, heading).split(RESULTS);
  const command = `Command: \`scripts/bench ${part}\`, version ${VERSION}.`;
  return withSection(
    page,
    heading,
    `${method}${command}\n${text.replace(new RegExp(TABLE, 'gm'), savedColumns)}`,
  );
}

/** `page` with the headline figures. Throws if a section has figures, but not its headline. Pure. */
export function withSummary(page: string): string {
  const rows = HEADLINES.flatMap(([words, heading, what, column = 1]) => {
    const section = sectionOf(page, heading);
    const [table = ''] = TABLE.exec(section) ?? [];
    if (section !== '' && table === '') return [];
    const measured = rowsOf(table).find(([first]) => first?.startsWith(what))?.[column];
    if (measured === undefined) throw new Error(`the section "${heading}" has no row "${what}"`);
    const anchor = heading.toLowerCase().replace(':', '').replaceAll(' ', '-');
    return [[`[${words}](#${anchor})`, measured.split(/, | \(/)[0] ?? '']];
  });
  return withSection(page, 'Summary', tableOf(['what', 'measured'], rows));
}

/** `text` with the section under `## heading` replaced, or added at the end. Pure. */
export function withSection(text: string, heading: string, body: string): string {
  const section = `## ${heading}\n\n${body.trim()}\n`;
  const parts = text.split(/^(?=## )/m);
  const at = parts.findIndex((part) => part.startsWith(`## ${heading}\n`));
  if (at < 0) return `${text.trimEnd()}\n\n${section}`;
  parts[at] = at === parts.length - 1 ? section : `${section}\n`;
  return parts.join('');
}

/** The text below `heading`; empty if there is no such section. */
function sectionOf(page: string, heading: string): string {
  const section = page.split(/^## /m).find((part) => part.startsWith(`${heading}\n`));
  return section?.slice(heading.length) ?? '';
}

function savedColumns(table: string): string {
  const [head = [], , ...rows] = rowsOf(table);
  const kept = (cells: readonly string[]) => cells.filter((_, at) => !UNSAVED.test(head[at] ?? ''));
  return tableOf(kept(head), rows.map(kept));
}

function rowsOf(table: string): string[][] {
  const cellsOf = (line: string) => line.split('|').slice(1, -1);
  return table.split('\n').map((line) => cellsOf(line).map((cell) => cell.trim()));
}
