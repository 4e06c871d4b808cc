/**
 * Translates positions in the built product to positions in its sources. Node's own support keeps
 * every source map in memory from the start, and decodes one whole at its first use. Here the build
 * has decoded them (`position-table.ts`): a table is read when a stack is printed, searched, and
 * dropped.
 */

import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { lookUp, TABLE_SUFFIX } from './position-table.ts';

/** By built file; undefined if an upgrade has removed it, or no file can be opened now. */
type Tables = ReadonlyMap<string, Buffer | undefined>;

const ROOT = new URL('../../', import.meta.url).href;
/** A file of the bundle, by URL or from the root, with line and column. */
const POSITION = /(?<=^|[\s(])(file:\S{1,4096}\/)?(lib\/[\w-]+\.js):(\d+):(\d+)/g;
/** The most tables read for one text, since an error's message may quote user input. */
const FILES_MAX = 40;
const KNOWN_MAX = 1_000;
const CAUSES_MAX = 10;

/** Caches translated positions, so that a repeated failure reads no table again. */
const known = new Map<string, string>();

/** Returns `text`, such as a stack, with source positions. Other positions stay. Never throws. */
export function withSourcePositions(text: string): string {
  const tables = filesOf(text).map((file) => [file, readTableNow(file)] as const);
  return translate(text, new Map(tables));
}

/** Like `withSourcePositions` for each text, but the event loop waits for no file. Never rejects. */
export async function resolveSourcePositions(texts: readonly string[]): Promise<string[]> {
  const tables = new Map<string, Buffer | undefined>();
  await Promise.all(
    filesOf(texts.join('\n')).map(async (file) => {
      tables.set(file, await readFile(tableOf(file)).catch(() => undefined));
    }),
  );
  return texts.map((text) => translate(text, tables));
}

/** Makes the report of an uncaught error name the sources. */
export function mapCrashes(): void {
  process.on('uncaughtExceptionMonitor', (error: unknown) => {
    for (let depth = 0; error instanceof Error && depth < CAUSES_MAX; depth++) {
      if (error.stack) Reflect.set(error, 'stack', withSourcePositions(error.stack));
      error = error.cause;
    }
  });
}

/** Returns the built files in which `text` names a position that is not known yet. */
function filesOf(text: string): string[] {
  if (known.size >= KNOWN_MAX) known.clear();
  const files = new Set<string>();
  for (const [position, root = ROOT, file = ''] of text.matchAll(POSITION)) {
    if (root === ROOT && !known.has(position) && files.size < FILES_MAX) files.add(file);
  }
  return [...files];
}

function translate(text: string, tables: Tables): string {
  return text.replace(POSITION, (position, root = ROOT, file, line, column) => {
    if (root !== ROOT || !tables.has(file)) return known.get(position) ?? position;
    const table = tables.get(file);
    const found = (table && lookUp(table, Number(line), Number(column))) ?? position;
    if (known.size < KNOWN_MAX) known.set(position, found);
    return found;
  });
}

const tableOf = (file: string): URL => new URL(file + TABLE_SUFFIX, ROOT);

function readTableNow(file: string): Buffer | undefined {
  try {
    return readFileSync(tableOf(file));
  } catch {
    return undefined;
  }
}
