/**
 * The product's own encryption at rest and rotation of keys in a simulated process: they change
 * keys, and purge earlier data.
 */

import type { Consensus } from '../../../src/consensus/types.ts';
import { type ClusterKeys, stageOf } from '../../../src/encryption/key-set.ts';
import type { Keyring } from '../../../src/encryption/keyring.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import type { KeyRotation } from '../../../src/rotation/key-rotation.ts';
import type { SecretsAtRest } from '../../../src/rotation/secrets-at-rest.ts';
import type { StoreState } from '../../../src/store/state.ts';
import type { Store, StoredObject } from '../../../src/store/types.ts';
import type { Checkers } from '../checkers/checkers.ts';
import { ENCRYPTION_RECORD_KEY, encryptedPrefixes } from '../checkers/encryption-model.ts';
import { parseConfig } from '../checkers/history.ts';
import { identityOf } from '../world/identities.ts';
import type { Product } from '../world/product.ts';
import type { SimMesh } from './mesh.ts';

/** A machine's `cluster.json`. */
export type KeyFile = { keys: ClusterKeys };

export type KeyringComponents = {
  readonly product: Product;
  readonly checkers: Checkers;
  readonly clock: Clock;
  readonly file: KeyFile;
};

export type KeeperComponents = {
  readonly product: Product;
  readonly checkers: Checkers;
  readonly keyring: Keyring;
  readonly mesh: SimMesh;
  readonly consensus: Consensus;
  readonly store: Store;
  readonly state: StoreState;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
};

export type Keepers = { readonly secrets: SecretsAtRest; readonly rotation: KeyRotation };

/** So long that many processes end before their new keys are saved. */
const SAVE_MS = 500;

/** Returns the keyring of a new process of `id`. Its changes are checked, and saved late. */
export function openKeyring(id: string, components: KeyringComponents): Keyring {
  const { product, checkers, clock, file } = components;
  const keyring = new product.Keyring(file.keys, identityOf(id));
  let before = stageOf(keyring.keys);
  checkers.rotation.holds(id, before, before);
  keyring.onChange(() => {
    const { keys } = keyring;
    // A violation ends the run as a rejection; thrown in a microtask, it would end the thread.
    const check = async () => checkers.rotation.holds(id, stageOf(keys), before);
    void check();
    before = stageOf(keys);
    clock.after(SAVE_MS, () => {
      file.keys = keys;
    });
  });
  return keyring;
}

/** Both start at once. */
export function keepSecrets({ product, checkers, state, ...rest }: KeeperComponents): Keepers {
  const { keyring, mesh } = rest;
  const inbox = product.createOwnInbox({ ...rest, logger: rest.log });
  const components = { ...rest, inbox, encryption: state.encryption };
  product.followPhase(state, keyring);
  const secrets = new product.SecretsAtRest(components, { takeOver: true });
  const rotation = new product.KeyRotation({
    ...components,
    publicKeyOf: async (peer) => identityOf(peer).publicKey,
    isPurged: () => secrets.isPurged(),
    issuedAt() {
      const { voters, learners } = parseConfig(checkers.history.lastConfig.what);
      if ([...voters, ...learners].includes(mesh.self)) return stageOf(keyring.keys);
      // It gets no entries. The real mesh would not admit it.
      throw new product.SkeinError('not-admitted', `${mesh.self} is not in the group`);
    },
  });
  return { secrets, rotation };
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
