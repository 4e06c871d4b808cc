/**
 * The interface to durable storage: one member's log, hard state and snapshots. Two implementations
 * pass one conformance suite: files (file-storage.ts) and memory with injectable faults
 * (test/consensus/memory-storage.ts).
 */

import type {
  Entry,
  HardState,
  LogIndex,
  RetainedEntries,
  SnapshotMeta,
} from '../../raft/types.ts';

/** The state found by `open`. */
export type StoredState = {
  /** Undefined for an empty directory. */
  readonly hardState: HardState | undefined;
  /** The newest usable snapshot. */
  readonly snapshot: SnapshotMeta | undefined;
  /** Entries after the snapshot, without gaps. */
  readonly entries: readonly Entry[];
  /** The retained log entries up to the snapshot; omitted if there are none. */
  readonly retained?: RetainedEntries;
};

/** Data that becomes durable in one step. */
export type LogBatch = {
  /** The first one's index says where the old tail is truncated. */
  readonly entries: readonly Entry[];
  readonly hardState?: HardState | undefined;
  /**
   * A snapshot from the leader replaced the log: every older entry is void. Written before
   * `entries`.
   */
  readonly reset?: SnapshotMeta | undefined;
};

export interface SnapshotWriter {
  /** Writes bytes; resolves when it can take more. */
  write(chunk: Uint8Array): Promise<void>;
  /** Makes the snapshot durable and visible, atomically. */
  commit(): Promise<void>;
  /** Deletes the written bytes. Harmless after commit. */
  abort(): Promise<void>;
}

export interface SnapshotReader {
  readonly meta: SnapshotMeta;
  /** Payload bytes. */
  readonly size: number;
  /** crc32c of the payload. Without it a transfer cannot be resumed. */
  readonly checksum?: number;
  /**
   * Reads the payload; rejects with data-damaged if the checksum does not match. `from`: begin at
   * this offset, unverified: the receiver, which has the bytes before it, verifies the whole.
   * Default 0.
   */
  chunks(from?: number): AsyncIterable<Uint8Array>;
  /** Ends this read, so that the snapshot may be deleted. */
  release(): Promise<void>;
}

/**
 * Identifies the exact bytes: a snapshot at the same position can be encoded in more than one way.
 */
export type SnapshotIdentity = {
  readonly meta: SnapshotMeta;
  readonly size: number;
  /** crc32c of the payload. */
  readonly checksum: number;
};

/** Receives a snapshot from another member; one at a time. */
export interface IncomingWriter {
  write(chunk: Uint8Array): Promise<void>;
  /**
   * Makes it the newest snapshot. Rejects, and deletes the bytes, if they do not match the
   * identity.
   */
  commit(): Promise<void>;
  /** Keeps the received bytes for the next attempt. Harmless after a commit that failed. */
  suspend(): Promise<void>;
}

/** Resumable snapshots from other members. */
export interface IncomingSnapshots {
  /**
   * Returns how many of this snapshot's bytes are durable and intact here. Deletes the remains of
   * any other snapshot.
   */
  have(identity: SnapshotIdentity): Promise<number>;
  /** Starts, or resumes after the first `from` bytes, the result of `have`. */
  receive(identity: SnapshotIdentity, from: number): Promise<IncomingWriter>;
}

/** The oldest data on disk, needed or not. */
export type OldestStored = {
  /** Smallest index of any entry in any file, void ones included; undefined without entries. */
  readonly entry: LogIndex | undefined;
  /** Index of the oldest snapshot. */
  readonly snapshot: LogIndex | undefined;
};

/**
 * Returns a description of what the disk still holds of the log up to `index`, or of a snapshot
 * before `index`. Undefined if it holds neither.
 */
export function storedUpTo({ entry, snapshot }: OldestStored, index: number): string | undefined {
  if (entry !== undefined && entry <= index) {
    return `log entries from position ${entry} on, and ${index} is the last to go`;
  }
  if (snapshot === undefined || snapshot >= index) return undefined;
  return `a snapshot of position ${snapshot}, before ${index}`;
}

/**
 * One member's durable state. After a failed write every call rejects with disk-failed: there are
 * no retries.
 */
export interface Storage {
  /** Must be called once, first. Rejects with data-damaged if the stored state is corrupt. */
  open(): Promise<StoredState>;
  /** Resolves when the batch, and every one before it, is durable. Batches become durable in call order. */
  append(batch: LogBatch): Promise<void>;
  /** Entries up to `upTo` are not needed any more; may keep some. */
  compact(upTo: LogIndex): Promise<void>;
  /**
   * Resolves when no entry up to `upTo` shares a file with later appends, so that `compact` can
   * delete them all.
   */
  roll(upTo: LogIndex): Promise<void>;
  oldest(): Promise<OldestStored>;
  /**
   * Starts writing a snapshot; older ones are deleted when it is committed, unless they are being
   * read.
   */
  writeSnapshot(meta: SnapshotMeta): Promise<SnapshotWriter>;
  /** Receives snapshots of other members. Without it transfers cannot be resumed. */
  readonly incoming?: IncomingSnapshots;
  /** The payload bytes of the newest committed snapshot; 0 without one. */
  snapshotBytes(): number;
  /** Opens the newest committed snapshot. */
  readSnapshot(): Promise<SnapshotReader | undefined>;
  /** Waits for pending appends, then closes the files. */
  close(): Promise<void>;
}
