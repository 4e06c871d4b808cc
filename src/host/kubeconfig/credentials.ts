/** Compares the certificates of kubeconfig entries, which are PEM in base64. Pure. */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';

type Fields = Readonly<Record<string, unknown>>;

export const CLIENT_CERTIFICATE = 'client-certificate-data';
export const CLIENT_KEY = 'client-key-data';

const pemOf = (data: unknown): Buffer => Buffer.from(String(data), 'base64');
const certificateOf = (data: unknown) => new X509Certificate(pemOf(data));

/** The public keys of a bundle of CA certificates. */
function keysOf(bundle: unknown): KeyObject[] {
  const pems = String(pemOf(bundle)).split(/(?=-----BEGIN CERTIFICATE-----)/);
  return pems.map((pem) => new X509Certificate(pem).publicKey);
}

/**
 * True if two CA bundles share a public key. That holds for a cluster's bundles before and after
 * its CA was extended or a second CA was added.
 */
export function isSameAuthority(one: unknown, other: unknown): boolean {
  try {
    return one === other || keysOf(one).some((key) => keysOf(other).some((its) => its.equals(key)));
  } catch {
    return false;
  }
}

/**
 * True if the user entry `present` may be renewed with `fresh`. Its certificate, expired or not,
 * must have the same subject and be signed by one of `issuers`, and the entry must hold the
 * matching private key. Without this check, anybody who can create a file at a recorded path would
 * be handed a new key.
 */
export function isPredecessor(
  present: Fields,
  fresh: Fields,
  issuers: readonly KeyObject[],
): boolean {
  try {
    const certificate = certificateOf(present[CLIENT_CERTIFICATE]);
    return (
      certificate.subject === certificateOf(fresh[CLIENT_CERTIFICATE]).subject &&
      issuers.some((key) => certificate.verify(key)) &&
      certificate.checkPrivateKey(createPrivateKey(pemOf(present[CLIENT_KEY])))
    );
  } catch {
    return false;
  }
}

/**
 * Returns the public keys of this cluster's current and former CAs: all keys of the bundle
 * `present`, and the keys of the bundle `recorded` that have signed one of the cross-signed
 * certificates `links` (PEM). Other recorded keys belong to a cluster that this machine has left.
 */
export function ownIssuers(
  present: string,
  recorded: string,
  links: readonly string[],
): KeyObject[] {
  const isFormer = (key: KeyObject) => links.some((link) => new X509Certificate(link).verify(key));
  return [...keysOf(present), ...keysOf(recorded).filter(isFormer)];
}
