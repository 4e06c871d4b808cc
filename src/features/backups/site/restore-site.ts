/** `skein restore --repository`: the part of a site's restore that precedes the first node's start. */

import { randomUUID } from 'node:crypto';
import { mkdtemp, readdir, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { messageOf, SkeinError } from '../../../lib/errors.ts';
import { invariant } from '../../../lib/invariant.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { type Restored, type RestoreOptions, restoreOpened } from '../../../recovery/restore.ts';
import { type Credentials, parseAccess } from '../restic/access.ts';
import { chooseRun, type WantedRun } from '../restic/choose-run.ts';
import { type ListedRun, listRuns, type RunIndex, readIndex } from '../restic/layout.ts';
import { passphrasesOf, readStream } from '../restic/read-part.ts';
import { Restic } from '../restic/restic.ts';
import type { RepositoryAccess } from '../restic/schemas.ts';
import { openRunState } from '../state/run-state.ts';
import { prepareSite, type SiteChoices, type SiteVolumes } from './prepare-site.ts';

export type SiteOptions = SiteChoices & WantedRun & Pick<RestoreOptions, 'config' | 'newAuthority'>;

export type RestoredSite = Restored & {
  readonly run: ListedRun;
  /** The names of later runs of the same site. */
  readonly newerRuns: readonly string[];
  readonly volumes: SiteVolumes;
  readonly images: number;
  readonly failed: RunIndex['failed'];
};

type Repository = Pick<SiteChoices, 'url' | 'credentials'>;

/**
 * Like `restoreBackup`, but reads the state from a run in a repository. The new cluster fetches the
 * volumes and images once it has started.
 */
export function restoreSite(options: SiteOptions): Promise<RestoredSite> {
  return withRestic(options, async (restic, access) => {
    const runs = await listRuns(restic);
    const run = chooseRun(runs, options);
    const index = await readIndex(restic, run.index);
    const name = `the state of run ${run.run}`;
    const chunks = readStream(restic, index.state, 'state');
    const { passphrase, ...backup } = await openRunState(chunks, passphrasesOf(index, access));
    const facts = {
      ...options,
      index,
      run: { name: run.run, index: run.index, time: isoSeconds(run.timeMs) },
      nodeName: options.config.nodeName,
      now: isoSeconds(Date.now()),
      newUid: randomUUID,
    };
    let volumes: SiteVolumes | undefined;
    const restored = await restoreOpened(backup, name, {
      ...options,
      passphrase,
      replaceVolumes(state) {
        const prepared = prepareSite(state, facts);
        volumes = prepared.volumes;
        return prepared.operations;
      },
    });
    invariant(volumes !== undefined, 'a restored site was prepared');
    const newer = runs.slice(0, runs.indexOf(run)).filter(({ site }) => site === run.site);
    const contents = { volumes, images: index.images.length, failed: index.failed };
    return { ...restored, ...contents, run, newerRuns: newer.map((one) => one.run) };
  });
}

/** The runs of a repository, newest first. */
export function runsOf(repository: Repository): Promise<ListedRun[]> {
  return withRestic(repository, listRuns);
}

/** Reads a directory with a file for each key of a repository's Secret. */
export async function readCredentials(directory: string): Promise<Credentials> {
  try {
    const keys = (await readdir(directory)).filter((name) => !name.startsWith('.'));
    const read = async (key: string) => [key, await readFile(join(directory, key), 'utf8')];
    return Object.fromEntries(await Promise.all(keys.map(read)));
  } catch (cause) {
    const text = `--credentials takes a directory of files such as RESTIC_PASSWORD: ${messageOf(cause)}`;
    throw new SkeinError('config-invalid', text, { cause });
  }
}

async function withRestic<T>(
  { url, credentials }: Repository,
  work: (restic: Restic, access: RepositoryAccess) => Promise<T>,
): Promise<T> {
  const access = parseAccess(url, credentials);
  const scratchDir = await mkdtemp(join(tmpdir(), 'skein-restore-'));
  const ended = new AbortController();
  try {
    const options = { scratchDir, cacheDir: join(scratchDir, 'cache'), signal: ended.signal };
    return await work(new Restic(access, options), access);
  } finally {
    ended.abort();
    await removeTree(scratchDir);
  }
}
