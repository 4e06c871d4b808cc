/** Whether a process runs, and which one it is, by /proc/PID/stat (proc(5)). */

import { readdir, readFile } from 'node:fs/promises';

export type ProcessStat = {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** In clock ticks since boot. It tells the process from a later one with the same pid. */
  readonly startTime: string;
};

/** Counted from the field after the program's name. */
const FIELDS = {
  state: 0,
  parent: 1,
  group: 2,
  flags: 6,
  times: 11,
  threads: 17,
  startTime: 19,
} as const;
const PF_EXITING = 0x4;

/**
 * Returns undefined for an incomplete text, and for a zombie: a process that has ended but is not
 * reaped yet.
 */
export function parseProcessStat(text: string): ProcessStat | undefined {
  const fields = fieldsOf(text);
  const [state, startTime] = [fields[FIELDS.state], fields[FIELDS.startTime]];
  // The state is the main thread's. Files, ports and devices stay open until the last thread ends.
  const hasEnded = (state === 'Z' || state === 'X') && Number(fields[FIELDS.threads]) <= 1;
  if (hasEnded || startTime === undefined) return undefined;
  const [parent, group] = [Number(fields[FIELDS.parent]), Number(fields[FIELDS.group])];
  return { pid: Number.parseInt(text, 10), parent, group, startTime };
}

/** True once the main thread has begun to exit, which is before the process's sockets close. */
export function isExiting(text: string): boolean {
  return (Number(fieldsOf(text)[FIELDS.flags]) & PF_EXITING) !== 0;
}

/** Undefined if no such process runs. */
export async function readProcessStat(pid: number): Promise<ProcessStat | undefined> {
  return parseProcessStat(await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => ''));
}

/** Returns a letter for the state of each thread, such as `SSR`; none if the process has ended. */
export async function readThreadStates(pid: number): Promise<string> {
  const texts = await readOfEach(`/proc/${pid}/task`, 'stat');
  return texts.map((text) => fieldsOf(text)[FIELDS.state]).join('');
}

/** Reads `file` of each process or thread in `directory`, and skips those that end meanwhile. */
export async function readOfEach(directory: string, file: string): Promise<string[]> {
  const texts: string[] = [];
  for (const id of (await unlessEnded(readdir(directory))) ?? []) {
    if (!/^\d+$/.test(id)) continue;
    const text = await unlessEnded(readFile(`${directory}/${id}/${file}`, 'utf8'));
    if (text !== undefined) texts.push(text);
  }
  return texts;
}

/** Returns the processor time of the process and of the programs it has run, in clock ticks. */
export function parseCpuTicks(text: string): number {
  // User and system time, each its own and its children's.
  const times = fieldsOf(text).slice(FIELDS.times, FIELDS.times + 4);
  return times.reduce((sum, ticks) => sum + Number(ticks), 0);
}

function unlessEnded<T>(reading: Promise<T>): Promise<T | undefined> {
  return reading.catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return undefined;
    throw error;
  });
}

/** The name is in parentheses and may contain anything. */
const fieldsOf = (text: string): string[] => text.slice(text.lastIndexOf(')') + 2).split(' ');
