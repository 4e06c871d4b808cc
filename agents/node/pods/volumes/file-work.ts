/**
 * File operations on user volumes. A system call on an unresponsive mount blocks one of libuv's
 * four threads, which also write the Raft log: four such pods would stall the node. Operations on
 * external mounts therefore run in a killable subprocess, one at a time per server.
 */

import type { Stats } from 'node:fs';
import { mkdir, open, realpath, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hasCode, SkeinError } from '../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { readMounts } from '../../../../src/lib/linux/mounts.ts';
import { pathOfOpened } from '../../../../src/lib/linux/open-entry.ts';
import { ifMissing } from '../../../../src/lib/missing-files.ts';
import { backendOf, externalMounts } from './external-mounts.ts';
import type { Mounter } from './mounter.ts';
import { type ChangePolicy, setVolumeOwnership } from './ownership.ts';
import { makeInside, openInside } from './safe-path.ts';

export type FileWork =
  /** Checks a hostPath's type, and creates it if the type says so. */
  | { readonly kind: 'host-path'; readonly path: string; readonly type: string }
  /** Checks the directory of a local volume and applies fsGroup. */
  | { readonly kind: 'local-volume'; readonly path: string; readonly group?: FsGroup | undefined }
  /**
   * Bind-mounts the subPath `below` of the volume `path` at the new `place`; creates missing
   * directories.
   */
  | {
      readonly kind: 'sub-path';
      readonly path: string;
      readonly below: string;
      readonly place: string;
    };

export type FsGroup = { readonly gid: number; readonly policy: ChangePolicy };

/** The subprocess's output. */
export type FileWorkResult = { readonly problem?: string | undefined; readonly error?: string };

const WORKER = fileURLToPath(new URL('./file-worker.ts', import.meta.url));
const TIMEOUT_MS = 30_000;
/** Applying fsGroup to a large volume is slow. */
const GROUP_CHANGE_MS = 100_000;

/** Runs a `FileWork` in this process, or in a subprocess if its path could hang. */
export class UserFiles {
  readonly #mounter: Mounter;
  readonly #home: string;
  readonly #timeoutMs: number;
  readonly #mutex = new KeyedMutex();
  /** The latest timeout error by backend. */
  readonly #timeouts = new Map<string, unknown>();

  /**
   * `home`: a directory on the node's data disk. `timeoutMs`: default 30 s, as a busy machine may
   * take seconds to start a process.
   */
  constructor(mounter: Mounter, home: string, timeoutMs = TIMEOUT_MS) {
    this.#mounter = mounter;
    this.#home = home;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Returns the kubelet's error message, or undefined. Rejects with system errors, and with
   * deadline-exceeded for an unresponsive mount.
   */
  async work(work: FileWork, signal: AbortSignal): Promise<string | undefined> {
    const external = externalMounts(await readMounts(), await realpath(this.#home));
    const path = work.kind === 'sub-path' ? join(work.path, work.below) : work.path;
    const backend = await backendOf(path, external);
    if (backend === undefined) return perform(work, this.#mounter, signal);
    const earlierTimeout = this.#timeouts.get(backend);
    const end = await this.#mutex.take(backend, signal);
    try {
      const latest = this.#timeouts.get(backend);
      // The backend timed out while this call was queued: fail without waiting again.
      if (latest !== earlierTimeout) throw latest;
      const deadlineMs = work.kind === 'local-volume' ? GROUP_CHANGE_MS : this.#timeoutMs;
      return await performInSubprocess(work, { backend, deadlineMs, signal });
    } catch (error) {
      if (hasCode(error, 'deadline-exceeded')) this.#timeouts.set(backend, error);
      throw error;
    } finally {
      end();
    }
  }
}

/** Performs the operation in this process. */
export async function perform(
  work: FileWork,
  mounter: Mounter,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (work.kind === 'host-path') return checkHostPath(work.path, work.type);
  if (work.kind === 'local-volume') return prepareLocal(work.path, work.group, signal);
  await makeInside(work.path, work.below);
  const opened = await openInside(work.path, work.below);
  try {
    if ((await opened.stat()).isDirectory()) await mkdir(work.place);
    else await (await open(work.place, 'wx', 0o600)).close();
    await mounter.bind(pathOfOpened(opened), work.place);
    return undefined;
  } finally {
    await opened.close();
  }
}

async function prepareLocal(
  path: string,
  group: FsGroup | undefined,
  signal: AbortSignal,
): Promise<string | undefined> {
  const found = await stat(path).catch(ifMissing(undefined));
  if (found === undefined) return `path "${path}" does not exist`;
  if (!found.isDirectory()) return `path "${path}" is not a directory or a block device`;
  if (group === undefined) return undefined;
  // The administrator's path may be a symlink, which the walk would not follow.
  await setVolumeOwnership(await realpath(path), { ...group, readOnly: false, signal });
  return undefined;
}

/** Performs the operation in a subprocess, which is killed after `deadlineMs`. */
export async function performInSubprocess(
  work: FileWork,
  {
    backend,
    deadlineMs,
    signal,
  }: { readonly backend: string; readonly deadlineMs: number; readonly signal: AbortSignal },
): Promise<string | undefined> {
  const late = AbortSignal.timeout(deadlineMs);
  const text = await runCommand(process.execPath, [WORKER], {
    input: JSON.stringify(work),
    signal: AbortSignal.any([signal, late]),
    // This deadline is never reached: `late` aborts first, which gives a better error message.
    deadlineMs: 2 * deadlineMs,
    ownGroup: true,
  }).catch((error: unknown) => {
    if (signal.aborted || !late.aborted) throw error;
    const message = `no answer within ${deadlineMs / 1000} s from ${backend}, which has the files`;
    throw new SkeinError('deadline-exceeded', message, { retryable: true });
  });
  const { problem, error } = JSON.parse(text) as FileWorkResult;
  if (error !== undefined) throw new Error(error);
  return problem;
}

/** Checks the path, creating it for the *OrCreate types. Returns an error message, or undefined. */
export async function checkHostPath(path: string, type: string): Promise<string | undefined> {
  const found = await stat(path).catch(() => undefined);
  switch (type) {
    case '':
      // CRI runtimes create a missing directory; Docker's mounts do not.
      if (found === undefined) await mkdir(path, { recursive: true, mode: 0o755 });
      return undefined;
    case 'DirectoryOrCreate':
      if (found === undefined) await mkdir(path, { recursive: true, mode: 0o755 });
      return found === undefined ? undefined : must(found.isDirectory(), path, 'a directory');
    case 'Directory':
      return must(found?.isDirectory(), path, 'a directory');
    case 'FileOrCreate':
      if (found === undefined) await (await open(path, 'a', 0o644)).close();
      return found === undefined ? undefined : must(found.isFile(), path, 'a file');
    case 'File':
      return must(found?.isFile(), path, 'a file');
    case 'Socket':
      return special(found, path, (stats) => stats.isSocket(), 'a socket file');
    case 'CharDevice':
      return special(found, path, (stats) => stats.isCharacterDevice(), 'a character device');
    case 'BlockDevice':
      return special(found, path, (stats) => stats.isBlockDevice(), 'a block device');
    default:
      return `hostPath type "${type}" is not supported`;
  }
}

function must(ok: boolean | undefined, path: string, what: string): string | undefined {
  return ok ? undefined : `hostPath type check failed: ${path} is not ${what}`;
}

function special(
  found: Stats | undefined,
  path: string,
  test: (stats: Stats) => boolean,
  what: string,
): string | undefined {
  return must(found !== undefined && test(found), path, what);
}
