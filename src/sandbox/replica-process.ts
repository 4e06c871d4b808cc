/** One run of a replica's process, as the sandbox sees it. */

import { fork } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import type { Writable } from 'node:stream';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { environmentOf, type ReplicaPlan, type StartOrder } from './plan.ts';

export type ReplicaProcess = {
  /** Resolves with the reason when the process has ended. */
  readonly ended: Promise<string>;
  /** Resolves when the replica's API listens. Rejects with command-failed if it exits first. */
  start(order: StartOrder): Promise<void>;
  /** Sends SIGKILL, and resolves when it has ended. */
  kill(): Promise<void>;
};

type Report = { readonly kind: 'up' } | { readonly kind: 'failed'; readonly why: string };

const MAIN = new URL('./replica-main.ts', import.meta.url);

export const logOf = ({ dataDir }: ReplicaPlan): string => `${dataDir}.log`;

/** Starts the process, which loads its code and waits. It keeps `hold` open until it ends. */
export function launchReplica(plan: ReplicaPlan, hold: Writable): ReplicaProcess {
  const log = openSync(logOf(plan), 'a', 0o600);
  const child = fork(MAIN, [JSON.stringify(plan)], {
    cwd: '/',
    env: environmentOf(plan, process.env),
    detached: true,
    stdio: ['ignore', log, log, 'ipc', hold],
  });
  closeSync(log);
  const up = Promise.withResolvers<undefined>();
  let failure: string | undefined;
  child.on('message', (report: Report) => {
    if (report.kind === 'up') up.resolve(undefined);
    else failure = report.why;
  });
  const ended = new Promise<string>((resolve) => {
    child.on('error', (error) => resolve(messageOf(error)));
    child.once('exit', (code, signal) => resolve(failure ?? signal ?? `exit code ${code}`));
  });
  return {
    ended,
    async start(order) {
      // Ignore a failure to send: if the process is gone, `ended` reports that.
      child.send(order, () => {});
      const why = await Promise.race([up.promise, ended]);
      if (why === undefined) return;
      throw new SkeinError('command-failed', `${plan.node.name} did not start: ${why}`);
    },
    async kill() {
      const isAlive = child.exitCode === null && child.signalCode === null;
      try {
        if (isAlive && child.pid !== undefined) process.kill(-child.pid, 'SIGKILL');
      } catch {
        // macOS refuses to signal a group whose processes have all exited but are not yet reaped.
      }
      await ended;
    },
  };
}
