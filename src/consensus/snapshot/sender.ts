/**
 * Sends snapshots: a separate stream per transfer, so that Raft messages overtake it. After an
 * interruption another stream resumes at the receiver's offset, a few times, as long as the
 * receiver answers.
 */

import type { NodeId, SnapshotMeta, Term } from '../../../raft/types.ts';
import { sleep, withDeadline } from '../../lib/async.ts';
import { backoffMs } from '../../lib/backoff.ts';
import { crc32c } from '../../lib/crc32c.ts';
import { hasCode, messageOf, SkeinError } from '../../lib/errors.ts';
import type { MeshStream } from '../../mesh/types.ts';
import type { SnapshotReader } from '../storage.ts';
import type { TransferProgress } from './transfer-progress.ts';
import {
  type BoundedOptions,
  decodeAnswer,
  encodeChunk,
  encodeEnd,
  encodeHeader,
  SNAPSHOT_PROTOCOL,
  type SnapshotAnswer,
  type SnapshotTransferComponents,
  withStallTimeout,
} from './wire.ts';

export type SenderOptions = BoundedOptions & {
  /** Most streams for one transfer. */
  readonly attemptsMax: number;
  /** True while the receiver answers this leader: inactive members are sent no snapshots. */
  readonly isActive: (node: NodeId) => boolean;
};

type Offer = { readonly term: Term; readonly encrypted: boolean };

type Pouring = {
  readonly from: number;
  /** The receiver's response, which may come before the end. */
  readonly early: Promise<Uint8Array>;
  readonly send: (frame: Uint8Array) => Promise<void>;
  readonly stream: MeshStream;
};

const RETRY = { initialMs: 100, maxMs: 2_000 };
/** From this size on the receiver is asked first how much of the snapshot it has. */
const ASK_BYTES_MIN = 1024 * 1024;
/** A member that has not answered by then is of the first release, which cannot resume. */
const ASK_MS = 3_000;

export class SnapshotSender {
  readonly #components: SnapshotTransferComponents;
  readonly #options: SenderOptions;
  readonly #progress: TransferProgress;

  constructor(
    components: SnapshotTransferComponents,
    options: SenderOptions,
    progress: TransferProgress,
  ) {
    this.#components = components;
    this.#options = options;
    this.#progress = progress;
  }

  /**
   * Sends the newest snapshot to `node`; `onChosen` receives its meta. Resolves with it when it has
   * arrived, rejects otherwise.
   */
  async send(
    node: NodeId,
    term: Term,
    onChosen: (meta: SnapshotMeta) => void,
  ): Promise<SnapshotMeta> {
    const snapshot = await this.#components.storage.readSnapshot();
    if (snapshot === undefined) throw new SkeinError('data-damaged', 'there is no snapshot');
    onChosen(snapshot.meta);
    try {
      const encrypted = await this.#components.protection?.protect(node, snapshot);
      await this.#untilThere(
        node,
        { term, encrypted: encrypted !== undefined },
        encrypted ?? snapshot,
      );
      return snapshot.meta;
    } finally {
      await snapshot.release();
    }
  }

  async #untilThere(node: NodeId, offer: Offer, snapshot: SnapshotReader): Promise<void> {
    const { logger, clock, random } = this.#components;
    const { attemptsMax, isActive, signal } = this.#options;
    let asks = snapshot.checksum !== undefined && snapshot.size >= ASK_BYTES_MIN;
    let from = asks ? undefined : 0;
    for (let failures = 0; ; ) {
      let answer: SnapshotAnswer | 'silence';
      try {
        answer = await this.#stream(node, { ...offer, from }, snapshot);
      } catch (error) {
        if (++failures >= attemptsMax || signal.aborted) throw error;
        const waitMs = backoffMs(failures - 1, RETRY, random);
        const reason = messageOf(error);
        logger.info({ peer: node, failures, reason }, 'a snapshot transfer was interrupted');
        await sleep(waitMs, clock, signal);
        if (!isActive(node)) throw error;
        from = asks ? undefined : 0;
        continue;
      }
      if (answer === 'silence') {
        asks = false;
        from = 0;
      } else if (answer.kind === 'done') return;
      else if (answer.kind === 'refused') {
        throw new SkeinError('stream-closed', `refused: ${answer.reason}`);
      } else {
        // If we did not ask for the offset, `resume` counts as a failure: the receiver lost its
        // partial file, or unexpectedly had one.
        if (from !== undefined && ++failures >= attemptsMax) {
          throw new SkeinError('stream-closed', 'too many attempts');
        }
        from = Math.min(answer.offset, snapshot.size);
        if (from > 0)
          logger.info({ peer: node, from, size: snapshot.size }, 'resuming a snapshot transfer');
      }
    }
  }

  async #stream(
    node: NodeId,
    { from, ...offer }: Offer & { readonly from: number | undefined },
    snapshot: SnapshotReader,
  ): Promise<SnapshotAnswer | 'silence'> {
    const { stallMs, signal } = this.#options;
    const { meta, size, checksum } = snapshot;
    const options = { deadlineMs: stallMs, signal };
    const stream = await this.#components.mesh.openStream(node, SNAPSHOT_PROTOCOL, options);
    try {
      const wire = withStallTimeout(stream, this.#options);
      // A receiver that has the snapshot, or a part of it, or cannot take it, responds before the
      // last byte.
      const early = wire.arrival();
      early.catch(() => {});
      await wire.send(encodeHeader({ ...offer, meta, size, checksum, from }));
      if (from === undefined) return await this.#answerTo(early);
      await this.#sendChunks(node, { from, early, send: wire.send, stream }, snapshot);
      return decodeAnswer(await wire.next(early));
    } finally {
      stream.abort();
    }
  }

  /** Waits for the response to the question how much has arrived. */
  async #answerTo(early: Promise<Uint8Array>): Promise<SnapshotAnswer | 'silence'> {
    const { clock, signal } = this.#options;
    const options = { deadlineMs: ASK_MS, clock, signal, what: 'an answer' };
    const frame = await withDeadline(() => early, options).catch((error: unknown) => {
      if (hasCode(error, 'deadline-exceeded')) return undefined;
      throw error;
    });
    return frame === undefined ? 'silence' : decodeAnswer(frame);
  }

  /** Sends the bytes from `from` on, until all are sent or the receiver has responded. */
  async #sendChunks(
    node: NodeId,
    { from, early, send, stream }: Pouring,
    snapshot: SnapshotReader,
  ): Promise<void> {
    const progress = this.#progress.begin('sending', node, snapshot.size, from);
    const isAnswered = early.then(() => true);
    isAnswered.catch(() => {});
    try {
      let sum = 0;
      for await (const chunk of snapshot.chunks(from)) {
        sum = crc32c(chunk, sum);
        const sending = send(encodeChunk(chunk)).then(() => false);
        if (await Promise.race([isAnswered, sending])) return;
        progress.moved(chunk.length);
      }
      await send(encodeEnd(sum));
      await stream.closeWrite();
    } finally {
      progress.end();
    }
  }
}
