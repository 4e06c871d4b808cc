/** The Secrets that this controller writes, and when their certificates are renewed. */

import { generateKeyPairSync, hash, X509Certificate } from 'node:crypto';
import type { Secret } from '../../../../../agents/common/kinds.ts';
import { certificateOf } from '../../../../../agents/common/routing/references.ts';
import type { ObjectKey } from '../../../../client/types.ts';
import { decodeBase64Text } from '../../../../lib/decode-text.ts';
import type { KeyPair } from '../../../../lib/x509.ts';

/** A usable certificate in a Secret that this controller wrote. Times are wall-clock times. */
export type StoredCertificate = {
  readonly digest: string;
  /** The `IssuerSetup.identity` of the certificate's issuer. */
  readonly issuedBy: string | undefined;
  readonly names: readonly string[];
  readonly notBeforeMs: number;
  readonly notAfterMs: number;
  readonly renewAtMs: number;
};

export type Issued = KeyPair & { readonly issuedBy: string; readonly authorityPem?: string };

const DIGEST_ANNOTATION = 'skein.io/certificate-digest';
const ISSUED_BY_ANNOTATION = 'skein.io/issued-by';
/**
 * A certificate is renewed between these fractions of its lifetime. The range spreads out the
 * renewals of certificates that were issued together.
 */
const RENEWAL = { from: 0.6, to: 2 / 3 };

/**
 * True if this controller wrote the Secret's certificate. False once somebody else has replaced
 * `tls.crt`, because the digest in the annotation then no longer matches.
 */
export function isOurs({ metadata, data }: Secret): boolean {
  return metadata.annotations?.[DIGEST_ANNOTATION] === digestOf(data?.['tls.crt']);
}

/** Undefined if the Secret is missing, is not ours, or has nothing that a proxy could serve. */
export function storedIn(secret: Secret | undefined): StoredCertificate | undefined {
  if (secret === undefined || !isOurs(secret)) return undefined;
  const parsed = certificateOf(secret);
  if ('problem' in parsed) return undefined;
  const { validFromDate, validToDate } = new X509Certificate(parsed.pem);
  const [notBeforeMs, notAfterMs] = [validFromDate.getTime(), validToDate.getTime()];
  const digest = digestOf(secret.data?.['tls.crt']);
  // The jitter comes from the digest, so that every leader computes the same time.
  const jitter = Number.parseInt(digest.slice(0, 4), 16) / 2 ** 16;
  const share = RENEWAL.from + jitter * (RENEWAL.to - RENEWAL.from);
  const renewAtMs = notBeforeMs + share * (notAfterMs - notBeforeMs);
  const issuedBy = secret.metadata.annotations?.[ISSUED_BY_ANNOTATION];
  return { digest, issuedBy, names: parsed.names, notBeforeMs, notAfterMs, renewAtMs };
}

/**
 * Builds the Secret for a new certificate. Keeps what others have added to the `present` Secret.
 */
export function secretWith(
  { namespace = '', name }: ObjectKey,
  issued: Issued,
  present?: Secret,
): Secret {
  const { certificatePem, keyPem, authorityPem, issuedBy } = issued;
  const data = encoded({
    'tls.crt': certificatePem,
    'tls.key': keyPem,
    ...(authorityPem && { 'ca.crt': authorityPem }),
  });
  const before = present?.metadata.annotations;
  const annotations = {
    ...before,
    [DIGEST_ANNOTATION]: digestOf(data['tls.crt']),
    [ISSUED_BY_ANNOTATION]: issuedBy,
  };
  const kept = { ...present?.data };
  if (before?.[ISSUED_BY_ANNOTATION] !== issuedBy) delete kept['ca.crt'];
  return {
    type: 'kubernetes.io/tls',
    ...present,
    metadata: { ...present?.metadata, namespace, name, annotations },
    data: { ...kept, ...data },
  };
}

/** The `data` of a Secret with these texts. */
export function encoded(texts: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(texts).map(([key, text]) => [key, Buffer.from(text).toString('base64')]),
  );
}

/** The trimmed value of a key; empty if the key or the Secret is missing. */
export const textOf = (secret: Secret | undefined, key: string): string =>
  decodeBase64Text(secret?.data?.[key]).trim();

/** 128 bits of the SHA-256 of plain values, in hexadecimal. */
export const digestOf = (...values: readonly unknown[]): string =>
  hash('sha256', JSON.stringify(values)).slice(0, 32);

/** A new ECDSA P-256 key. */
export function newKeyPem(): string {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  return privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
}
