/**
 * The identity of the front proxy. Backends believe the X-Remote-* headers of whoever has it, so it
 * has a CA of its own, which signs nothing else. That CA's key is derived from the cluster CA's, and
 * Ed25519 signs deterministically: every member computes the same certificate, and nothing is stored.
 */

import 'reflect-metadata';
import { createPrivateKey, createPublicKey, hkdfSync } from 'node:crypto';
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  X509Certificate,
  X509CertificateGenerator,
} from '@peculiar/x509';
import type { KeyPair } from '../auth/pki.ts';

/** The client certificate and its key, with the certificate of its CA. */
export type FrontProxy = KeyPair & { readonly authorityPem: string };

const AUTHORITY_NAME = 'front-proxy-ca';
const CLIENT_NAME = 'front-proxy-client';
const ED25519 = { name: 'Ed25519' } as const;
/** An Ed25519 key in PKCS #8, up to its 32 bytes (RFC 8410, 7). */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

/** Derives the front proxy's certificates; they are valid as long as the cluster CA. */
export async function deriveFrontProxy(cluster: KeyPair): Promise<FrontProxy> {
  const { notBefore, notAfter } = new X509Certificate(cluster.certificatePem);
  const authority = await deriveKeys(cluster, AUTHORITY_NAME);
  const client = await deriveKeys(cluster, CLIENT_NAME);
  const common = {
    issuer: `CN=${AUTHORITY_NAME}`,
    notBefore,
    notAfter,
    signingKey: authority.privateKey,
    signingAlgorithm: ED25519,
  };
  const root = await X509CertificateGenerator.create({
    ...common,
    serialNumber: '01',
    subject: common.issuer,
    publicKey: authority.publicKey,
    extensions: [
      new BasicConstraintsExtension(true, 0, true),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign, true),
    ],
  });
  const leaf = await X509CertificateGenerator.create({
    ...common,
    serialNumber: '02',
    subject: `CN=${CLIENT_NAME}`,
    publicKey: client.publicKey,
    extensions: [
      new KeyUsagesExtension(KeyUsageFlags.digitalSignature, true),
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.clientAuth]),
    ],
  });
  const { keyPem } = client;
  return { authorityPem: root.toString('pem'), certificatePem: leaf.toString('pem'), keyPem };
}

/** The data of the ConfigMap `extension-apiserver-authentication`. */
export async function authenticationData(
  authorities: readonly KeyPair[],
): Promise<Record<string, string>> {
  const proxies = await Promise.all(authorities.map(deriveFrontProxy));
  const bundle = (pems: readonly string[]) => pems.map((pem) => `${pem.trim()}\n`).join('');
  return {
    'client-ca-file': bundle(authorities.map(({ certificatePem }) => certificatePem)),
    'requestheader-client-ca-file': bundle(proxies.map(({ authorityPem }) => authorityPem)),
    'requestheader-allowed-names': JSON.stringify([CLIENT_NAME]),
    'requestheader-username-headers': '["X-Remote-User"]',
    'requestheader-uid-headers': '["X-Remote-Uid"]',
    'requestheader-group-headers': '["X-Remote-Group"]',
    'requestheader-extra-headers-prefix': '["X-Remote-Extra-"]',
  };
}

async function deriveKeys(cluster: KeyPair, name: string) {
  // The private scalar does not depend on how a release of OpenSSL encodes the key.
  const { d } = createPrivateKey(cluster.keyPem).export({ format: 'jwk' });
  const seed = hkdfSync('sha256', Buffer.from(d as string, 'base64url'), '', `skein ${name}`, 32);
  const der = Buffer.concat([PKCS8_PREFIX, Buffer.from(seed)]);
  const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  return {
    keyPem: key.export({ format: 'pem', type: 'pkcs8' }).toString(),
    privateKey: key.toCryptoKey(ED25519, false, ['sign']),
    publicKey: createPublicKey(key).toCryptoKey(ED25519, true, ['verify']),
  };
}
