/** Builds programs into one folder: their chunks, the loader, and a file that starts each. */

import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { Script } from 'node:vm';
import { build, type Plugin, transform } from 'esbuild';
import { encodeTable, TABLE_SUFFIX } from '../../../src/lib/position-table.ts';
import { chunkFunction, RESERVED_LINE } from './chunk-function.ts';
import { positionRows } from './position-rows.ts';
import { writeFiles } from './stage.ts';

export type Programs = {
  /**
   * Maps each entry's source file, relative to the root, to the name of the file that starts the
   * program, without `.js`.
   */
  readonly entries: ReadonlyMap<string, string>;
  /** Packages that are not bundled. Default none. */
  readonly external?: string[];
  /** Default none. */
  readonly plugins?: Plugin[];
};

const LOADER = 'chunk-loader';

/**
 * Writes the folder `lib`, for a package of the type `commonjs`. Resolves with the files of `root`
 * that went into it.
 */
export async function buildChunks(
  root: string,
  lib: string,
  { entries, ...options }: Programs,
): Promise<string[]> {
  const { outputFiles, metafile } = await build({
    ...options,
    absWorkingDir: root,
    entryPoints: [...entries].map(([file, name]) => ({ in: file, out: name })),
    entryNames: '[name]-[hash]',
    // Nothing is written to `outdir`. With this value, source maps name their sources relative to
    // the root, wherever `lib` is.
    outdir: '.',
    write: false,
    bundle: true,
    splitting: true,
    format: 'esm',
    platform: 'node',
    target: 'node24',
    banner: { js: RESERVED_LINE },
    sourcemap: 'external',
    sourcesContent: false,
    // Minify whitespace, because V8 keeps the source text in memory. Keep names, for stack traces,
    // and keep lines short, because a crash prints the source line.
    minifyWhitespace: true,
    lineLimit: 200,
    legalComments: 'none',
    // The output is the same if node_modules is a link.
    preserveSymlinks: true,
    metafile: true,
  });
  const files: Record<string, string | Buffer> = { [`${LOADER}.js`]: await buildLoader() };
  for (const { path, text } of outputFiles) {
    const name = basename(path);
    if (name.endsWith('.map')) {
      files[name.replace(/\.map$/, TABLE_SUFFIX)] = encodeTable(positionRows(text));
      continue;
    }
    const { entryPoint } = metafile.outputs[name] ?? {};
    const chunk = chunkFunction(text, entryPoint !== undefined);
    // Compile the chunk as a check. This throws for code that cannot be wrapped in a function, such
    // as a top-level `await` in a module that others import.
    new Script(chunk, { filename: name });
    files[name] = chunk;
    const program = entries.get(entryPoint ?? '');
    if (program === undefined) continue;
    files[`${program}.js`] = `require('./${LOADER}.js').runProgram(__dirname, '${name}');\n`;
  }
  await writeFiles(lib, files);
  return Object.keys(metafile.inputs);
}

async function buildLoader(): Promise<string> {
  const source = await readFile(join(import.meta.dirname, `${LOADER}.ts`), 'utf8');
  return (await transform(source, { loader: 'ts', format: 'cjs', target: 'node24' })).code;
}
