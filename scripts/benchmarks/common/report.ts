/** Tables for people, and the sections of docs/reference/benchmarks.md: a run replaces the sections it measured and leaves the others. */

import { readFile, writeFile } from 'node:fs/promises';

export type Row = {
  readonly what: string;
  readonly measured: string;
  /** The goal, or the peer in the same run. */
  readonly goal: string;
  /** Present if the goal is a limit (`limits.ts`). */
  readonly isMissed?: boolean;
};

const PATH = new URL('../../../docs/reference/benchmarks.md', import.meta.url).pathname;
const TITLE = '# Benchmarks';

/** The three cells of a row. */
export function cellsOf({ what, measured, goal, isMissed }: Row): string[] {
  return [what, measured, isMissed ? `${goal} (MISSED)` : goal];
}

/** A markdown table with its columns aligned, as the formatter has them. */
export function tableOf(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const widths = head.map((_, column) =>
    Math.max(3, ...[head, ...rows].map((cells) => (cells[column] ?? '').length)),
  );
  const line = (cells: readonly string[]) =>
    `| ${widths.map((width, column) => (cells[column] ?? '').padEnd(width)).join(' | ')} |`;
  return [line(head), line(widths.map((width) => '-'.repeat(width))), ...rows.map(line)].join('\n');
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

/** Replaces one section of docs/reference/benchmarks.md. */
export async function saveSection(heading: string, body: string): Promise<void> {
  const text = await readFile(PATH, 'utf8').catch(() => `${TITLE}\n`);
  await writeFile(PATH, withSection(text, heading, body));
}
