/** Builds the product as plain JavaScript. */

import { cp, glob, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Plugin } from 'esbuild';
import manifest from '../../../package.json' with { type: 'json' };
import { sources } from '../layering.ts';
import { buildChunks } from './chunks.ts';
import { buildConsole } from './console.ts';
import { entryName, type References, rewriteReferences } from './file-references.ts';
import { licensesOf } from './licenses.ts';
import { writeFiles } from './stage.ts';

const MAIN = 'src/cli/main.ts';
/** The packages that are installed beside the bundle. Every other library is bundled. */
const EXTERNAL = Object.keys(manifest.dependencies);

/** Replaces the folder `out` with the product of the repository at `root`. */
export async function bundle(root: string, out: string): Promise<void> {
  const modules = await findReferences(root);
  const files = new Set([MAIN, ...[...modules.values()].flatMap(({ files }) => files)]);
  const entries = [...files].filter((file) => file.endsWith('.ts')).sort();
  await rm(out, { recursive: true, force: true });
  const inputs = await buildChunks(root, join(out, 'lib'), {
    entries: new Map(entries.map((file) => [file, entryName(file)])),
    external: EXTERNAL,
    plugins: [replaceModules(modules), nameExports(root)],
  });
  for await (const file of glob([...files], { cwd: root })) {
    if (!file.endsWith('.ts')) await cp(join(root, file), join(out, file), { recursive: true });
  }
  // package.json must not go into lib/. If a broken upgrade left it behind there, release 0.4.0
  // could not start.
  const fields = { name: manifest.name, version: manifest.version, type: 'commonjs' };
  await writeFile(join(out, 'package.json'), `${JSON.stringify(fields)}\n`);
  const built = await buildConsole(root, 'smallest');
  await writeFiles(join(out, 'console'), built.files);
  const licenses = await licensesOf(root, [...inputs, ...built.inputs]);
  await writeFile(join(out, 'THIRD-PARTY-LICENSES'), licenses);
}

/** Returns the product's modules that use `import.meta`, by absolute path. */
async function findReferences(root: string): Promise<Map<string, References>> {
  const modules = new Map<string, References>();
  for (const folder of ['src', 'agents']) {
    for await (const file of sources(root, folder)) {
      const source = await readFile(join(root, file), 'utf8');
      if (!source.includes('import.meta')) continue;
      const references = rewriteReferences(file, source);
      const missing = references.required.find((name) => !isExternal(name));
      if (missing) throw new Error(`${file} requires ${missing}: add it to "dependencies"`);
      modules.set(join(root, file), references);
    }
  }
  return modules;
}

function replaceModules(modules: ReadonlyMap<string, References>): Plugin {
  return {
    name: 'file-references',
    setup: ({ onLoad }) =>
      onLoad({ filter: /\.ts$/ }, ({ path }) => {
        const module = modules.get(path);
        return module && { contents: module.text, loader: 'ts' };
      }),
  };
}

/**
 * In Node, `import()` of a CommonJS library provides named exports, but in esbuild's output only a
 * default export. This plugin adds the named exports.
 */
function nameExports(root: string): Plugin {
  const namespace = 'exports';
  return {
    name: namespace,
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^[@\w][^:]*$/ }, ({ kind, path, importer }) =>
        kind === 'dynamic-import' && importer.endsWith('.ts') && !isExternal(path)
          ? { path, namespace }
          : undefined,
      );
      onLoad({ filter: /./, namespace }, async ({ path }) => {
        const names = Object.keys(await import(path)).filter((name) => /^[\w$]+$/.test(name));
        return { contents: `export { ${names.join(', ')} } from '${path}';`, resolveDir: root };
      });
    },
  };
}

function isExternal(name: string): boolean {
  return EXTERNAL.some((external) => `${name}/`.startsWith(`${external}/`));
}
