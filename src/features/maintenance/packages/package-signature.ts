/**
 * The signature of a package: Ed25519 over the SHA-256 of its other bytes. The signature has a
 * fixed place and size, so nothing is parsed to verify it, and the package managers ignore it.
 *
 * In a Debian package it is in the last member of the ar archive (deb(5)), after the signer's key.
 *
 * An rpm must have no extra bytes. There the signature is in unused fields of the lead, with the
 * fingerprint of the signer's key. rpmsign rewrites the lead, so it must run first.
 */

import {
  createHash,
  createPrivateKey,
  createPublicKey,
  hash,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto';
import { createReadStream } from 'node:fs';
import { open, stat } from 'node:fs/promises';
import { SkeinError } from '../../../lib/errors.ts';
import { isRpm, LEAD_BYTES, readBytes } from './package-archives.ts';

/** Where a file has its signature, or would have it. */
type Place = {
  /** The signed bytes: `prefix`, then the file from `start` up to but excluding `end`. */
  readonly signed: { readonly prefix: Buffer; readonly start: number; readonly end: number };
  /** Absent if the file is not signed. */
  readonly found?: { readonly signer: string; readonly signature: Buffer };
  readonly position: number;
  /** Returns the bytes for `position`. */
  readonly encode: (key: Buffer, signature: Buffer) => Buffer;
};

/** The size of a public key, as SubjectPublicKeyInfo in DER. */
const KEY_BYTES = 44;
const SIGNATURE_BYTES = 64;
/** The header of the ar member: name, time, owner, group, mode and size. */
const HEADER = Buffer.from('_skein-ed25519  0           0     0     100644  108       `\n');
const MEMBER_BYTES = HEADER.length + KEY_BYTES + SIGNATURE_BYTES;
/**
 * Offsets in the lead of an rpm. The signature goes into the name field, and the mark and signer
 * into the reserved bytes at the end.
 */
const LEAD = { signature: 10, mark: 80, signer: 88 };
const LEAD_MARK = 'skein-ed';
/** Keeps a signature that the key made for another purpose from counting here. */
const CONTEXT = 'skein package 1\n';

/** Signs the package at `path` in place, replacing any signature. The same key gives the same bytes. */
export async function signPackage(path: string, key: KeyObject): Promise<void> {
  const { signed, position, encode } = await placeIn(path);
  const signature = sign(null, await statementOf(path, signed), key);
  const bytes = encode(derOf(createPublicKey(key)), signature);
  const file = await open(path, 'r+');
  await file.write(bytes, 0, bytes.length, position).finally(() => file.close());
}

/** Rejects with config-invalid unless one of `keys` (PEM) has signed exactly this file. */
export async function verifyPackage(path: string, keys: readonly string[]): Promise<void> {
  const { signed, found } = await placeIn(path);
  if (found === undefined) {
    throw invalid('the package is not signed, or cut short; scripts/package --sign-key signs it');
  }
  const { signer, signature } = found;
  const key = keys.map(parsePublicKey).find((trusted) => fingerprint(derOf(trusted)) === signer);
  if (key === undefined) {
    throw invalid(
      `the package names the signing key ${signer}, which the cluster does not trust; sign it with a trusted key, or trust this one if it is yours`,
    );
  }
  if (!verify(null, await statementOf(path, signed), key, signature)) {
    throw invalid('the package was changed after it was signed; get it again from its maker');
  }
}

/** Throws config-invalid for anything but an Ed25519 public key, also for a private one. */
export function parsePublicKey(pem: string): KeyObject {
  const isPublic = pem.includes('BEGIN PUBLIC KEY') && !pem.includes('PRIVATE KEY');
  const key = isPublic ? ed25519(() => createPublicKey(pem)) : undefined;
  if (key !== undefined) return key;
  throw invalid('this is no Ed25519 public key in PEM; openssl pkey -pubout -in KEY prints one');
}

/** Throws config-invalid for anything but an Ed25519 private key without a passphrase. */
export function parsePrivateKey(pem: string): KeyObject {
  const key = ed25519(() => createPrivateKey({ key: pem, passphrase: '' }));
  if (key !== undefined) return key;
  throw invalid(
    'this is no unencrypted Ed25519 private key in PEM; openssl genpkey -algorithm ed25519 makes one',
  );
}

/** Names a public key for people: the first 16 hex digits of the SHA-256 of its DER. */
export const fingerprintOf = (pem: string): string => fingerprint(derOf(parsePublicKey(pem)));

const fingerprint = (der: Buffer): string => hash('sha256', der).slice(0, 16);
const derOf = (key: KeyObject): Buffer => key.export({ type: 'spki', format: 'der' });
const invalid = (text: string): SkeinError => new SkeinError('config-invalid', text);

function ed25519(parse: () => KeyObject): KeyObject | undefined {
  try {
    const key = parse();
    return key.asymmetricKeyType === 'ed25519' ? key : undefined;
  } catch {
    return undefined;
  }
}

async function placeIn(path: string): Promise<Place> {
  const { size } = await stat(path);
  const lead = await readBytes(path, 0, LEAD_BYTES);
  return isRpm(lead) ? placeInLead(lead, size) : placeOfMember(path, size);
}

function placeInLead(lead: Buffer, size: number): Place {
  const signatureEnd = LEAD.signature + SIGNATURE_BYTES;
  const prefix = Buffer.from(lead).fill(0, LEAD.signature, signatureEnd).fill(0, LEAD.mark);
  const isSigned = lead.toString('latin1', LEAD.mark, LEAD.signer) === LEAD_MARK;
  const signer = lead.toString('hex', LEAD.signer);
  return {
    signed: { prefix, start: LEAD_BYTES, end: size },
    ...(isSigned && { found: { signer, signature: lead.subarray(LEAD.signature, signatureEnd) } }),
    position: 0,
    encode(key, signature) {
      const bytes = Buffer.from(prefix);
      signature.copy(bytes, LEAD.signature);
      bytes.write(LEAD_MARK, LEAD.mark);
      bytes.write(fingerprint(key), LEAD.signer, 'hex');
      return bytes;
    },
  };
}

async function placeOfMember(path: string, size: number): Promise<Place> {
  const start = size - MEMBER_BYTES;
  const member = start > 0 ? await readBytes(path, start, MEMBER_BYTES) : Buffer.alloc(0);
  const isSigned = member.subarray(0, HEADER.length).equals(HEADER);
  const signer = fingerprint(member.subarray(HEADER.length, -SIGNATURE_BYTES));
  const end = isSigned ? start : size;
  return {
    signed: { prefix: Buffer.alloc(0), start: 0, end },
    ...(isSigned && { found: { signer, signature: member.subarray(-SIGNATURE_BYTES) } }),
    position: end,
    encode: (key, signature) => Buffer.concat([HEADER, key, signature]),
  };
}

async function statementOf(path: string, { prefix, start, end }: Place['signed']): Promise<Buffer> {
  const sum = createHash('sha256').update(prefix);
  const chunks = end > start ? createReadStream(path, { start, end: end - 1 }) : [];
  for await (const chunk of chunks) sum.update(chunk as Buffer);
  return Buffer.from(`${CONTEXT}${sum.digest('hex')}`);
}
