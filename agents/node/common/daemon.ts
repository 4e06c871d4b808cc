/**
 * Daemons: companion programs that outlive the node's process. Each runs under a supervisor of a few
 * lines of shell, outside the node's session and cgroup, which restarts it when it exits, unless it
 * is to run `once`. The next node process adopts both. After a reboot nothing runs until `ensure`
 * is called again.
 */

import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { findProgram, searchPath } from '../../../src/lib/linux/find-program.ts';
import { LEAVE_CGROUP_SCRIPT } from '../../../src/lib/linux/leave-cgroup.ts';
import {
  isExiting,
  type ProcessStat,
  parseProcessStat,
} from '../../../src/lib/linux/process-stat.ts';
import { removeTree } from '../../../src/lib/linux/remove-tree.ts';
import { PROCESS_NICE } from '../../../src/lib/linux/thread-priority.ts';

export type DaemonCommand = {
  /** A name in PATH or an sbin directory, or an absolute path. It must stay in the foreground. */
  readonly program: string;
  readonly args: readonly string[];
  /** The whole environment besides PATH. Default: empty. */
  readonly env?: Readonly<Record<string, string>>;
  /** The Debian package to name if the program is missing. */
  readonly package: string;
  /** If true, the program is not restarted when it exits. Default false. */
  readonly once?: boolean;
};

const RUN_DIRECTORY = '/run/skein-daemons';
/** Time between SIGTERM and SIGKILL, and from SIGKILL until `stop` gives up. */
const GRACE_MS = 3000;
const EXIT_POLL_MS = 10;

/**
 * For busybox sh; $1 is the daemon's directory, the rest its command. The files `supervisor` and
 * `program` are copies of /proc/PID/stat. The program starts at most once a second, until the file
 * `command` is removed or `once` exists. Its output goes to `log`, which is rotated every 200 lines.
 */
const SUPERVISOR_SCRIPT = `
cd "$1" || exit
shift
${LEAVE_CGROUP_SCRIPT}
[ -p output ] || busybox mkfifo output || exit
exec < /dev/null > /dev/null 2>&1
# The nice value is inherited, but a new session competes with busy pods by its autogroup's.
echo ${PROCESS_NICE} > /proc/self/autogroup
record() { read -r stat < /proc/$1/stat && echo "$stat" > $2; }

while read -r line; do
  [ $((lines = (lines + 1) % 200)) = 0 ] && busybox mv log log.1
  echo "$line" >> log
done < output &

while [ -e command ]; do
  "$@" &
  program=$!
  record $program program
  busybox sleep 1 &
  wait $program
  echo "exited with code $?"
  [ -e once ] && break
  wait $!
done > output 2>&1 &
record $! supervisor
`;

/** One daemon of this machine. Calls of `ensure` and `stop` must not overlap. */
export class Daemon {
  /** On a tmpfs, mode 0700, removed by `stop`. The program's working directory. */
  readonly directory: string;

  /** `name` is unique on the machine. `runDirectory` defaults to /run/skein-daemons. */
  constructor(name: string, runDirectory: string = RUN_DIRECTORY) {
    this.directory = join(runDirectory, name);
  }

  /**
   * Adopts the daemon if it is supervised with the same command; otherwise replaces or starts it.
   * Does not wait until the program is ready. Rejects with prerequisite-missing, naming the package.
   */
  async ensure(command: DaemonCommand): Promise<'adopted' | 'started'> {
    const { args, env = {} } = command;
    const text = JSON.stringify([command.program, args, env]);
    if (this.#isSupervised() && this.#read('command') === text) return 'adopted';
    const program = findProgram(command);
    await this.#terminate();
    const script = join(this.directory, 'supervise');
    await mkdir(this.directory, { recursive: true, mode: 0o700 });
    await writeFile(script, SUPERVISOR_SCRIPT);
    await writeFile(join(this.directory, 'command'), text, { mode: 0o600 });
    if (command.once) await writeFile(join(this.directory, 'once'), '');
    const shell = ['setsid', 'busybox', 'sh', script, this.directory, program, ...args];
    await runCommand('busybox', shell, { env: { PATH: searchPath(), ...env } });
    return 'started';
  }

  /** The program's process id, which changes at a restart; undefined while it does not run. */
  pid(): number | undefined {
    return this.#process('program')?.pid;
  }

  /** True from `ensure` until the program has exited for good. */
  isAlive(): boolean {
    return this.#survivor() !== undefined;
  }

  /**
   * True from the program's exit until its restart, if any. It is already true when a client sees
   * its connection closed by the exit. The supervisor may outlive the program.
   */
  hasExited(): boolean {
    const pid = Number.parseInt(this.#read('program'), 10);
    // Check for an exiting process first and for a missing one second, since the process may vanish
    // between the two checks.
    return pid > 0 && (isExiting(this.#read(`/proc/${pid}/stat`)) || this.pid() === undefined);
  }

  /** The last five lines of the program's output and exit codes, for error messages. */
  lastOutput(): string {
    return (this.#read('log.1') + this.#read('log')).trim().split('\n').slice(-5).join('\n');
  }

  /** Ends program and supervisor (SIGTERM, later SIGKILL) and removes the directory. Idempotent. */
  async stop(): Promise<void> {
    await this.#terminate();
    await removeTree(this.directory, { retries: 3 });
  }

  /**
   * Like `stop`, but sends SIGKILL at once. Rejects if a thread of the program remains, because
   * that thread's I/O could still take effect.
   */
  async kill(): Promise<void> {
    const group = this.#survivor()?.group;
    if (group !== undefined) signal(-group, 'SIGKILL');
    const isLeft = () => this.isAlive() || this.#hasExitingThreads();
    await waitWhile(isLeft);
    if (isLeft()) throw new Error(`${basename(this.directory)} has not exited; its disk may hang`);
    await this.stop();
  }

  /**
   * True if the program is a zombie that still has other threads. Linux shows a process as a zombie
   * as soon as its main thread has exited.
   */
  #hasExitingThreads(): boolean {
    const pid = parseProcessStat(this.#read('program'))?.pid;
    return /^State:\s+Z.*^Threads:\s+(?![01]$)\d/ms.test(this.#read(`/proc/${pid}/status`));
  }

  #isSupervised(): boolean {
    const pid = Number.parseInt(this.#read('supervisor'), 10);
    // Check for an exiting process first and for a missing one second, since the process may vanish
    // between the two checks.
    return !isExiting(this.#read(`/proc/${pid}/stat`)) && this.#process('supervisor') !== undefined;
  }

  #survivor(): ProcessStat | undefined {
    return this.#process('program') ?? this.#process('supervisor');
  }

  async #terminate(): Promise<void> {
    await rm(join(this.directory, 'command'), { force: true });
    // Signal only the program at first, not its process group: the group includes the reader of the
    // program's output, which is needed during the shutdown.
    const pid = this.pid();
    const group = this.#survivor()?.group;
    if (pid !== undefined) signal(pid, 'SIGTERM');
    await waitWhile(() => pid !== undefined && this.pid() === pid);
    if (group !== undefined) signal(-group, 'SIGKILL');
    await waitWhile(() => this.isAlive());
  }

  /**
   * Returns the recorded process if it still runs. Compares the start time, since the process id
   * may have been reused.
   */
  #process(file: 'supervisor' | 'program'): ProcessStat | undefined {
    const recorded = parseProcessStat(this.#read(file));
    const current = recorded && parseProcessStat(this.#read(`/proc/${recorded.pid}/stat`));
    // A signal for the group 0 or 1 would reach our own group, or every process.
    if (current === undefined || !(current.group > 1)) return undefined;
    return current.startTime === recorded?.startTime ? current : undefined;
  }

  #read(file: string): string {
    try {
      return readFileSync(resolve(this.directory, file), 'utf8');
    } catch {
      return '';
    }
  }
}

/** Stops every daemon of this machine. */
export async function stopDaemons(runDirectory: string = RUN_DIRECTORY): Promise<void> {
  if (!existsSync(runDirectory)) return;
  const names = await readdir(runDirectory);
  await Promise.all(names.map((name) => new Daemon(name, runDirectory).stop()));
  await removeTree(runDirectory);
}

function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch {
    // It has exited meanwhile.
  }
}

/** Polls for up to GRACE_MS: the exit of a process that is not a child raises no event. */
async function waitWhile(condition: () => boolean): Promise<void> {
  for (let ms = 0; ms < GRACE_MS && condition(); ms += EXIT_POLL_MS) await delay(EXIT_POLL_MS);
}
