/** Asks git what has changed since the last "landing", the last batch of commits to be merged. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '../../../src/lib/linux/command.ts';

export type Changes = {
  /** The commit to compare the checkout with; undefined if no commit is old enough. */
  readonly base: string | undefined;
  /** The changed paths, relative to the repository's root. Uncommitted changes are included. */
  readonly paths: readonly string[];
};

/**
 * A clone made by CI cannot tell where the last landing was. So all commits within this many hours
 * of HEAD count as one landing.
 */
const LANDING_HOURS = 6;

const git = async (root: string, ...args: string[]): Promise<string> =>
  (await runCommand('git', ['-C', root, ...args])).trim();

const pathsOf = (listing: string): string[] => listing.split('\0').filter((path) => path !== '');

/**
 * The changes since the commit `since`. By default that is where the branch left its upstream, or
 * else the newest commit that is LANDING_HOURS older than HEAD. Rejects if `since` is no commit.
 */
export async function changesSince(root: string, since?: string): Promise<Changes> {
  if (!existsSync(join(root, '.git'))) {
    throw new Error('--minutes and --since need the git history: run them in a full clone');
  }
  const base =
    since === undefined
      ? await lastLanding(root)
      : await git(root, 'rev-parse', '--verify', '--end-of-options', `${since}^{commit}`);
  const paths = base === undefined ? pathsOf(await git(root, 'ls-files', '-z')) : [];
  return { base, paths: [...paths, ...(await differences(root, base ?? 'HEAD'))] };
}

async function lastLanding(root: string): Promise<string | undefined> {
  const head = await git(root, 'rev-parse', 'HEAD');
  const fork = await git(root, 'merge-base', 'HEAD', '@{upstream}').catch(() => head);
  if (fork !== head) return fork;
  const before = Number(await git(root, 'log', '-1', '--format=%ct')) - LANDING_HOURS * 3600;
  return (await git(root, 'rev-list', '-1', `--min-age=${before}`, 'HEAD')) || undefined;
}

async function differences(root: string, commit: string): Promise<string[]> {
  return [
    ...pathsOf(await git(root, 'diff', '--name-only', '--no-renames', '-z', commit, '--')),
    ...pathsOf(await git(root, 'ls-files', '--others', '--exclude-standard', '-z')),
  ];
}
