/** A command in a container, over the WebSocket protocol of exec. */

import { openSocket } from '../session/index.ts';
import { podPath, type Target } from './containers.tsx';

export type Execution = {
  /** Resolves with the exit code. Rejects if the command did not start, or the connection broke. */
  readonly ended: Promise<number>;
  write(data: Uint8Array): void;
  resize(columns: number, rows: number): void;
  /** Closes the connection. */
  close(): void;
};

type ExecOptions = {
  readonly tty: boolean;
  readonly onOutput: (data: Uint8Array<ArrayBuffer>, isError: boolean) => void;
};

type ExitStatus = {
  readonly status: string;
  readonly message?: string;
  readonly details?: { readonly causes?: readonly { reason: string; message: string }[] };
};

const CHANNEL = { stdin: 0, stdout: 1, stderr: 2, status: 3, resize: 4 } as const;
const MESSAGE_BYTES_MAX = 32 * 1024;

/** Starts the command. Input that is written before the connection is open is sent afterwards. */
export function execute(
  target: Target,
  command: readonly string[],
  { tty, onOutput }: ExecOptions,
): Execution {
  const query = new URLSearchParams({ container: target.container, stdin: 'true', stdout: 'true' });
  query.set(tty ? 'tty' : 'stderr', 'true');
  for (const word of command) query.append('command', word);
  const socket = openSocket(`${podPath(target, 'exec')}?${query}`, ['v5.channel.k8s.io']);
  const opened = new Promise((resolve) => socket.addEventListener('open', resolve));
  const send = (channel: number, data: Uint8Array) =>
    void opened.then(() => {
      const message = new Uint8Array(data.length + 1).fill(channel, 0, 1);
      message.set(data, 1);
      if (socket.readyState === WebSocket.OPEN) socket.send(message);
    });
  const ended = new Promise<number>((resolve, reject) => {
    socket.addEventListener('close', () =>
      reject(new Error('The connection to the container has ended.')),
    );
    socket.addEventListener('message', (event: MessageEvent<ArrayBuffer>) => {
      const message = new Uint8Array(event.data);
      const data = message.subarray(1);
      if (data.length === 0) return;
      if (message[0] !== CHANNEL.status) return onOutput(data, message[0] === CHANNEL.stderr);
      const {
        status,
        message: why,
        details,
      }: ExitStatus = JSON.parse(new TextDecoder().decode(data));
      const code = details?.causes?.find(({ reason }) => reason === 'ExitCode')?.message;
      if (status === 'Success' || code !== undefined) resolve(Number(code ?? 0));
      else reject(new Error(why));
    });
  });
  return {
    ended,
    write(data) {
      for (let at = 0; at < data.length; at += MESSAGE_BYTES_MAX)
        send(CHANNEL.stdin, data.subarray(at, at + MESSAGE_BYTES_MAX));
    },
    resize: (Width, Height) =>
      send(CHANNEL.resize, new TextEncoder().encode(JSON.stringify({ Width, Height }))),
    close: () => socket.close(),
  };
}
