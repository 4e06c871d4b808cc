/**
 * The naive model of encryption at rest, after src/encryption/README.md: which values must be
 * encrypted, and how they are decrypted.
 */

import type { WrappedKey } from '../../../src/encryption/cluster-key.ts';
import type { DataKey } from '../../../src/encryption/data-key.ts';
import { openEnvelope } from '../../../src/encryption/envelope.ts';
import { clusterKeyOf } from '../../../src/encryption/key-set.ts';
import type { EncryptionRecord } from '../../../src/encryption/record.ts';
import type { Command } from '../../../src/store/commands.ts';
import type { Operation } from '../../../src/store/types.ts';
import { FIRST_KEYS, identityOf } from '../world/identities.ts';

type Transaction = Extract<Command, { readonly kind: 'transaction' }>;

/** The key of the encryption record. */
export const ENCRYPTION_RECORD_KEY = '/skein/sealing//record';

/** The current encryption record and its effects. */
export class EncryptionModel {
  #clusterKey = clusterKeyOf(FIRST_KEYS);
  #key: DataKey | undefined;
  #prefixes: readonly string[] = [];

  /** Makes `record` the current one. */
  adopt(record: string): void {
    const { key, envelope } = JSON.parse(record) as EncryptionRecord;
    const keys = envelope && openEnvelope(envelope, identityOf('n1'));
    if (keys) this.#clusterKey = clusterKeyOf(JSON.parse(keys.toString()));
    this.#key = key === null ? undefined : this.#clusterKey.unwrap(key);
    this.#prefixes = encryptedPrefixes(record);
  }

  /**
   * Decrypts the operations of a transaction; undefined if it is not encrypted as the record
   * demands.
   */
  open({
    client,
    sequence,
    encrypted,
    transaction,
  }: Transaction): readonly Operation[] | undefined {
    if (encrypted !== undefined && encrypted.under !== this.#key?.id) return undefined;
    const opened: Operation[] = [];
    for (const [at, operation] of transaction.operations.entries()) {
      const { key } = operation;
      if (operation.op === 'delete' || !encrypted?.at.includes(at)) {
        const plain = operation.op === 'put' && this.#prefixes.some((one) => key.startsWith(one));
        if (plain) return undefined;
        opened.push(operation);
        continue;
      }
      const value = this.#key?.decrypt(
        `command ${client} ${sequence} ${at} ${key}`,
        operation.value,
      );
      if (value === undefined)
        throw new Error(`${key} was encrypted under the key in force, and does not open`);
      opened.push({ ...operation, value });
    }
    return opened;
  }
}

/** Returns the prefixes of objects encrypted according to `record`. */
export function encryptedPrefixes(record: string): readonly string[] {
  const { key, kinds } = JSON.parse(record) as {
    readonly key: WrappedKey | null;
    readonly kinds: readonly string[];
  };
  if (key === null) return [];
  const named = kinds.map((kind) => {
    const [plural, ...group] = kind.split('.');
    return `/${group.length === 0 ? 'core' : group.join('.')}/${plural}/`;
  });
  return [...named, '/skein/join-tokens/'];
}
