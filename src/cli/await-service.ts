/** Waits for the node that systemd starts, shows its progress, and says why it did not come up. */

import { awaitProgress, type ProgressWait } from '../control/await-progress.ts';
import { readControl } from '../control/client.ts';
import { machineWorkMs, observeStart, type Progress } from '../control/start-progress.ts';
import { abortableWait } from '../lib/async.ts';
import { SkeinError } from '../lib/errors.ts';
import { readableLog } from '../lib/log-text.ts';

/** One run of the service's process. */
export type Invocation = { readonly pid: number; log(): Promise<string> };

export type ServiceWait = Omit<ProgressWait, 'observe'> & {
  readonly dataDir: string;
  /** Resolves when systemd has started the process, which is after the network and the runtime. */
  readonly started: Promise<Invocation>;
  readonly signal: AbortSignal;
};

const SYSTEMD_STEP =
  'waiting for systemd to start the container runtime, the network and the service';
const LOG_LINES = 10;

/**
 * Resolves when the node answers on its control socket. Rejects with command-failed if the node's
 * process ends, with deadline-exceeded if the start stops making progress, and with aborted if
 * `signal` fires. Never stops the service.
 */
export async function awaitService(wait: ServiceWait): Promise<void> {
  const { dataDir, started, signal } = wait;
  let node: (Invocation & { observe(): Promise<Progress | undefined> }) | undefined;
  let failure: unknown;
  started.then(
    (invocation) => {
      node = { ...invocation, observe: observeStart(dataDir, invocation.pid) };
    },
    (error: unknown) => {
      failure = error;
    },
  );
  const observe: ProgressWait['observe'] = async () => {
    signal.throwIfAborted();
    if (failure !== undefined) throw failure;
    if (node === undefined) return { step: SYSTEMD_STEP, workMs: await machineWorkMs() };
    if (await abortableWait(answers(dataDir), signal)) return 'done';
    return (await node.observe()) ?? 'ended';
  };
  const outcome = await awaitProgress({ ...wait, observe });
  if (outcome.kind === 'done') return;
  const log = (await node?.log()) ?? '';
  if (outcome.kind === 'late') throw timeRanOut(outcome.why, node !== undefined, log);
  const [, ...last] = log.split(/^skein: /m);
  const reason = last.at(-1)?.trim() ?? `its process ended without a reason.${quote(log)}`;
  throw new SkeinError('command-failed', `the node did not start (journalctl -u skein): ${reason}`);
}

function answers(dataDir: string): Promise<boolean> {
  return readControl(dataDir, '/status').then(
    () => true,
    () => false,
  );
}

function timeRanOut(why: string, hasProcess: boolean, log: string): SkeinError {
  const look = hasProcess ? 'journalctl -fu skein, and skein doctor' : 'systemctl list-jobs';
  return new SkeinError(
    'deadline-exceeded',
    `time ran out: ${why}. The node was not stopped, and may still come up.
  To find the cause:                  ${look}
  To wait on, and enable the service: run this command again
  To give up:                         systemctl stop skein${quote(log)}`,
  );
}

function quote(log: string): string {
  const lines = readableLog(log, LOG_LINES);
  return lines.length === 0 ? '' : `\nThe end of its log (UTC):\n  ${lines.join('\n  ')}`;
}
