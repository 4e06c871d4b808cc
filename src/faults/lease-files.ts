/**
 * The files of a fault's lease. They are on a tmpfs and accessed synchronously: a renewal must not
 * queue in the thread pool behind a slow disk.
 */

import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type ProcessStat, parseProcessStat } from '../lib/linux/process-stat.ts';

/** A recorded change of the machine, or a recorded companion (a helper process of the fault). */
export type Step = {
  /** Relative to the lease's directory. */
  readonly path: string;
  readonly name: string;
  /** The script that undoes the change; empty for a companion. */
  readonly undo: string;
  /** The record (see `recordOf`) of the process in `Change.process`; empty if there is none. */
  readonly owner: string;
  /** Given to `addStep` for a companion that counts towards the node's limit. */
  readonly counted?: 'yes';
};

const FIRST_STEP = 999_999_999;

/**
 * Milliseconds since boot, the clock of all deadlines. It is the same for all processes, cannot be
 * set, and keeps running during a suspend.
 */
export const bootMs = (): number => Number.parseFloat(readFileSync('/proc/uptime', 'utf8')) * 1000;

/** Formats a time in the unit of lease-script.ts, hundredths of a second. */
export const toTicks = (ms: number): string =>
  `${Math.floor(Math.min(ms, Number.MAX_SAFE_INTEGER) / 10)}\n`;

/** Empty if the file is missing. */
export function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** Empty if the directory is missing. */
export function entriesOf(directory: string): string[] {
  try {
    return readdirSync(directory).sort();
  } catch {
    return [];
  }
}

/** Replaces a file atomically. Several processes may do so at once. */
export function replaceText(path: string, text: string): void {
  const temporary = `${path}.${process.pid}`;
  writeFileSync(temporary, text, { mode: 0o600 });
  renameSync(temporary, path);
}

/**
 * Returns `pid group start-time`, which distinguishes a running process from a later process with
 * the same pid. Undefined if the process does not run.
 */
export function recordOf(pid: number): string | undefined {
  const stat = parseProcessStat(readText(`/proc/${pid}/stat`));
  return stat && `${stat.pid} ${stat.group} ${stat.startTime}\n`;
}

/** The process that a file records, if it still runs. */
export function recordedProcess(path: string): ProcessStat | undefined {
  const [pid, , startTime] = readText(path).trim().split(' ');
  const stat = pid ? parseProcessStat(readText(`/proc/${pid}/stat`)) : undefined;
  return stat?.startTime === startTime ? stat : undefined;
}

/** The steps whose command has been started, the newest first. */
export function readSteps(root: string): Step[] {
  const paths = entriesOf(join(root, 'steps')).map((entry) => join('steps', entry));
  return paths
    .filter((path) => existsSync(join(root, path, 'process')))
    .map((path) => {
      const read = (file: string) => readText(join(root, path, file));
      return { path, name: read('name'), undo: read('undo'), owner: read('owner') };
    });
}

/** Records a step. `readSteps` lists it only once the lease's script has started its command. */
export function addStep(root: string, step: Omit<Step, 'path'>): Step {
  const newest = entriesOf(join(root, 'steps'))[0];
  const path = join('steps', String(newest === undefined ? FIRST_STEP : Number(newest) - 1));
  mkdirSync(join(root, path));
  for (const [file, text] of Object.entries(step)) {
    if (text !== '') writeFileSync(join(root, path, file), text, { mode: 0o600 });
  }
  return { ...step, path };
}
