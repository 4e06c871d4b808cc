/**
 * Exec and attach over WebSocket: each message begins with the number of its channel. Version 5 can close a single channel, so that
 * a command sees the end of its input; the base64 variants carry text messages for clients without binary ones.
 */

import { ByteChannel } from './byte-channel.ts';
import { isOrderly, PROBE_MS, whenAborted } from './lifetime.ts';
import { type CommandChannels, type CommandStatus, errorChannelText } from './session.ts';
import type { ClientWebSocket } from './websocket.ts';

/** Subprotocols and their versions. */
export const COMMAND_SUBPROTOCOLS: readonly string[] = [
  'v5.channel.k8s.io',
  'v4.channel.k8s.io',
  'v4.base64.channel.k8s.io',
  'channel.k8s.io',
  'base64.channel.k8s.io',
];

const CHANNEL = { stdin: 0, stdout: 1, stderr: 2, error: 3, resize: 4, close: 255 } as const;
/**
 * kubectl gives up after a minute without a pong, and its pings wait behind the input that a
 * command does not read. A client of version 5 need not close to end its input, so this harms none.
 */
const V5_PROBE_MS = 20_000;

export type CommandRequest = {
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly tty: boolean;
};

/** The channels of a session on an open WebSocket. */
export function webSocketChannels(
  socket: ClientWebSocket,
  request: CommandRequest,
): CommandChannels {
  const { protocol, closed } = socket;
  const probeMs = protocol.startsWith('v5') ? V5_PROBE_MS : PROBE_MS;
  const base64 = protocol.includes('base64');
  const structured = protocol.startsWith('v4') || protocol.startsWith('v5');
  const stdin = request.stdin ? new ByteChannel() : undefined;
  let onResize: ((columns: number, rows: number) => void) | undefined;
  let lastSize: readonly [number, number] | undefined;

  socket.onMessage((raw) => {
    const { channel, data } = decodeMessage(raw, base64);
    if (channel === CHANNEL.stdin && stdin !== undefined) socket.feed(stdin, data, probeMs);
    else if (channel === CHANNEL.resize) {
      const size = parseSize(data.toString());
      if (size === undefined) return;
      lastSize = size;
      onResize?.(...size);
    } else if (channel === CHANNEL.close && data[0] === CHANNEL.stdin) stdin?.end();
  });
  whenAborted(closed, () => (isOrderly(closed) ? stdin?.end() : stdin?.abort()));

  const write = (channel: number, data: Uint8Array): Promise<void> =>
    socket.send(encodeMessage(channel, data, base64));

  // Clients take an empty first message as the sign that the session has started.
  const first = request.stdout ? CHANNEL.stdout : request.stderr ? CHANNEL.stderr : CHANNEL.error;
  write(first, new Uint8Array(0)).catch(() => undefined);

  return {
    stdin,
    closed,
    onResize(listener) {
      onResize = listener;
      if (lastSize !== undefined) listener(...lastSize);
    },
    write: (channel, data) => write(CHANNEL[channel], data),
    async finish(status: CommandStatus) {
      // A client may read nothing until it has sent all of its input.
      stdin?.abort();
      const text = errorChannelText(status, structured);
      if (text !== '') await write(CHANNEL.error, Buffer.from(text));
      socket.close();
    },
  };
}

function encodeMessage(channel: number, data: Uint8Array, base64: boolean): Buffer | string {
  if (base64) return `${channel}${Buffer.from(data).toString('base64')}`;
  const message = Buffer.allocUnsafe(data.length + 1);
  message[0] = channel;
  message.set(data, 1);
  return message;
}

function decodeMessage(raw: Buffer, base64: boolean) {
  if (!base64) return { channel: raw[0] ?? -1, data: raw.subarray(1) };
  // In base64 variants, the channel is a digit, followed by base64.
  return {
    channel: (raw[0] ?? 0) - 0x30,
    data: Buffer.from(raw.subarray(1).toString('latin1'), 'base64'),
  };
}

/** `{"Width":80,"Height":24}`; undefined for anything else. */
export function parseSize(text: string): readonly [number, number] | undefined {
  try {
    const size = JSON.parse(text) as { Width?: unknown; Height?: unknown };
    const { Width: columns, Height: rows } = size;
    if (!Number.isInteger(columns) || !Number.isInteger(rows)) return undefined;
    return [Number(columns), Number(rows)];
  } catch {
    return undefined;
  }
}
