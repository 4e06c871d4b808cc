/**
 * Starts other programs without stalling the event loop. Node's `spawn` forks, which first copies
 * the page tables of the whole process. At 160 MiB that stalls a node for tens of milliseconds for
 * every plugin, mount and `ip` command, and a larger process for longer. posix_spawn(3), called
 * through koffi, instead shares this process's memory with the child until the child runs its own
 * program.
 *
 * Systems other than Linux run only CLI commands and the sandbox, for which Node's `spawn` is good
 * enough.
 */

import { Socket } from 'node:net';
import { constants } from 'node:os';
import { PassThrough, type Readable, type Writable } from 'node:stream';
import { getSystemErrorMessage, getSystemErrorName } from 'node:util';
import { backoffMs } from '../backoff.ts';
import { SkeinError } from '../errors.ts';
import { koffi } from './ffi.ts';

export type ProgramOptions = {
  /** Default: this process's environment. */
  readonly env?: NodeJS.ProcessEnv;
  /**
   * Start a new process group, so that child processes can be killed with the program. Default
   * false.
   */
  readonly ownGroup?: boolean;
  /**
   * Set this if no child of the program inherits its output, so that the output closes when the
   * program ends. The program's exit is then not polled while its output is open. Default false.
   */
  readonly endsWithOutput?: boolean;
  /** An open file descriptor to use as the program's standard input. Default: the pipe `stdin`. */
  readonly inputFd?: number;
};

export type ProgramEnd = { readonly code: number } | { readonly signal: string };

export type RunningProgram = {
  readonly pid: number;
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly stderr: Readable;
  /**
   * Resolves when the program has exited. Its output may still arrive, or be held open by child
   * processes.
   */
  readonly ended: Promise<ProgramEnd>;
  /**
   * Sends SIGKILL, to the whole process group if the program leads one. Without a group it does
   * nothing after the program has exited, since the pid may have been reused. A group's id is not
   * reused while any member is left.
   */
  kill(): void;
};

type Pipe = { readonly read: number; readonly write: number };
type Call = (...args: readonly unknown[]) => number;
type Calls = Readonly<Record<keyof typeof SIGNATURES, Call> & { actionsCloseFrom?: Call }>;

const SIGNATURES = {
  pipe2: 'int pipe2(_Out_ int *ends, int flags)',
  close: 'int close(int fd)',
  waitpid: 'int waitpid(int pid, _Out_ int *status, int options)',
  spawnp:
    'int posix_spawnp(_Out_ int *pid, const char *file, void *actions, void *attributes, const char **args, const char **env)',
  actionsInit: 'int posix_spawn_file_actions_init(void *actions)',
  actionsDup2: 'int posix_spawn_file_actions_adddup2(void *actions, int fd, int newfd)',
  actionsDestroy: 'int posix_spawn_file_actions_destroy(void *actions)',
  attributesInit: 'int posix_spawnattr_init(void *attributes)',
  setFlags: 'int posix_spawnattr_setflags(void *attributes, short flags)',
  setDefaults: 'int posix_spawnattr_setsigdefault(void *attributes, const void *signals)',
  setMask: 'int posix_spawnattr_setsigmask(void *attributes, const void *signals)',
} as const;
/** glibc has it from 2.34 on. */
const CLOSE_FROM = 'int posix_spawn_file_actions_addclosefrom_np(void *actions, int from)';

/** Larger than the C library's structures on any architecture. */
const STRUCT_BYTES = 1024;
const SIGNAL_SET_BYTES = 128;
const CLOSE_ON_EXEC = 0o2000000;
const FLAG = { ownGroup: 0x02, signalDefaults: 0x04, signalMask: 0x08 };
/** Node ignores SIGPIPE, and a new program inherits ignored signals. */
const SIGPIPE = 13;
const NO_HANG = 1;
/** Interval of the checks for the program's exit after its output has closed. */
const LOOK_BACKOFF = { initialMs: 1, maxMs: 50 };
/**
 * Interval of those checks while the output is open: child processes may keep it open after the
 * program's exit.
 */
const BUSY_LOOK_MS = 100;

const SIGNALS = new Map(Object.entries(constants.signals).map(([name, number]) => [number, name]));

let calls: Calls | undefined;

/**
 * Starts `file`, looked up in PATH, with no descriptors but its three pipes. Throws command-failed
 * if there is no such program, or it is not executable.
 */
export function startProgram(
  file: string,
  args: readonly string[],
  options: ProgramOptions = {},
): RunningProgram {
  return (process.platform === 'linux' ? startWithLibc : startWithNode)(file, args, options);
}

function startWithNode(
  file: string,
  args: readonly string[],
  { env = process.env, ownGroup = false, inputFd }: ProgramOptions,
): RunningProgram {
  const { spawn } = process.getBuiltinModule('node:child_process');
  const child = spawn(file, args, {
    env,
    detached: ownGroup,
    stdio: [inputFd ?? 'pipe', 'pipe', 'pipe'],
  });
  // Node tells why a start has failed only in a later event.
  child.on('error', () => {});
  const { pid, stdin, stdout, stderr } = child;
  if (pid === undefined || stdout === null || stderr === null) {
    throw new SkeinError(
      'command-failed',
      `${file} cannot be run: it is missing or not executable`,
    );
  }
  const ended = new Promise<ProgramEnd>((resolve) => {
    child.once('exit', (code, signal) =>
      resolve(signal === null ? { code: code ?? 1 } : { signal }),
    );
  });
  const kill = (): void => (ownGroup ? killIfPresent(-pid) : void child.kill('SIGKILL'));
  return { pid, stdin: stdin ?? new PassThrough(), stdout, stderr, ended, kill };
}

function startWithLibc(
  file: string,
  args: readonly string[],
  { env = process.env, ownGroup = false, endsWithOutput = false, inputFd }: ProgramOptions,
): RunningProgram {
  const libc = callsOf();
  const [stdin, stdout, stderr] = standardPipes(libc);
  // The child's ends of the pipes: reading for its input, writing for its output.
  const theirs = [stdin.read, stdout.write, stderr.write];
  const ours = [stdin.write, stdout.read, stderr.read];
  const [actions, attributes] = [Buffer.alloc(STRUCT_BYTES), Buffer.alloc(STRUCT_BYTES)];
  libc.actionsInit(actions);
  theirs.forEach((fd, position) => {
    libc.actionsDup2(actions, position === 0 ? (inputFd ?? fd) : fd, position);
  });
  // Close all other descriptors. libnftables opens its netlink socket without CLOEXEC, and a daemon
  // started here would hold it for its whole life.
  libc.actionsCloseFrom?.(actions, theirs.length);
  libc.attributesInit(attributes);
  libc.setFlags(attributes, FLAG.signalDefaults | FLAG.signalMask | (ownGroup ? FLAG.ownGroup : 0));
  libc.setDefaults(attributes, signalSet(SIGPIPE));
  libc.setMask(attributes, signalSet());
  const pid = [0];
  const failure = libc.spawnp(
    pid,
    file,
    actions,
    attributes,
    [file, ...args, null],
    [
      ...Object.entries(env).flatMap(([key, value]) =>
        value === undefined ? [] : `${key}=${value}`,
      ),
      null,
    ],
  );
  libc.actionsDestroy(actions);
  for (const fd of theirs) libc.close(fd);
  if (failure !== 0) {
    for (const fd of ours) libc.close(fd);
    const why = `${getSystemErrorName(-failure)}, ${getSystemErrorMessage(-failure)}`;
    throw new SkeinError('command-failed', `${file} cannot be run: ${why}`);
  }
  const [input = -1, output = -1, errors = -1] = ours;
  return running(
    libc,
    { pid: pid[0] ?? 0, ownGroup, endsWithOutput },
    {
      stdin: new Socket({ fd: input, readable: false, writable: true }),
      stdout: new Socket({ fd: output, readable: true, writable: false }),
      stderr: new Socket({ fd: errors, readable: true, writable: false }),
    },
  );
}

function running(
  libc: Calls,
  {
    pid,
    ownGroup,
    endsWithOutput,
  }: { readonly pid: number } & Required<Omit<ProgramOptions, 'env' | 'inputFd'>>,
  streams: Pick<RunningProgram, 'stdin' | 'stdout' | 'stderr'>,
): RunningProgram {
  let isOver = false;
  const ended = new Promise<ProgramEnd>((resolve) => {
    let open = 2;
    let looks = 0;
    let timer: NodeJS.Timeout | undefined;
    const look = () => {
      const status = [0];
      // Only this code reaps the child, so its pid cannot be reused before this call succeeds.
      if (libc.waitpid(pid, status, NO_HANG) !== 0) {
        isOver = true;
        streams.stdin.destroy();
        resolve(endOf(status[0] ?? 0));
        return;
      }
      timer = setTimeout(look, open === 0 ? backoffMs(looks++, LOOK_BACKOFF) : BUSY_LOOK_MS);
    };
    const closed = () => {
      open--;
      if (open > 0) return;
      clearTimeout(timer);
      look();
    };
    streams.stdout.once('close', closed);
    streams.stderr.once('close', closed);
    if (!endsWithOutput) timer = setTimeout(look, BUSY_LOOK_MS);
  });
  const kill = (): void => {
    if (isOver && !ownGroup) return;
    killIfPresent(ownGroup ? -pid : pid);
  };
  return { pid, ...streams, ended, kill };
}

function killIfPresent(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process group is empty.
  }
}

/** Decodes the status of wait(2): the exit code in the second byte, or the signal in the first. */
function endOf(status: number): ProgramEnd {
  const signal = status & 0x7f;
  return signal === 0
    ? { code: (status >> 8) & 0xff }
    : { signal: SIGNALS.get(signal) ?? String(signal) };
}

/** Makes three pipes, or none: pipes that a failed start left open would never be closed. */
function standardPipes(libc: Calls): readonly [Pipe, Pipe, Pipe] {
  const opened: number[] = [];
  const pipe = (): Pipe => {
    const ends: [number, number] = [0, 0];
    if (libc.pipe2(ends, CLOSE_ON_EXEC) !== 0) {
      for (const fd of opened) libc.close(fd);
      throw new SkeinError('command-failed', 'no pipe can be made: too many files are open');
    }
    opened.push(...ends);
    return { read: ends[0], write: ends[1] };
  };
  return [pipe(), pipe(), pipe()];
}

function signalSet(...signals: readonly number[]): Buffer {
  const set = Buffer.alloc(SIGNAL_SET_BYTES);
  for (const signal of signals) {
    const at = (signal - 1) >> 3;
    set[at] = (set[at] ?? 0) | (1 << ((signal - 1) & 7));
  }
  return set;
}

function callsOf(): Calls {
  if (calls !== undefined) return calls;
  const library = koffi.load('libc.so.6');
  const loaded = Object.entries(SIGNATURES).map(([name, signature]) => [
    name,
    library.func(signature) as unknown as Call,
  ]);
  try {
    loaded.push(['actionsCloseFrom', library.func(CLOSE_FROM) as unknown as Call]);
  } catch {
    // With an older C library, programs inherit the descriptors that lack CLOEXEC.
  }
  calls = Object.fromEntries(loaded) as Calls;
  return calls;
}
