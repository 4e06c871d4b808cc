/** The files that guests boot from: each recipe runs once, and its result is cached by its text. */

import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { withProxies } from '../../../scripts/lib/download-proxies.ts';
import { endOf } from '../../../src/lab/launch.ts';
import { withLock } from '../../../src/lab/state.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';

export type Recipe = keyof typeof INPUTS;

const ROOT = join(import.meta.dirname, '../../..');
const CACHE = '/var/cache/skein-test/machine';
const BUILD_DEADLINE_MS = 90 * 60_000;
const SERVER_INPUTS = [
  'test/machine/recipes/server-root.sh',
  'scripts/lib/debian-roots.sh',
  'scripts/packaging/control',
] as const;
/** What each recipe reads of the repository. */
const INPUTS = {
  debian: SERVER_INPUTS,
  containerd: SERVER_INPUTS,
  'user-mode-linux': ['scripts/lib/testing-apt.sh'],
  selinux: [],
  arm64: ['scripts/lib/testing-apt.sh', 'scripts/packaging/control'],
} as const;
/** The images that a recipe builds on. It gets their folders as further arguments. */
const BASES: { readonly [R in Recipe]?: readonly Recipe[] } = {
  selinux: ['debian', 'user-mode-linux'],
};

export const RECIPES = Object.keys(INPUTS) as Recipe[];

/** Returns the folder that `recipes/<recipe>.sh` has filled. The first call takes minutes. */
export async function imageOf(recipe: Recipe): Promise<string> {
  const script = join(ROOT, `test/machine/recipes/${recipe}.sh`);
  const files = [script, ...INPUTS[recipe].map((path) => join(ROOT, path))];
  const texts = await Promise.all(files.map((file) => readFile(file, 'utf8')));
  const bases = await Promise.all((BASES[recipe] ?? []).map(imageOf));
  const folder = `${CACHE}/${recipe}-${keyOf([...texts, ...bases])}`;
  const buildOnce = async (): Promise<void> => {
    if (!existsSync(folder)) await build(script, folder, bases);
  };
  if (!existsSync(folder)) {
    await withLock({ directory: CACHE, name: recipe }, buildOnce, { waitMs: BUILD_DEADLINE_MS });
  }
  return folder;
}

/** Lines of comment do not count: mending one is not worth a new image. */
function keyOf(texts: readonly string[]): string {
  return hash('sha256', texts.join('\0').replaceAll(/^\s*# .*\n/gm, '')).slice(0, 12);
}

async function build(script: string, folder: string, bases: readonly string[]): Promise<void> {
  const [partial, log] = [`${folder}.partial`, `${folder}.log`];
  console.error(`== making ${folder}, once; the output is in ${log}`);
  await rm(partial, { recursive: true, force: true });
  await mkdir(partial);
  // The recipe's processes and mounts end with this process, however that ends.
  const confined = ['--pdeathsig=KILL', 'unshare', '--pid', '--mount-proc', '--kill-child'];
  const logged = ['sh', '-c', '"$@" >"$0" 2>&1', log, script, partial, ...bases];
  try {
    await runCommand('setpriv', [...confined, ...logged], {
      deadlineMs: BUILD_DEADLINE_MS,
      env: withProxies(process.env),
    });
  } catch (cause) {
    throw new Error(`${script} failed${await endOf(log)}`, { cause });
  }
  await rename(partial, folder);
}
