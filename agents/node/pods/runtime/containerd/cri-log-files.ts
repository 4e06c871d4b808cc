/**
 * The files of a container below /var/log/pods/<pod>/<container>:
 *
 *     0.log, 0.log.1, ...    the log of attempt 0, and its rotated files
 *     .0.log.<container id>  empty; says that Skein has made the log, and for which container
 *
 * Other programs, such as a kubelet, use /var/log/pods too. Only a log with a mark can count as
 * abandoned.
 */

import { mkdir, readdir, rename, rm, rmdir, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { type Clock, fromMachineMs } from '../../../../../src/lib/clock.ts';
import { exists, ifMissing } from '../../../../../src/lib/missing-files.ts';
import { listLogFiles } from '../logs/log-files.ts';

export type MarkedLog = { readonly id: string; readonly logPath: string };

const MARK = /^\.(\d+\.log)\.([0-9a-f]{64})$/;
/**
 * containerd does not list a container that it has failed to load, and which may still run. So the
 * log of an unlisted container stays until nothing has been written to it for this long.
 */
const ABANDONED_MS = 7 * 24 * 3_600_000;
/** The removal of another container may delete a directory just after it was made. */
const CREATE_TRIES = 3;

/** Gives a new container an empty log, in the place of any earlier log of the same attempt. */
export async function createLog({ id, logPath }: MarkedLog): Promise<void> {
  await deleteFiles(logPath);
  for (let tries = 1; ; tries++) {
    try {
      await mkdir(dirname(logPath), { recursive: true, mode: 0o755 });
      await writeFile(markOf({ id, logPath }), '', { mode: 0o600 });
      return await writeFile(logPath, '', { mode: 0o640 });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || tries === CREATE_TRIES) throw error;
    }
  }
}

/** Deletes a log and the directories that become empty, unless another container has it by now. */
export async function deleteLog({ id, logPath }: MarkedLog): Promise<void> {
  if ((await marksOf(logPath)).some((mark) => mark.id !== id)) return;
  await deleteFiles(logPath);
  await rmdir(dirname(logPath)).catch(() => {});
  await rmdir(dirname(dirname(logPath))).catch(() => {});
}

/** All logs that Skein has made below a directory such as /var/log/pods. */
export async function markedLogs(podsDirectory: string): Promise<MarkedLog[]> {
  const logs: MarkedLog[] = [];
  for (const pod of await directoriesIn(podsDirectory))
    for (const container of await directoriesIn(pod)) logs.push(...(await marksIn(container)));
  return logs;
}

/**
 * Makes each file of a log one older, so that at most `files - 1` remain and none is current. At
 * every step at most one name is missing. Readers allow for that, and the next call fills the gap.
 */
export async function shiftLog(logPath: string, files: number): Promise<void> {
  const found = await listLogFiles(logPath);
  for (const { path, age } of found) if (age >= files) await rm(path, { force: true });
  let free = 1;
  while (free < files - 1 && found.some(({ age }) => age === free)) free++;
  for (let age = free; age > 0; age--)
    await rename(age === 1 ? logPath : `${logPath}.${age - 1}`, `${logPath}.${age}`);
}

/** True if no file of the log has been written in the last ABANDONED_MS. */
export async function isAbandoned(logPath: string, clock: Clock): Promise<boolean> {
  if (clock.isInDoubt?.()) return false;
  for (const { path } of await listLogFiles(logPath)) {
    const found = await stat(path).catch(ifMissing(undefined));
    if (found && clock.nowMs() - fromMachineMs(clock, found.mtimeMs) < ABANDONED_MS) return false;
  }
  return true;
}

/**
 * Gives the log of an exited container an empty current file, if a rotation has left it without one.
 * containerd reopens no log after the exit, and the links for log shippers point to that name.
 */
export async function finishRotation(logPath: string): Promise<void> {
  if ((await exists(logPath)) || !(await exists(`${logPath}.1`))) return;
  await writeFile(logPath, '', { mode: 0o640, flag: 'a' });
}

/** The marks go last, so that a later sweep finds what a crash has left. */
async function deleteFiles(logPath: string): Promise<void> {
  for (const { path } of await listLogFiles(logPath)) await rm(path, { force: true });
  for (const mark of await marksOf(logPath)) await rm(markOf(mark), { force: true });
}

const markOf = ({ id, logPath }: MarkedLog): string =>
  join(dirname(logPath), `.${basename(logPath)}.${id}`);

async function marksOf(logPath: string): Promise<MarkedLog[]> {
  return (await marksIn(dirname(logPath))).filter((mark) => mark.logPath === logPath);
}

async function marksIn(directory: string): Promise<MarkedLog[]> {
  return (await readdir(directory).catch(ifMissing([]))).flatMap((name) => {
    const [, file, id] = MARK.exec(name) ?? [];
    return file && id ? { id, logPath: join(directory, file) } : [];
  });
}

async function directoriesIn(directory: string): Promise<string[]> {
  const found = await readdir(directory, { withFileTypes: true }).catch(ifMissing([]));
  return found.flatMap((one) => (one.isDirectory() ? join(directory, one.name) : []));
}
