/** Checks users' certificates, regular expressions and header fields before they enter the model. */

import { createHash, createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { decodeBase64Text } from '../../../src/lib/decode-text.ts';
import { estimateInstructions, patternError } from '../../../src/resources/patterns/pattern.ts';
import type { Secret } from '../kinds.ts';
import { cachedByVersion } from './cache.ts';
import type { Certificate, ClientTrust } from './model.ts';

/** Why a reference cannot be used; continues a sentence about it. */
export type Unfit = { readonly problem: string };

/** HAProxy's run-time interface takes a certificate in one buffer. */
const PEM_BYTES_MAX = 30_000;
const PEM_BLOCK = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const CRL_BLOCK = /-----BEGIN X509 CRL-----[\s\w+/=]+-----END X509 CRL-----/g;
/** Limited because OpenSSL compares each revocation list with all earlier ones. */
const CRLS_MAX = 100;
const RSA_BITS_MIN = 2048;
const RSA_BITS_MAX = 8192;
const REGEX_CHARACTERS_MAX = 1024;
const REGEX_INSTRUCTIONS_MAX = 2000;

/** Parses `tls.crt` and `tls.key`. An expired certificate is accepted: clients check expiry. */
export const certificateOf = cachedByVersion(parseCertificate);

/** The certificates of a CA bundle, encoded anew. */
export function authoritiesOf(text: string): { readonly pem: string } | Unfit {
  const chain = parseChain(text);
  return 'problem' in chain ? chain : { pem: chain.join('') };
}

/** The certificate revocation lists in a PEM text, without any other text. */
export function revocationsOf(text: string): { readonly crl: string } | Unfit {
  const blocks = text.match(CRL_BLOCK) ?? [];
  if (blocks.length === 0) return { problem: 'holds no revocation list in PEM' };
  if (blocks.length > CRLS_MAX)
    return { problem: `holds more than ${CRLS_MAX} revocation lists: keep each CA's newest` };
  const lists = blocks.map(
    (block) => `${block.replace(/\s+/g, (blanks) => (blanks.includes('\n') ? '\n' : blanks))}\n`,
  );
  try {
    createSecureContext({ crl: lists, ca: [] });
    return { crl: lists.join('') };
  } catch {
    return { problem: 'holds a damaged revocation list' };
  }
}

/** Takes the results of `authoritiesOf` and `revocationsOf`. */
export function clientTrustOf(trust: Omit<ClientTrust, 'id'>): ClientTrust {
  const { pem, crl = '', failsHandshake = false } = trust;
  return { ...trust, id: idOf(`${failsHandshake}${pem}${crl}`) };
}

/** Why the text is no `Regex` of the model; undefined if it is one. */
export function whyNoRegex(text: string): string | undefined {
  if (text.length > REGEX_CHARACTERS_MAX)
    return `is longer than ${REGEX_CHARACTERS_MAX} characters`;
  if (estimateInstructions(text) > REGEX_INSTRUCTIONS_MAX)
    return 'is too complex: use smaller counts and character ranges';
  const error = patternError(text);
  return error && `is not in RE2 syntax: ${error}`;
}

/** True for a token (RFC 9110, 5.6.2): a header's or cookie's name, or a method. */
export const isToken = (text: string): boolean => /^[\w!#$%&'*+.^`|~-]+$/.test(text);

/** True if the text has no control character but tabs. */
export const isFieldValue = (text: string): boolean => !/[^\t\P{Cc}]/u.test(text);

function parseCertificate({ metadata, data }: Secret): Certificate | Unfit {
  const decode = (key: string) => decodeBase64Text(data?.[key]);
  const chain = parseChain(decode('tls.crt'));
  if ('problem' in chain) return { problem: `has a tls.crt that ${chain.problem}` };
  const [leaf] = chain;
  let pem: string;
  try {
    const key = createPrivateKey(decode('tls.key'));
    const bits = key.asymmetricKeyDetails?.modulusLength ?? RSA_BITS_MIN;
    if (bits < RSA_BITS_MIN || bits > RSA_BITS_MAX)
      return { problem: `has a key of ${bits} bits: use ${RSA_BITS_MIN} to ${RSA_BITS_MAX}` };
    if (!leaf.checkPrivateKey(key)) return { problem: 'has a tls.key of another certificate' };
    pem = chain.join('') + key.export({ type: 'pkcs8', format: 'pem' });
  } catch {
    return { problem: 'has no unencrypted PEM key in tls.key' };
  }
  return {
    id: idOf(pem),
    pem,
    names: namesOf(leaf),
    secret: `${metadata.namespace}/${metadata.name}`,
  };
}

const idOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 32);

function parseChain(text: string): readonly [X509Certificate, ...X509Certificate[]] | Unfit {
  if (text.length > PEM_BYTES_MAX) return { problem: `is larger than ${PEM_BYTES_MAX} bytes` };
  try {
    const [first, ...rest] = (text.match(PEM_BLOCK) ?? []).map((pem) => new X509Certificate(pem));
    return first === undefined ? { problem: 'holds no PEM certificate' } : [first, ...rest];
  } catch {
    return { problem: 'holds a damaged certificate' };
  }
}

/** The common name counts only without alternative names. */
function namesOf({ subjectAltName, subject = '' }: X509Certificate): string[] {
  const matches =
    subjectAltName?.matchAll(/(?:^|, )DNS:([\w*.-]+)/g) ?? subject.matchAll(/^CN=([\w*.-]+)$/gm);
  return [...matches].map(([, name = '']) => name.toLowerCase());
}
