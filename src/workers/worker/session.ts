/** One session of a worker with its home: applies the batches to the copy, and sends reports. */

import { abortableWait, withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { decode, encode } from '../../lib/codec.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { MeshStream, PeerId } from '../../mesh/types.ts';
import type { Key, Operation } from '../../store/types.ts';
import { type Change, HELD_MAX, type ReplicaFrame, type WorkerFrame } from '../protocol.ts';
import type { FedCopy } from './copy.ts';

export type Verdict = Exclude<ReplicaFrame, { readonly kind: 'changes' }>;

const VERDICT_DEADLINE_MS = 10_000;
const HELD_PER_FRAME = 2000;

export class Session {
  readonly home: PeerId;
  readonly #stream: MeshStream;
  readonly #frames: AsyncIterator<Uint8Array>;
  /** The number of batches applied. */
  #batches = 0;
  /** Resolves with true when the next batch is applied, or with false if the session ends first. */
  #next = Promise.withResolvers<boolean>();

  constructor(stream: MeshStream) {
    this.home = stream.peer;
    this.#stream = stream;
    this.#frames = stream.frames[Symbol.asyncIterator]();
  }

  /** Sends the hello message, and resolves with the home's answer. */
  async open(hello: WorkerFrame, clock: Clock): Promise<Verdict> {
    await this.send(hello);
    const what = `the answer of ${this.home}`;
    const options = { deadlineMs: VERDICT_DEADLINE_MS, clock, what };
    const frame = await withDeadline(() => this.#read(), options);
    if (frame.kind === 'changes') throw new SkeinError('data-damaged', 'changes came too early');
    return frame;
  }

  /** Keeps `copy` up to date, and calls `onCurrent` after the first batch. Rejects at the end. */
  async follow(copy: FedCopy, onCurrent: () => void): Promise<never> {
    let unnamed = await this.#sendHeld(copy);
    let changes = new Map<Key, Change[1]>();
    for (;;) {
      const frame = await this.#read();
      if (frame.kind !== 'changes') throw new SkeinError('data-damaged', 'expected changes');
      for (const [key, value] of frame.changes) changes.set(key, value);
      if (!frame.last) continue;
      for (const key of unnamed) if (!changes.has(key)) changes.set(key, null);
      copy.mirror([...changes].map(operationOf));
      [unnamed, changes] = [[], new Map()];
      if (++this.#batches === 1) onCurrent();
      this.#next.resolve(true);
      this.#next = Promise.withResolvers();
    }
  }

  /** Resolves with true when the copy has this batch, with false if the session ends before. */
  async applied(batch: number, signal?: AbortSignal): Promise<boolean> {
    while (this.#batches < batch) {
      if (!(await abortableWait(this.#next.promise, signal))) return false;
    }
    return true;
  }

  send(frame: WorkerFrame): Promise<void> {
    return this.#stream.send(encode(frame));
  }

  /** Must be called in every case. */
  close(): void {
    this.#stream.abort();
    this.#next.resolve(false);
  }

  /**
   * Sends the keys and checksums of the copy, so that the home sends only differences. Returns the
   * keys that were left out because of HELD_MAX.
   */
  async #sendHeld(copy: FedCopy): Promise<readonly Key[]> {
    const objects = [...copy.view('/').values()];
    const named = Math.min(objects.length, HELD_MAX);
    for (let at = 0, last = false; !last; at += HELD_PER_FRAME) {
      last = at + HELD_PER_FRAME >= named;
      const part = objects.slice(at, Math.min(at + HELD_PER_FRAME, named));
      await this.send({ kind: 'held', held: part.map((one) => [one.key, one.checksum]), last });
    }
    return objects.slice(named).map(({ key }) => key);
  }

  async #read(): Promise<ReplicaFrame> {
    const { done, value } = await this.#frames.next();
    if (!done) return decode(value) as ReplicaFrame;
    throw new SkeinError('stream-closed', `${this.home} ended the session`, { retryable: true });
  }
}

/** The operation that applies `change` to a copy. */
export const operationOf = ([key, value]: Change): Operation =>
  value === null ? { op: 'delete', key } : { op: 'put', key, value, revisionOffset: -1 };
