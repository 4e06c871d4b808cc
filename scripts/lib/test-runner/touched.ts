/** Finds the test files that a change can affect, from the table in folders.ts and from imports. */

import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { importsIn, sources } from '../layering.ts';
import { FOLDERS } from './folders.ts';

/** Maps each module to the modules that import it. Paths are relative to the repository's root. */
export type Importers = ReadonlyMap<string, readonly string[]>;

/** Reads the imports of the repository at `root`. */
export async function readImporters(root: string): Promise<Importers> {
  const importers = new Map<string, string[]>();
  for (const folder of ['raft', 'src', 'agents', 'scripts', 'test']) {
    for await (const file of sources(root, folder)) {
      if (!importers.has(file)) importers.set(file, []);
      for (const { specifier } of importsIn(await readFile(join(root, file), 'utf8'))) {
        if (!specifier.startsWith('.')) continue;
        const target = join(dirname(file), specifier);
        const known = importers.get(target);
        if (known === undefined) importers.set(target, [file]);
        else known.push(file);
      }
    }
  }
  return importers;
}

/**
 * Returns the test files in `files` that the `changed` paths can affect, each with a rank. The rank
 * is the number of test files affected by the most specific change that affects this file. A file
 * with a lower rank is more likely to find a bug.
 */
export function touchedBy(
  changed: readonly string[],
  files: readonly string[],
  importers: Importers,
): ReadonlyMap<string, number> {
  const touched = new Map<string, number>();
  for (const path of changed) {
    if (path.endsWith('.md')) continue;
    const reached = importersOf(path, importers);
    const words = Object.entries(FOLDERS).findLast(([folder]) => path.startsWith(folder))?.[1];
    const hit = files.filter((file) => reached.has(file) || words?.some((w) => file.includes(w)));
    for (const file of hit) touched.set(file, Math.min(hit.length, touched.get(file) ?? Infinity));
  }
  return touched;
}

/**
 * Returns `path` and all modules that import it, directly or not. A data file is assumed to be read
 * by the modules in its folder.
 */
function importersOf(path: string, importers: Importers): ReadonlySet<string> {
  const isData = !importers.has(path) && !path.endsWith('.ts');
  const neighbours = importers.keys().filter((file) => dirname(file) === dirname(path));
  const reached = new Set(isData ? neighbours : [path]);
  for (const file of reached) {
    for (const importer of importers.get(file) ?? []) reached.add(importer);
  }
  return reached;
}
