/** Makes certificate authorities and their certificates, with ECDSA P-256 keys, as PEM text. */

import 'reflect-metadata';
import type { webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  type Extension,
  type JsonGeneralNames,
  type JsonName,
  KeyUsageFlags,
  KeyUsagesExtension,
  PemConverter,
  type PublicKey,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import { type Clock, systemClock } from './clock.ts';
import { SkeinError } from './errors.ts';

/** A certificate and its private key, as PEM (the key in PKCS #8). */
export type KeyPair = { readonly certificatePem: string; readonly keyPem: string };

export type IssueOptions = {
  /** Default 365 days; never beyond the CA's expiry. */
  readonly lifetimeMs?: number;
  /** Valid from 1970, also if the issuer's clock is ahead. Default: from a day ago. */
  readonly hasNoStart?: boolean;
  /** How long before its issue the certificate is valid. Default: a day. */
  readonly backdatingMs?: number;
  /** Default: the machine's clock. */
  readonly clock?: Clock;
};

export type AuthorityOptions = IssueOptions & {
  /** Common name of the CA. Default `skein-ca`. */
  readonly commonName?: string;
};

const DAY_MS = 86_400_000;
/** The `notAfter` of a certificate that does not expire (RFC 5280, 4.1.2.5). */
export const NO_END = new Date('9999-12-31T23:59:59Z');
/** Default lifetime of serving and client certificates. */
const LEAF_LIFETIME_MS = 365 * DAY_MS;
/** Certificates are backdated, since clocks of clients and members may be behind by this much. */
const BACK_DATING_MS = DAY_MS;

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256' } as const;
export const SIGNING = { name: 'ECDSA', hash: 'SHA-256' } as const;

/** Creates a new CA. Without `lifetimeMs` it does not expire. */
export async function createAuthority(options: AuthorityOptions = {}): Promise<KeyPair> {
  const { lifetimeMs, commonName = 'skein-ca' } = options;
  const keys = await newKeys();
  const certificate = await X509CertificateGenerator.createSelfSigned({
    serialNumber: newSerial(),
    name: [{ CN: [commonName] }],
    // Valid from 1970, so that a wrong clock on the node that creates the cluster cannot lock all
    // clients out.
    notBefore: new Date(0),
    notAfter: lifetimeMs === undefined ? NO_END : validity(lifetimeMs, options).notAfter,
    signingAlgorithm: SIGNING,
    keys,
    extensions: [
      new BasicConstraintsExtension(true, undefined, true),
      new KeyUsagesExtension(
        KeyUsageFlags.digitalSignature | KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign,
        true,
      ),
      await SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { certificatePem: certificate.toString('pem'), keyPem: await keyPem(keys.privateKey) };
}

/**
 * Returns a certificate (PEM) for the name and key of the CA `certificatePem`, signed by `issuer`:
 * with it, clients that trust only `issuer` verify the servers of that CA.
 */
export async function crossSign(issuer: KeyPair, certificatePem: string): Promise<string> {
  const signer = new X509Certificate(issuer.certificatePem);
  const { subjectName, publicKey, extensions } = new X509Certificate(certificatePem);
  const certificate = await X509CertificateGenerator.create({
    serialNumber: newSerial(),
    subject: subjectName,
    issuer: signer.subjectName,
    notBefore: new Date(0),
    notAfter: NO_END,
    publicKey,
    signingKey: await signingKeyOf(issuer),
    signingAlgorithm: SIGNING,
    extensions: [...extensions, await AuthorityKeyIdentifierExtension.create(signer)],
  });
  return certificate.toString('pem');
}

/** Issues a server's certificate for these DNS names and IP addresses. */
export function issueForServer(
  authority: KeyPair,
  server: { readonly commonName: string; readonly names: readonly string[] },
  options: IssueOptions,
): Promise<KeyPair> {
  const alternatives: JsonGeneralNames = server.names.map((value) => ({
    type: isIP(value) === 0 ? 'dns' : 'ip',
    value,
  }));
  return issue(authority, [{ CN: [server.commonName] }], options, [
    new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth]),
    new SubjectAlternativeNameExtension(alternatives),
  ]);
}

/** Issues a certificate for a new key. */
export async function issue(
  authority: KeyPair,
  subject: JsonName,
  options: IssueOptions,
  extensions: readonly Extension[],
): Promise<KeyPair> {
  const keys = await newKeys();
  const usage = new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true);
  const certificatePem = await certify(
    authority,
    { subject, publicKey: keys.publicKey },
    { ...options, extensions: [usage, ...extensions] },
  );
  return { certificatePem, keyPem: await keyPem(keys.privateKey) };
}

/**
 * Issues a certificate (PEM) for a public key and subject. Never outlives the CA; throws
 * config-invalid if that has expired.
 */
export async function certify(
  authority: KeyPair,
  holder: { readonly subject: JsonName; readonly publicKey: webcrypto.CryptoKey | PublicKey },
  options: IssueOptions & { readonly extensions: readonly Extension[] },
): Promise<string> {
  const issuer = new X509Certificate(authority.certificatePem);
  const { lifetimeMs = LEAF_LIFETIME_MS } = options;
  const period = validity(lifetimeMs, options);
  if (options.hasNoStart) period.notBefore = new Date(0);
  if (period.notAfter > issuer.notAfter) period.notAfter = issuer.notAfter;
  if (period.notAfter <= period.notBefore) {
    throw new SkeinError('config-invalid', `the cluster authority ended on ${issuer.notAfter}`);
  }
  const certificate = await X509CertificateGenerator.create({
    serialNumber: newSerial(),
    issuer: issuer.subjectName,
    ...holder,
    ...period,
    signingKey: await signingKeyOf(authority),
    signingAlgorithm: SIGNING,
    extensions: [
      new BasicConstraintsExtension(false, undefined, true),
      ...options.extensions,
      await AuthorityKeyIdentifierExtension.create(issuer),
      await SubjectKeyIdentifierExtension.create(holder.publicKey),
    ],
  });
  return certificate.toString('pem');
}

function validity(
  lifetimeMs: number,
  { clock = systemClock, backdatingMs = BACK_DATING_MS }: IssueOptions,
) {
  const now = clock.nowMs();
  return { notBefore: new Date(now - backdatingMs), notAfter: new Date(now + lifetimeMs) };
}

/** 127 random bits: unique without a counter, and positive in ASN.1. */
function newSerial(): string {
  const bytes = crypto.getRandomValues(new Uint8Array(16));
  bytes[0] = ((bytes[0] ?? 0) & 0x7f) | 0x40;
  return Buffer.from(bytes).toString('hex');
}

async function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return crypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

async function keyPem(key: webcrypto.CryptoKey): Promise<string> {
  return PemConverter.encode(await crypto.subtle.exportKey('pkcs8', key), 'PRIVATE KEY');
}

/** The private key of a CA, for WebCrypto. */
export async function signingKeyOf(authority: KeyPair): Promise<webcrypto.CryptoKey> {
  const der = PemConverter.decodeFirst(authority.keyPem);
  return crypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
}
