/** The `.fleetignore` files of a folder. Each holds for its own folder and all below it. */

import { basename, dirname, join, matchesGlob } from 'node:path';
import { decodeText } from '../../../../lib/decode-text.ts';
import { entriesOf, type FileTree, type Omits, parseFile } from '../file-tree.ts';

const IGNORE = '.fleetignore';

/**
 * Returns the test of whether a path is ignored. Unlike in `.gitignore`, a pattern matches only the
 * base name of a file or folder. A pattern that ends in `/*` matches only a folder.
 */
export function ignoredByFleet(tree: FileTree, root: string, warn: (text: string) => void): Omits {
  const known = new Map<string, string[]>();
  async function patternsIn(folder: string): Promise<string[]> {
    const isTop = folder === dirname(folder) || basename(folder) === '..';
    const patterns = known.get(folder) ?? [
      ...(isTop ? [] : await patternsIn(dirname(folder))),
      ...(await ownPatterns(folder)),
    ];
    known.set(folder, patterns);
    return patterns;
  }
  async function ownPatterns(folder: string): Promise<string[]> {
    const entries = await entriesOf(tree, join(root, folder));
    if (!entries.some(({ name }) => name === IGNORE)) return [];
    const lines = (await parseFile(tree, join(root, folder, IGNORE), decodeText)).split('\n');
    return lines.flatMap((line, index) => {
      if (line.trim() === '' || line.startsWith('#')) return [];
      const pattern = line.replace(/\\(.)/g, '[$1]').trimEnd();
      if (/^[^!/][^/]*(\/\*)?$/.test(pattern)) return pattern;
      warn(
        `${join(folder, IGNORE)}: line ${index + 1} matches nothing, as in Rancher; write a name without "!" and slashes`,
      );
      return [];
    });
  }
  return async (path, isFolder) =>
    (await patternsIn(dirname(path))).some((pattern) =>
      pattern.endsWith('/*')
        ? isFolder && basename(path) === pattern.slice(0, -2)
        : matchesGlob(basename(path), pattern),
    );
}
