/**
 * CertificateSigningRequests. The server records the requesting user in the spec, which is
 * immutable; approval and status have subresources of their own, so that RBAC can grant them apart.
 */

import { AGE_COLUMN, ageCell, column, NAME_COLUMN } from '../common/columns.ts';
import { hasCondition } from '../common/conditions.ts';
import { assignOptional, declareKind, PLAIN, takeMetadata } from '../common/declare-kind.ts';
import { humanDuration } from '../common/human-duration.ts';
import { olderVersion } from '../common/older-version.ts';
import type {
  CertificateSigningRequest,
  CertificateSigningRequestSpec,
  CertificateSigningRequestStatus,
} from '../generated/kinds.ts';
import {
  LEGACY_SIGNER,
  validateApproval,
  validateSigningRequest,
  validateSigningStatus,
} from './certificate-signing-request-validation.ts';
import { nodeSignerOf } from './signers.ts';

const GROUP = 'certificates.k8s.io';
const NONE = '<none>';

/** The declaration of CertificateSigningRequest. */
export const certificateSigningRequestKind = declareKind<CertificateSigningRequest>({
  ...PLAIN,
  group: GROUP,
  version: 'v1',
  kind: 'CertificateSigningRequest',
  plural: 'certificatesigningrequests',
  shortNames: ['csr'],
  namespaced: false,
  schema: 'io.k8s.api.certificates.v1.CertificateSigningRequest',
  served: [
    olderVersion<CertificateSigningRequest>('CertificateSigningRequest', GROUP, 'v1beta1', {
      storage: `${GROUP}/v1`,
      lifetime: ['v1.19', 'v1.22'],
      defaults: ({ spec, status }) => {
        if (spec !== undefined) {
          spec.usages ??= ['digital signature', 'key encipherment'];
          spec.signerName ||= nodeSignerOf(spec.request, spec.usages) ?? LEGACY_SIGNER;
        }
        for (const condition of status?.conditions ?? []) condition.status ||= 'True';
      },
    }),
  ],
  hasStatus: true,
  subresources: [
    {
      name: 'approval',
      kind: 'CertificateSigningRequest',
      verbs: ['get', 'patch', 'update'],
      part: {
        take: (request, { metadata, status }, { nowIso }) => {
          // An approver may also change metadata.
          takeMetadata(request.metadata, metadata);
          const before = request.status;
          request.status = { ...before };
          assignOptional(request.status, 'conditions', status?.conditions);
          stampConditions(request.status, before, nowIso);
        },
        validate: validateApproval,
      },
    },
  ],
  nameRule: 'path-segment',
  prepareCreate: (request, { requester }) => {
    request.status = {};
    const { spec } = request;
    if (spec === undefined || requester === undefined) return;
    // The server overwrites the user fields that a client sets.
    assignOptional(spec, 'username', requester.name);
    assignOptional(spec, 'uid', requester.uid);
    assignOptional(spec, 'groups', [...requester.groups]);
    assignOptional(spec, 'extra', copyExtra(requester.extra));
  },
  prepareUpdate: (request, old) => {
    request.spec = old.spec;
  },
  prepareStatusUpdate: ({ status }, old, { nowIso }) => {
    if (status !== undefined) stampConditions(status, old.status, nowIso);
  },
  validate: validateSigningRequest,
  validateStatusUpdate: validateSigningStatus,
  selectableFields: ({ spec }) => ({ 'spec.signerName': spec?.signerName ?? '' }),
  columns: [
    NAME_COLUMN,
    AGE_COLUMN,
    column('SignerName', 'Who is asked to sign.'),
    column('Requestor', 'Who asks.'),
    column('RequestedDuration', 'How long the certificate shall last.'),
    column('Condition', 'What has become of it.'),
  ],
  cells: (request, nowMs) => {
    const { signerName = '', username = '', expirationSeconds: seconds } = request.spec ?? {};
    return [
      request.metadata.name,
      ageCell(request, nowMs),
      signerName || NONE,
      username,
      seconds === undefined ? NONE : humanDuration(seconds * 1000),
      conditionCell(request),
    ];
  },
});

function copyExtra(
  extra: Readonly<Record<string, readonly string[]>> | undefined,
): CertificateSigningRequestSpec['extra'] {
  if (extra === undefined) return undefined;
  return Object.fromEntries(Object.entries(extra).map(([key, values]) => [key, [...values]]));
}

/**
 * Sets the timestamps that a client left out; a condition with an unchanged status keeps its
 * lastTransitionTime.
 */
function stampConditions(
  status: CertificateSigningRequestStatus,
  old: CertificateSigningRequestStatus | undefined,
  nowIso: string,
): void {
  status.conditions?.forEach((condition) => {
    condition.lastUpdateTime ||= nowIso;
    const same = old?.conditions?.find(
      ({ type, status: value }) => type === condition.type && value === condition.status,
    );
    condition.lastTransitionTime ||= same?.lastTransitionTime ?? nowIso;
  });
}

function conditionCell(request: CertificateSigningRequest): string {
  const has = (type: string) => hasCondition(request, type);
  const decided = has('Denied') ? 'Denied' : has('Approved') ? 'Approved' : 'Pending';
  const failed = has('Failed') ? ',Failed' : '';
  return `${decided}${failed}${request.status?.certificate ? ',Issued' : ''}`;
}
