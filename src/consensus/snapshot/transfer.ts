/**
 * Snapshot transfers between members: their number at a time, and the log entries that must be kept
 * for them.
 */

import type { Message, NodeId, ProgressStatus, SnapshotMeta, Term } from '../../../raft/types.ts';
import { messageOf } from '../../lib/errors.ts';
import { SnapshotReceiver, type SnapshotVerdict } from './receiver.ts';
import { SnapshotSender } from './sender.ts';
import { TransferProgress } from './transfer-progress.ts';
import { SNAPSHOT_PROTOCOL, type SnapshotTransferComponents } from './wire.ts';

export type SnapshotTransferOptions = {
  /** Most snapshots sent at once; the disk and the links are shared with the log. Default 2. */
  readonly sendsMax?: number;
  /** A stream without progress for this long has failed. Default 30 s. */
  readonly stallMs?: number;
  /** Most streams for one transfer: each resumes where the last one was interrupted. Default 6. */
  readonly attemptsMax?: number;
  /**
   * How long the log entries after a member's snapshot are kept for it, while it answers. Default 5
   * minutes.
   */
  readonly catchUpMs?: number;
};

export type SnapshotTransferEvents = {
  /** The transfer to `node` ended. */
  onSent(node: NodeId, ok: boolean): void;
  /** The snapshot is durable, or already applied: step `message`. */
  onReceived(message: Message): void;
  /** Decides on a snapshot at `meta`: receive it, report it as known, or refuse it for now. */
  verdict(meta: SnapshotMeta, peer: NodeId): SnapshotVerdict;
  /** Returns the leader's progress of `node`; undefined when this member does not lead. */
  progressOf(node: NodeId): ProgressStatus | undefined;
  /** Returns the last index of our log. */
  lastIndex(): number;
  /** False if the entries after `index` are too many to keep for `node`. Default: always true. */
  mayRetain?(node: NodeId, index: number): boolean;
};

type SnapshotMessage = Extract<Message, { readonly type: 'snapshot' }>;
/** A member that lacks no more entries than this has caught up: they are in flight. */
const CAUGHT_UP_ENTRIES = 64;
/** No entries are kept for a member that has not answered for so long. */
const SILENT_MS_MAX = 5_000;

type CatchUp = {
  /** Entries are kept no longer than this. */
  readonly untilMs: number;
  /** Since when the member has been found inactive, and at this index. */
  silent: { readonly sinceMs: number; readonly match: number } | undefined;
};

/** Sends and receives the snapshots of one member. */
export class SnapshotTransfer {
  readonly #components: SnapshotTransferComponents;
  readonly #events: SnapshotTransferEvents;
  readonly #sendsMax: number;
  readonly #catchUpMs: number;
  readonly #sender: SnapshotSender;
  readonly #sending = new Map<NodeId, SnapshotMeta | undefined>();
  /** Members that received a snapshot but not the log after it. */
  readonly #catchingUp = new Map<NodeId, CatchUp>();
  readonly #shutdown = new AbortController();

  constructor(
    components: SnapshotTransferComponents,
    events: SnapshotTransferEvents,
    options: SnapshotTransferOptions = {},
  ) {
    const { clock, logger, metrics, mesh } = components;
    const { sendsMax = 2, stallMs = 30_000, attemptsMax = 6, catchUpMs = 300_000 } = options;
    this.#components = components;
    this.#events = events;
    this.#sendsMax = sendsMax;
    this.#catchUpMs = catchUpMs;
    const progress = new TransferProgress(clock, logger, metrics);
    const bounds = { stallMs, clock, signal: this.#shutdown.signal };
    const isActive = (node: NodeId) => events.progressOf(node)?.recentlyActive === true;
    this.#sender = new SnapshotSender(components, { ...bounds, attemptsMax, isActive }, progress);
    const receiver = new SnapshotReceiver(components, events, bounds, progress);
    mesh.handle(SNAPSHOT_PROTOCOL, (stream) => void receiver.receive(stream));
  }

  /**
   * The oldest index after which entries are still needed: by members that are being sent a
   * snapshot, and by those that received one and have not caught up. Without the latter, a log that
   * grew during a slow transfer would be compacted as soon as it ends, and the member would need
   * another snapshot, and another.
   */
  get oldestNeeded(): number {
    let oldest = Number.POSITIVE_INFINITY;
    const need = (node: NodeId, index: number): void => {
      if (this.#events.mayRetain?.(node, index) !== false) oldest = Math.min(oldest, index);
    };
    for (const [node, meta] of this.#sending) need(node, meta?.index ?? 0);
    const caughtUp = this.#events.lastIndex() - CAUGHT_UP_ENTRIES;
    const nowMs = this.#components.clock.monotonicMs();
    for (const [node, catchUp] of this.#catchingUp) {
      const progress = this.#events.progressOf(node);
      if (progress && progress.match < caughtUp && isAwaited(catchUp, progress, nowMs)) {
        need(node, progress.match);
      } else this.#catchingUp.delete(node);
    }
    return oldest;
  }

  /** Sends the newest snapshot to the receiver of `message`. */
  send(message: SnapshotMessage | Pick<SnapshotMessage, 'to' | 'term'>): void {
    const node = message.to;
    if (this.#sending.has(node)) return;
    if (this.#sending.size >= this.#sendsMax) {
      // Reported in a later turn: the core is still handing out its messages.
      queueMicrotask(() => this.#events.onSent(node, false));
      return;
    }
    this.#sending.set(node, undefined);
    void this.#send(node, message.term);
  }

  isSending(node: NodeId): boolean {
    return this.#sending.has(node);
  }

  stop(): void {
    this.#shutdown.abort();
  }

  async #send(node: NodeId, term: Term): Promise<void> {
    const { logger, clock } = this.#components;
    const startMs = clock.monotonicMs();
    let ok = false;
    try {
      const meta = await this.#sender.send(node, term, (chosen) => this.#sending.set(node, chosen));
      ok = true;
      const ms = Math.round(clock.monotonicMs() - startMs);
      logger.info({ peer: node, index: meta.index, ms }, 'a snapshot was sent');
      const untilMs = clock.monotonicMs() + this.#catchUpMs;
      this.#catchingUp.set(node, { untilMs, silent: undefined });
    } catch (error) {
      logger.warn({ peer: node, reason: messageOf(error) }, 'sending a snapshot failed');
    } finally {
      this.#sending.delete(node);
    }
    if (!this.#shutdown.signal.aborted) this.#events.onSent(node, ok);
  }
}

/**
 * Notes whether the member is silent, and returns whether entries are still kept for it. A single
 * check cannot show silence, because each quorum check clears `recentlyActive` for a round trip,
 * which may be long.
 */
function isAwaited(catchUp: CatchUp, progress: ProgressStatus, nowMs: number): boolean {
  const { recentlyActive, match } = progress;
  if (recentlyActive) catchUp.silent = undefined;
  else if (catchUp.silent?.match !== match) catchUp.silent = { sinceMs: nowMs, match };
  const silentMs = nowMs - (catchUp.silent?.sinceMs ?? nowMs);
  return nowMs <= catchUp.untilMs && silentMs < SILENT_MS_MAX;
}
