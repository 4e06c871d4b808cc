/** Builds this checkout with another list of features, and without the folders of today's. */

import { execFile } from 'node:child_process';
import { cp, mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import type { Test } from 'tap';

const ROOT = new URL('../../../', import.meta.url).pathname;
const COPIED = ['raft', 'src', 'agents', 'scripts', 'package.json'];
const TSCONFIG = {
  extends: join(ROOT, 'tsconfig.json'),
  include: ['raft', 'src', 'agents'],
  exclude: ['src/console'],
};

/**
 * `files` has the source of the features by its path. Resolves with the built `skein`, which is removed
 * with `t`. Rejects with the messages of the type checker or the bundler.
 */
export async function buildWithFeatures(
  t: Test,
  names: readonly string[],
  files: Readonly<Record<string, string>> = {},
): Promise<string> {
  t.setTimeout(0);
  const root = await mkdtemp(join(tmpdir(), 'skein-features-'));
  t.teardown(() => rm(root, { recursive: true }));
  const filter = (path: string) => path !== join(ROOT, 'src/features');
  for (const path of COPIED)
    await cp(join(ROOT, path), join(root, path), { recursive: true, filter });
  await symlink(join(ROOT, 'node_modules'), join(root, 'node_modules'));
  const list = [
    "import type { Feature } from '../extension/feature.ts';",
    ...names.map((name) => `import { ${name} } from './${name}/feature.ts';`),
    `export const FEATURES: readonly Feature[] = [${names.join(', ')}];`,
  ].join('\n');
  const written = {
    ...files,
    'src/features/index.ts': list,
    'tsconfig.json': JSON.stringify(TSCONFIG),
  };
  for (const [path, text] of Object.entries(written)) {
    await mkdir(dirname(join(root, path)), { recursive: true });
    await writeFile(join(root, path), text);
  }
  await run(root, 'tsc', '--noEmit', '-p', '.');
  await run(root, 'node', 'scripts/build.ts');
  return join(root, 'dist/scripts/skein');
}

async function run(cwd: string, program: string, ...args: string[]): Promise<void> {
  await promisify(execFile)(join(ROOT, 'node_modules/.bin', program), args, { cwd }).catch(
    ({ stdout, stderr }) => Promise.reject(new Error(`${program} failed:\n${stdout}${stderr}`)),
  );
}
