/**
 * The keys of a cluster as plain data, as they are in `cluster.json`, in a join grant, in a backup
 * and in an envelope. During a rotation (src/rotation/README.md) two generations are trusted. Pure.
 */

import { isRecord } from '../lib/is-record.ts';
import { ClusterKey } from './cluster-key.ts';

/** The CA and the key of service account tokens of one generation, as PEM. */
export type SigningKeys = {
  readonly caCertificatePem: string;
  readonly caKeyPem: string;
  readonly tokenKeyPem: string;
  /**
   * Cross-signed certificates: this CA signed by the previous CA, the previous CA signed by its
   * predecessor, and so on.
   */
  readonly crossCertificatePems?: readonly string[];
};

/** The phases of a rotation, in order. */
export const PHASES = ['trust', 'reissue', 'drop'] as const;
export type Phase = (typeof PHASES)[number];

/** How far the keys have been rotated. */
export type Stage = { readonly generation: number; readonly phase: Phase };

export type RotationState = Stage & {
  /** The generation before; absent in the phase `drop`. */
  readonly previous?: SigningKeys;
  /** Former cluster keys as text, the newest first. They only decrypt. */
  readonly formerSecretsKeys: readonly string[];
};

/** The newest generation of keys. */
export type ClusterKeys = SigningKeys & {
  /**
   * The cluster key as text. Absent in files and join grants of releases without a cluster key; it
   * is then derived from the CA's key.
   */
  readonly secretsKey?: string;
  /** Absent until the first rotation. */
  readonly rotation?: RotationState;
};

const FIRST_STAGE: Stage = { generation: 0, phase: 'drop' };

export const stageOf = (keys: ClusterKeys): Stage => keys.rotation ?? FIRST_STAGE;

/** True if `stage` comes before `other`. */
export function isBefore(stage: Stage, other: Stage): boolean {
  if (stage.generation !== other.generation) return stage.generation < other.generation;
  return PHASES.indexOf(stage.phase) < PHASES.indexOf(other.phase);
}

/** Returns `keys` in a later phase of their generation; for any other stage, `keys` themselves. */
export function advanced(keys: ClusterKeys, stage: Stage): ClusterKeys {
  const { rotation } = keys;
  if (rotation?.generation !== stage.generation || !isBefore(rotation, stage)) return keys;
  const { previous: _dropped, ...rest } = rotation;
  const kept = stage.phase === 'drop' ? rest : rotation;
  return { ...keys, rotation: { ...kept, phase: stage.phase } };
}

/** Returns the trusted generations; the first one signs. */
export function trustedKeys(keys: ClusterKeys): readonly [SigningKeys, ...SigningKeys[]] {
  const { previous, phase } = keys.rotation ?? {};
  if (previous === undefined) return [keys];
  return phase === 'trust' ? [previous, keys] : [keys, previous];
}

/**
 * Returns the trusted CA certificates as one PEM text. The signing one is first, so the text changes
 * with each phase, and that makes controllers and pods renew their tokens.
 */
export function trustBundle(keys: ClusterKeys): string {
  const pems = trustedKeys(keys).map(({ caCertificatePem }) => caCertificatePem);
  return pems.length === 1 ? keys.caCertificatePem : pems.map((pem) => `${pem.trim()}\n`).join('');
}

/** Returns only the signing keys of a larger object. */
export function signingKeysOf(keys: SigningKeys): SigningKeys {
  const { caCertificatePem, caKeyPem, tokenKeyPem, crossCertificatePems } = keys;
  return {
    caCertificatePem,
    caKeyPem,
    tokenKeyPem,
    ...(crossCertificatePems && { crossCertificatePems }),
  };
}

/** Returns only the keys of a larger object, always with the cluster key. */
export function keysOf(keys: ClusterKeys): ClusterKeys & { readonly secretsKey: string } {
  const { rotation } = keys;
  const secretsKey = clusterKeyOf(keys).toText();
  return { ...signingKeysOf(keys), secretsKey, ...(rotation && { rotation }) };
}

/**
 * Returns the cluster key; in clusters older than cluster keys it is derived, equal on every
 * member. Throws config-invalid when it is malformed.
 */
export function clusterKeyOf({ secretsKey, caKeyPem }: ClusterKeys): ClusterKey {
  return secretsKey === undefined
    ? ClusterKey.fromAuthority(caKeyPem)
    : ClusterKey.fromText(secretsKey);
}

/** Returns the first malformed field among those that rotations add; undefined if there is none. */
export function malformedRotationField(keys: object): string | undefined {
  const { crossCertificatePems = [], rotation } = keys as Record<string, unknown>;
  if (!isTexts(crossCertificatePems)) return 'crossCertificatePems';
  if (rotation === undefined) return undefined;
  if (!isRecord(rotation)) return 'rotation';
  const { generation, phase, previous, formerSecretsKeys } = rotation;
  if (!Number.isSafeInteger(generation) || Number(generation) < 1) return 'rotation.generation';
  if (!PHASES.some((known) => known === phase)) return 'rotation.phase';
  if (phase === 'drop' ? previous !== undefined : !isSigningKeys(previous)) {
    return 'rotation.previous';
  }
  const areKeys = isTexts(formerSecretsKeys) && formerSecretsKeys.every(isClusterKey);
  return areKeys ? undefined : 'rotation.formerSecretsKeys';
}

function isTexts(value: unknown): value is readonly string[] {
  return Array.isArray(value) && value.every((text) => typeof text === 'string' && text !== '');
}

function isSigningKeys(value: unknown): boolean {
  if (!isRecord(value)) return false;
  const { caCertificatePem, caKeyPem, tokenKeyPem, crossCertificatePems = [] } = value;
  return isTexts([caCertificatePem, caKeyPem, tokenKeyPem]) && isTexts(crossCertificatePems);
}

function isClusterKey(text: string): boolean {
  try {
    ClusterKey.fromText(text);
    return true;
  } catch {
    return false;
  }
}
