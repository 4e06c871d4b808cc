/**
 * Encryption of values in the log and in snapshots (see src/encryption/README.md): which keys are
 * encrypted, and with which data key. The encryption record that defines both is an object of the
 * state like any other. Exactly one record is current at each index of the log: every replica
 * derives from the earlier entries with which key a command's values must be encrypted, and refuses
 * any other in the same way.
 */

import type { DataKey } from '../encryption/data-key.ts';
import type { KeySource } from '../encryption/keyring.ts';
import { DEFAULT_KINDS, decodeRecord, type EncryptionRecord } from '../encryption/record.ts';
import { REJOIN_REMEDY, SkeinError } from '../lib/errors.ts';
import { invariant } from '../lib/invariant.ts';
import type { Command, CommandOrigin, CommandResult, EncryptedOperations } from './commands.ts';
import { internalKey, resourcePrefix } from './keys.ts';
import type { Key, Operation, Revision, Transaction } from './types.ts';

/** The encryption record, and the log index since which it applies. */
export type EncryptionImage = { readonly inForce: EncryptionInForce; readonly since: number };

/** The key of the encryption record. Clusters have stored it under this older name. */
export const ENCRYPTION_RECORD_KEY = internalKey('sealing', 'record');

/** Internal objects that contain secrets: encrypted whenever any kind is. */
const INTERNAL_PREFIXES = ['/skein/join-tokens/'];

/**
 * These keys are encrypted like `INTERNAL_PREFIXES`, but a command with an unencrypted value is
 * applied too. Release 0.3.0 accepts both forms, and replicas of all releases must refuse the same
 * commands.
 */
const UNENFORCED_PREFIXES = ['/skein.io/bundles/', '/skein.io/bundlerevisions/'];

type TransactionCommand = Extract<Command, { readonly kind: 'transaction' }>;

/** The result of decrypting a command. */
export type Opened =
  | {
      readonly kind: 'opened';
      readonly transaction: Transaction;
      /** The encryption record that is current after the transaction, if it contains one. */
      readonly record: Uint8Array | undefined;
    }
  | Extract<CommandResult, { readonly kind: 'stale-key' | 'invalid' }>;

/** One parsed encryption record. Immutable. */
export class EncryptionInForce {
  readonly record: EncryptionRecord;
  /** The record's bytes as stored. */
  readonly bytes: Buffer;
  readonly #key: DataKey | undefined;
  readonly #prefixes: readonly string[];

  /** Throws key-missing, with the remedy, when this member cannot unwrap the data key. */
  constructor(bytes: Uint8Array, clusterKey: KeySource | undefined) {
    const record = decodeRecord(bytes);
    if (typeof record === 'string') throw new SkeinError('data-damaged', record);
    this.record = record;
    this.bytes = Buffer.from(bytes);
    if (record.envelope !== undefined) clusterKey?.receive?.(record.envelope);
    this.#key = record.key === null ? undefined : unwrapped(record.key, clusterKey);
    this.#prefixes = this.#key === undefined ? [] : prefixesOf(record.kinds);
  }

  /** True if values of `key` are encrypted. */
  encrypts(key: Key): boolean {
    if (this.#key === undefined) return false;
    return startsWithAny(key, this.#prefixes) || startsWithAny(key, UNENFORCED_PREFIXES);
  }

  /** Encrypts an object for a snapshot. The authenticated data are its key and revision. */
  encryptObject(key: Key, revision: Revision, value: Uint8Array): Buffer {
    invariant(this.#key !== undefined, 'only what is encrypted has a key');
    return this.#key.encrypt(objectPlace(key, revision), value);
  }

  /**
   * Decrypts an object; undefined when the value was modified or belongs to another key or
   * revision.
   */
  decryptObject(key: Key, revision: Revision, encrypted: Uint8Array): Buffer | undefined {
    return this.#key?.decrypt(objectPlace(key, revision), encrypted);
  }

  /** Encrypts the operations that need it; undefined when none does. */
  encryptOperations(
    origin: CommandOrigin,
    operations: readonly Operation[],
  ): EncryptedOperations | undefined {
    const dataKey = this.#key;
    if (dataKey === undefined) return undefined;
    const at: number[] = [];
    const encrypted = operations.map((operation, position) => {
      if (operation.op !== 'put' || !this.encrypts(operation.key)) return operation;
      at.push(position);
      const place = commandPlace(origin, position, operation.key);
      const value = dataKey.encrypt(place, operation.value);
      // A value that cannot be decrypted would stop every member that applies it: verify it here.
      const decrypts = dataKey.decrypt(place, value)?.equals(operation.value) ?? false;
      invariant(decrypts, 'an encrypted value decrypts again', { key: operation.key });
      return { ...operation, value };
    });
    return at.length === 0 ? undefined : { operations: encrypted, under: dataKey.id, at };
  }

  /**
   * Decrypts the operations; undefined if they are not encrypted as this record demands. Throws
   * data-damaged if a value cannot be decrypted.
   */
  decryptOperations(command: TransactionCommand): readonly Operation[] | undefined {
    const { encrypted, transaction } = command;
    const { operations } = transaction;
    const mustBeEncrypted = ({ op, key }: Operation) =>
      op === 'put' && startsWithAny(key, this.#prefixes);
    if (encrypted === undefined) return operations.some(mustBeEncrypted) ? undefined : operations;
    if (encrypted.under !== this.#key?.id) return undefined;
    const at = new Set(encrypted.at);
    const plain = (operation: Operation, position: number) =>
      mustBeEncrypted(operation) && !at.has(position);
    if (operations.some(plain)) return undefined;
    return operations.map((operation, position) =>
      at.has(position) ? this.#decryptOperation(command, position, operation) : operation,
    );
  }

  #decryptOperation(origin: CommandOrigin, position: number, operation: Operation): Operation {
    if (operation.op !== 'put') return operation;
    const value = this.#key?.decrypt(
      commandPlace(origin, position, operation.key),
      operation.value,
    );
    if (value !== undefined) return { ...operation, value };
    throw new SkeinError(
      'data-damaged',
      `the value of ${operation.key} in the log cannot be decrypted: it was changed after it was encrypted; ${REJOIN_REMEDY}`,
    );
  }
}

/** The current encryption record of one replica, and since when the log is encrypted by it. */
export class Encryption {
  readonly #clusterKey: KeySource | undefined;
  readonly #listeners = new Set<() => void>();
  #inForce: EncryptionInForce | undefined;
  #since = 0;

  constructor(clusterKey: KeySource | undefined) {
    this.#clusterKey = clusterKey;
  }

  get inForce(): EncryptionInForce | undefined {
    return this.#inForce;
  }

  /**
   * The newest log index that may hold a value which is not encrypted as the current record
   * demands. That is the index of the record itself, or of a later command that was refused for a
   * stale key. Later entries, and a snapshot at or after this index, follow the record.
   */
  get since(): number {
    return this.#since;
  }

  /**
   * Calls `listener` after the record or `since` changed, in the turn of the apply. Returns the
   * function that removes it.
   */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * True if `transaction` would be written unencrypted although the cluster may demand encryption:
   * this replica has no record, perhaps because it lags. The writer catches up first.
   */
  isUncertain({ operations }: Transaction): boolean {
    if (this.#clusterKey === undefined || this.#inForce !== undefined) return false;
    return operations.some(({ op, key }) => op === 'put' && startsWithAny(key, DEFAULT_PREFIXES));
  }

  /** Checks and decrypts a command at log index `index`, before any of it takes effect. */
  open(command: TransactionCommand, index: number): Opened {
    const operations = this.#inForce
      ? this.#inForce.decryptOperations(command)
      : command.encrypted === undefined && command.transaction.operations;
    if (!operations) {
      this.#moved(index);
      return { kind: 'stale-key' };
    }
    let record: Uint8Array | undefined;
    for (const operation of operations) {
      if (operation.op === 'put' && operation.revisionOffset > operation.value.length) {
        return { kind: 'invalid', reason: 'a revision offset lies within its value' };
      }
      if (operation.key !== ENCRYPTION_RECORD_KEY) continue;
      const decoded = operation.op === 'put' ? decodeRecord(operation.value) : 'it is not deleted';
      if (typeof decoded === 'string') return { kind: 'invalid', reason: decoded };
      if (operation.op === 'put') record = operation.value;
    }
    const same = operations === command.transaction.operations;
    const transaction = same ? command.transaction : { ...command.transaction, operations };
    return { kind: 'opened', transaction, record };
  }

  /**
   * Adopts the record applied at `index`. Throws key-missing when this member cannot unwrap its
   * key.
   */
  adopt(record: Uint8Array, index: number): void {
    this.#inForce = new EncryptionInForce(record, this.#clusterKey);
    this.#moved(index);
  }

  /** Returns the encryption state for a snapshot; undefined if nothing was ever encrypted. */
  image(): EncryptionImage | undefined {
    return this.#inForce && { inForce: this.#inForce, since: this.#since };
  }

  /** Restores the encryption state from a snapshot. */
  restore(image: EncryptionImage | undefined): void {
    this.#inForce = image?.inForce;
    this.#moved(image?.since ?? 0);
  }

  #moved(since: number): void {
    this.#since = since;
    for (const listener of this.#listeners) listener();
  }
}

const objectPlace = (key: Key, revision: Revision): string => `object ${revision} ${key}`;

/**
 * The authenticated data of a value in a command. It is unique, because a client never reuses a
 * sequence number. A key begins with a slash, so the parts are unambiguous.
 */
const commandPlace = ({ client, sequence }: CommandOrigin, at: number, key: Key): string =>
  `command ${client} ${sequence} ${at} ${key}`;

function unwrapped(
  key: NonNullable<EncryptionRecord['key']>,
  clusterKey: KeySource | undefined,
): DataKey {
  if (clusterKey !== undefined) return clusterKey.unwrap(key);
  const text = `secrets are encrypted under cluster key ${key.clusterKey}, and no cluster key was given`;
  throw new SkeinError('key-missing', text);
}

/**
 * Returns the key prefixes of kinds: `secrets` is `/core/secrets/`, `widgets.example.com` is
 * `/example.com/widgets/`.
 */
function prefixesOf(kinds: readonly string[]): readonly string[] {
  const named = kinds.map((kind) => {
    const dot = kind.indexOf('.');
    return dot < 0
      ? resourcePrefix('', kind)
      : resourcePrefix(kind.slice(dot + 1), kind.slice(0, dot));
  });
  return [...named, ...INTERNAL_PREFIXES];
}

const DEFAULT_PREFIXES = [...prefixesOf(DEFAULT_KINDS), ...UNENFORCED_PREFIXES];

function startsWithAny(key: Key, prefixes: readonly string[]): boolean {
  for (const prefix of prefixes) if (key.startsWith(prefix)) return true;
  return false;
}
