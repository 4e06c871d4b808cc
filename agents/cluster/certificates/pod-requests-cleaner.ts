/**
 * Deletes old PodCertificateRequests. That is safe because a node keeps the certificate that it
 * received, and makes a new request if it has none.
 */

import { parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import { sinceMs } from '../../common/times.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';

const NAME = 'pod-certificate-requests';
const KEPT_MS = 30 * 60_000;

/** Creates the cleaner of PodCertificateRequests. */
export function createPodRequestsCleaner(deps: ControllerDeps) {
  return controller(deps, { name: NAME, component: 'podcertificaterequestcleaner' }, (context) => {
    const { client, clock } = context;
    return runReconciler({
      ...context,
      name: NAME,
      watches: [{ kind: 'PodCertificateRequest', keys: OWN_KEY }],
      reconcile: async (key) => {
        const request = client.informer('PodCertificateRequest').get(parseKey(key));
        if (request === undefined) return { kind: 'done' };
        const nowMs = clock.nowMs();
        const afterMs =
          sinceMs(request, request.metadata.creationTimestamp, nowMs) + KEPT_MS - nowMs;
        if (afterMs > 0) return { kind: 'again', afterMs };
        await deleteIfPresent(client, 'PodCertificateRequest', request);
        return { kind: 'done' };
      },
    }).stopped;
  });
}
