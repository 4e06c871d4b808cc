/**
 * The keys of a cluster in a backup, encrypted with a passphrase: scrypt derives a key from it for
 * AES-256-GCM. Without the passphrase the file reveals neither the cluster's CA key nor its
 * Secrets.
 */

import {
  createCipheriv,
  createDecipheriv,
  randomBytes,
  type ScryptOptions,
  scrypt,
} from 'node:crypto';
import { promisify } from 'node:util';
import type { keysOf } from '../encryption/key-set.ts';
import { SkeinError } from '../lib/errors.ts';

/**
 * The keys in a backup. They always include the cluster key, even where a node derives it from the
 * CA's key.
 */
export type BackupKeys = ReturnType<typeof keysOf>;

export type EncryptKeysOptions = {
  /**
   * Each guess costs 2^this KiB of memory, and the time to fill it. Default 17: 128 MiB and about
   * half a second.
   */
  readonly costLog2?: number;
};

const COST_LOG2_DEFAULT = 17;
/**
 * A backup that claims a higher cost is invalid, and deriving its key would exhaust the machine.
 */
const COST_LOG2_MAX = 20;
const SALT_BYTES = 16;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const KEY_BYTES = 32;
const VERSION = 1;
const HEAD_BYTES = 2;
/** Minimum length of a passphrase. */
const PASSPHRASE_LENGTH_MIN = 12;
/**
 * A passphrase in this form may be the key that scrypt derived for one backup; see
 * `stretchedPassphrase`.
 */
const STRETCHED = /^stretched:([0-9a-f]{64})$/;

const stretch = promisify(scrypt) as (
  passphrase: string,
  salt: Uint8Array,
  length: number,
  options: ScryptOptions,
) => Promise<Buffer>;

function derive(passphrase: string, salt: Uint8Array, costLog2: number): Promise<Buffer> {
  // Memory is 128 * N * r bytes, and a little.
  const cost = { N: 2 ** costLog2, r: 8, p: 1, maxmem: 2 ** (costLog2 + 11) };
  return stretch(passphrase, salt, KEY_BYTES, cost);
}

/**
 * Encrypts keys: `version u8 | cost u8 | salt | nonce | encrypted | tag`. Throws config-invalid for
 * a passphrase that is too short.
 */
export async function encryptKeys(
  keys: BackupKeys,
  passphrase: string,
  { costLog2 = COST_LOG2_DEFAULT }: EncryptKeysOptions = {},
): Promise<Buffer> {
  if (passphrase.length < PASSPHRASE_LENGTH_MIN) {
    throw new SkeinError(
      'config-invalid',
      `the passphrase has ${passphrase.length} characters; whoever guesses it has the cluster: take at least ${PASSPHRASE_LENGTH_MIN}`,
    );
  }
  const salt = randomBytes(SALT_BYTES);
  const nonce = randomBytes(NONCE_BYTES);
  const key = await derive(passphrase, salt, costLog2);
  const cipher = createCipheriv('aes-256-gcm', key, nonce);
  const encrypted = Buffer.concat([cipher.update(JSON.stringify(keys), 'utf8'), cipher.final()]);
  return Buffer.concat([Buffer.of(VERSION, costLog2), salt, nonce, encrypted, cipher.getAuthTag()]);
}

/** Decrypts keys with the first passphrase that fits. Throws config-invalid if none does. */
export async function decryptKeys(
  encrypted: Buffer,
  ...passphrases: readonly string[]
): Promise<BackupKeys> {
  return (await unlock(encrypted, passphrases)).keys;
}

/**
 * Returns the key that scrypt derives from the matching passphrase, in a form that is accepted as a
 * passphrase. It opens only this backup's keys, and does not reveal the real passphrase. Throws
 * like `decryptKeys`.
 */
export async function stretchedPassphrase(
  encrypted: Buffer,
  passphrases: readonly string[],
): Promise<string> {
  return `stretched:${(await unlock(encrypted, passphrases)).key.toString('hex')}`;
}

async function* candidateKeys(
  passphrases: readonly string[],
  salt: Uint8Array,
  costLog2: number,
): AsyncGenerator<Buffer> {
  for (const passphrase of passphrases) {
    const stretched = STRETCHED.exec(passphrase)?.[1];
    if (stretched) yield Buffer.from(stretched, 'hex');
    yield derive(passphrase, salt, costLog2);
  }
}

async function unlock(
  encrypted: Buffer,
  passphrases: readonly string[],
): Promise<{ readonly keys: BackupKeys; readonly key: Buffer }> {
  const [version, costLog2 = 0] = encrypted;
  if (version !== VERSION || costLog2 > COST_LOG2_MAX) {
    const text = `keys of version ${version} and cost ${costLog2} cannot be read`;
    throw new SkeinError('data-damaged', text);
  }
  const nonceAt = HEAD_BYTES + SALT_BYTES;
  const bodyAt = nonceAt + NONCE_BYTES;
  const salt = encrypted.subarray(HEAD_BYTES, nonceAt);
  for await (const key of candidateKeys(passphrases, salt, costLog2)) {
    const decipher = createDecipheriv('aes-256-gcm', key, encrypted.subarray(nonceAt, bodyAt));
    decipher.setAuthTag(encrypted.subarray(encrypted.length - TAG_BYTES));
    try {
      const body = decipher.update(encrypted.subarray(bodyAt, encrypted.length - TAG_BYTES));
      const text = Buffer.concat([body, decipher.final()]).toString('utf8');
      return { keys: JSON.parse(text) as BackupKeys, key };
    } catch {
      // The tag does not match.
    }
  }
  const text = 'the passphrase is not the one that the keys in this backup were encrypted with';
  throw new SkeinError('config-invalid', text);
}
