/**
 * Controls a child process that runs test files: collects its output, enforces its deadline, and
 * stops it.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';

export type ProcessMode = {
  /** A file that runs longer is killed and counts as failed. */
  readonly deadlineMs: number;
  /**
   * If true, the process is `worker.ts`, which runs many files in turn. Otherwise it is the test
   * file itself.
   */
  readonly warm: boolean;
  /** Further environment variables. Default: none. */
  readonly env?: NodeJS.ProcessEnv;
  /** A command that replaces itself with Node.js (exec), such as `setpriv`. Default: none. */
  readonly wrapper?: readonly string[];
};

/**
 * A file's exit code, or a description of what ended it, and whether its process can run another
 * file.
 */
export type FileEnd = { readonly code: number | string; readonly reusable: boolean };

export type FileOutput = FileEnd & { readonly stdout: string; readonly stderr: string };

/**
 * A worker prints this mark and a `FileEnd` in JSON after each file. It uses standard output, so
 * that the message cannot arrive before the file's TAP output.
 */
export const END_MARK = '\0end of test file ';

const STDERR_KEPT_BYTES = 200_000;
/** Between SIGTERM, which lets a test clean up, and SIGKILL. */
const KILL_GRACE_MS = 20_000;
/** How long to wait for remaining output after a file's process has exited. */
const OUTPUT_GRACE_MS = 1_000;

type Running = {
  readonly child: ChildProcess;
  readonly exited: Promise<FileEnd>;
  readonly files: string[];
};

const children = new Set<ChildProcess>();

/**
 * Passes a SIGTERM on to the running test files before it ends this process, so that they remove
 * their labs. Ctrl-C needs no such help, because a terminal signals the whole process group.
 */
export function forwardSigterm(): void {
  process.once('SIGTERM', () => {
    for (const child of children) child.kill('SIGTERM');
    process.kill(process.pid, 'SIGTERM');
  });
}

/**
 * Runs one test file at a time. Reuses the previous file's process if possible, and otherwise
 * starts a new process.
 */
export class TestProcess {
  readonly #root: string;
  readonly #mode: ProcessMode;
  #running: Running | undefined;

  constructor(root: string, mode: ProcessMode) {
    this.#root = root;
    this.#mode = mode;
  }

  /** The files that have already run in the current process, which the next file would share. */
  get files(): readonly string[] {
    return this.#running?.files ?? [];
  }

  async run(file: string): Promise<FileOutput> {
    const { deadlineMs, warm } = this.#mode;
    this.#running ??= this.#start(warm ? join(import.meta.dirname, 'worker.ts') : file);
    const { child, exited, files } = this.#running;
    files.push(file);
    const output = { stdout: '', stderr: '' };
    const marked = Promise.withResolvers<FileEnd>();
    let partialLine = '';
    const onStdout = (text: string) => {
      const lines = (partialLine + text).split('\n');
      partialLine = lines.pop() ?? '';
      for (const line of lines) {
        const [before, end] = line.split(END_MARK);
        output.stdout += `${before}\n`;
        if (end !== undefined) marked.resolve(JSON.parse(end) as FileEnd);
      }
    };
    const onStderr = (text: string) => {
      output.stderr = (output.stderr + text).slice(-STDERR_KEPT_BYTES);
    };
    child.stdout?.on('data', onStdout);
    child.stderr?.on('data', onStderr);
    if (warm) child.send(file);
    let isOverdue = false;
    const soft = setTimeout(() => {
      isOverdue = true;
      child.kill('SIGTERM');
    }, deadlineMs);
    const hard = setTimeout(() => child.kill('SIGKILL'), deadlineMs + KILL_GRACE_MS);
    // A worker should outlive each file. So if it exits, even with code 0, the file stopped early.
    const gone = warm ? exited.then((end) => asFailure(end, 'before the end of the file')) : exited;
    let end = await Promise.race([marked.promise, gone]);
    clearTimeout(soft);
    clearTimeout(hard);
    // A file that missed its deadline has failed, even if its SIGTERM handler then exited cleanly.
    if (isOverdue) end = asFailure(end, `after the deadline of ${deadlineMs / 1000} s`);
    if (!end.reusable || end.code !== 0) await this.stop();
    child.stdout?.off('data', onStdout);
    child.stderr?.off('data', onStderr);
    return { ...end, ...output, stdout: output.stdout + partialLine };
  }

  /** Ends the process, if there is one. A worker exits by itself, which writes its compile cache. */
  async stop(): Promise<void> {
    if (this.#running === undefined) return;
    const { child, exited } = this.#running;
    this.#running = undefined;
    if (child.connected) child.disconnect();
    const hard = setTimeout(() => child.kill('SIGKILL'), KILL_GRACE_MS);
    await exited;
    clearTimeout(hard);
  }

  #start(script: string): Running {
    const { deadlineMs, warm, env, wrapper = [] } = this.#mode;
    const [program, ...args] = [...wrapper, process.execPath, script];
    const child = spawn(program, args, {
      cwd: this.#root,
      stdio: ['ignore', 'pipe', 'pipe', warm ? 'ipc' : 'ignore'],
      env: {
        // Stripping types and compiling take half the time that a module needs to load.
        NODE_COMPILE_CACHE: join(this.#root, 'node_modules/.cache/tests'),
        // With these, kubectl takes a quarter less CPU time.
        GOGC: '400',
        GOMAXPROCS: '1',
        ...process.env,
        ...env,
        // Give tap the same deadline. Its default of 30 s for a file can be too short on a busy
        // machine.
        TAP_TIMEOUT: `${deadlineMs / 1000}`,
      },
    });
    children.add(child);
    child.once('exit', () => children.delete(child));
    child.stdout?.setEncoding('utf8');
    child.stderr?.setEncoding('utf8');
    return { child, exited: exitOf(child), files: [] };
  }
}

function asFailure({ code }: FileEnd, when: string): FileEnd {
  return { code: `${code}, ${when}`, reusable: false };
}

/**
 * Resolves when the process has exited and its output is complete. A leftover program may keep the
 * output open, so the wait for the output is limited to OUTPUT_GRACE_MS.
 */
async function exitOf(child: ChildProcess): Promise<FileEnd> {
  const streams = [child.stdout, child.stderr];
  const closed = streams.map((stream) => new Promise((resolve) => stream?.once('close', resolve)));
  const code = await new Promise<number | string>((resolve) => {
    child.once('exit', (status, signal) => resolve(signal ?? status ?? 1));
    child.on('error', (error) => resolve(error.message));
  });
  const late = new Promise((resolve) => setTimeout(resolve, OUTPUT_GRACE_MS).unref());
  await Promise.race([Promise.all(closed), late]);
  for (const stream of streams) stream?.destroy();
  return { code, reusable: false };
}
