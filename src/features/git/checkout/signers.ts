/** The keys that may sign, and what git says of a signature. Pure. */

import { decodeText } from '../../../lib/decode-text.ts';
import { CheckoutError } from './checkout-error.ts';
import type { SecretData } from './types.ts';

export type Signers = {
  /** OpenPGP public keys, each in a form that `gpg --import` accepts. */
  readonly openPgp: readonly Buffer[];
  /** Lines of ssh-keygen's allowed signers. */
  readonly ssh: readonly string[];
};

const SSH_KEY = /(?:^|\s)(?:sk-)?(?:ssh|ecdsa)-[\w@.-]{1,60} AAAA/;
/** The tag of a packet with a public key, in the old and the new format. */
const OPENPGP_FIRST_BYTES = [0x98, 0x99, 0xc6];
const VALID = [
  /^\[GNUPG:\] VALIDSIG .* ([\dA-F]{40,64})$/m,
  /^Good "git" signature for .* key (SHA256:\S+)$/m,
];
const REFUSED: readonly (readonly [RegExp, string])[] = [
  [/\] REVKEYSIG /, 'is signed by a key that was revoked'],
  [/\] EXP(KEY)?SIG |key has expired/, 'is signed by a key that has expired'],
  [/\] NO_PUBKEY |No principal matched/, "is signed by a key that is not among the Secret's"],
  [/\S/, 'has a signature that does not verify'],
];

/**
 * Reads the public keys in a Secret. The kind of a key is detected from its content, not from the
 * name of its entry. Throws InvalidSecret.
 */
export function readSigners(secret: SecretData): Signers {
  const openPgp: Buffer[] = [];
  const ssh: string[] = [];
  for (const [name, value] of Object.entries(secret)) {
    const bytes = Buffer.from(value, 'base64');
    const text = decodeText(bytes);
    const isBinary = OPENPGP_FIRST_BYTES.includes(bytes[0] ?? 0);
    if (isBinary || text.includes('BEGIN PGP PUBLIC KEY')) {
      openPgp.push(isBinary ? bytes : Buffer.from(text));
      continue;
    }
    const lines = text
      .split('\n')
      .map((line) => line.trim())
      .filter((line) => line && !line.startsWith('#'));
    if (!lines.every((line) => SSH_KEY.test(line)))
      throw invalidSigners(`${name} in the Secret of signers is no public key`);
    for (const line of lines) ssh.push(line.search(SSH_KEY) === 0 ? `* ${line}` : line);
  }
  if (openPgp.length + ssh.length === 0) throw invalidSigners('the Secret of signers has no key');
  return { openPgp, ssh };
}

/** The error for keys that cannot be used. */
export function invalidSigners(problem: string): CheckoutError {
  const remedy = 'give the output of "gpg --export --armor", or the .pub file of an SSH key';
  return new CheckoutError('InvalidSecret', problem, remedy);
}

/**
 * Returns the fingerprint of the key, from the report of `git verify-commit --raw`. Throws Unsigned
 * unless git has accepted the signature and the report names a known key.
 */
export function signerOf(what: string, isAccepted: boolean, report: string): string {
  const signer = VALID.map((pattern) => pattern.exec(report)?.[1]).find(Boolean);
  if (isAccepted && signer) return signer;
  const problem = REFUSED.find(([pattern]) => pattern.test(report))?.[1] ?? 'is not signed';
  const remedy =
    'push a signed commit or tag, or add the current public key to the Secret of signers';
  throw new CheckoutError('Unsigned', `${what} ${problem}`, remedy);
}
