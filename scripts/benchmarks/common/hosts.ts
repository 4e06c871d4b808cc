/**
 * Bare hosts for a measurement. Each is a network namespace on a lab's bridge, and a directory on
 * the disk that holds the labs. They run neither Docker nor a Skein node, only what the measurement
 * starts.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { mkdir, open, readFile } from 'node:fs/promises';
import { labDown } from '../../../src/lab/index.ts';
import { ensureHostLink, ensureSwitch } from '../../../src/lab/network.ts';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { createState, planOf } from '../../../src/lab/state.ts';
import { parseCpuTicks } from '../../../src/lib/linux/process-stat.ts';
import { PROCESS_NICE } from '../../../src/lib/linux/thread-priority.ts';

const CLOCK_TICKS_PER_SECOND = 100;

/** A program on a host. Its output goes to a log file. `pid` is its process id on the machine. */
export type Running = {
  readonly pid: number;
  readonly ended: Promise<void>;
  kill(): Promise<void>;
};

export type BenchHosts = {
  readonly hosts: readonly HostPlan[];
  start(
    host: HostPlan,
    name: string,
    command: readonly string[],
    env?: NodeJS.ProcessEnv,
  ): Promise<Running>;
  /** Ends what was started and leaves nothing behind. */
  end(): Promise<void>;
};

/** Creates `count` hosts under the lab name `name`. First removes what an earlier run has left. */
export async function startBenchHosts(name: string, count: number): Promise<BenchHosts> {
  const quiet = () => {};
  await labDown(name, quiet);
  const plan = planOf(name, await createState(name, { nodes: count, flags: [] }));
  await ensureSwitch(plan);
  for (const host of plan.hosts) {
    await ensureHostLink(plan, host);
    await mkdir(host.dir, { recursive: true, mode: 0o700 });
  }
  const running = new Set<Running>();
  return {
    hosts: plan.hosts,
    async start(host, program, command, env = {}) {
      const started = await startOnHost(host, program, command, env);
      running.add(started);
      void started.ended.then(() => running.delete(started));
      return started;
    },
    async end() {
      await Promise.all([...running].map((one) => one.kill()));
      await labDown(name, quiet);
    },
  };
}

/** Starts a program in a host's network. Its output goes to `<program>.log` in the host's directory. */
export async function startOnHost(
  host: HostPlan,
  program: string,
  command: readonly string[],
  env: NodeJS.ProcessEnv = {},
): Promise<Running> {
  const log = await open(`${host.dir}/${program}.log`, 'a', 0o600);
  // `ip netns exec` replaces itself with the program, so the child's pid is the program's.
  const child = spawn('ip', ['netns', 'exec', host.netns, ...command], {
    stdio: ['ignore', log.fd, log.fd],
    env: { ...process.env, ...env },
  });
  await log.close();
  return runningOf(child, `${program} on ${host.name}`);
}

/**
 * Wraps `command` so that it runs with the same priority as a Skein node, or with the given `nice`
 * value. It gets its own session, because the kernel may share CPU time by session (autogroup).
 */
export function withPriorityOfNode(command: readonly string[], nice = PROCESS_NICE): string[] {
  const script = `echo ${PROCESS_NICE} 2>/dev/null >/proc/self/autogroup; exec nice -n ${nice} "$@"`;
  return ['setsid', 'sh', '-c', script, 'sh', ...command];
}

/**
 * Returns the CPU seconds that the processes and their finished children have used so far. The
 * kernel counts them in hundredths of a second.
 */
export async function cpuSecondsOf(pids: readonly number[]): Promise<number> {
  let ticks = 0;
  for (const pid of pids) ticks += parseCpuTicks(await readFile(`/proc/${pid}/stat`, 'utf8'));
  return ticks / CLOCK_TICKS_PER_SECOND;
}

/**
 * Returns the bytes that the host of process `pid` has received and sent, including all headers.
 */
export async function linkBytes(pid: number): Promise<number> {
  const lines = (await readFile(`/proc/${pid}/net/dev`, 'utf8')).split('\n');
  const cells = lines.map((line) => line.trim().split(/[:\s]+/)).find(([name]) => name === 'eth0');
  return Number(cells?.[1]) + Number(cells?.[9]);
}

function runningOf(child: ChildProcess, what: string): Running {
  const { pid } = child;
  if (pid === undefined) throw new Error(`${what} did not start`);
  const ended = new Promise<void>((resolve) => {
    child.once('exit', () => resolve());
    child.once('error', () => resolve());
  });
  return {
    pid,
    ended,
    async kill() {
      child.kill('SIGKILL');
      await ended;
    },
  };
}
