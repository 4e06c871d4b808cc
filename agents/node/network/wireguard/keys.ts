/** A node's WireGuard keys, and the file that holds them. */

import {
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  hkdfSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { mkdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

export type KeyPair = { readonly privateKey: string; readonly publicKey: string };

export type OwnKey = KeyPair & {
  readonly generation: number;
  readonly createdAtMs: number;
  /** The value of ROTATE_ANNOTATION when the key was made. */
  readonly request: string;
};

const KEY_BYTES = 32;
/** The DER that precedes an X25519 private key (RFC 8410). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');

/** True for 32 bytes in canonical base64, the only form that `wg` takes. */
export function isKey(value: unknown): value is string {
  return typeof value === 'string' && /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(value);
}

/**
 * Derives a key pair from the node's identity and a random salt. The salt is not kept, so a copy of
 * the identity yields neither past nor future keys.
 */
export function deriveKeyPair(identity: Uint8Array): KeyPair {
  const salt = randomBytes(KEY_BYTES);
  const secret = Buffer.from(hkdfSync('sha256', identity, salt, 'skein wireguard', KEY_BYTES));
  const key = createPublicKey(privateKeyOf(secret));
  const publicKey = key.export({ format: 'der', type: 'spki' }).subarray(-KEY_BYTES);
  return { privateKey: secret.toString('base64'), publicKey: publicKey.toString('base64') };
}

/** The X25519 secret that only the owners of the two keys know; undefined for a key of low order. */
export function sharedSecretOf(own: KeyPair, publicKey: string): Buffer | undefined {
  const x = Buffer.from(publicKey, 'base64').toString('base64url');
  try {
    return diffieHellman({
      privateKey: privateKeyOf(Buffer.from(own.privateKey, 'base64')),
      publicKey: createPublicKey({ key: { kty: 'OKP', crv: 'X25519', x }, format: 'jwk' }),
    });
  } catch {
    return undefined;
  }
}

const privateKeyOf = (secret: Buffer): KeyObject =>
  createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, secret]), format: 'der', type: 'pkcs8' });

/** The stored keys, newest first; none if the file is missing or corrupt. */
export async function readKeys(path: string): Promise<readonly OwnKey[]> {
  try {
    const keys = JSON.parse(await readFile(path, 'utf8')) as readonly OwnKey[];
    return keys.filter(
      (key) => isKey(key.privateKey) && isKey(key.publicKey) && Number.isInteger(key.generation),
    );
  } catch {
    return [];
  }
}

/** Replaces a file atomically, readable by its owner only. */
export async function writeSecretFile(path: string, text: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writeFile(`${path}.new`, text, { mode: 0o600, flush: true });
  await rename(`${path}.new`, path);
}
