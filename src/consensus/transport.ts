/**
 * Sends Raft messages over the mesh: one long-lived stream per peer, batches of messages as frames,
 * bounded queues. Raft tolerates lost messages, so messages that cannot be sent now are dropped and
 * reported to the core as unreachable; it probes until the peer answers again. Raft tolerates
 * delays as well: messages without urgency linger until others are sent with them.
 */

import { entryBytes } from '../../raft/log-tail.ts';
import type { Message, NodeId } from '../../raft/types.ts';
import { backoffMs } from '../lib/backoff.ts';
import { BoundedQueue } from '../lib/bounded-queue.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Mesh, MeshStream } from '../mesh/types.ts';
import type { ForkGuard } from './lineage/fork-guard.ts';
import type { LineageReport } from './lineage/lineage.ts';
import { decodeLineage, decodeMessages, encodeLineage, encodeMessages } from './message-codec.ts';

/** The stream protocol of Raft messages. */
export const RAFT_PROTOCOL = '/skein/raft/1';

export type TransportComponents = {
  readonly mesh: Mesh;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** True if frames may omit the ids; see `encodeMessages`. Default: never. */
  readonly anonymous?: () => boolean;
  /** False if nobody waits for the entries to `peer`; see awaited-peers.ts. Default: true. */
  readonly isAwaited?: (peer: NodeId) => boolean;
  /** Returns the lineage to send ahead of messages; undefined sends none. Default: none. */
  readonly lineage?: () => Pick<ForkGuard, 'epochs' | 'report'> | undefined;
};

export type TransportOptions = {
  /** Most messages queued for one peer. Default 4096. */
  readonly queueMessagesMax?: number;
  /** Most entry bytes queued for one peer. Default 16 MiB. */
  readonly queueBytesMax?: number;
  /** Most entry bytes in one frame; a larger message is sent alone. Default 512 KiB. */
  readonly frameBytesMax?: number;
  /** Deadline for opening a stream. Default 2 s. */
  readonly connectDeadlineMs?: number;
  /** Maximum backoff between attempts to connect. Default 1 s. */
  readonly reconnectMaxMs?: number;
  /** How long a commit index alone waits for other messages. Default 5 ms. */
  readonly lingerMs?: number;
  /**
   * How long entries that nobody waits for may wait for other messages. They only wait if earlier
   * entries were queued within this time. Default 12 ms.
   */
  readonly entriesLingerMs?: number;
};

/** Events for the driver. */
export type TransportEvents = {
  /** A validated message from a peer. */
  onMessage(message: Message): void;
  /** The lineage of a peer, before the messages that it sent after it. */
  onLineage?(peer: NodeId, report: LineageReport): void;
  /** Messages to `peer` were dropped, or its stream has ended. */
  onUnreachable(peer: NodeId): void;
};

type AppendResponse = Extract<Message, { type: 'append-response' }>;

/** Entries of this many bytes are worth a packet, even if nobody waits for them. */
const LINGERING_BYTES_MAX = 32 * 1024;

/** Sends to and receives from all peers. */
export class Transport {
  readonly #components: TransportComponents;
  readonly #options: Required<TransportOptions>;
  readonly #events: TransportEvents;
  readonly #channels = new Map<NodeId, Channel>();
  readonly #inbound = new Set<MeshStream>();
  #stopped = false;

  constructor(
    components: TransportComponents,
    events: TransportEvents,
    options: TransportOptions = {},
  ) {
    this.#components = components;
    this.#events = events;
    this.#options = {
      queueMessagesMax: 4096,
      queueBytesMax: 16 * 1024 * 1024,
      frameBytesMax: 512 * 1024,
      connectDeadlineMs: 2_000,
      reconnectMaxMs: 1_000,
      lingerMs: 5,
      entriesLingerMs: 12,
      ...options,
    };
    components.mesh.handle(RAFT_PROTOCOL, (stream) => void this.#receive(stream));
  }

  /** Queues a message; never waits. */
  send(message: Message): void {
    if (!this.#stopped) this.#channelTo(message.to).send(message);
  }

  /** Opens the stream to a connected `peer` in advance, which saves its first message a round trip. */
  prepare(peer: NodeId): void {
    if (this.#stopped) return;
    const channel = this.#channelTo(peer);
    if (!channel.closed) return;
    const peers = this.#components.mesh.peers();
    if (peers.some((one) => one.peer === peer && one.connected)) channel.open();
  }

  /**
   * Sends our lineage even if no message is due for `peer`, unless the peer has the current one.
   */
  tellLineage(peer: NodeId): void {
    if (!this.#stopped) this.#channelTo(peer).retell();
  }

  /** `peer` waits for our state: sends lingering messages now. */
  hurry(peer: NodeId): void {
    this.#channels.get(peer)?.hurry();
  }

  /** The mesh has a connection to `peer` again: ends the backoff. */
  connected(peer: NodeId): void {
    this.#channels.get(peer)?.retryNow();
  }

  /** Closes the channels of former members. */
  keepOnly(members: ReadonlySet<NodeId>): void {
    for (const [peer, channel] of this.#channels) {
      if (members.has(peer)) continue;
      channel.stop();
      this.#channels.delete(peer);
    }
  }

  stop(): void {
    this.#stopped = true;
    for (const channel of this.#channels.values()) channel.stop();
    for (const stream of this.#inbound) stream.abort();
  }

  #channelTo(peer: NodeId): Channel {
    let channel = this.#channels.get(peer);
    if (channel === undefined) {
      channel = new Channel(peer, this.#components, this.#events, this.#options);
      this.#channels.set(peer, channel);
    }
    return channel;
  }

  async #receive(stream: MeshStream): Promise<void> {
    if (this.#stopped) return stream.abort();
    this.#inbound.add(stream);
    try {
      await stream.receive((frame) => this.#take(stream, frame));
    } catch (error) {
      const facts = { peer: stream.peer, reason: messageOf(error) };
      this.#components.logger.debug(facts, 'a raft stream ended');
    } finally {
      this.#inbound.delete(stream);
    }
  }

  #take(stream: MeshStream, frame: Uint8Array): void {
    const { mesh, logger } = this.#components;
    const { peer } = stream;
    const report = decodeLineage(frame);
    if (report !== undefined) {
      this.#events.onLineage?.(peer, report);
      return;
    }
    const messages = decodeMessages(frame, peer, mesh.self);
    if (typeof messages === 'string') {
      logger.warn({ peer, reason: messages }, 'refused a malformed raft frame');
      stream.abort();
      return;
    }
    for (const message of messages) {
      // Snapshots have their own protocol, which transfers their bytes first: a message without
      // them would end the process.
      if (message.type === 'snapshot') {
        logger.warn({ peer }, 'refused a snapshot message without its bytes');
      } else if (!this.#stopped) this.#events.onMessage(message);
    }
  }
}

/** The outbound queue and stream of one peer. */
class Channel {
  readonly #peer: NodeId;
  readonly #components: TransportComponents;
  readonly #events: TransportEvents;
  readonly #options: Required<TransportOptions>;
  readonly #queue: BoundedQueue<Message>;
  readonly #shutdown = new AbortController();
  #queuedBytes = 0;
  #stream: MeshStream | undefined;
  #sending = false;
  #failures = 0;
  #pause: Timer | undefined;
  /** Lingering messages, the newest of each type. */
  readonly #lingering = new Map<Message['type'], Message>();
  #linger: Timer | undefined;
  /** When the last entries were queued. */
  #entriesMs = Number.NEGATIVE_INFINITY;
  /** The newest acknowledgement sent on this stream. */
  #acknowledged: AppendResponse | undefined;
  /** The lineage last sent on this stream. */
  #told: LineageReport | undefined;

  constructor(
    peer: NodeId,
    components: TransportComponents,
    events: TransportEvents,
    options: Required<TransportOptions>,
  ) {
    this.#peer = peer;
    this.#components = components;
    this.#events = events;
    this.#options = options;
    this.#queue = new BoundedQueue(options.queueMessagesMax);
  }

  send(message: Message): void {
    const bytes = messageBytes(message);
    const full =
      this.#queue.full ||
      (this.#queue.length > 0 && this.#queuedBytes + bytes > this.#options.queueBytesMax);
    if (full || this.#pause !== undefined) {
      this.#events.onUnreachable(this.#peer);
      return;
    }
    if (this.#mayLinger(message)) {
      this.#lingering.set(message.type, message);
      // A repeated acknowledgement leaves with the answer to the next heartbeat at the latest.
      if (message.type === 'append') this.#linger ??= this.#sendAfter(this.#options.lingerMs);
      return;
    }
    // A newer message of the same type replaces the lingering one.
    if (message.type !== 'append-response' || !message.reject) this.#lingering.delete(message.type);
    if (message.type === 'append-response' && !message.reject) this.#acknowledged = message;
    this.#queue.push(message);
    this.#queuedBytes += bytes;
    const mayWait = message.type === 'append' && this.#noteEntries();
    if (this.#sending) return;
    if (!mayWait) void this.#drain();
    else if (this.#queue.length === 1)
      this.#linger = this.#sendAfter(this.#options.entriesLingerMs);
  }

  /** True if there is no stream, no attempt to open one, and no backoff. */
  get closed(): boolean {
    return !this.#sending && this.#pause === undefined && this.#stream?.closed.aborted !== false;
  }

  open(): void {
    if (!this.#sending && this.#pause === undefined) void this.#drain(true);
  }

  /**
   * Sends the lineage again if our committed log has grown. The log may have passed the point of
   * the fork without a new epoch, and the report last sent would not show that fork.
   */
  retell(): void {
    if (this.#told?.through !== this.#components.lineage?.()?.report().through)
      this.#told = undefined;
    this.open();
  }

  hurry(): void {
    this.#linger?.cancel();
    this.#linger = undefined;
    if (this.#queue.length + this.#lingering.size > 0 && !this.#sending) void this.#drain();
  }

  retryNow(): void {
    this.#pause?.cancel();
    this.#pause = undefined;
    this.#failures = 0;
  }

  stop(): void {
    this.#shutdown.abort();
    this.#pause?.cancel();
    this.#linger?.cancel();
    this.#lingering.clear();
    this.#queue.drain();
    this.#stream?.abort();
  }

  /**
   * True for a commit index that no reader waits for, or a repeated acknowledgement: not worth a
   * packet of their own. In a busy group the next message takes them along a moment later, or
   * replaces them.
   */
  #mayLinger(message: Message): boolean {
    if (message.type === 'append') return message.entries.length === 0;
    if (message.type !== 'append-response' || message.reject) return false;
    const { term = 0, index = 0 } = this.#acknowledged ?? {};
    return message.term === term && message.index <= index;
  }

  /** Returns true if the entries may linger: nobody waits for them, and more are likely to come. */
  #noteEntries(): boolean {
    const { clock, isAwaited } = this.#components;
    const formerMs = this.#entriesMs;
    this.#entriesMs = clock.monotonicMs();
    if (isAwaited?.(this.#peer) !== false || this.#queuedBytes >= LINGERING_BYTES_MAX) return false;
    return this.#entriesMs - formerMs < this.#options.entriesLingerMs;
  }

  #sendAfter(delayMs: number): Timer {
    this.#linger?.cancel();
    return this.#components.clock.after(delayMs, () => this.hurry());
  }

  async #drain(connectFirst = false): Promise<void> {
    this.#sending = true;
    try {
      if (connectFirst) await this.#maybeTellLineage(this.#openStream ?? (await this.#connect()));
      // Messages that the core emits in this turn of the event loop share a frame.
      await Promise.resolve();
      while (this.#queue.length + this.#lingering.size > 0 && !this.#shutdown.signal.aborted) {
        const stream = this.#openStream ?? (await this.#connect());
        const batch = this.#takeBatch();
        if (batch.length === 0) break;
        const frame = encodeMessages(batch, this.#components.anonymous?.());
        // Send the lineage and the messages together. The lineage changes with each election, and
        // the first writes after an election must not wait for it.
        const telling = this.#maybeTellLineage(stream);
        await (telling ? Promise.all([telling, stream.send(frame)]) : stream.send(frame));
        this.#failures = 0;
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      this.#sending = false;
    }
  }

  get #openStream(): MeshStream | undefined {
    return this.#stream?.closed.aborted === false ? this.#stream : undefined;
  }

  #maybeTellLineage(stream: MeshStream): Promise<void> | undefined {
    const lineage = this.#components.lineage?.();
    if (lineage === undefined || lineage.epochs === this.#told?.epochs) return undefined;
    this.#told = lineage.report();
    return stream.send(encodeLineage(this.#told));
  }

  async #connect(): Promise<MeshStream> {
    this.#told = undefined;
    this.#stream = await this.#components.mesh.openStream(this.#peer, RAFT_PROTOCOL, {
      deadlineMs: this.#options.connectDeadlineMs,
      signal: this.#shutdown.signal,
      reopens: true,
    });
    if (this.#shutdown.signal.aborted) this.#stream.abort();
    // Report a closed stream at once. An idle learner is sent almost nothing (raft/resting.ts), so
    // no failed send would reveal the loss, and the learner may have forgotten its leader.
    this.#stream.closed.addEventListener('abort', () => {
      if (!this.#shutdown.signal.aborted) this.#events.onUnreachable(this.#peer);
    });
    return this.#stream;
  }

  #takeBatch(): Message[] {
    const batch: Message[] = [];
    this.#linger?.cancel();
    this.#linger = undefined;
    let bytes = 0;
    while (bytes < this.#options.frameBytesMax) {
      const message = this.#queue.shift();
      if (message === undefined) break;
      batch.push(message);
      bytes += messageBytes(message);
    }
    this.#queuedBytes -= bytes;
    for (const [type, message] of this.#lingering) {
      // A lingering commit index (an append without entries) must come after the queued entries, or
      // the peer would reject it. It must come before a TimeoutNow, because the receiver may learn
      // from the commit index that it is a voter.
      if (type === 'append' && this.#queue.length > 0) continue;
      const at = type === 'append' ? batch.findLastIndex((one) => one.type === type) + 1 : 0;
      batch.splice(at, 0, message);
      this.#lingering.delete(type);
    }
    return batch;
  }

  /** Drops the queue: its messages would be outdated when the peer is back. */
  #fail(error: unknown): void {
    if (this.#shutdown.signal.aborted) return;
    const { clock, random, logger } = this.#components;
    this.#stream?.abort();
    this.#stream = undefined;
    this.#queue.drain();
    this.#queuedBytes = 0;
    this.#lingering.clear();
    this.#acknowledged = undefined;
    const backoff = { initialMs: 20, maxMs: this.#options.reconnectMaxMs };
    const waitMs = backoffMs(this.#failures++, backoff, random);
    logger.debug({ peer: this.#peer, reason: messageOf(error), waitMs }, 'a peer is unreachable');
    this.#pause = clock.after(waitMs, () => {
      this.#pause = undefined;
    });
    this.#events.onUnreachable(this.#peer);
  }
}

/** Bytes a message counts for in a queue; only entries matter. */
function messageBytes(message: Message): number {
  if (message.type !== 'append') return 64;
  return message.entries.reduce((sum, entry) => sum + entryBytes(entry), 64);
}
