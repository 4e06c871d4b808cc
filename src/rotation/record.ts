/** The rotation record: the phase of the newest generation of keys. It contains no secret. */

import type { Stage } from '../encryption/key-set.ts';
import type { Keyring } from '../encryption/keyring.ts';
import { internalKey } from '../store/keys.ts';
import type { Operation, StoreReader } from '../store/types.ts';

export type RotationRecord = Stage & {
  /** How long the old keys stay trusted in the phase `reissue`. */
  readonly graceMs: number;
  /** The wall time at which the phase began. */
  readonly sinceMs: number;
  /** The nodes that have not confirmed the phase. */
  readonly pending: readonly string[];
  /** The id of the newest cluster key that all members had when this generation began. */
  readonly commonKey?: string;
};

export const ROTATION_KEY = internalKey('key-rotation', 'record');

/** Undefined in a cluster whose keys were never rotated. */
export function readRotation(store: Pick<StoreReader, 'get'>): RotationRecord | undefined {
  return store.get(ROTATION_KEY)?.object as RotationRecord | undefined;
}

export function putRotation(record: RotationRecord): Operation {
  const value = Buffer.from(JSON.stringify(record));
  return { op: 'put', key: ROTATION_KEY, value, revisionOffset: -1 };
}

/** Calls `listener` now and after every change of the record. Returns the function that stops it. */
export function followRotation(
  store: Pick<StoreReader, 'get' | 'watch'>,
  listener: (record: RotationRecord) => void,
): () => void {
  const notify = (): void => {
    const record = readRotation(store);
    if (record !== undefined) listener(record);
  };
  const started = store.watch(ROTATION_KEY, undefined, notify);
  notify();
  return () => {
    if (started.kind === 'watching') started.watch.close();
  };
}

/** Keeps `keyring` in the record's phase, as long as the replica lives. */
export function followPhase(store: Pick<StoreReader, 'get' | 'watch'>, keyring: Keyring): void {
  followRotation(store, (record) => keyring.advance(record));
}
