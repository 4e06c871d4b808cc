/**
 * Until release 0.3.0, a cluster's CA expired ten years after its creation by the founding node's
 * clock, which means 1980 if that clock was not set. Such a CA gets a new certificate that never
 * expires. It has the same name and key, so everything that the CA has signed stays valid. If the
 * CA was made in 1970, each member extends it at startup; otherwise the leader does so before it
 * expires. Join tokens identify the CA by its hash, so all members must compute the same bytes, and
 * the signature is therefore deterministic.
 */

import 'reflect-metadata';
import { createPrivateKey } from 'node:crypto';
import { X509Certificate, X509CertificateGenerator } from '@peculiar/x509';
import { isClockSet } from '../../lib/unset-clock.ts';
import { type KeyPair, NO_END, SIGNING, signingKeyOf } from './pki.ts';

const FORMER_LIFETIME_MS = 3650 * 86_400_000;

/** The CA's certificate (PEM): extended if an unset clock has made it, otherwise the same. */
export async function maybeExtendAuthority(authority: KeyPair): Promise<string> {
  const present = new X509Certificate(authority.certificatePem);
  // Decide by the certificate's dates, not by the current time, on which members may disagree.
  if (isClockSet(present.notAfter.getTime() - FORMER_LIFETIME_MS)) return authority.certificatePem;
  return extendAuthority(authority);
}

/** A certificate (PEM) that never expires, for the CA's name and key. */
export async function extendAuthority(authority: KeyPair): Promise<string> {
  const present = new X509Certificate(authority.certificatePem);
  // Node's ECDSA has random nonces; this library's follow from key and message (RFC 6979).
  const { p256 } = await import('@noble/curves/nist.js');
  const { d = '' } = createPrivateKey(authority.keyPem).export({ format: 'jwk' });
  const sign = async (_algorithm: unknown, _key: unknown, data: ArrayBuffer) =>
    Uint8Array.from(p256.sign(new Uint8Array(data), Buffer.from(d, 'base64url'))).buffer;
  const extended = await X509CertificateGenerator.create(
    {
      // Browsers refuse two certificates with one issuer and serial number.
      serialNumber: `${present.serialNumber}01`,
      subject: present.subjectName,
      issuer: present.subjectName,
      notBefore: new Date(0),
      notAfter: NO_END,
      publicKey: present.publicKey,
      extensions: present.extensions,
      signingKey: await signingKeyOf(authority),
      signingAlgorithm: SIGNING,
    },
    { subtle: { sign } } as unknown as typeof crypto,
  );
  return extended.toString('pem');
}
