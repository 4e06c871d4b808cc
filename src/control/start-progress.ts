/**
 * The progress of a node's start, for the commands that wait for it. The control socket opens last,
 * so until then the node writes its current step to a file in the data directory. Within a step,
 * the kernel's CPU and I/O counters show whether the process is working.
 */

import { readFile, rm, writeFile } from 'node:fs/promises';
import { parseCpuTicks, parseProcessStat } from '../lib/linux/process-stat.ts';

/** What a wait sees at one moment. */
export type Progress = {
  /** In words for the user. */
  readonly step: string;
  /** Processor time used so far, and a second for each MiB that was read from a disk. */
  readonly workMs: number;
};

/** The steps of a start in their order, in words for the user. */
export const START_STEPS = {
  program: 'loading the program',
  runtime: 'changing the container runtime, and copying its images',
  cluster: 'creating, joining or reopening the cluster',
  replay: "restoring the cluster's state",
  api: 'starting the API',
  network: 'setting up the pod network, Services and DNS',
  pods: 'connecting to the container runtime and looking at its containers',
  controllers: 'starting the controllers',
} as const;

export type StartStep = keyof typeof START_STEPS;

/** In the data directory. A node that is killed during its start leaves it behind. */
export const STEP_FILE = 'start-step';

/** USER_HZ is 100 on every architecture that Node runs on. */
const TICK_MS = 10;
const BYTES_PER_MS = 1024 ** 2 / 1000;

const stepFile = (dataDir: string): string => `${dataDir}/${STEP_FILE}`;

/**
 * Writes the current step. Called by the node while it holds the data directory. Never rejects,
 * because a start must not fail over this file.
 */
export async function recordStep(dataDir: string, step: StartStep): Promise<void> {
  const own = await readProcess(process.pid);
  await writeFile(stepFile(dataDir), `${own?.since} ${step}\n`, { mode: 0o600 }).catch(() => {});
}

/**
 * Deletes the step file. Called by the node when its start has succeeded or failed. Never rejects.
 */
export async function clearStep(dataDir: string): Promise<void> {
  await rm(stepFile(dataDir), { force: true }).catch(() => {});
}

/**
 * Returns a function that observes the node that is process `pid`; it resolves with undefined once
 * the process has ended.
 */
export function observeStart(dataDir: string, pid: number): () => Promise<Progress | undefined> {
  let step: string = START_STEPS.program;
  return async () => {
    const node = await readProcess(pid);
    if (node === undefined) return undefined;
    const text = await readFile(stepFile(dataDir), 'utf8').catch(() => '');
    // The file may have been left by a killed process, or be empty while it is being written. So
    // use it only if it names this process's start time.
    const [since, name = ''] = text.trim().split(' ');
    if (since === node.since) step = START_STEPS[name as StartStep] ?? step;
    return { step, workMs: node.workMs };
  };
}

/** Returns the time that all processors of the machine have computed or waited for a disk. */
export async function machineWorkMs(): Promise<number> {
  const [, user, nice, system, , disk] = (await readFile('/proc/stat', 'utf8')).split(/\s+/, 6);
  return (Number(user) + Number(nice) + Number(system) + Number(disk)) * TICK_MS;
}

async function readProcess(pid: number): Promise<{ since: string; workMs: number } | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => '');
  // The start time identifies the process. Unlike the pid, it is the same in every pid namespace.
  const since = parseProcessStat(stat)?.startTime;
  if (since === undefined) return undefined;
  const io = await readFile(`/proc/${pid}/io`, 'utf8').catch(() => '');
  const readBytes = Number(/^read_bytes: (\d+)/m.exec(io)?.[1] ?? 0);
  return { since, workMs: parseCpuTicks(stat) * TICK_MS + readBytes / BYTES_PER_MS };
}
