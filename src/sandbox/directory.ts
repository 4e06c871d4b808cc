/**
 * Creates a sandbox's directory, which is deleted when its processes end, and finds running
 * sandboxes.
 */

import { lstat, mkdtemp, readdir } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import type { Writable } from 'node:stream';
import { readControl } from '../control/client.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import { startJanitor } from './janitor.ts';

export type SandboxDirectory = {
  readonly path: string;
  /** The janitor's pipe. The directory exists as long as any process has this pipe open. */
  readonly hold: Writable;
  /** Resolves when the directory is deleted. The replicas must have ended first. */
  remove(): Promise<void>;
};

/** A sandbox whose process exists. */
export type FoundSandbox = {
  readonly directory: string;
  readonly state: 'starting' | 'ready' | 'not answering';
};

const PREFIX = 'skein-sandbox-';
/** The longest TMPDIR for which a replica's control socket path fits macOS's limit of 103 bytes. */
const PARENT_BYTES_MAX = 64;

export const kubeconfigIn = (directory: string): string => join(directory, 'kubeconfig');

/**
 * Creates a sandbox directory that only this user can enter. Rejects with config-invalid if TMPDIR
 * is too long or cannot be used.
 */
export async function createDirectory(): Promise<SandboxDirectory> {
  const parent = resolve(tmpdir());
  const unfit = (why: string) =>
    new SkeinError('config-invalid', `TMPDIR: ${why}; name another directory, such as /tmp`);
  if (Buffer.byteLength(parent) > PARENT_BYTES_MAX) {
    throw unfit(`${parent} is longer than ${PARENT_BYTES_MAX} bytes, too long for sockets`);
  }
  const path = await mkdtemp(join(parent, PREFIX)).catch((error: unknown) => {
    throw unfit(messageOf(error));
  });
  const { hold, finish } = startJanitor('rm -rf -- "$1"', path);
  return { path, hold, remove: finish };
}

/** This user's sandboxes in TMPDIR, and those elsewhere that `kubeconfig` names. */
export async function findSandboxes(kubeconfig = ''): Promise<FoundSandbox[]> {
  const parent = resolve(tmpdir());
  const names = await readdir(parent).catch(() => []);
  const here = names.filter((name) => name.startsWith(PREFIX)).map((name) => join(parent, name));
  const directories = new Set([...here, ...directoriesOf(kubeconfig)]);
  return (await Promise.all([...directories].map(observe))).flat();
}

/**
 * Returns the sandbox that `kubeconfig` names or, if it names none, the only running sandbox.
 * Throws config-invalid if the named sandbox has ended, or if several run and none is named.
 */
export function chooseSandbox(
  found: readonly FoundSandbox[],
  kubeconfig = '',
): FoundSandbox | undefined {
  const named = directoriesOf(kubeconfig);
  const [chosen] = named.flatMap((path) => found.filter(({ directory }) => directory === path));
  if (chosen !== undefined) return chosen;
  if (named.length > 0) {
    throw new SkeinError(
      'config-invalid',
      `the sandbox that KUBECONFIG names has ended (${named.join(', ')}); for another one, run: unset KUBECONFIG; export KUBECONFIG=$(skein sandbox wait)`,
    );
  }
  if (found.length <= 1) return found[0];
  const paths = found.map(({ directory }) => kubeconfigIn(directory)).join(', ');
  throw new SkeinError(
    'config-invalid',
    `several sandboxes run; set KUBECONFIG to one of ${paths}`,
  );
}

/** The directories of the sandboxes, running or not, in a value of KUBECONFIG. */
function directoriesOf(kubeconfig: string): string[] {
  return kubeconfig.split(':').flatMap((entry) => {
    const file = resolve(entry);
    const directory = dirname(file);
    const isSandbox = basename(directory).startsWith(PREFIX) && file === kubeconfigIn(directory);
    return isSandbox ? [directory] : [];
  });
}

async function observe(directory: string): Promise<FoundSandbox[]> {
  try {
    // Check the owner: another user could create a directory with such a name, and answer with a
    // kubeconfig of their own.
    const stats = await lstat(directory);
    if (!stats.isDirectory() || stats.uid !== process.getuid?.()) return [];
    const { isReady } = await readControl<{ isReady: boolean }>(directory, '/ready');
    return [{ directory, state: isReady ? 'ready' : 'starting' }];
  } catch (error) {
    return hasCode(error, 'deadline-exceeded') ? [{ directory, state: 'not answering' }] : [];
  }
}
