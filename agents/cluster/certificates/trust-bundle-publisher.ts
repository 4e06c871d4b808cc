/** Publishes the CAs of the API server as the ClusterTrustBundle of its signer. */

import { hash } from 'node:crypto';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { certificatesOf } from '../../../src/resources/common/pem.ts';
import { createUnlessPresent, deleteIfPresent } from '../../common/writes.ts';
import { type ClusterAuthority, followAuthority } from '../common/cluster-authority.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';

const NAME = 'trust-bundle';
const ACCOUNT = 'kube-apiserver-serving-clustertrustbundle-publisher';
const SIGNER = 'kubernetes.io/kube-apiserver-serving';
const PREFIX = 'kubernetes.io:kube-apiserver-serving:';
const HASH_LENGTH = 24;
/**
 * Matches the names of the bundles published here. An administrator's bundles for this signer have
 * other names and are not deleted.
 */
const PUBLISHED = new RegExp(`^${PREFIX}[0-9a-f]{${HASH_LENGTH}}$`);

/** Creates the publisher. */
export function createTrustBundlePublisher(deps: ControllerDeps, authority: ClusterAuthority) {
  return controller(deps, { name: NAME, component: ACCOUNT }, (context) => {
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [{ kind: 'ClusterTrustBundle', prefilter: [SIGNER], keys: () => [SIGNER] }],
      reconcile: () => publish(context.client, certificatesOf(authority.bundle()).join('')),
    });
    reconciler.add(SIGNER);
    return followAuthority(authority, reconciler.stopped, () => reconciler.add(SIGNER));
  });
}

/** Creates the new bundle before deleting the old bundles, so that a pod always finds one. */
async function publish(client: Client, trustBundle: string): Promise<ReconcileResult> {
  const bundles = client.informer('ClusterTrustBundle');
  const name = PREFIX + hash('sha256', trustBundle).slice(0, HASH_LENGTH);
  const spec = { signerName: SIGNER, trustBundle };
  const present = bundles.get({ name });
  if (present === undefined) {
    await createUnlessPresent(client, 'ClusterTrustBundle', { metadata: { name }, spec });
  } else if (present.spec.trustBundle !== trustBundle) {
    await client.update('ClusterTrustBundle', { ...present, spec });
  }
  for (const metadata of bundles.keys()) {
    if (metadata.name === name || !PUBLISHED.test(metadata.name)) continue;
    await deleteIfPresent(client, 'ClusterTrustBundle', { metadata });
  }
  return { kind: 'done' };
}
