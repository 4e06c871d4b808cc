/**
 * Signs approved CertificateSigningRequests, approves those of nodes automatically, and deletes old
 * ones.
 */

import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { RequestedSubject } from '../../../src/resources/certificates/signers.ts';
import { isOwnSigner } from '../../../src/resources/certificates/signers.ts';
import type { CertificateSigningRequest } from '../../common/kinds.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import {
  approvingPermission,
  endMs,
  phaseOf,
  signingProblem,
  type Validity,
  validityOf,
} from './decide-certificates.ts';

/** The cluster's CA. */
export interface CertificateSigner {
  /**
   * Parses a PKCS #10 request (PEM). Rejects if it is malformed, or not signed with its own key.
   */
  read(pem: string): Promise<RequestedSubject>;
  /** The certificate for a request, PEM. */
  sign(pem: string, options: Validity & { readonly usages: readonly string[] }): Promise<string>;
  /** True if the requesting user may create this subresource of certificatesigningrequests. */
  permits(spec: CertificateSigningRequest['spec'], subresource: string): Promise<boolean>;
}

const NAME = 'certificates';
/** The longest delay between checks, because timers do not notice wall clock adjustments. */
const RECHECK_MS = 600_000;

/** Creates the controller of certificate requests. */
export function createCertificatesController(deps: ControllerDeps, signer: CertificateSigner) {
  return controller(deps, { name: NAME, component: 'certificate-controller' }, (context) => {
    const { client, clock } = context;
    return runReconciler({
      ...context,
      name: NAME,
      watches: [{ kind: 'CertificateSigningRequest', keys: OWN_KEY }],
      reconcile: async (name) => {
        const request = client.informer('CertificateSigningRequest').get({ name });
        if (request === undefined) return { kind: 'done' };
        const leftMs = endMs(request, clock.nowMs()) - clock.nowMs();
        if (leftMs <= 0) {
          await deleteIfPresent(client, 'CertificateSigningRequest', request);
          return { kind: 'done' };
        }
        await advance(client, signer, request);
        return again(Math.min(leftMs, RECHECK_MS));
      },
    }).stopped;
  });
}

const again = (afterMs: number): ReconcileResult => ({ kind: 'again', afterMs });

async function advance(
  client: Client,
  signer: CertificateSigner,
  request: CertificateSigningRequest,
): Promise<void> {
  const phase = phaseOf(request);
  if (!isOwnSigner(request.spec.signerName) || (phase !== 'pending' && phase !== 'approved'))
    return;
  const pem = Buffer.from(request.spec.request, 'base64').toString();
  const subject = await signer.read(pem).catch((error: unknown) => messageOf(error));
  if (phase === 'pending') {
    if (typeof subject === 'string') return;
    const permission = approvingPermission(request, subject);
    if (permission === undefined || !(await signer.permits(request.spec, permission))) return;
    await approve(client, request);
    return;
  }
  const problem = typeof subject === 'string' ? subject : signingProblem(request, subject);
  if (problem !== undefined) return fail(client, request, problem);
  const options = { usages: request.spec.usages ?? [], ...validityOf(request) };
  const certificate = Buffer.from(await signer.sign(pem, options)).toString('base64');
  const status = { ...request.status, certificate };
  await client.updateStatus('CertificateSigningRequest', { ...request, status });
}

async function approve(client: Client, request: CertificateSigningRequest): Promise<void> {
  const condition = {
    type: 'Approved',
    status: 'True',
    reason: 'AutoApproved',
    message: 'Auto approving kubelet client certificate after SubjectAccessReview.',
  };
  const { name, resourceVersion } = request.metadata;
  const conditions = [...(request.status?.conditions ?? []), condition];
  const body = { metadata: { resourceVersion }, status: { conditions } };
  const options = { subresource: 'approval' } as const;
  await client.patch('CertificateSigningRequest', { name }, { type: 'merge', body }, options);
}

async function fail(
  client: Client,
  request: CertificateSigningRequest,
  message: string,
): Promise<void> {
  const failed = { type: 'Failed', status: 'True', reason: 'SignerValidationFailure', message };
  const conditions = [...(request.status?.conditions ?? []), failed];
  const status = { ...request.status, conditions };
  await client.updateStatus('CertificateSigningRequest', { ...request, status });
}
