/**
 * The TLS key of a link. Both ends derive it from their own X25519 key and the public one that the
 * other has written into the status, so no secret is ever stored in the cluster.
 */

import {
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  getDiffieHellman,
  hkdfSync,
} from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { shareDirectory, shareFile } from './run-files.ts';

/** The public key (`key`) and the private key (`secret`), both in base64url. */
export type KeyPair = { readonly key: string; readonly secret: string };

const CURVE = { kty: 'OKP', crv: 'X25519' };

export function newKeyPair(): KeyPair {
  const { x = '', d = '' } = generateKeyPairSync('x25519').privateKey.export({ format: 'jwk' });
  return { key: x, secret: d };
}

/** Fills `directory` for QEMU's object `tls-creds-psk`, as a client or a server. */
export async function writeCredentials(
  directory: string,
  own: KeyPair,
  otherKey: string,
): Promise<void> {
  const shared = diffieHellman({
    privateKey: createPrivateKey({ key: { ...CURVE, x: own.key, d: own.secret }, format: 'jwk' }),
    publicKey: createPublicKey({ key: { ...CURVE, x: otherKey }, format: 'jwk' }),
  });
  const key = Buffer.from(hkdfSync('sha256', shared, '', 'skein replicated volume', 32));
  await shareDirectory(directory);
  await shareFile(join(directory, 'keys.psk'), `qemu:${key.toString('hex')}\n`);
  await shareFile(join(directory, 'dh-params.pem'), groupParameters());
}

/** The client's GnuTLS priority string. With the default cipher, writes are only half as fast. */
export async function cipherPriority(): Promise<string> {
  const hasAes = /\baes\b/.test(await readFile('/proc/cpuinfo', 'utf8'));
  return `NORMAL:-CIPHER-ALL:+${hasAes ? 'AES-128-GCM' : 'CHACHA20-POLY1305'}`;
}

/** Group 14 of RFC 3526 as PKCS #3. Without this file a server spends seconds on finding a prime. */
function groupParameters(): string {
  const prime = getDiffieHellman('modp14').getPrime('hex');
  // SEQUENCE { INTEGER prime, INTEGER 2 }
  const der = Buffer.from(`308201080282010100${prime}020102`, 'hex');
  return `-----BEGIN DH PARAMETERS-----\n${der.toString('base64')}\n-----END DH PARAMETERS-----\n`;
}
