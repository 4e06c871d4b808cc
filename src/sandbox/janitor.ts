/** A shell that cleans up after this process, also after its SIGKILL. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';

export type Janitor = {
  /** A pipe to the janitor, which waits as long as any process has the pipe open. */
  readonly hold: Writable;
  /** Closes this process's `hold`, and resolves when the cleanup is done. */
  finish(): Promise<void>;
};

/** Starts a janitor in a session of its own. `cleanup` is a script that gets `argument` as `$1`. */
export function startJanitor(cleanup: string, argument: string): Janitor {
  const script = `trap '' HUP INT TERM; read -r _; ${cleanup}`;
  const shell = spawn('/bin/sh', ['-c', script, 'skein-sandbox-janitor', argument], {
    cwd: '/',
    env: { PATH: process.env['PATH'] },
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = once(shell, 'exit');
  const finish = async () => {
    shell.stdin.destroy();
    await ended;
  };
  return { hold: shell.stdin, finish };
}
