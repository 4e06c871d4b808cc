/**
 * The product's own encryption at rest in a simulated process: it changes keys, and purges earlier
 * data.
 */

import type { Consensus } from '../../../src/consensus/types.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { SecretsAtRest } from '../../../src/rotation/secrets-at-rest.ts';
import type { StoreState } from '../../../src/store/state.ts';
import type { Store, StoredObject } from '../../../src/store/types.ts';
import {
  AUTHORITY,
  ENCRYPTION_RECORD_KEY,
  encryptedPrefixes,
} from '../checkers/encryption-model.ts';
import type { Product } from '../world/product.ts';
import type { SimMesh } from './mesh.ts';

export type KeeperComponents = {
  readonly product: Product;
  readonly mesh: SimMesh;
  readonly consensus: Consensus;
  readonly store: Store;
  readonly state: StoreState;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
};

/** Starts at once. */
export function keepSecrets({ product, state, ...components }: KeeperComponents): SecretsAtRest {
  const clusterKey = product.ClusterKey.fromAuthority(AUTHORITY);
  const { encryption } = state;
  return new product.SecretsAtRest(
    { ...components, encryption, keyring: { clusterKey } },
    { takeOver: true },
  );
}

/** Returns the current objects in `state` that must be encrypted. */
export function encryptedObjects(state: StoreState): readonly StoredObject[] {
  const record = state.get(ENCRYPTION_RECORD_KEY)?.bytes.toString();
  if (record === undefined) return [];
  return encryptedPrefixes(record).flatMap((prefix) => {
    const listed = state.list(prefix);
    return listed.kind === 'listed' ? listed.items : [];
  });
}
