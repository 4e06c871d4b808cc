/**
 * Creates the `default` ServiceAccount and the ConfigMap `kube-root-ca.crt` in every namespace, and
 * restores both.
 */

import { isNamespaceTerminating, isNotFound } from '../../../src/client/errors.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import type { ConfigMap, ServiceAccount } from '../../common/kinds.ts';
import { createUnlessPresent, sameStatus } from '../../common/writes.ts';
import { type ClusterAuthority, followAuthority } from '../common/cluster-authority.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';

export type ServiceAccountOptions = {
  readonly authority: ClusterAuthority;
};

const NAME = 'service-account';
const ACCOUNT = 'default';
const ROOT_CA = 'kube-root-ca.crt';
const DESCRIPTION =
  'Contains a CA bundle that can be used to verify the kube-apiserver when using internal endpoints such as the internal service IP or kubernetes.default.svc. No other usage is guaranteed across distributions of Kubernetes clusters.';

/** Creates the ServiceAccount controller. */
export function createServiceAccountController(
  deps: ControllerDeps,
  { authority }: ServiceAccountOptions,
) {
  const names = { name: NAME, component: 'service-account-controller' };
  return controller(deps, names, (context) => {
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [
        { kind: 'Namespace', keys: OWN_KEY },
        {
          kind: 'ServiceAccount',
          keys: ({ metadata }) => (metadata.name === ACCOUNT ? [metadata.namespace ?? ''] : []),
        },
        {
          kind: 'ConfigMap',
          prefilter: [ROOT_CA],
          keys: ({ metadata }) => (metadata.name === ROOT_CA ? [metadata.namespace ?? ''] : []),
        },
      ],
      reconcile: (namespace) => reconcile(context.client, namespace, authority.bundle()),
    });
    return followAuthority(authority, reconciler.stopped, () => {
      for (const { metadata } of context.client.informer('Namespace').list())
        reconciler.add(metadata.name);
    });
  });
}

async function reconcile(
  client: Client,
  name: string,
  caCertificate: string,
): Promise<ReconcileResult> {
  const namespace = client.informer('Namespace').get({ name });
  if (!namespace || namespace.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
  try {
    await Promise.all([ensureAccount(client, name), ensureRootCa(client, name, caCertificate)]);
  } catch (error) {
    if (!isNamespaceTerminating(error) && !isNotFound(error)) throw error;
  }
  return { kind: 'done' };
}

async function ensureAccount(client: Client, namespace: string): Promise<void> {
  if (client.informer('ServiceAccount').get({ namespace, name: ACCOUNT })) return;
  const account: ServiceAccount = {
    apiVersion: 'v1',
    kind: 'ServiceAccount',
    metadata: { name: ACCOUNT, namespace },
  };
  await createUnlessPresent(client, 'ServiceAccount', account);
}

async function ensureRootCa(
  client: Client,
  namespace: string,
  caCertificate: string,
): Promise<void> {
  const present = client.informer('ConfigMap').get({ namespace, name: ROOT_CA });
  const data = { 'ca.crt': caCertificate };
  if (!present) {
    const configMap: ConfigMap = {
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: {
        name: ROOT_CA,
        namespace,
        annotations: { 'kubernetes.io/description': DESCRIPTION },
      },
      data,
    };
    await createUnlessPresent(client, 'ConfigMap', configMap);
  } else if (!sameStatus(present.data ?? {}, data)) {
    await client.update('ConfigMap', { ...present, data });
  }
}
