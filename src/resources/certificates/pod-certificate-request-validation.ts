/**
 * Validation of PodCertificateRequests: the spec that a node writes, and the status that a signer
 * writes. Checks that need the time or the user are in `src/api/admission/certificates.ts`.
 */

import type { KeyObject, X509Certificate } from 'node:crypto';
import { validateConditions } from '../common/conditions-validation.ts';
import { sameMeaning } from '../common/equality.ts';
import {
  invalid,
  invalidWithoutValue,
  notSupported,
  required,
  tooLong,
} from '../common/field-errors.ts';
import { dnsSubdomainProblems } from '../common/names-validation.ts';
import { certificateIn, pemBlocks } from '../common/pem.ts';
import {
  ANSWERS,
  answerOf,
  LIFETIME_SECONDS_MIN,
  lifetimeSecondsMax,
  validateUserAnnotations,
} from '../common/pod-certificates.ts';
import { validateSignerName } from '../common/signer-validation.ts';
import { validateGrammar } from '../common/values-validation.ts';
import type {
  Condition,
  PodCertificateRequest,
  PodCertificateRequestSpec,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { readKeyRequest } from './pkcs10.ts';

const STUB = 'spec.stubPKCS10Request';
const CHAIN = 'status.certificateChain';
const UID_BYTES_MAX = 128;
const STUB_BYTES_MAX = 10 * 1024;
const CHAIN_BYTES_MAX = 100 * 1024;
/** The least distance of `beginRefreshAt` from either end of the lifetime. */
const REFRESH_MARGIN_MS = 600_000;
const CURVES: readonly unknown[] = ['prime256v1', 'secp384r1', 'secp521r1'];
const ONLY_CERTIFICATES =
  'issued certificate chain must consist entirely of CERTIFICATE PEM blocks';

/** Validates the spec of a new request. */
export function validateRequestSpec(spec: PodCertificateRequestSpec): FieldError[] {
  const { signerName = '', maxExpirationSeconds: seconds = 0, stubPKCS10Request = '' } = spec;
  const max = lifetimeSecondsMax(signerName);
  const range = `must be in the range [${LIFETIME_SECONDS_MIN}, ${max}]`;
  return [
    ...validateSignerName(signerName, 'spec.signerName'),
    ...validateUserAnnotations(spec.unverifiedUserAnnotations, 'spec.unverifiedUserAnnotations'),
    ...(['pod', 'serviceAccount', 'node'] as const).flatMap((object) => [
      ...validateGrammar(spec[`${object}Name`] ?? '', dnsSubdomainProblems, `spec.${object}Name`),
      ...uidErrors(spec[`${object}UID`] ?? '', `spec.${object}UID`),
    ]),
    ...(seconds < LIFETIME_SECONDS_MIN || seconds > max
      ? [invalid('spec.maxExpirationSeconds', seconds, range)]
      : []),
    ...stubErrors(Buffer.from(stubPKCS10Request, 'base64')),
  ];
}

/** Validates an update of the status, which may change once: to one of the `ANSWERS`. */
export function validateAnswer(
  request: PodCertificateRequest,
  old: PodCertificateRequest,
): FieldError[] {
  const { status = {} } = request;
  const { conditions = [], ...others } = status;
  const errors = [
    ...conditions.flatMap(conditionErrors),
    ...validateConditions(conditions, 'status.conditions'),
  ];
  if (errors.length > 0 || sameMeaning(status, old.status ?? {})) return errors;
  const refused = (why: string) => [invalidWithoutValue('status', why)];
  if (answerOf(old) !== undefined) {
    return refused('immutable after PodCertificateRequest is issued, denied, or failed');
  }
  const answer = answerOf(request);
  if (answer === undefined) {
    return refused('status is immutable unless transitioning to "Issued", "Denied", or "Failed"');
  }
  if (answer === 'Issued') return chainErrors(request);
  if (sameMeaning(others, {})) return [];
  return refused(
    'non-condition status fields must be empty when denying or failing the PodCertificateRequest',
  );
}

function uidErrors(uid: string, at: string): FieldError[] {
  if (uid === '') return [invalid(at, uid, 'must not be empty')];
  return Buffer.byteLength(uid) > UID_BYTES_MAX ? [tooLong(at, UID_BYTES_MAX)] : [];
}

function stubErrors(der: Buffer): FieldError[] {
  if (der.length === 0) return [required(STUB)];
  if (der.length > STUB_BYTES_MAX) return [tooLong(STUB, STUB_BYTES_MAX)];
  const request = readKeyRequest(der);
  if (request === undefined) return [invalidWithoutValue(STUB, 'must be a valid PKCS#10 CSR')];
  const errors = keyErrors(request.publicKey);
  if (errors.length > 0 || request.isSignedByItsKey()) return errors;
  return [invalidWithoutValue(STUB, 'invalid signature')];
}

function keyErrors({ asymmetricKeyType: type, asymmetricKeyDetails }: KeyObject): FieldError[] {
  const { namedCurve, modulusLength: bits } = asymmetricKeyDetails ?? {};
  if (type === 'ec') {
    const why = 'elliptic public keys must use curve P256, P384, or P521';
    return CURVES.includes(namedCurve) ? [] : [invalid(STUB, `curve ${namedCurve}`, why)];
  }
  if (type === 'rsa') {
    const why = 'RSA keys must have modulus size 3072 or 4096';
    return bits === 3072 || bits === 4096 ? [] : [invalid(STUB, `${bits}-bit modulus`, why)];
  }
  const why = 'unknown public key type; supported types are Ed25519, ECDSA, and RSA';
  return type === 'ed25519' ? [] : [invalidWithoutValue(STUB, why)];
}

function conditionErrors({ type, status }: Condition, index: number): FieldError[] {
  // Upstream's field path also has a dot before the index.
  const at = `status.conditions.[${index}]`;
  if (!ANSWERS.some((known) => known === type)) return [notSupported(`${at}.type`, type, ANSWERS)];
  const one = 'There may be at most one condition with type "Issued", "Denied", or "Failed"';
  return [
    ...(index === 0 ? [] : [invalid(`${at}.type`, type, one)]),
    ...(status === 'True' ? [] : [notSupported(`${at}.status`, status, ['True'])]),
  ];
}

function chainErrors(request: PodCertificateRequest): FieldError[] {
  const { certificateChain: chain = '' } = request.status ?? {};
  if (Buffer.byteLength(chain) > CHAIN_BYTES_MAX) return [tooLong(CHAIN, CHAIN_BYTES_MAX)];
  const wrong = (why: string) => [invalid(CHAIN, chain, why)];
  const blocks = pemBlocks(chain);
  if (blocks.length === 0) {
    return wrong('issued certificate chain must contain at least one certificate');
  }
  if (blocks.some(({ type }) => type !== 'CERTIFICATE')) return wrong(ONLY_CERTIFICATES);
  const [leaf, ...intermediates] = blocks.map(certificateIn);
  if (leaf === undefined) return wrong('leaf certificate does not parse as valid X.509');
  if (intermediates.includes(undefined)) {
    return wrong('intermediate certificate does not parse as valid X.509');
  }
  if (!isForKeyOf(request.spec, leaf)) {
    return wrong('leaf certificate was not issued to the requested public key');
  }
  return [...dnsNameErrors(leaf), ...timeErrors(request, leaf)];
}

function isForKeyOf(spec: PodCertificateRequestSpec, leaf: X509Certificate): boolean {
  const asked = readKeyRequest(Buffer.from(spec.stubPKCS10Request ?? '', 'base64'));
  try {
    // Compare the keys as JWK. For keys of different types, `KeyObject.equals` leaves an error in
    // OpenSSL's error queue, and that leftover error can close a TLS connection.
    const numbers = (key?: KeyObject) => key?.export({ format: 'jwk' });
    return sameMeaning(numbers(asked?.publicKey), numbers(leaf.publicKey));
  } catch {
    // A certificate can parse even if its key is malformed. Reading the key then throws.
    return false;
  }
}

function dnsNameErrors({ subjectAltName = '' }: X509Certificate): FieldError[] {
  const names = subjectAltName.split(', ').filter((entry) => entry.startsWith('DNS:'));
  return names.flatMap((entry) => {
    const name = entry.slice('DNS:'.length);
    const problems = [
      name === '' && 'leaf certificate should not contain empty DNSName',
      name.includes('..') && "leaf certificate's DNSName should not contain '..'",
      /^\.|\.$/.test(name) && "leaf certificate's DNSName should not start or end with '.'",
    ];
    return problems.flatMap((why) => (why === false ? [] : invalid(CHAIN, name, why)));
  });
}

function timeErrors(
  { spec, status = {} }: PodCertificateRequest,
  leaf: X509Certificate,
): FieldError[] {
  const { notBefore, notAfter, beginRefreshAt } = status;
  if (!notBefore || !notAfter || !beginRefreshAt) {
    const consistent = 'must be present and consistent with the issued certificate';
    const inRange = 'must be present and in the range [notbefore+10min, notafter-10min]';
    return [
      ...(notBefore ? [] : [required('status.notBefore', consistent)]),
      ...(notAfter ? [] : [required('status.notAfter', consistent)]),
      ...(beginRefreshAt ? [] : [required('status.beginRefreshAt', inRange)]),
    ];
  }
  const [fromMs, toMs] = [leaf.validFromDate.getTime(), leaf.validToDate.getTime()];
  const encoded = (name: string) =>
    `must be set to the ${name} time encoded in the leaf certificate`;
  if (Date.parse(notBefore) !== fromMs) {
    return [invalid('status.notBefore', notBefore, encoded('NotBefore'))];
  }
  if (Date.parse(notAfter) !== toMs) {
    return [invalid('status.notAfter', notAfter, encoded('NotAfter'))];
  }
  const { maxExpirationSeconds: max = 0 } = spec;
  const seconds = (toMs - fromMs) / 1000;
  const lifetime = (why: string) => [
    invalid(CHAIN, `${seconds}s`, `leaf certificate lifetime must be ${why}`),
  ];
  if (seconds < LIFETIME_SECONDS_MIN) return lifetime('>= 1 hour');
  if (seconds > max) return lifetime(`<= spec.maxExpirationSeconds (${max})`);
  const refresh = (where: string) => [
    invalid('status.beginRefreshAt', beginRefreshAt, `must be at least 10 minutes ${where}`),
  ];
  const refreshMs = Date.parse(beginRefreshAt);
  if (refreshMs < fromMs + REFRESH_MARGIN_MS) return refresh('after status.notBefore');
  return refreshMs > toMs - REFRESH_MARGIN_MS ? refresh('before status.notAfter') : [];
}
