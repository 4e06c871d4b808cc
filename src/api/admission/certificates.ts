/**
 * Admission of CertificateSigningRequests (CertificateApproval, CertificateSigning and
 * CertificateSubjectRestriction): approving and signing need the verb `approve` or `sign` on the
 * request's signerName, or on all signers of its domain. Certificates for administrators' groups
 * are refused. A signer's ClusterTrustBundles need the verb `attest` (ClusterTrustBundleAttest),
 * and its answers to PodCertificateRequests the verb `sign`.
 */

import { hasCondition } from '../../resources/common/conditions.ts';
import { sameMeaning } from '../../resources/common/equality.ts';
import {
  forbidden as forbiddenField,
  invalid as invalidField,
} from '../../resources/common/field-errors.ts';
import type {
  CertificateSigningRequest,
  ClusterTrustBundle,
  PodCertificateRequest,
} from '../../resources/generated/kinds.ts';
import type { FieldError } from '../../resources/types.ts';
import { holdsAny } from '../auth/authorizer.ts';
import { readCertificateRequest } from '../auth/certificate-requests.ts';
import { forbidden, invalid, subjectOf } from '../status.ts';
import type { Target } from '../types.ts';
import { type AdmissionPlugin, type AdmissionRequest, writing } from './types.ts';

const GROUP = 'certificates.k8s.io';
const CLIENT_SIGNER = 'kubernetes.io/kube-apiserver-client';
/** Groups whose members may do everything, regardless of roles. */
const ADMINISTRATORS = ['system:masters', 'system:skein'];
/** The greatest distance of a pod certificate's `notBefore` from the server's time. */
const SKEW_MS_MAX = 300_000;

const isRequest = ({ kind }: Target) =>
  kind.group === GROUP && kind.kind === 'CertificateSigningRequest';

export const certificateApproval: AdmissionPlugin = {
  name: 'CertificateApproval',
  handles: (target, operation) =>
    isRequest(target) && operation === 'update' && target.subresource === 'approval',
  validateSubresource: (request) => checkVerb(request, 'approve'),
};

export const certificateSigning: AdmissionPlugin = {
  name: 'CertificateSigning',
  handles: (target, operation) =>
    isRequest(target) && operation === 'update' && target.subresource === 'status',
  validateSubresource: async (request) => {
    const after = (request.object as CertificateSigningRequest).status;
    const before = (request.old as CertificateSigningRequest).status;
    const failed = (status: typeof after) => hasCondition({ status }, 'Failed');
    const signs = after?.certificate !== before?.certificate || failed(after) !== failed(before);
    if (signs) await checkVerb(request, 'sign');
  },
};

export const certificateSubjectRestriction: AdmissionPlugin = {
  name: 'CertificateSubjectRestriction',
  handles: (target, operation) => isRequest(target) && operation === 'create',
  validate: async (request) => {
    const { spec, metadata } = request.object as CertificateSigningRequest;
    if (spec.signerName !== CLIENT_SIGNER) return;
    const pem = Buffer.from(spec.request, 'base64').toString();
    const subject = await readCertificateRequest(pem).catch(() => undefined);
    const group = subject?.organizations.find((one) => ADMINISTRATORS.includes(one));
    if (group === undefined) return;
    const why = `use of ${CLIENT_SIGNER} signer with ${group} group is not allowed`;
    throw forbidden(subjectOf(request.target), metadata.name, why);
  },
};

/**
 * Requires the verb `attest` on the signer. Pods trust every ClusterTrustBundle of a signer that
 * has the labels they select, so writing such a bundle changes what they trust.
 */
export const trustBundleAttest: AdmissionPlugin = {
  name: 'ClusterTrustBundleAttest',
  handles: writing(GROUP, 'ClusterTrustBundle', 'create', 'update'),
  validate: async (request) => {
    const { spec, metadata } = request.object as ClusterTrustBundle;
    const old = request.old as ClusterTrustBundle | undefined;
    // The garbage collector changes finalizers and owners without this permission.
    if (sameMeaning([spec, metadata.labels], [old?.spec, old?.metadata.labels])) return;
    if (!spec.signerName || (await mayUseSigner(request, 'attest', spec.signerName))) return;
    const why = `user not permitted to attest for signerName ${JSON.stringify(spec.signerName)}`;
    throw forbidden(subjectOf(request.target), metadata.name, why);
  },
};

/**
 * Checks a signer's answer to a PodCertificateRequest. Upstream does this during validation, not in
 * an admission plugin, so the refusals are 422 and no flag disables the check.
 */
export const podCertificateSigning: AdmissionPlugin = {
  name: 'PodCertificateSigning',
  handles: ({ kind, subresource }) =>
    kind.group === GROUP && kind.kind === 'PodCertificateRequest' && subresource === 'status',
  validateSubresource: async (request) => {
    const { metadata, spec, status = {} } = request.object as PodCertificateRequest;
    if (sameMeaning(status, (request.old as PodCertificateRequest).status ?? {})) return;
    const refusal = (error: FieldError) =>
      invalid(subjectOf(request.target), metadata.name, [error]);
    if (!(await mayUseSigner(request, 'sign', spec.signerName))) {
      const user = JSON.stringify(request.context.user.name);
      const why = `User ${user} is not permitted to "sign" for signer "${spec.signerName}"`;
      throw refusal(forbiddenField('spec.signerName', why));
    }
    const { notBefore } = status;
    if (notBefore && Math.abs(Date.parse(notBefore) - request.verbs.clock.nowMs()) >= SKEW_MS_MAX) {
      const why = "must be set to within 5 minutes of kube-apiserver's current time";
      throw refusal(invalidField('status.notBefore', notBefore, why));
    }
  },
};

async function checkVerb(request: AdmissionRequest, verb: 'approve' | 'sign'): Promise<void> {
  const { signerName } = (request.old as CertificateSigningRequest).spec;
  if (await mayUseSigner(request, verb, signerName)) return;
  const why = `user not permitted to ${verb} requests with signerName ${JSON.stringify(signerName)}`;
  throw forbidden(subjectOf(request.target), request.object.metadata.name, why);
}

async function mayUseSigner(
  { verbs, context }: AdmissionRequest,
  verb: string,
  signerName: string,
): Promise<boolean> {
  const [domain] = signerName.split('/');
  const signers = { group: GROUP, resource: 'signers', subresource: '', namespace: '' };
  const choices = [signerName, `${domain}/*`].map((name) => ({
    ...signers,
    user: context.user,
    verb,
    name,
  }));
  return verbs.permissions === undefined || holdsAny(verbs.permissions.authorizer, choices);
}
