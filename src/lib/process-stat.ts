/** Whether a process runs, and which one it is, by /proc/PID/stat (proc(5)). */

import { readFile } from 'node:fs/promises';

export type ProcessStat = {
  readonly pid: number;
  readonly group: number;
  /** In clock ticks since boot. It tells the process from a later one with the same pid. */
  readonly startTime: string;
};

/** Counted from the field after the program's name. */
const FIELDS = { state: 0, group: 2, threads: 17, startTime: 19 } as const;

/** Undefined for an incomplete text, and for a process that has ended and only awaits its parent. */
export function parseProcessStat(text: string): ProcessStat | undefined {
  // The name is in parentheses and may contain anything.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state, startTime] = [fields[FIELDS.state], fields[FIELDS.startTime]];
  // The state is the main thread's. Files, ports and devices stay open until the last thread ends.
  const hasEnded = (state === 'Z' || state === 'X') && Number(fields[FIELDS.threads]) <= 1;
  if (hasEnded || startTime === undefined) return undefined;
  return { pid: Number.parseInt(text, 10), group: Number(fields[FIELDS.group]), startTime };
}

/** Undefined if no such process runs. */
export async function readProcessStat(pid: number): Promise<ProcessStat | undefined> {
  return parseProcessStat(await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => ''));
}
