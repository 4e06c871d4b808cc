/**
 * The keys that one node holds now. They begin as those of `cluster.json`, and only move forward: to
 * a later generation by an envelope, to a later phase by the rotation record. So replaying an old
 * log brings no old key back.
 */

import { SkeinError } from '../lib/errors.ts';
import { ClusterKey, type WrappedKey } from './cluster-key.ts';
import type { DataKey } from './data-key.ts';
import { type Envelope, type EnvelopeOpener, openEnvelope } from './envelope.ts';
import {
  advanced,
  type ClusterKeys,
  clusterKeyOf,
  keysOf,
  type SigningKeys,
  type Stage,
  stageOf,
  trustedKeys,
} from './key-set.ts';
import type { ValueCipher } from './value-cipher.ts';

/**
 * What a replica needs to decrypt its state. A ClusterKey is a KeySource whose key never changes.
 */
export interface KeySource {
  unwrap(key: WrappedKey): DataKey;
  receive?(envelope: Envelope): void;
}

type Held = {
  readonly keys: ClusterKeys;
  readonly trusted: ReturnType<typeof trustedKeys>;
  readonly authorityPems: readonly string[];
  /** The current one first. */
  readonly clusterKeys: readonly [ClusterKey, ...ClusterKey[]];
};

export class Keyring implements KeySource {
  readonly #opener: EnvelopeOpener | undefined;
  readonly #listeners = new Set<() => void>();
  #held: Held;

  /** Without `opener` it cannot receive a later generation. */
  constructor(keys: ClusterKeys, opener?: EnvelopeOpener) {
    this.#held = hold(keysOf(keys));
    this.#opener = opener;
  }

  /** The same object until something changes. */
  get keys(): ClusterKeys {
    return this.#held.keys;
  }

  /** The trusted generations; the first one signs. The same array until something changes. */
  get trusted(): readonly [SigningKeys, ...SigningKeys[]] {
    return this.#held.trusted;
  }

  /** The CA certificates of `trusted`. The same array until something changes. */
  get authorityPems(): readonly string[] {
    return this.#held.authorityPems;
  }

  /** The current cluster key. */
  get clusterKey(): ClusterKey {
    return this.#held.clusterKeys[0];
  }

  /** The current cluster key and the former ones, the newest first. */
  get clusterKeys(): readonly [ClusterKey, ...ClusterKey[]] {
    return this.#held.clusterKeys;
  }

  /** The current or a former cluster key, by its id. */
  findClusterKey(id: string): ClusterKey | undefined {
    return this.#held.clusterKeys.find((key) => key.id === id);
  }

  /** Calls `listener` after each change, never within an apply. Returns the function that stops it. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Throws like `ClusterKey.unwrap`. */
  unwrap(key: WrappedKey): DataKey {
    return (this.findClusterKey(key.clusterKey) ?? this.clusterKey).unwrap(key);
  }

  /** Takes the keys of a later generation. Throws key-missing if they are not for this node. */
  receive(envelope: Envelope): void {
    const { generation } = stageOf(this.keys);
    if (envelope.generation <= generation) return;
    const content = this.#opener && openEnvelope(envelope, this.#opener);
    if (content === undefined) {
      throw new SkeinError(
        'key-missing',
        `the cluster has keys of generation ${envelope.generation}, which were not sent to this node (it has generation ${generation}); run skein reset --yes --keep-pods and join again`,
      );
    }
    this.#change(JSON.parse(content.toString('utf8')) as ClusterKeys);
  }

  /** Enters a later phase of the present generation; ignores any other stage. */
  advance(stage: Stage): void {
    const keys = advanced(this.keys, stage);
    if (keys !== this.keys) this.#change(keys);
  }

  /**
   * Returns a cipher for local files: it encrypts with the current cluster key, and decrypts with
   * the current or any former one.
   */
  localCipher(purpose: string): Pick<ValueCipher, 'encrypt' | 'decrypt'> {
    const ciphers = new WeakMap<ClusterKey, ValueCipher>();
    const cipherOf = (key: ClusterKey): ValueCipher => {
      const cipher = ciphers.get(key) ?? key.localCipher(purpose);
      ciphers.set(key, cipher);
      return cipher;
    };
    return {
      encrypt: (place, plaintext) => cipherOf(this.clusterKey).encrypt(place, plaintext),
      decrypt: (place, encrypted) =>
        this.#held.clusterKeys
          .values()
          .map((key) => cipherOf(key).decrypt(place, encrypted))
          .find((plaintext) => plaintext !== undefined),
    };
  }

  #change(keys: ClusterKeys): void {
    this.#held = hold(keys);
    queueMicrotask(() => {
      for (const listener of this.#listeners) listener();
    });
  }
}

function hold(keys: ClusterKeys): Held {
  const former = keys.rotation?.formerSecretsKeys ?? [];
  const trusted = trustedKeys(keys);
  return {
    keys,
    trusted,
    authorityPems: trusted.map(({ caCertificatePem }) => caCertificatePem),
    clusterKeys: [clusterKeyOf(keys), ...former.map((text) => ClusterKey.fromText(text))],
  };
}
