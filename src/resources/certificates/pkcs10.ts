/** Reads PKCS #10 requests in DER. Validators cannot await WebCrypto, so all of it is synchronous. */

import 'reflect-metadata';
import { constants, createPublicKey, type KeyObject, verify } from 'node:crypto';
import { Pkcs10CertificateRequest } from '@peculiar/x509';

export type KeyRequest = {
  readonly publicKey: KeyObject;
  /**
   * Verifies the request's signature. That takes longer for larger keys, so check the key's size
   * first.
   */
  readonly isSignedByItsKey: () => boolean;
};

type DerElement = { readonly tag: number; readonly whole: Buffer; readonly content: Buffer };

/**
 * Sequence of: certification request info (sequence), algorithm (sequence), signature (bit string).
 */
const REQUEST_TAGS = [0x30, 0x30, 0x30, 0x03].join();

/**
 * The bytes that a request's signature covers. Undefined unless `der` has the outer structure of a
 * PKCS #10 request.
 */
export function signedPartOf(der: Buffer): Buffer | undefined {
  const [request, ...more] = derElements(der) ?? [];
  const parts = (request && derElements(request.content)) ?? [];
  const tags = [request?.tag, ...parts.map(({ tag }) => tag)].join();
  return more.length === 0 && tags === REQUEST_TAGS ? parts[0]?.whole : undefined;
}

/** Reads the public key of a request. Undefined if `der` is not a valid request. */
export function readKeyRequest(der: Buffer): KeyRequest | undefined {
  const signed = signedPartOf(der);
  if (signed === undefined) return undefined;
  try {
    const request = new Pkcs10CertificateRequest(new Uint8Array(der));
    const key = Buffer.from(request.publicKey.rawData);
    const publicKey = createPublicKey({ key, format: 'der', type: 'spki' });
    return { publicKey, isSignedByItsKey: () => isSigned(request, signed, publicKey) };
  } catch {
    return undefined;
  }
}

function isSigned(request: Pkcs10CertificateRequest, signed: Buffer, key: KeyObject): boolean {
  try {
    const { name, hash } = request.signatureAlgorithm as { name?: string; hash?: { name: string } };
    const padding = name === 'RSA-PSS' ? { padding: constants.RSA_PKCS1_PSS_PADDING } : {};
    // Ed25519 has no separate hash.
    return verify(hash?.name ?? null, signed, { key, ...padding }, Buffer.from(request.signature));
  } catch {
    return false;
  }
}

/** The elements of `der`; undefined if it is malformed. */
function derElements(der: Buffer): DerElement[] | undefined {
  const elements: DerElement[] = [];
  for (let at = 0; at < der.length; ) {
    const first = der[at + 1] ?? 0;
    const bytes = first < 0x80 ? 0 : first - 0x80;
    const start = at + 2 + bytes;
    if (bytes > 4 || first === 0x80 || start > der.length) return undefined;
    const end = start + (bytes === 0 ? first : der.readUIntBE(at + 2, bytes));
    if (end > der.length) return undefined;
    elements.push({
      tag: der[at] ?? 0,
      whole: der.subarray(at, end),
      content: der.subarray(start, end),
    });
    at = end;
  }
  return elements;
}
