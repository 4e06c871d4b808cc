/**
 * One-way messages to actors of other nodes, over one long-lived stream per peer and direction.
 * Delivery is at most once, and in order while the stream is open.
 */

import { decode, encode } from '../lib/codec.ts';
import type { Logger } from '../lib/logger.ts';
import type { Mesh, MeshStream } from '../mesh/types.ts';

/** The part of the mesh that actors use. */
export type RemotePort = Pick<Mesh, 'self' | 'handle' | 'openStream' | 'onPeer'>;

/** The part of the local system that the remote side uses. */
export type LocalSystem = {
  readonly log: Logger;
  deliver(path: string, message: unknown): unknown;
  deadLetter(path: string, message: unknown): void;
};

type Outgoing = { readonly path: string; readonly message: unknown; readonly frame: Uint8Array };

/** The stream to one peer, and the messages that it has not accepted yet. */
type Outbox = { readonly queue: Outgoing[]; bytes: number; stream: MeshStream | undefined };

const PROTOCOL = '/skein/actors/1';
/** A frame is `[TELL, path, message, NO_REPLY]` in msgpack; neighbouring releases depend on it. */
const TELL = 0;
const NO_REPLY = 0;
const OPEN_DEADLINE_MS = 5000;
/** Equal to the mesh's default limit for a frame. */
const FRAME_BYTES_MAX = 4 * 1024 * 1024;
const QUEUED_FRAMES_MAX = 4096;
const QUEUED_BYTES_MAX = 8 * 1024 * 1024;

export class Remote {
  readonly #port: RemotePort;
  readonly #local: LocalSystem;
  readonly #outboxes = new Map<string, Outbox>();
  readonly #unsubscribe: () => void;

  constructor(port: RemotePort, local: LocalSystem) {
    this.#port = port;
    this.#local = local;
    port.handle(PROTOCOL, (stream) => this.#receive(stream));
    this.#unsubscribe = port.onPeer(({ kind, peer }) => {
      if (kind === 'disconnected') this.#drop(peer);
    });
  }

  /** Queues a message; false if it cannot be encoded, is too large, or the queue is full. */
  tell(peer: string, path: string, message: unknown): boolean {
    let frame: Uint8Array;
    try {
      frame = encode([TELL, path, message, NO_REPLY]);
    } catch (error) {
      this.#local.log.error({ peer, error }, 'a message cannot be encoded');
      return false;
    }
    const outbox = this.#outboxes.get(peer) ?? { queue: [], bytes: 0, stream: undefined };
    const roomBytes = Math.min(FRAME_BYTES_MAX, QUEUED_BYTES_MAX - outbox.bytes);
    if (frame.byteLength > roomBytes || outbox.queue.length >= QUEUED_FRAMES_MAX) return false;
    this.#outboxes.set(peer, outbox);
    outbox.bytes += frame.byteLength;
    outbox.queue.push({ path, message, frame });
    if (outbox.queue.length === 1) void this.#drain(peer, outbox);
    return true;
  }

  stop(): void {
    this.#unsubscribe();
    for (const peer of this.#outboxes.keys()) this.#drop(peer);
  }

  /** Runs as long as the queue is not empty: a message leaves it when the stream has accepted it. */
  async #drain(peer: string, outbox: Outbox): Promise<void> {
    const isDropped = () => this.#outboxes.get(peer) !== outbox;
    try {
      for (let next = outbox.queue[0]; next !== undefined; next = outbox.queue[0]) {
        if (outbox.stream === undefined || outbox.stream.closed.aborted) {
          const options = { deadlineMs: OPEN_DEADLINE_MS };
          outbox.stream = await this.#port.openStream(peer, PROTOCOL, options);
          if (isDropped()) return outbox.stream.abort();
        }
        await outbox.stream.send(next.frame);
        outbox.queue.shift();
        outbox.bytes -= next.frame.byteLength;
      }
    } catch {
      if (!isDropped()) this.#drop(peer);
    }
  }

  /** Closes the stream to `peer`; queued messages become dead letters. */
  #drop(peer: string): void {
    const outbox = this.#outboxes.get(peer);
    if (outbox === undefined) return;
    this.#outboxes.delete(peer);
    outbox.stream?.abort();
    for (const { path, message } of outbox.queue.splice(0)) this.#local.deadLetter(path, message);
  }

  async #receive(stream: MeshStream): Promise<void> {
    try {
      for await (const frame of stream.frames) {
        const [kind, path, message] = decode(frame) as unknown[];
        if (kind !== TELL) throw new Error(`unknown kind of frame ${String(kind)}`);
        this.#local.deliver(String(path), message);
      }
    } catch (error) {
      this.#local.log.debug({ peer: stream.peer, error }, 'an actor stream broke');
      stream.abort(error instanceof Error ? error : undefined);
    }
  }
}
