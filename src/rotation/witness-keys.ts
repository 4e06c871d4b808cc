/**
 * The keys with which replicas encrypt for witnesses: one derived from each cluster key. A
 * surviving replica may have to catch up from a witness, and must be able to decrypt its log
 * however far behind that replica is. So a new cluster key is used only once every member has
 * confirmed it.
 */

import type { ClusterKey } from '../encryption/cluster-key.ts';
import { stageOf } from '../encryption/key-set.ts';
import type { Keyring } from '../encryption/keyring.ts';
import type { StoreReader } from '../store/types.ts';
import { followRotation, readRotation } from './record.ts';

/** Returns the newest cluster key that every member is known to have. */
export function commonClusterKey(store: Pick<StoreReader, 'get'>, keyring: Keyring): ClusterKey {
  const record = readRotation(store);
  const isComplete = record?.phase === 'drop' && record.pending.length === 0;
  // The keyring is ahead of the record while an old log is replayed.
  if (isComplete && record.generation === stageOf(keyring.keys).generation) {
    return keyring.clusterKey;
  }
  const { clusterKeys } = keyring;
  return keyring.findClusterKey(record?.commonKey ?? '') ?? clusterKeys.at(-1) ?? clusterKeys[0];
}

/**
 * Calls `tell` now and after each change, with the keys as `WitnessKeys` returns them. Returns the
 * function that stops it.
 */
export function followWitnessKeys(
  store: Pick<StoreReader, 'get' | 'watch'>,
  keyring: Keyring,
  tell: (keys: readonly Uint8Array[]) => void,
): () => void {
  const tellKeys = (): void => {
    const keys = new Set([commonClusterKey(store, keyring), ...keyring.clusterKeys]);
    tell([...keys].map((key) => key.witnessKey()));
  };
  const unfollow = [followRotation(store, tellKeys), keyring.onChange(tellKeys)];
  tellKeys();
  return () => {
    for (const stop of unfollow) stop();
  };
}
