/**
 * The product refers to its own files in only one form, `new URL('<literal>', import.meta.url)`.
 * The build finds the references by that form, and rewrites them to the files' locations in the
 * built product.
 */

import { dirname, join } from 'node:path';

export type References = {
  /** The rewritten source of the module, with the same number of lines as the original. */
  readonly text: string;
  /** Paths from the repository's root; `*` stands for a placeholder of a template literal. */
  readonly files: readonly string[];
  /** Packages loaded with `createRequire`, which no bundler follows. */
  readonly required: readonly string[];
};

const FILE = /(new URL\(\s*(['`]))([^'`]+)(\2,\s*import\.meta\.url)/g;
const REQUIRE = /createRequire\(import\.meta\.url\)\(\s*'([^']+)'/g;

/**
 * The name in `lib/` of the entry that is built from a TypeScript file, without `.js`.
 *
 * The programs of faults are named `faults-...` in every release. A lease records the path of its
 * undo program, and the package may be replaced before the lease ends.
 */
export function entryName(file: string): string {
  const path = file.replace(/^src\/features\/chaos\/(?=faults\/)/, '');
  return path.replace(/^src\/|\.ts$/g, '').replaceAll('/', '-');
}

/** Rewrites the module `file` for its place in `lib/`. Throws on any other use of `import.meta`. */
export function rewriteReferences(file: string, source: string): References {
  if (source.replace(FILE, '').replace(REQUIRE, '').includes('import.meta')) {
    throw new Error(`${file}: use import.meta only as new URL('<literal>', import.meta.url)`);
  }
  const files: string[] = [];
  const text = source.replace(FILE, (_all, before, _quote, path: string, after) => {
    const target = join(dirname(file), path);
    if (target !== './') files.push(target.replace(/\$\{[^}]*\}/g, '*'));
    const built = target.endsWith('.ts') ? `./${entryName(target)}.js` : join('..', target);
    return `${before}${built}${after}`;
  });
  return { text, files, required: [...source.matchAll(REQUIRE)].map(([, name = '']) => name) };
}
