/** A program with several threads in a mount namespace of its own, which stands for a container. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readlinkSync } from 'node:fs';
import { createInterface } from 'node:readline';
import type { Test } from 'tap';
import type { Lease } from '../../../../../src/faults/lease.ts';
import type { LocalTarget } from '../../../../../src/features/chaos/node/injector.ts';

const SERVER = `
require('readline').createInterface({ input: process.stdin }).on('line', async (line) => {
  const answer = await Promise.try(() => (0, eval)(JSON.parse(line))).catch((error) => error.code ?? error.message);
  console.log(JSON.stringify(answer ?? null));
});`;

export type Program = {
  readonly pid: number;
  readonly target: LocalTarget;
  /** Returns the value of the JavaScript, or the code of its error. */
  run<T>(script: string): Promise<T>;
};

export async function startProgram(t: Test, name = 'app'): Promise<Program> {
  const child = spawn('unshare', ['--mount', process.execPath, '-e', SERVER], {
    stdio: ['pipe', 'pipe', 'inherit'],
    detached: true,
  });
  const pid = child.pid as number;
  const exited = once(child, 'exit');
  t.teardown(async () => {
    if (child.exitCode === null) process.kill(-pid, 'SIGKILL');
    await exited;
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  async function run<T>(script: string): Promise<T> {
    child.stdin.write(`${JSON.stringify(script)}\n`);
    return JSON.parse((await lines.next()).value ?? '"it has exited"') as T;
  }
  await run('1');
  const containers = [{ name: 'main', id: `id-of-${name}`, pid }];
  const running = {
    sandboxId: name,
    netnsPath: '',
    ips: [],
    link: undefined,
    hostNetwork: false,
    containers,
  };
  const target = { id: `default/${name}/main`, selectorKey: '.', container: 'main', running };
  return { pid, target, run };
}

/** The id of the Node.js process that works in the lease's directory. */
export function companionOf(lease: Lease): number {
  const isCompanion = (pid: string): boolean => {
    try {
      const [cwd, program] = ['cwd', 'exe'].map((link) => readlinkSync(`/proc/${pid}/${link}`));
      return cwd === lease.directory && program === process.execPath;
    } catch {
      return false;
    }
  };
  const pid = readdirSync('/proc').find(isCompanion);
  if (pid === undefined) throw new Error('the lease has no companion');
  return Number(pid);
}
