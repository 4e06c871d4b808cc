/**
 * Earlier releases, installed from this repository's history when they are first needed. Tests run
 * only the last one. The older ones are peers in benchmarks, and can make samples of stored data.
 */

import { hash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runTool } from '../../../scripts/lib/package/stage.ts';

export type Release = {
  /** What it calls itself, which for 0.4.0 is not its name. */
  readonly version: string;
  /** The path of its `skein`. */
  readonly program: string;
};

export type ReleaseName = keyof typeof RELEASES;

type Source = Omit<Release, 'program'> & {
  readonly commit: string;
  /** Whether it runs as its bundle, which starts faster, or from its source tree. */
  readonly isBuilt: boolean;
  /** Only for a fault that keeps it from running in a lab. Default none. */
  readonly patch?: Patch;
};
type Patch = { readonly file: string; readonly from: string; readonly to: string };

const ROOT = join(import.meta.dirname, '../../..');
const CACHE = '/var/cache/skein-test';
/**
 * 0.4.0 cannot open a replicated volume whose minor device number is over 255. The hosts of all labs
 * share one kernel's numbers, so that would depend on what else runs. Nothing stored or sent changes.
 */
const MINOR_NUMBERS: Patch = {
  file: 'agents/node/volumes/replicated/device.ts',
  from: 'stat -c %d',
  to: 'stat -c %Ld',
};
const RELEASES = {
  '0.2.0': { commit: 'cdc7e8d', version: '0.2.0', isBuilt: false },
  '0.3.0': { commit: '616bb44', version: '0.3.0', isBuilt: false },
  '0.4.0': { commit: 'e2fafadb', version: '0.3.0', isBuilt: true, patch: MINOR_NUMBERS },
  '0.5.0': { commit: '329da2939', version: '0.5.0', isBuilt: true },
  '0.6.0': { commit: '6f22c0778', version: '0.6.0', isBuilt: true },
} as const satisfies Record<string, Source>;

export const LAST_RELEASE = '0.6.0' satisfies ReleaseName;

/** Oldest first. */
export const RELEASE_NAMES = Object.keys(RELEASES) as readonly ReleaseName[];

/** Resolves with the release of this name. A shallow clone lacks the commits. */
export async function installRelease(
  name: ReleaseName,
): Promise<Release & Pick<Source, 'isBuilt'>> {
  const { version, isBuilt } = RELEASES[name];
  const prefix = prefixOf(RELEASES[name]);
  if (!existsSync(prefix)) await install(RELEASES[name], prefix);
  return {
    version,
    isBuilt,
    program: join(prefix, isBuilt ? 'dist' : '.', 'scripts/skein'),
  };
}

/** Builds the last release's Debian package with its own scripts into `out`, and returns its path. */
export async function packageLastRelease(out: string, architecture: string): Promise<string> {
  const source = RELEASES[LAST_RELEASE];
  const { commit, version } = source;
  await installRelease(LAST_RELEASE);
  const epoch = await runTool('git', ['-C', ROOT, 'log', '-1', '--format=%ct', commit]);
  const args = [join(prefixOf(source), 'scripts/main/package.ts'), architecture, `--out=${out}`];
  await runTool(process.execPath, args, { SOURCE_DATE_EPOCH: epoch.trim() });
  return join(out, `skein_${version}_${architecture}.deb`);
}

function prefixOf({ commit, patch }: Source): string {
  const suffix = patch ? `-${hash('sha256', JSON.stringify(patch)).slice(0, 8)}` : '';
  return join(CACHE, `release-${commit}${suffix}`);
}

/** The prefix appears whole or not at all, also if two files install at once. */
async function install({ commit, isBuilt, patch }: Source, prefix: string): Promise<void> {
  await mkdir(CACHE, { recursive: true, mode: 0o700 });
  const stage = await mkdtemp(`${prefix}.`);
  try {
    const archive = join(stage, 'source.tar');
    await runTool('git', ['-C', ROOT, 'archive', `--output=${archive}`, commit]);
    await runTool('tar', ['-xf', archive, '-C', stage]);
    if (patch) {
      const path = join(stage, patch.file);
      await writeFile(path, (await readFile(path, 'utf8')).replace(patch.from, patch.to));
    }
    await runTool('npm', [
      'ci',
      `--prefix=${stage}`,
      isBuilt ? '--include=dev' : '--omit=dev',
      '--prefer-offline',
      '--ignore-scripts',
      '--no-audit',
    ]);
    if (isBuilt) await runTool(join(stage, 'scripts/prepare'), []);
    await rename(stage, prefix).catch((error: unknown) => {
      if (!existsSync(prefix)) throw error;
    });
  } finally {
    await rm(stage, { recursive: true, force: true });
  }
}
