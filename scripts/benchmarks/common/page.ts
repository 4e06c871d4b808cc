/**
 * Updates docs/reference/benchmarks.md. Each section begins with a description of its method, which
 * is not generated. A run replaces the rest of the section, from the line "Command: ..." on, and
 * then the figures of README.md (headlines.ts).
 */

import { readFile, writeFile } from 'node:fs/promises';
import { VERSION } from '../../../src/lib/version.ts';
import { tableOf } from '../../lib/markdown-table.ts';
import { withHeadlines } from './headlines.ts';
import { rowsOf, sectionOf, TABLE, withSection } from './sections.ts';

export type Results = {
  /** The arguments of `scripts/bench`. */
  readonly part: string;
  /** Markdown that names the machine, and ends with the table. */
  readonly text: string;
};

const PAGE = new URL('../../../docs/reference/benchmarks.md', import.meta.url);
const README = new URL('../../../README.md', import.meta.url);
const RESULTS = /^Command: /m;
/** The heads of the columns that only the terminal shows. */
const UNSAVED = /^(goal|profile|absolute)/;

/** Replaces the results of one section, and their copies in README.md. */
export async function saveResults(heading: string, results: Results): Promise<void> {
  const page = withResults(await readFile(PAGE, 'utf8'), heading, results);
  await writeFile(PAGE, page);
  await writeFile(README, withHeadlines(await readFile(README, 'utf8'), page));
}

/**
 * Returns `page` with new results under `heading`. Keeps the section's method, and drops the
 * columns that match UNSAVED. Pure.
 */
export function withResults(page: string, heading: string, { part, text }: Results): string {
  const [method = ''] = sectionOf(page, heading).split(RESULTS);
  const command = `Command: \`scripts/bench ${part}\`, version ${VERSION}.`;
  return withSection(
    page,
    heading,
    `${method}${command}\n${text.replace(new RegExp(TABLE, 'gm'), savedColumns)}`,
  );
}

function savedColumns(table: string): string {
  const [head = [], , ...rows] = rowsOf(table);
  const kept = (cells: readonly string[]) => cells.filter((_, at) => !UNSAVED.test(head[at] ?? ''));
  return tableOf(kept(head), rows.map(kept));
}
