/**
 * Builds the web console: an HTML page, and scripts and styles with a content hash in their names.
 */

import { readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { brotliCompressSync, constants, gzipSync } from 'node:zlib';
import { build, type Metafile, type Plugin } from 'esbuild';
import { FEATURES } from '../../../src/features/index.ts';
import { licensesOf } from './licenses.ts';

export type BuiltConsole = {
  /** The files by their path below /ui/. Each asset also has a `.br` and a `.gz` version. */
  readonly files: Readonly<Record<string, string | Buffer>>;
  /** The sources, from the repository's root. */
  readonly inputs: readonly string[];
};

const MAIN = 'src/console/main.tsx';
const PAGE = 'src/console/index.html';
/** Brotli's best quality saves a tenth more, and takes seconds. */
const QUALITY = { smallest: 11, fast: 4 } as const;

/** Builds the console of the repository at `root`. Rejects with the compiler's messages. */
export async function buildConsole(
  root: string,
  compression: keyof typeof QUALITY,
): Promise<BuiltConsole> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: [MAIN],
    outdir: 'assets',
    entryNames: '[name]-[hash]',
    chunkNames: '[name]-[hash]',
    write: false,
    bundle: true,
    splitting: true,
    format: 'esm',
    target: ['chrome120', 'firefox121', 'safari17.4'],
    // Also for the views of features, which lie outside the console's folder.
    tsconfig: join(root, 'src/console/tsconfig.json'),
    minify: true,
    legalComments: 'none',
    loader: { '.svg': 'dataurl' },
    preserveSymlinks: true,
    metafile: true,
    logLevel: 'silent',
    plugins: [featureViews(root)],
  });
  const { styles, tags } = firstView(metafile);
  const params = { [constants.BROTLI_PARAM_QUALITY]: QUALITY[compression] };
  const files: Record<string, string | Buffer> = {};
  for (const { path, contents } of outputFiles) {
    const name = relative(root, path);
    // The entry's style sheet has the styles of the lazy chunks, too.
    if (name.endsWith('.css') && name !== styles) continue;
    files[name] = Buffer.from(contents);
    files[`${name}.br`] = brotliCompressSync(contents, { params });
    files[`${name}.gz`] = gzipSync(contents);
  }
  const page = await readFile(join(root, PAGE), 'utf8');
  if (!page.includes('</head>')) throw new Error(`${PAGE} needs a </head>`);
  files['index.html'] = page.replace('</head>', `${tags.join('\n')}\n</head>`);
  const inputs = Object.keys(metafile.inputs);
  files['licenses.txt'] = await licensesOf(root, inputs);
  return { files, inputs };
}

/**
 * Generates the module that imports the console views of all features. A browser cannot load the
 * list of features itself.
 */
function featureViews(root: string): Plugin {
  const namespace = 'feature-views';
  const names = FEATURES.filter(({ hasConsole }) => hasConsole).map(({ name }) => name);
  const contents = [
    ...names.map(
      (name, at) => `import { views as v${at} } from './src/features/${name}/console/views.ts';`,
    ),
    `export const FEATURE_VIEWS = [${names.map((_, at) => `v${at}`).join(', ')}];`,
  ].join('\n');
  return {
    name: namespace,
    setup({ onResolve, onLoad }) {
      onResolve({ filter: /^skein:feature-views$/ }, ({ path }) => ({ path, namespace }));
      onLoad({ filter: /./, namespace }, () => ({ contents, resolveDir: root }));
    },
  };
}

/** The tags that load the entry with all its static imports in one round trip. */
function firstView({ outputs }: Metafile) {
  const main = Object.keys(outputs).find((name) => outputs[name]?.entryPoint === MAIN) ?? '';
  const scripts = new Set([main]);
  for (const script of scripts) {
    for (const { path, kind } of outputs[script]?.imports ?? []) {
      if (kind === 'import-statement') scripts.add(path);
    }
  }
  const styles = outputs[main]?.cssBundle;
  const lazy = Object.keys(outputs).filter((name) => name.endsWith('.js') && !scripts.has(name));
  const tags = [
    ...(styles === undefined ? [] : [`<link rel="stylesheet" href="/ui/${styles}">`]),
    `<script type="module" src="/ui/${main}"></script>`,
    ...[...scripts].slice(1).map((name) => `<link rel="modulepreload" href="/ui/${name}">`),
    // The console loads these scripts when it is idle, because it must keep working after the node
    // that served it has gone down.
    `<meta name="lazy-scripts" content="${lazy.map((name) => `/ui/${name}`).join(' ')}">`,
  ];
  return { styles, tags };
}
