/**
 * The Raft messages to one peer: a bounded queue, and one long-lived stream with batches of messages
 * as frames. Raft tolerates lost messages, so messages that cannot be sent now are dropped and
 * reported to the core as unreachable; it probes until the peer answers again. Raft tolerates
 * delays as well: messages without urgency linger until others are sent with them.
 */

import { entryBytes } from '../../raft/log-tail.ts';
import type { Message, NodeId } from '../../raft/types.ts';
import { backoffMs } from '../lib/backoff.ts';
import { BoundedQueue } from '../lib/bounded-queue.ts';
import type { Timer } from '../lib/clock.ts';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { afterThisEvent } from '../lib/event-loop/turn-end.ts';
import type { MeshStream } from '../mesh/types.ts';
import type { LineageReport } from './lineage/lineage.ts';
import { encodeLineage, encodeMessages, RAFT_PROTOCOL } from './message-codec.ts';
import type { TransportComponents, TransportEvents, TransportOptions } from './transport-types.ts';

type AppendResponse = Extract<Message, { type: 'append-response' }>;

/** Entries of this many bytes are worth a packet, even if nobody waits for them. */
const LINGERING_BYTES_MAX = 32 * 1024;

/** The outbound queue and stream of one peer. */
export class Channel {
  readonly #peer: NodeId;
  readonly #components: TransportComponents;
  readonly #events: TransportEvents;
  readonly #options: Required<TransportOptions>;
  readonly #queue: BoundedQueue<Message>;
  readonly #shutdown = new AbortController();
  #queuedBytes = 0;
  #stream: MeshStream | undefined;
  /** True while a flush is due, or waits for the stream to open or to drain. */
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
    if (!mayWait) this.#scheduleFlush();
    else if (this.#queue.length === 1)
      this.#linger = this.#sendAfter(this.#options.entriesLingerMs);
  }

  /** True if there is no stream, no attempt to open one, and no backoff. */
  get closed(): boolean {
    return !this.#sending && this.#pause === undefined && this.#stream === undefined;
  }

  open(): void {
    if (!this.#sending && this.#pause === undefined) this.#flush();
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
    if (this.#queue.length + this.#lingering.size > 0 && !this.#sending) this.#scheduleFlush();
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

  /** Messages that the core emits for one event share a frame. */
  #scheduleFlush(): void {
    this.#sending = true;
    afterThisEvent(this.#flush);
  }

  /** Opens the stream if there is none, and writes all that is queued or lingers. */
  readonly #flush = (): void => {
    const stream = this.#stream;
    this.#sending = false;
    if (this.#shutdown.signal.aborted) return;
    try {
      if (stream === undefined) this.#flushAfter(this.#connect());
      else if (!this.#write(stream)) this.#flushAfter(stream.drained());
    } catch (error) {
      this.#fail(error);
    }
  };

  #flushAfter(wait: Promise<void>): void {
    this.#sending = true;
    wait.then(this.#flush, (error: unknown) => {
      this.#sending = false;
      this.#fail(error);
    });
  }

  /** Returns false if the stream must drain before it takes more. */
  #write(stream: MeshStream): boolean {
    const lineage = this.#components.lineage?.();
    if (lineage !== undefined && lineage.epochs !== this.#told?.epochs) {
      this.#told = lineage.report();
      stream.write(encodeLineage(this.#told));
    }
    while (this.#queue.length + this.#lingering.size > 0) {
      const frame = encodeMessages(this.#takeBatch(), this.#components.anonymous?.());
      if (!stream.write(frame)) return false;
      this.#failures = 0;
    }
    return true;
  }

  async #connect(): Promise<void> {
    const { signal } = this.#shutdown;
    const stream = await this.#components.mesh.openStream(this.#peer, RAFT_PROTOCOL, {
      deadlineMs: this.#options.connectDeadlineMs,
      signal,
      reopens: true,
    });
    if (signal.aborted) stream.abort();
    if (stream.closed.aborted) throw new SkeinError('stream-closed', 'the new stream has ended');
    this.#stream = stream;
    this.#told = undefined;
    // Report a closed stream at once. An idle learner is sent almost nothing (raft/resting.ts), so
    // no failed send would reveal the loss, and the learner may have forgotten its leader.
    stream.closed.addEventListener('abort', () => {
      if (this.#stream === stream) this.#stream = undefined;
      if (!signal.aborted) this.#events.onUnreachable(this.#peer);
    });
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
