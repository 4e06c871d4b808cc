/** An authority and a server's certificate that bear one name, and no ids of their keys: so libraries for webhooks make them. */

import 'reflect-metadata';
import { randomBytes, webcrypto } from 'node:crypto';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsageExtension,
  type Extension,
  PemConverter,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
} from '@peculiar/x509';

const NAME = 'O=example, CN=webhook';
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const HOUR_MS = 3_600_000;

export type Changes = {
  /** Validity of the server's certificate. Default: an hour ago and in an hour. */
  readonly notBefore?: Date;
  readonly notAfter?: Date;
  /** Extended key usage of the server's certificate. Default: to serve. */
  readonly usage?: string;
  /** Further extensions of the authority's. Default: none. */
  readonly authorityExtensions?: readonly Extension[];
  /** Whether the authority may sign. Default: true. */
  readonly isAuthority?: boolean;
};

/** Both, with their keys, for a server at 127.0.0.1. */
export async function namesakes({
  notBefore = new Date(Date.now() - HOUR_MS),
  notAfter = new Date(Date.now() + HOUR_MS),
  usage = '1.3.6.1.5.5.7.3.1',
  authorityExtensions = [],
  isAuthority = true,
}: Changes = {}) {
  const newKeys = () => webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const [signer, server] = await Promise.all([newKeys(), newKeys()]);
  const certify = async (
    keys: webcrypto.CryptoKeyPair,
    period: object,
    extensions: Extension[],
  ) => {
    const certificate = await X509CertificateGenerator.create({
      serialNumber: `01${randomBytes(8).toString('hex')}`,
      subject: NAME,
      issuer: NAME,
      publicKey: keys.publicKey,
      signingKey: signer.privateKey,
      signingAlgorithm: ALGORITHM,
      extensions,
      ...period,
    });
    const key = await webcrypto.subtle.exportKey('pkcs8', keys.privateKey);
    return {
      certificatePem: certificate.toString('pem'),
      keyPem: PemConverter.encode(key, 'PRIVATE KEY'),
    };
  };
  const always = { notBefore: new Date(0), notAfter: new Date(Date.now() + HOUR_MS) };
  return {
    authority: await certify(signer, always, [
      new BasicConstraintsExtension(isAuthority, undefined, true),
      ...authorityExtensions,
    ]),
    serving: await certify(server, { notBefore, notAfter }, [
      new ExtendedKeyUsageExtension([usage]),
      new SubjectAlternativeNameExtension([{ type: 'ip', value: '127.0.0.1' }]),
    ]),
  };
}
