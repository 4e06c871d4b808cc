/** Starts programs that outlive the command, finds their pids, and waits until they are ready. */

import { type ChildProcess, spawn } from 'node:child_process';
import { open, readFile } from 'node:fs/promises';
import { identify, isAlive, type ProcessId } from '../faults/signals.ts';
import { withDeadline } from '../lib/async.ts';
import { systemClock } from '../lib/clock.ts';
import { hasCode, SkeinError } from '../lib/errors.ts';
import { readableLog } from '../lib/log-text.ts';
import { daemonEnvironment } from './environment.ts';
import { pause } from './wait.ts';

/** Deadline for the start of a program. */
export const START_DEADLINE_MS = 20_000;
const POLL_MS = 20;
/** A probe without an answer is given up after this share of the deadline. */
const PROBE_SHARE = 1 / 4;
const LOG_LINES_QUOTED = 5;
/** The umask that systemd gives to a service. */
const DAEMON_UMASK = 0o022;

export type Launch = {
  /** Named in errors. */
  readonly what: string;
  readonly program: string;
  readonly args: readonly string[];
  /** The output is appended to this file, created with mode 0600. */
  readonly logFile: string;
  /** In addition to `daemonEnvironment`. Default: none. */
  readonly variables?: Readonly<Record<string, string>> | undefined;
};

/**
 * Starts a detached program, which inherits neither the user's variables nor the user's umask.
 * Rejects with command-failed when the program cannot be run.
 */
export async function launch({
  what,
  program,
  args,
  logFile,
  variables,
}: Launch): Promise<ChildProcess> {
  const log = await open(logFile, 'a', 0o600);
  try {
    const child = withUmask(DAEMON_UMASK, () =>
      spawn(program, [...args], {
        detached: true,
        stdio: ['ignore', log.fd, log.fd],
        cwd: '/',
        env: { ...daemonEnvironment(process.env), ...variables },
      }),
    );
    await new Promise<void>((resolve, reject) => {
      child.once('spawn', resolve);
      child.once('error', (cause) => {
        const text = `${what} did not start: ${cause.message}`;
        reject(new SkeinError('command-failed', text, { cause }));
      });
    });
    child.unref();
    return child;
  } finally {
    await log.close();
  }
}

/** `spawn` has no option for the umask. */
function withUmask<T>(mask: number, work: () => T): T {
  const before = process.umask(mask);
  try {
    return work();
  } finally {
    process.umask(before);
  }
}

/**
 * Returns the only child of a launcher that enters namespaces and forks (nsenter --pid, unshare
 * --fork).
 */
export async function childOf(parent: ChildProcess, { what, logFile }: Launch): Promise<ProcessId> {
  const deadline = performance.now() + START_DEADLINE_MS;
  const children = `/proc/${parent.pid}/task/${parent.pid}/children`;
  for (;;) {
    const [first] = (await readFile(children, 'utf8').catch(() => '')).trim().split(' ');
    const id = first ? await identify(Number(first)) : undefined;
    if (id) return id;
    const ended = parent.exitCode ?? parent.signalCode;
    if (ended !== null || performance.now() > deadline) {
      const how = ended === null ? 'timed out' : `ended with ${ended}`;
      const said = await endOf(logFile);
      throw new SkeinError('command-failed', `${what} did not start: ${how}${said}`);
    }
    await pause(POLL_MS);
  }
}

export type Waiting = {
  readonly what: string;
  readonly logFile: string;
  readonly process: ProcessId;
  /** Default START_DEADLINE_MS. */
  readonly deadlineMs?: number;
};

/**
 * Waits until `ready` returns true; rejects early, with the end of the log, when the process exits.
 */
export async function waitFor(
  waiting: Waiting,
  ready: (signal: AbortSignal) => Promise<boolean>,
): Promise<void> {
  const { what, logFile, process, deadlineMs = START_DEADLINE_MS } = waiting;
  const deadline = performance.now() + deadlineMs;
  const probe = { what, clock: systemClock, deadlineMs: deadlineMs * PROBE_SHARE };
  while (!(await withDeadline(ready, probe).catch(falseAtDeadline))) {
    const alive = await isAlive(process);
    if (!alive || performance.now() > deadline) {
      const verb = alive ? `is not ready after ${deadlineMs / 1000} s` : 'ended';
      throw new SkeinError('command-failed', `${what} ${verb}${await endOf(logFile)}`);
    }
    await pause(POLL_MS);
  }
}

function falseAtDeadline(error: unknown): false {
  if (hasCode(error, 'deadline-exceeded')) return false;
  throw error;
}

/** The last lines of a log, to be appended to an error's message. */
export async function endOf(logFile: string): Promise<string> {
  const text = (await readFile(logFile, 'utf8').catch(() => '')).trim();
  if (text === '') return '';
  return `; the end of ${logFile}:\n${readableLog(text, LOG_LINES_QUOTED).join('\n')}`;
}
