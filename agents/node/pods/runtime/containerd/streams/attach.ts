/** A session with a container's main process, through containerd's streaming server. */

import type {
  ExecExit,
  ExecOptions,
  ExecOutput,
  ExecSession,
} from '../../../../../../src/contracts/container-streams.ts';
import type { SpdyClient } from '../../../../../../src/lib/spdy/client.ts';
import { type Cri, call } from '../cri.ts';
import type { ExecTarget } from './exec-target.ts';
import { ABORTED, exitOf } from './exit-status.ts';
import { OutputQueue } from './output-queue.ts';
import { connectToStreamServer } from './stream-server.ts';

type StreamChoice = Omit<ExecOptions, 'command'>;

const STATUS_BYTES_MAX = 64 * 1024;

export function attachSession(
  cri: Cri,
  { target, wanted }: { readonly target: ExecTarget; readonly wanted: StreamChoice },
  signal: AbortSignal,
): Promise<ExecSession> {
  const tty = target.hasTerminal;
  // containerd refuses stderr with a terminal, and a session without any stream.
  const requested = { stdin: wanted.stdin && target.hasStdin, stdout: true, stderr: !tty, tty };
  return call('attaching', signal, async (options) => {
    const { url } = await cri.runtime.attach({ containerId: target.id, ...requested }, options);
    const client = await connectToStreamServer(url, signal);
    return openSession(client, { requested, wanted }, signal).catch((error: unknown) => {
      client.abort();
      throw error;
    });
  });
}

/** containerd waits for exactly the `requested` streams. Only the `wanted` output is passed on. */
async function openSession(
  client: SpdyClient,
  { requested, wanted }: { readonly requested: StreamChoice; readonly wanted: StreamChoice },
  signal: AbortSignal,
): Promise<ExecSession> {
  const queue = new OutputQueue();
  const exit = Promise.withResolvers<ExecExit>();
  let status = Buffer.alloc(0);
  const abort = () => {
    exit.resolve(ABORTED);
    queue.discard();
    client.abort();
  };
  signal.addEventListener('abort', abort, { once: true });
  void client.closed.then(() => {
    signal.removeEventListener('abort', abort);
    queue.end();
    exit.resolve(exitOf(status.toString()));
  });
  signal.throwIfAborted();

  const typed = (type: string) => new Map([['streamtype', type]]);
  const openOutput = (channel: ExecOutput['channel']) => {
    const receive = (data: Buffer) => queue.push({ channel, data });
    return client.open(typed(channel), wanted[channel] ? receive : undefined);
  };
  let stdin = requested.stdin ? await client.open(typed('stdin')) : undefined;
  const sizes = requested.tty ? await client.open(typed('resize')) : undefined;
  await openOutput('stdout');
  if (requested.stderr) await openOutput('stderr');
  await client.open(typed('error'), (data) => {
    status = Buffer.concat([status, data]).subarray(0, STATUS_BYTES_MAX);
  });
  return {
    output: queue.read(),
    exit: exit.promise,
    // Input for a process that has none is dropped.
    writeStdin: async (data) => stdin?.write(data),
    closeStdin: () => {
      stdin?.end();
      stdin = undefined;
    },
    resize: (columns, rows) => {
      // Best effort: a terminal that is gone needs no size.
      sizes?.write(Buffer.from(JSON.stringify({ Width: columns, Height: rows }))).catch(() => {});
    },
    abort,
  };
}
