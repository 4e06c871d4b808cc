/** Creates the PodCertificateRequest of a source, and waits for the signer's answer. */

import { isTransient } from '../../../../../src/client/errors.ts';
import { sleep } from '../../../../../src/lib/async.ts';
import { backoffMs } from '../../../../../src/lib/backoff.ts';
import { hasCode } from '../../../../../src/lib/errors.ts';
import { answerOf } from '../../../../../src/resources/common/pod-certificates.ts';
import type {
  Pod,
  PodCertificateProjection,
  PodCertificateRequest,
} from '../../../../common/kinds.ts';
import { withTimeout } from '../../common/deadlines.ts';
import { uidOf } from '../../common/pod-spec.ts';
import type { CertificateHost } from './types.ts';

type Caller = Pick<CertificateHost, 'client' | 'clock' | 'nodeName' | 'signal'>;

const POLLING = { initialMs: 50, factor: 1.5, maxMs: 5_000 };

/** Creates the request. Rejects with the API's refusal. */
export function createRequest(
  caller: Caller,
  { pod, source }: { readonly pod: Pod; readonly source: PodCertificateProjection },
  stubPKCS10Request: string,
): Promise<PodCertificateRequest> {
  const { client, nodeName } = caller;
  const { name, namespace = 'default' } = pod.metadata;
  const serviceAccountName = pod.spec.serviceAccountName || 'default';
  return withTimeout('api', caller, async () => {
    const [account, node] = await Promise.all([
      client.get('ServiceAccount', { namespace, name: serviceAccountName }),
      client.get('Node', { name: nodeName }),
    ]);
    const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name, uid: uidOf(pod) }];
    return client.create('PodCertificateRequest', {
      metadata: { namespace, name: `req-${crypto.randomUUID()}`, ownerReferences },
      spec: {
        signerName: source.signerName,
        podName: name,
        podUID: uidOf(pod),
        serviceAccountName,
        serviceAccountUID: account.metadata.uid ?? '',
        nodeName,
        nodeUID: node.metadata.uid ?? '',
        maxExpirationSeconds: source.maxExpirationSeconds,
        stubPKCS10Request,
        unverifiedUserAnnotations: source.userAnnotations,
      },
    });
  });
}

/**
 * Polls until the signer has answered the request. Keeps polling through an API outage; rejects if
 * the request is deleted.
 */
export async function untilAnswered(
  caller: Caller,
  { metadata: { namespace, name, uid } }: PodCertificateRequest,
): Promise<PodCertificateRequest> {
  const { client, clock, signal } = caller;
  const read = () => client.get('PodCertificateRequest', { namespace, name });
  for (let polls = 0; ; polls++) {
    await sleep(backoffMs(polls, POLLING), clock, signal);
    const found = await withTimeout('api', caller, read).catch((error: unknown) => {
      if (!isTransient(error) && !hasCode(error, 'deadline-exceeded')) throw error;
    });
    if (found === undefined) continue;
    // A replaced request's certificate would be for another key.
    if (found.metadata.uid !== uid) throw new Error(`PodCertificateRequest "${name}" was replaced`);
    if (answerOf(found) !== undefined) return found;
  }
}
