/** Definitions shared by `podCertificate` projections and the PodCertificateRequests they cause. */

import type { PodCertificateProjection, PodCertificateRequest } from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { isConditionTrue } from './conditions.ts';
import { invalid } from './field-errors.ts';
import { validateAnnotations } from './metadata-validation.ts';
import { labelKeyProblems } from './names-validation.ts';

export type KeyType = (typeof KEY_TYPES)[number];

/** A file of a projection, with the field that names it. */
export type CertificateFile = { readonly field: (typeof PATHS)[number]; readonly path: string };

export const KEY_TYPES = [
  'RSA3072',
  'RSA4096',
  'ECDSAP256',
  'ECDSAP384',
  'ECDSAP521',
  'ED25519',
] as const;

/** The conditions of a request. A signer sets one of them, once. */
export const ANSWERS = ['Issued', 'Denied', 'Failed'] as const;

/** The shortest lifetime of a certificate. */
export const LIFETIME_SECONDS_MIN = 3600;
const DAY_SECONDS = 86_400;
const PATHS = ['credentialBundlePath', 'keyPath', 'certificateChainPath'] as const;

/** The files that a projection asks for. */
export function certificateFiles(source: PodCertificateProjection | undefined): CertificateFile[] {
  return PATHS.flatMap((field) => (source?.[field] ? { field, path: source[field] } : []));
}

/** The longest lifetime that may be asked of a signer. */
export function lifetimeSecondsMax(signerName = ''): number {
  return /^([^/]*\.)?kubernetes\.io\//.test(signerName) ? DAY_SECONDS : 91 * DAY_SECONDS;
}

/** The signer's answer; undefined while the request is pending. */
export function answerOf(request: PodCertificateRequest): (typeof ANSWERS)[number] | undefined {
  return ANSWERS.find((type) => isConditionTrue(request, type));
}

/** Validates the annotations that a pod's author passes to the signer. */
export function validateUserAnnotations(
  annotations: Readonly<Record<string, string>> | undefined,
  field: string,
): FieldError[] {
  const plain = Object.keys(annotations ?? {}).filter(
    (key) => !key.includes('/') && labelKeyProblems(key).length === 0,
  );
  const why = 'must be a domain-prefixed key (such as "acme.io/foo")';
  return [
    ...validateAnnotations(annotations, field),
    ...plain.map((key) => invalid(field, key, why)),
  ];
}
