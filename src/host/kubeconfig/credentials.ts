/** Compares the certificates of kubeconfig entries, which are PEM in base64. Pure. */

import { createPrivateKey, X509Certificate } from 'node:crypto';

type Fields = Readonly<Record<string, unknown>>;

export const CLIENT_CERTIFICATE = 'client-certificate-data';
export const CLIENT_KEY = 'client-key-data';

const pemOf = (data: unknown): Buffer => Buffer.from(String(data), 'base64');
const certificateOf = (data: unknown) => new X509Certificate(pemOf(data));

/** True also for two certificates of one key, as before and after the CA was extended. */
export function isSameAuthority(one: unknown, other: unknown): boolean {
  try {
    return one === other || certificateOf(one).publicKey.equals(certificateOf(other).publicKey);
  } catch {
    return false;
  }
}

/**
 * True if the user entry `present` has a certificate like that of `fresh`, expired or not, and its
 * key. Otherwise anybody who can create a file at a recorded path would be handed a new key.
 */
export function isPredecessor(present: Fields, fresh: Fields, authority: unknown): boolean {
  try {
    const certificate = certificateOf(present[CLIENT_CERTIFICATE]);
    return (
      certificate.subject === certificateOf(fresh[CLIENT_CERTIFICATE]).subject &&
      certificate.verify(certificateOf(authority).publicKey) &&
      certificate.checkPrivateKey(createPrivateKey(pemOf(present[CLIENT_KEY])))
    );
  } catch {
    return false;
  }
}
