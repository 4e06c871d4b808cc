/** The command of `skein sandbox run`, whose processes end with the sandbox. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { startJanitor } from './janitor.ts';

/** The signals that end a sandbox. */
export const ENDINGS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/**
 * The environment variable by which the janitor (janitor.ts) finds the command's descendants. It is
 * not a Skein setting.
 */
const MARK = '_SKEIN_SANDBOX_RUN';
/**
 * Prints the pids of the processes in which MARK has the value `$1`. A Linux container may have no ps,
 * and macOS has no /proc.
 */
const FIND_MARKED =
  process.platform === 'linux'
    ? `grep -lsxzF -- "${MARK}=$1" /proc/[0-9]*/environ | cut -d/ -f3`
    : `ps xeww | value="$1" awk 'index($0 " ", " ${MARK}=" ENVIRON["value"] " ") { print $1 }'`;
/** Kills in three rounds, to catch processes that were forked during an earlier round. */
const KILL_MARKED = `for _ in 1 2 3; do kill -KILL $(${FIND_MARKED}); done`;

/** The exit code that a shell reports for a process killed by this signal. */
export const codeOf = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];

/**
 * Runs the command with this `kubeconfig`, and passes signals on. Resolves with its exit code once
 * the processes that it left are killed. Rejects with command-failed if it does not start.
 */
export async function runWithKubeconfig(
  [program = '', ...args]: readonly string[],
  kubeconfig: string,
): Promise<number> {
  const janitor = startJanitor(KILL_MARKED, kubeconfig);
  try {
    const env = { ...process.env, KUBECONFIG: kubeconfig, [MARK]: kubeconfig };
    // Do not forward SIGINT on a terminal, which sends Ctrl-C to the child too. Many programs skip
    // their cleanup at a second SIGINT.
    const passed = ENDINGS.filter((name) => name !== 'SIGINT' || !isatty(0));
    // Listen first, because a signal for the command may arrive before spawn returns.
    let child: ChildProcess | undefined;
    for (const name of passed) process.on(name, () => child?.kill(name));
    child = spawn(program, args, { env, stdio: 'inherit' });
    const [code, killer] = await once(child, 'exit');
    return (code as number | null) ?? codeOf(killer as NodeJS.Signals);
  } catch (cause) {
    throw new SkeinError('command-failed', `${program} did not start: ${messageOf(cause)}`);
  } finally {
    await janitor.finish();
  }
}
