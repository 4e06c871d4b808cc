/**
 * Builds the console of a checkout, unless these sources have been built before, and prints the
 * folder. A node that runs from a checkout calls this at the first request for /ui/.
 */

import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { glob, mkdir, mkdtemp, readdir, readFile, rename, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { writeFiles } from '../lib/package/stage.ts';

const root = join(import.meta.dirname, '../..');
const CACHE = join(root, 'node_modules/.cache/skein-console');
const SOURCES = [
  'src/console/**/*.{ts,tsx,css,html,svg,json}',
  'src/features/{index,*/feature}.ts',
  'src/features/*/{console,plots}/**/*.{ts,tsx,css}',
  'scripts/lib/package/console.ts',
  'package-lock.json',
];
/** How many builds are kept. Running nodes may still serve a build of earlier sources. */
const BUILDS_KEPT = 20;

async function hashOfSources(): Promise<string> {
  const hash = createHash('sha256');
  const files: string[] = [];
  for await (const file of glob(SOURCES, { cwd: root })) files.push(file);
  for (const file of files.sort())
    hash.update(`${file}\0`).update(await readFile(join(root, file)));
  return hash.digest('hex').slice(0, 20);
}

async function removeOldBuilds(): Promise<void> {
  const folders = (await readdir(CACHE)).map((name) => join(CACHE, name));
  const builds = await Promise.all(
    folders.map(async (path) => ({ path, atMs: (await stat(path).catch(() => {}))?.mtimeMs ?? 0 })),
  );
  for (const { path } of builds.sort((a, b) => b.atMs - a.atMs).slice(BUILDS_KEPT)) {
    await rm(path, { recursive: true, force: true });
  }
}

// A node runs as root, and must not leave files in the checkout that its owner cannot remove.
if (process.getuid?.() === 0) {
  const { uid, gid } = await stat(join(root, 'node_modules'));
  process.setgid?.(gid);
  process.setuid?.(uid);
}

const folder = join(CACHE, await hashOfSources());
if (!existsSync(folder)) {
  const { buildConsole } = await import('../lib/package/console.ts');
  const { files } = await buildConsole(root, 'fast');
  await mkdir(CACHE, { recursive: true });
  const stage = await mkdtemp(`${folder}-`);
  await writeFiles(stage, files);
  await rename(stage, folder).catch(async (error) => {
    await rm(stage, { recursive: true });
    // Another node that runs from this checkout may have finished the same build first.
    if (!existsSync(folder)) throw error;
  });
  await removeOldBuilds();
}
console.log(folder);
