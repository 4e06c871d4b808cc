/**
 * A process whose main thread cannot take a signal for now, like a thread that waits for a busy
 * processor. Its other threads are not held up.
 */

import { execFileSync, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import type { Test } from 'tap';
import { identify, type ProcessId } from '../../src/faults/signals.ts';
import { testdir } from './testdir.ts';
import { until } from './until.ts';

export type LateProcess = {
  readonly id: ProcessId | undefined;
  /** Lets the main thread go on. */
  release(): Promise<void>;
};

/**
 * posix_spawn(3) suspends its caller until the child runs its program, and only SIGKILL interrupts
 * that wait. This child first opens a FIFO for reading, which blocks until the FIFO has a writer.
 */
const PROGRAM = `
  const { koffi } = await import('${new URL('../../src/lib/linux/ffi.ts', import.meta.url)}');
  const libc = koffi.load('libc.so.6');
  const [actions, pid, noWords] = [Buffer.alloc(256), Buffer.alloc(4), Buffer.alloc(8)];
  libc.func('int posix_spawn_file_actions_init(void *)')(actions);
  libc.func('int posix_spawn_file_actions_addopen(void *, int, str, int, int)')(
    actions, 0, process.argv[1], 0, 0);
  libc.func('int posix_spawn(void *, str, void *, void *, void *, void *)')(
    pid, '/bin/true', actions, null, noWords, noWords);
  setInterval(() => {}, 1000);`;

/** The process and its child are killed when `t` ends. */
export async function lateMainThread(t: Test): Promise<LateProcess> {
  const fifo = `${testdir(t)}/fifo`;
  execFileSync('mkfifo', [fifo]);
  const { pid = Number.NaN } = spawn(
    process.execPath,
    ['--input-type=module', '--eval', PROGRAM, fifo],
    { stdio: 'ignore', detached: true },
  );
  t.teardown(() => process.kill(-pid, 'SIGKILL'));
  const hasChild = () => readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8') !== '';
  await until(hasChild, 'the main thread to wait for its child');
  return { id: await identify(pid), release: () => writeFile(fifo, '') };
}
