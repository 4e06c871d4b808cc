/** Validation of CertificateSigningRequests: request, signer name and conditions. */

import { X509Certificate } from 'node:crypto';
import { repeats, sameMeaning } from '../common/equality.ts';
import { duplicate, forbidden, invalid, notSupported, required } from '../common/field-errors.ts';
import { validateSignerName } from '../common/signer-validation.ts';
import { validateChoice } from '../common/values-validation.ts';
import type {
  CertificateSigningRequest,
  CertificateSigningRequestCondition,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { signedPartOf } from './pkcs10.ts';

/**
 * The signerName that a v1beta1 request gets by default if it fits no node signer. No signer
 * handles it.
 */
export const LEGACY_SIGNER = 'kubernetes.io/legacy-unknown';

const USAGES: readonly string[] = [
  'any',
  'cert sign',
  'client auth',
  'code signing',
  'content commitment',
  'crl sign',
  'data encipherment',
  'decipher only',
  'digital signature',
  'email protection',
  'encipher only',
  'ipsec end system',
  'ipsec tunnel',
  'ipsec user',
  'key agreement',
  'key encipherment',
  'microsoft sgc',
  'netscape sgc',
  'ocsp signing',
  's/mime',
  'server auth',
  'signing',
  'timestamping',
];
const SECONDS_MIN = 600;
/** Condition types that must have status True. */
const DECISIONS: readonly string[] = ['Approved', 'Denied', 'Failed'];
const CONDITIONS = 'status.conditions';

/** Validates a CertificateSigningRequest. The signer checks the request's signature. */
export function validateSigningRequest(request: CertificateSigningRequest): FieldError[] {
  const { request: encoded = '', usages = [], signerName = '' } = request.spec ?? {};
  const { expirationSeconds: seconds } = request.spec ?? {};
  const errors: FieldError[] = [];
  const problem = requestProblem(encoded);
  if (problem !== undefined) errors.push(invalid('spec.request', encoded || null, problem));
  if (usages.length === 0) errors.push(required('spec.usages'));
  const isRepeated = repeats(usages);
  usages.forEach((usage, index) => {
    const at = `spec.usages[${index}]`;
    if (!USAGES.includes(usage)) errors.push(notSupported(at, usage, USAGES));
    if (isRepeated[index]) errors.push(duplicate(at, usage));
  });
  errors.push(...validateSignerName(signerName, 'spec.signerName'));
  if (seconds !== undefined && seconds < SECONDS_MIN) {
    const why = 'may not specify a duration less than 600 seconds (10 minutes)';
    errors.push(invalid('spec.expirationSeconds', seconds, why));
  }
  return errors;
}

/**
 * Validates an update of the approval subresource: Approved and Denied conditions cannot be
 * removed.
 */
export function validateApproval(
  request: CertificateSigningRequest,
  old: CertificateSigningRequest,
): FieldError[] {
  return [...conditionErrors(request), ...removalErrors(request, old)];
}

/**
 * Validates an update of the status subresource: it cannot approve or deny, and
 * `status.certificate` is set once.
 */
export function validateSigningStatus(
  request: CertificateSigningRequest,
  old: CertificateSigningRequest,
): FieldError[] {
  const errors = validateApproval(request, old);
  for (const type of ['Approved', 'Denied']) {
    const before = conditionsOf(old, type);
    const after = conditionsOf(request, type);
    if (after.length < before.length || sameMeaning(after, before)) continue;
    const done = after.length > before.length ? 'add' : 'modify';
    errors.push(forbidden(CONDITIONS, `updates may not ${done} a condition of type "${type}"`));
  }
  const { certificate = '' } = request.status ?? {};
  const before = old.status?.certificate ?? '';
  if (certificate === before) return errors;
  const at = 'status.certificate';
  if (before !== '') {
    return [...errors, forbidden(at, 'updates may not modify existing certificate content')];
  }
  const problem = certificateProblem(certificate);
  return problem === undefined ? errors : [...errors, invalid(at, '<certificate data>', problem)];
}

/** The error if `spec.request` is not a PKCS #10 request in PEM, encoded in base64. */
function requestProblem(encoded: string): string | undefined {
  const pem = Buffer.from(encoded, 'base64').toString('latin1');
  const found = /-----BEGIN ([A-Z0-9 ]+)-----\s([A-Za-z0-9+/=\s]*)-----END \1-----/.exec(pem);
  if (found?.[1] !== 'CERTIFICATE REQUEST') return 'PEM block type must be CERTIFICATE REQUEST';
  return signedPartOf(Buffer.from(found[2] ?? '', 'base64'))
    ? undefined
    : 'asn1: structure error: no certificate request';
}

function certificateProblem(encoded: string): string | undefined {
  const pem = Buffer.from(encoded, 'base64').toString('latin1');
  const blocks = pem.match(/-----BEGIN [^-]+-----[^-]+-----END [^-]+-----/g) ?? [];
  if (blocks.length === 0) return 'must contain at least one CERTIFICATE PEM block';
  for (const block of blocks) {
    if (!block.startsWith('-----BEGIN CERTIFICATE-----')) {
      return 'only CERTIFICATE PEM blocks are allowed';
    }
    try {
      new X509Certificate(block);
    } catch {
      return 'a PEM block does not hold a certificate';
    }
  }
  return undefined;
}

function conditionsOf(
  { status }: CertificateSigningRequest,
  type: string,
): readonly CertificateSigningRequestCondition[] {
  return (status?.conditions ?? []).filter((condition) => condition.type === type);
}

function removalErrors(request: CertificateSigningRequest, old: CertificateSigningRequest) {
  return DECISIONS.filter(
    (type) => conditionsOf(request, type).length < conditionsOf(old, type).length,
  ).map((type) => forbidden(CONDITIONS, `updates may not remove a condition of type "${type}"`));
}

function conditionErrors({ status }: CertificateSigningRequest): FieldError[] {
  const seen = new Set<string>();
  return (status?.conditions ?? []).flatMap(({ type = '', status: value = '' }, index) => {
    const at = `${CONDITIONS}[${index}]`;
    const errors: FieldError[] = [];
    if (type === '') errors.push(required(`${at}.type`));
    const values = DECISIONS.includes(type) ? ['True'] : ['False', 'True', 'Unknown'];
    errors.push(...validateChoice(value, values, `${at}.status`));
    const opposite = type === 'Approved' ? 'Denied' : type === 'Denied' ? 'Approved' : undefined;
    if (opposite !== undefined && seen.has(opposite)) {
      const why = 'Approved and Denied conditions are mutually exclusive';
      errors.push(invalid(`${at}.type`, type, why));
    }
    if (seen.has(type)) errors.push(duplicate(`${at}.type`, type));
    seen.add(type);
    return errors;
  });
}
