/**
 * Shells that act when the node's process cannot. The process writes heartbeats to such a shell's
 * input, which closes when the process dies, and falls silent when the process freezes.
 */

import { searchPath } from '../../../src/lib/linux/find-program.ts';
import { LEAVE_CGROUP_SCRIPT } from '../../../src/lib/linux/leave-cgroup.ts';
import { type RunningProgram, startProgram } from '../../../src/lib/linux/program.ts';

/**
 * Starts `script` with the positional parameters `args`. The shell ignores the signals that stop
 * the node, and its output is discarded. Throws if the machine is out of processes, memory or file
 * descriptors.
 */
export function startGuardShell(script: string, args: readonly string[]): RunningProgram {
  const text = `${LEAVE_CGROUP_SCRIPT}\ntrap '' HUP INT TERM PIPE\n${script}`;
  const shell = startProgram('busybox', ['sh', '-c', text, 'sh', ...args], {
    env: { PATH: searchPath() },
    ownGroup: true,
    endsWithOutput: true,
  });
  shell.stdin.on('error', () => {});
  shell.stdout.resume();
  shell.stderr.resume();
  return shell;
}
