/**
 * Common part of exec and attach over any protocol: stdin to the container, output to the client,
 * and at the end a Status.
 */

import type { ExecExit, ExecSession } from '../../contracts/container-streams.ts';
import { messageOf } from '../../lib/errors.ts';
import type { ByteChannel } from './byte-channel.ts';
import { isOrderly, LINGER_MS, type Lifetime, whenAborted } from './lifetime.ts';

/** Time for the last keys to reach a terminal before it hangs up. */
const LAST_KEYS_MS = 1_000;

/** The client's side of a session. */
export interface CommandChannels {
  /** Absent without stdin. An orderly close ends it, after all that was sent. */
  readonly stdin: ByteChannel | undefined;
  /** Sizes of the client's terminal; the listener also gets the last known one. */
  onResize(listener: (columns: number, rows: number) => void): void;
  /** Resolves when the client's connection took the bytes. */
  write(channel: 'stdout' | 'stderr', data: Uint8Array): Promise<void>;
  /** Sends the result on the error channel and closes regularly. */
  finish(status: CommandStatus): Promise<void>;
  /** Fires when the client is gone; see `isOrderly`. */
  readonly closed: AbortSignal;
}

/** The Status on the error channel. */
export type CommandStatus = {
  readonly kind?: 'Status';
  readonly apiVersion?: 'v1';
  readonly metadata: object;
  readonly status: 'Success' | 'Failure';
  readonly message?: string;
  readonly reason?: string;
  readonly details?: {
    readonly causes: readonly { readonly reason?: string; readonly message: string }[];
  };
  readonly code?: number;
};

/**
 * Runs a session to its end. If the client sends input and then closes in order, the session goes
 * on without it: before version 5, that is the only way to end the input. Never rejects.
 */
export async function runSession(
  start: (signal: AbortSignal) => Promise<ExecSession>,
  channels: CommandChannels,
  { lifetime, tty }: { readonly lifetime: Lifetime; readonly tty: boolean },
): Promise<void> {
  const { stdin, closed } = channels;
  const { signal } = lifetime;
  const delivered = Promise.withResolvers<void>();
  whenAborted(closed, () => {
    if (!isOrderly(closed) || !stdin?.isUsed) return lifetime.end();
    lifetime.endIn(LINGER_MS);
    if (tty) void delivered.promise.then(() => lifetime.endIn(LAST_KEYS_MS));
  });
  let session: ExecSession | undefined;
  const abort = () => session?.abort();
  let status: CommandStatus;
  try {
    const started = await start(signal);
    session = started;
    whenAborted(signal, abort);
    channels.onResize((columns, rows) => started.resize(columns, rows));
    void pumpStdin(stdin, started).then(() => {
      delivered.resolve();
      // A terminal without a client hangs up. The end of its input would only detach from it.
      if (!(tty && closed.aborted)) started.closeStdin();
    });
    for await (const { channel, data } of started.output) {
      await channels.write(channel, data).catch(() => lifetime.discard(data));
    }
    status = exitStatus(await started.exit);
  } catch (error) {
    abort();
    status = failedStatus(messageOf(error));
  }
  signal.removeEventListener('abort', abort);
  lifetime.release();
  await channels.finish(status).catch(ignore);
  whenAborted(closed, () => lifetime.end());
}

/** Resolves when the input has ended, or the command takes no more of it. */
async function pumpStdin(stdin: ByteChannel | undefined, session: ExecSession): Promise<void> {
  try {
    for await (const data of stdin ?? []) await session.writeStdin(data);
  } catch {
    // A command may close its input and continue.
  }
}

/** The Status for a command's exit. */
function exitStatus(exit: ExecExit): CommandStatus {
  if (exit.kind === 'failed') return failedStatus(exit.message);
  if (exit.code === 0) return { metadata: {}, status: 'Success' };
  return {
    metadata: {},
    status: 'Failure',
    message: `command terminated with non-zero exit code: exit status ${exit.code}`,
    reason: 'NonZeroExitCode',
    details: { causes: [{ reason: 'ExitCode', message: String(exit.code) }] },
  };
}

function failedStatus(message: string): CommandStatus {
  return {
    kind: 'Status',
    apiVersion: 'v1',
    metadata: {},
    status: 'Failure',
    message: `Internal error occurred: error executing command in container: ${message}`,
    reason: 'InternalError',
    details: { causes: [{ message }] },
    code: 500,
  };
}

/**
 * The text on the error channel: a Status for version 4 and up; older clients read plain text, and
 * nothing for success.
 */
export function errorChannelText(status: CommandStatus, structured: boolean): string {
  if (structured) return JSON.stringify(status);
  return status.status === 'Success' ? '' : (status.message ?? 'unknown error');
}

function ignore(): void {}
