/**
 * Finds exported functions, classes and constants that no file imports. An import by a test counts
 * as a use. Types are not checked, because a type may be exported only so that callers
 * can name it.
 */

import { readFile } from 'node:fs/promises';
import { dirname, join, relative, resolve } from 'node:path';
import { sources } from './layering.ts';

const EXPORT = /^export (?:async )?(?:abstract )?(?:function\*?|class|const|let) (\w+)/gm;
/** The test of all messages imports these, without naming them. */
const MESSAGE = /^export const \w+ = declareMessage\(/gm;
const IMPORT = /^\s*(?:import|export)\s+([^'";]*?)\s*from\s*'(\.[^']+)'|import\(\s*'(\.[^']+)'/gm;

/** The console's build imports the views of features. */
const GENERATED_OR_ENTRY = /\/generated\/|^src\/features\/[\w-]+\/console\/views\.ts$/;

export type UnusedExport = { readonly file: string; readonly name: string };

/** Returns the unused exports of the repository at `root`. */
export async function findUnusedExports(root: string): Promise<readonly UnusedExport[]> {
  const exported: UnusedExport[] = [];
  const used = new Set<string>();
  for (const folder of ['raft', 'src', 'agents', 'scripts', 'test']) {
    for await (const file of sources(root, folder)) {
      const text = await readFile(join(root, file), 'utf8');
      if (!/^(scripts|test)\//.test(file) && !GENERATED_OR_ENTRY.test(file)) {
        for (const [, name = ''] of text.replace(MESSAGE, '').matchAll(EXPORT))
          exported.push({ file, name });
      }
      for (const [, names = '*', from, dynamic = ''] of text.matchAll(IMPORT)) {
        const target = relative(root, resolve(root, dirname(file), from ?? dynamic));
        // `import { a as b }` uses a; a whole module may be used for anything in it.
        const wanted = names.includes('*') ? ['*'] : names.match(/\w+/g);
        for (const name of wanted ?? []) used.add(`${target} ${name}`);
      }
    }
  }
  return exported.filter(
    ({ file, name }) => !used.has(`${file} ${name}`) && !used.has(`${file} *`),
  );
}
