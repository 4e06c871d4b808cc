/**
 * Codec of the store's log entries: one command per entry, msgpack, positional (field names would
 * cost more than small values). Decoding is strict, because apply must give the same result on
 * every replica whatever it receives: a malformed command is refused as a whole, and one of a later
 * version stops the replica.
 */

import { Packr } from 'msgpackr';
import { laterVersion } from '../consensus/versions.ts';
import { messageOf } from '../lib/errors.ts';
import type { Check, Operation, Revision, Transaction, TransactionResult } from './types.ts';

/** The client of a command, with the data for exactly-once semantics (see sessions.ts). */
export type CommandOrigin = {
  /** Random per process start. */
  readonly client: string;
  /** The client's command number, from 1. A retry has the same bytes and so the same number. */
  readonly sequence: number;
  /** The client has the results of all commands up to this one, and will not retry them. */
  readonly acknowledged: number;
  /** The log index that the client's replica had applied when the command was encoded. */
  readonly born: number;
};

export type Command = CommandOrigin &
  (
    | {
        readonly kind: 'transaction';
        readonly transaction: Transaction;
        /**
         * The values of the operations `at` these positions are encrypted with the data key
         * `under`; set by decoding, never encoded.
         */
        readonly encrypted?: { readonly under: string; readonly at: readonly number[] };
      }
    | { readonly kind: 'claim'; readonly name: string; readonly term: number }
  );

/** The result of apply. */
export type CommandResult =
  | TransactionResult
  /** The claimant holds the fence; everything up to `revision` precedes the claim. */
  | { readonly kind: 'claimed'; readonly revision: Revision }
  /** Not applied now: already acknowledged, or too old to know whether it was applied before. */
  | { readonly kind: 'expired' }
  /**
   * Not applied: a value in it is encrypted with a key other than the current one, or should be
   * encrypted and is not.
   */
  | { readonly kind: 'stale-key' }
  /** Not applied: the command is malformed. */
  | { readonly kind: 'invalid'; readonly reason: string };

/** The operations of a transaction, with encrypted values. */
export type EncryptedOperations = {
  readonly operations: readonly Operation[];
  /** Id of the data key. */
  readonly under: string;
  /** Positions of the operations whose values are encrypted. */
  readonly at: readonly number[];
};

type OperationEncryptor = {
  encryptOperations(
    origin: CommandOrigin,
    operations: readonly Operation[],
  ): EncryptedOperations | undefined;
};

const FORMAT_VERSION = 1;
/**
 * The format of commands with encrypted values. Values are encrypted only once every member can
 * read this format.
 */
const FORMAT_VERSION_ENCRYPTED = 2;
const KIND_TRANSACTION = 0;
const KIND_CLAIM = 1;
const CHECK_ABSENT = 0;
const CHECK_PRESENT = -1;
/** Most characters of a key. */
const KEY_LENGTH_MAX = 1024;
/** Most checks, and most operations, of one transaction. */
export const TRANSACTION_ITEMS_MAX = 10_000;

const packr = new Packr({ useRecords: false, mapsAsObjects: true });

/** Encodes a command for the log, with values encrypted as `encryption` demands. */
export function encodeCommand(command: Command, encryption?: OperationEncryptor): Buffer {
  const { client, sequence, acknowledged, born } = command;
  const head = [client, sequence, acknowledged, born];
  if (command.kind === 'claim') {
    return packr.pack([FORMAT_VERSION, ...head, KIND_CLAIM, command.name, command.term]);
  }
  const { checks, fence } = command.transaction;
  const encrypted = encryption?.encryptOperations(command, command.transaction.operations);
  const operations = encrypted?.operations ?? command.transaction.operations;
  return packr.pack([
    encrypted === undefined ? FORMAT_VERSION : FORMAT_VERSION_ENCRYPTED,
    ...head,
    KIND_TRANSACTION,
    checks.flatMap((check) => [check.key, checkNumber(check)]),
    operations.map((operation) =>
      operation.op === 'put'
        ? [operation.key, operation.value, operation.revisionOffset]
        : [operation.key],
    ),
    fence === undefined ? null : [fence.name, fence.term],
    ...(encrypted === undefined ? [] : [encrypted.under, encrypted.at]),
  ]);
}

/**
 * Decodes and validates a command; returns a string with the reason if it is malformed. The values
 * share memory with `data`. Throws version-unsupported for a command of a later version: members
 * that know it apply it, and a member that skipped it would diverge.
 */
export function decodeCommand(data: Uint8Array): Command | string {
  let fields: unknown;
  try {
    fields = packr.unpack(data);
  } catch (error) {
    return `not msgpack: ${messageOf(error)}`;
  }
  if (!Array.isArray(fields)) return 'not a command';
  const [version, client, sequence, acknowledged, born, kind, ...body] = fields as unknown[];
  if (Number.isSafeInteger(version) && (version as number) > FORMAT_VERSION_ENCRYPTED) {
    throw laterVersion(
      `the log holds a command of format ${version}`,
      `formats 1 to ${FORMAT_VERSION_ENCRYPTED}`,
    );
  }
  if (version !== FORMAT_VERSION && version !== FORMAT_VERSION_ENCRYPTED) {
    return `command format ${String(version)} is not supported`;
  }
  if (typeof client !== 'string' || client === '') return 'bad client';
  if (!isCount(sequence) || !isCount(acknowledged) || !isCount(born)) return 'bad origin';
  if (sequence <= acknowledged) return 'a command cannot be acknowledged before it is answered';
  const origin = { client, sequence, acknowledged, born };
  if (kind === KIND_CLAIM) {
    const [name, term] = body;
    if (typeof name !== 'string' || !isCount(term)) return 'bad claim';
    return { ...origin, kind: 'claim', name, term };
  }
  if (kind !== KIND_TRANSACTION) return `command kind ${String(kind)} is not supported`;
  const transaction = decodeTransaction(body);
  if (typeof transaction === 'string') return transaction;
  if (version === FORMAT_VERSION) {
    return { client, sequence, acknowledged, born, kind: 'transaction', transaction };
  }
  const [under, at] = body.slice(3);
  if (typeof under !== 'string' || !Array.isArray(at) || !at.every(isCount))
    return 'bad key id or positions of encrypted values';
  return { ...origin, kind: 'transaction', transaction, encrypted: { under, at } };
}

/** Returns why apply would refuse a transaction, or undefined if it is well-formed. */
export function transactionFault(transaction: Transaction): string | undefined {
  const { checks, operations } = transaction;
  if (checks.length > TRANSACTION_ITEMS_MAX) return 'too many checks';
  if (operations.length > TRANSACTION_ITEMS_MAX) return 'too many operations';
  for (const { key } of checks) if (!isKey(key)) return 'bad key in a check';
  for (const operation of operations) {
    if (!isKey(operation.key)) return 'bad key in an operation';
    if (operation.op !== 'put') continue;
    const { value, revisionOffset } = operation;
    if (!(value instanceof Uint8Array)) return 'a value is bytes';
    if (!Number.isInteger(revisionOffset) || revisionOffset < -1) return 'bad revision offset';
    if (revisionOffset > value.length) return 'a revision offset lies within its value';
  }
  return undefined;
}

/**
 * Copies a string. The decoder returns slices of a longer one, which a stored key would keep in
 * memory, and which V8 compares many times slower.
 */
function detached(text: unknown): unknown {
  return typeof text === 'string' ? JSON.parse(JSON.stringify(text)) : text;
}

function decodeTransaction(body: readonly unknown[]): Transaction | string {
  const [rawChecks, rawOperations, rawFence] = body;
  if (!Array.isArray(rawChecks) || rawChecks.length % 2 !== 0) return 'bad checks';
  if (!Array.isArray(rawOperations)) return 'bad operations';
  const checks: Check[] = [];
  for (let at = 0; at < rawChecks.length; at += 2) {
    const check = decodeCheck(rawChecks[at], rawChecks[at + 1]);
    if (check === undefined) return 'bad check';
    checks.push(check);
  }
  const operations: Operation[] = [];
  for (const raw of rawOperations as unknown[]) {
    if (!Array.isArray(raw)) return 'bad operation';
    const [key, value, revisionOffset] = raw as unknown[];
    if (raw.length === 1) operations.push({ op: 'delete', key: key as string });
    else {
      operations.push({
        op: 'put',
        key: detached(key) as string,
        value: value as Uint8Array,
        revisionOffset: revisionOffset as number,
      });
    }
  }
  const transaction = { checks, operations };
  const fault = transactionFault(transaction);
  if (fault !== undefined) return fault;
  if (rawFence === null) return transaction;
  if (!Array.isArray(rawFence)) return 'bad fence';
  const [name, term] = rawFence as unknown[];
  if (typeof name !== 'string' || !isCount(term)) return 'bad fence';
  return { ...transaction, fence: { name, term } };
}

function decodeCheck(key: unknown, number: unknown): Check | undefined {
  if (typeof key !== 'string' || !Number.isSafeInteger(number)) return undefined;
  if (number === CHECK_ABSENT) return { key, is: 'absent' };
  if (number === CHECK_PRESENT) return { key, is: 'present' };
  if ((number as number) < 0) return undefined;
  return { key, is: 'at', revision: number as Revision };
}

/** Encodes a check: a revision, 0 for absence (as a revision of 0 would mean), -1 for presence. */
function checkNumber(check: Check): number {
  if (check.is === 'absent') return CHECK_ABSENT;
  return check.is === 'present' ? CHECK_PRESENT : check.revision;
}

function isKey(key: unknown): key is string {
  return (
    typeof key === 'string' && key.startsWith('/') && key.length > 1 && key.length <= KEY_LENGTH_MAX
  );
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
