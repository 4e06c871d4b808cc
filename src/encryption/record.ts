/**
 * The encryption record: which resources are encrypted in this cluster, and with which data key. An
 * object of the replicated state without secrets. Exactly one record is current at each index of
 * the log.
 */

import { messageOf } from '../lib/errors.ts';
import type { ClusterKey, WrappedKey } from './cluster-key.ts';
import { type Envelope, isEnvelope } from './envelope.ts';

export type EncryptionRecord = {
  /** The current data key; null when nothing is encrypted. */
  readonly key: WrappedKey | null;
  /** Encrypted resources, as `secrets` or `widgets.example.com`. */
  readonly kinds: readonly string[];
  /** When the record was created (ISO 8601). For information only. */
  readonly madeAt: string;
  /** The newest generation of the cluster's keys. Every later record repeats it. */
  readonly envelope?: Envelope;
};

/** Encrypted by default. */
export const DEFAULT_KINDS: readonly string[] = ['secrets'];
/** Most kinds of one record. */
const KINDS_MAX = 64;
const KIND = /^[a-z][a-z0-9-]{0,62}(\.[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?)?$/;
const VERSION = 1;

/** Validates the names of resources. Throws an Error with the expected format. */
export function checkKinds(kinds: readonly string[]): readonly string[] {
  const bad = kinds.find((kind) => !KIND.test(kind));
  if (bad !== undefined) {
    throw new Error(`"${bad}" is no resource; expected names like secrets or widgets.example.com`);
  }
  if (kinds.length === 0 || kinds.length > KINDS_MAX) {
    throw new Error(`expected 1 to ${KINDS_MAX} kinds`);
  }
  return [...new Set(kinds)].sort();
}

/**
 * Creates a record with a new data key, which encrypts `kinds` from then on; without a cluster key,
 * one that encrypts nothing.
 */
export function newRecord(
  clusterKey: ClusterKey | undefined,
  kinds: readonly string[],
  nowMs: number,
): EncryptionRecord {
  return { key: clusterKey?.makeDataKey() ?? null, kinds, madeAt: new Date(nowMs).toISOString() };
}

export function encodeRecord(record: EncryptionRecord): Buffer {
  return Buffer.from(JSON.stringify({ version: VERSION, ...record }));
}

/**
 * Decodes a record; returns the reason as a string if it is malformed. Replicas store that reason
 * as a command's result, so its words must be the same in every release.
 */
export function decodeRecord(bytes: Uint8Array): EncryptionRecord | string {
  let value: unknown;
  try {
    value = JSON.parse(Buffer.from(bytes).toString('utf8'));
  } catch (error) {
    return `a sealing record is JSON: ${messageOf(error)}`;
  }
  const { version, key, kinds, madeAt, envelope } = (value ?? {}) as Record<string, unknown>;
  if (version !== VERSION) return `sealing record version ${String(version)} is not supported`;
  if (!Array.isArray(kinds) || !kinds.every((kind) => typeof kind === 'string')) {
    return 'a sealing record names kinds';
  }
  if (typeof madeAt !== 'string') return 'a sealing record has a date';
  if (key !== null && !isWrappedKey(key)) return 'a sealing record has a wrapped key, or null';
  if (envelope === undefined) return { key, kinds, madeAt };
  if (!isEnvelope(envelope)) return 'the envelope of an encryption record is malformed';
  return { key, kinds, madeAt, envelope };
}

function isWrappedKey(value: unknown): value is WrappedKey {
  const { id, wrapped, clusterKey } = (value ?? {}) as Record<string, unknown>;
  return [id, wrapped, clusterKey].every((field) => typeof field === 'string' && field !== '');
}
