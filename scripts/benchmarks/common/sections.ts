/** Reads and replaces the sections and tables of a Markdown page. Pure. */

export const TABLE = /^\|.*(?:\n\|.*)*/m;

/** `text` with the section under `## heading` replaced, or added at the end. */
export function withSection(text: string, heading: string, body: string): string {
  const section = `## ${heading}\n\n${body.trim()}\n`;
  const parts = text.split(/^(?=## )/m);
  const at = parts.findIndex((part) => part.startsWith(`## ${heading}\n`));
  if (at < 0) return `${text.trimEnd()}\n\n${section}`;
  parts[at] = at === parts.length - 1 ? section : `${section}\n`;
  return parts.join('');
}

/** The text below `heading`; empty if there is no such section. */
export function sectionOf(page: string, heading: string): string {
  const section = page.split(/^## /m).find((part) => part.startsWith(`${heading}\n`));
  return section?.slice(heading.length) ?? '';
}

/** The cells of each line, also of the head and of the rule below it. */
export function rowsOf(table: string): string[][] {
  const cellsOf = (line: string) => line.split('|').slice(1, -1);
  return table.split('\n').map((line) => cellsOf(line).map((cell) => cell.trim()));
}
