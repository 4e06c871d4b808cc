/**
 * Decides which CertificateSigningRequests are signed, automatically approved, and deleted. Pure.
 * The rules are upstream's.
 */

import { X509Certificate } from 'node:crypto';
import {
  NODE_CLIENT,
  type RequestedSubject,
  signerProblem,
} from '../../../src/resources/certificates/signers.ts';
import { hasCondition } from '../../../src/resources/common/conditions.ts';
import type { CertificateSigningRequest } from '../../common/kinds.ts';
import { sinceMs } from '../../common/times.ts';

const HOUR_MS = 3_600_000;
/** Denied, failed and signed requests are deleted after an hour, others after a day. */
const DECIDED_MS = HOUR_MS;
const PENDING_MS = 24 * HOUR_MS;
/** The default and the longest lifetime of a certificate. */
const LIFETIME_MS = 365 * 24 * HOUR_MS;
/** Clients renew by the share of the validity that has passed, so the backdating is short. */
const BACKDATING_MS = 300_000;
/** From this lifetime on, the backdating is part of the lifetime. */
const LONG_MS = 8 * HOUR_MS;

/** How long a certificate is valid before its issue, and after it. */
export type Validity = { readonly backdatingMs: number; readonly lifetimeMs: number };

/** The validity of the certificate for a request. */
export function validityOf({ spec }: CertificateSigningRequest): Validity {
  const wantedMs = Math.min((spec.expirationSeconds ?? Infinity) * 1000, LIFETIME_MS);
  const lifetimeMs = wantedMs < LONG_MS ? wantedMs : wantedMs - BACKDATING_MS;
  return { backdatingMs: BACKDATING_MS, lifetimeMs };
}

/** The reason why the signer refuses a request for `subject`; undefined if it signs. */
export function signingProblem(
  { spec }: CertificateSigningRequest,
  subject: RequestedSubject,
): string | undefined {
  return signerProblem(spec.signerName, subject, spec.usages ?? []);
}

/**
 * The permission that approves a node's request for a client certificate automatically: creating
 * this subresource of certificatesigningrequests. Undefined if a person must approve it.
 */
export function approvingPermission(
  request: CertificateSigningRequest,
  subject: RequestedSubject,
): 'selfnodeclient' | 'nodeclient' | undefined {
  const { signerName, username } = request.spec;
  if (signerName !== NODE_CLIENT || signingProblem(request, subject) !== undefined)
    return undefined;
  return username === subject.commonName ? 'selfnodeclient' : 'nodeclient';
}

export type Phase = 'pending' | 'approved' | 'issued' | 'denied' | 'failed';

/** The state of a request. */
export function phaseOf(request: CertificateSigningRequest): Phase {
  if (hasCondition(request, 'Denied')) return 'denied';
  if (hasCondition(request, 'Failed')) return 'failed';
  if (!hasCondition(request, 'Approved')) return 'pending';
  return (request.status?.certificate ?? '') === '' ? 'approved' : 'issued';
}

/** When a request is deleted, milliseconds since the epoch. */
export function endMs(request: CertificateSigningRequest, nowMs: number): number {
  const { metadata, status } = request;
  const createdMs = sinceMs(request, metadata.creationTimestamp, nowMs);
  const phase = phaseOf(request);
  if (phase === 'pending') return createdMs + PENDING_MS;
  const changes = (status?.conditions ?? []).map(({ lastUpdateTime = '' }) =>
    sinceMs(request, lastUpdateTime, nowMs),
  );
  // An approved request waits for its signer as long as a pending one for its approval.
  const keptMs = phase === 'approved' ? PENDING_MS : DECIDED_MS;
  const decidedMs = Math.max(createdMs, ...changes.filter(Number.isFinite)) + keptMs;
  return phase === 'issued' ? Math.min(decidedMs, expiryMs(status?.certificate ?? '')) : decidedMs;
}

function expiryMs(certificate: string): number {
  return Date.parse(new X509Certificate(Buffer.from(certificate, 'base64')).validTo);
}
