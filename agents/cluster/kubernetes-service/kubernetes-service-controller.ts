/**
 * Maintains the Service `kubernetes` in `default` and its endpoints, through which pods reach the
 * API.
 */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { familyOf } from '../../../src/lib/ip.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import { lacksPodNetwork } from '../../common/host-state.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { Node } from '../../common/kinds.ts';
import { addressesOfNode } from '../../common/node-addresses.ts';
import { isWorker } from '../../common/node-role.ts';
import { addressesInPodNetwork, isUndialable } from '../../common/undialable.ts';
import { createUnlessPresent, sameStatus } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import {
  type ApiAddresses,
  apiAddresses,
  kubernetesEndpoints,
  kubernetesService,
  kubernetesSlice,
} from './decide-kubernetes-service.ts';

export type KubernetesServiceOptions = {
  /** Its cluster IP, the first of the Service range. Default 10.96.0.1. */
  readonly serviceIp?: string;
  /** The API's port on every node. Default 6443. */
  readonly apiPort?: number;
};

const NAME = 'kubernetes-service';
const KEY = { namespace: 'default', name: 'kubernetes' };

/** Creates the controller of the Service `kubernetes`. */
export function createKubernetesServiceController(
  deps: ControllerDeps,
  options: KubernetesServiceOptions = {},
) {
  const { serviceIp = '10.96.0.1', apiPort = 6443 } = options;
  const isKey = ({ metadata }: Pick<KubeObject, 'metadata'>) =>
    metadata.namespace === KEY.namespace && metadata.name === KEY.name ? ['all'] : [];
  return controller(
    deps,
    { name: NAME, component: 'kubernetes-service', account: API_SERVER },
    async (context) => {
      const { client, signal } = context;
      await client.informer('Namespace').whenSynced(signal);
      const reconciler = runReconciler({
        ...context,
        name: NAME,
        watches: [
          {
            kind: 'Node',
            keys: () => ['all'],
            filter: (event) =>
              event.type !== 'modified' ||
              endpointFields(event.object) !== endpointFields(event.previous),
          },
          { kind: 'Service', keys: isKey },
          { kind: 'Endpoints', keys: isKey },
          { kind: 'EndpointSlice', keys: isKey },
          {
            kind: 'Namespace',
            keys: ({ metadata }) => (metadata.name === KEY.namespace ? ['all'] : []),
          },
        ],
        reconcile: () => reconcile(client, serviceIp, apiPort),
      });
      reconciler.add('all');
      await reconciler.stopped;
    },
  );
}

async function reconcile(
  client: Client,
  serviceIp: string,
  apiPort: number,
): Promise<ReconcileResult> {
  if (!client.informer('Namespace').get({ name: KEY.namespace })) return { kind: 'done' };
  if (!client.informer('Service').get(KEY)) {
    const service = kubernetesService(serviceIp, apiPort);
    await createUnlessPresent(client, 'Service', service);
  }
  const api = apiAddresses(client.informer('Node').list(), apiPort, familyOf(serviceIp));
  // Without a replica that reports, the old addresses are kept: they may still work.
  if (api.addresses.length === 0) return { kind: 'done' };
  await writeEndpoints(client, api);
  await writeSlice(client, api);
  return { kind: 'done' };
}

async function writeEndpoints(client: Client, api: ApiAddresses): Promise<void> {
  const wanted = kubernetesEndpoints(api);
  const present = client.informer('Endpoints').get(KEY);
  if (!present) await client.create('Endpoints', wanted);
  else if (!sameStatus(present.subsets ?? [], wanted.subsets ?? [])) {
    await client.update('Endpoints', { ...wanted, metadata: present.metadata });
  }
}

async function writeSlice(client: Client, api: ApiAddresses): Promise<void> {
  const wanted = kubernetesSlice(api);
  const present = client.informer('EndpointSlice').get(KEY);
  if (!present) await client.create('EndpointSlice', wanted);
  else if (!sameStatus([present.endpoints, present.ports], [wanted.endpoints, wanted.ports])) {
    await client.update('EndpointSlice', { ...wanted, metadata: present.metadata });
  }
}

function endpointFields(node: Node): string {
  const ready = findCondition(node, 'Ready')?.status;
  const addresses = isUndialable(node) ? addressesInPodNetwork(node) : addressesOfNode(node);
  return JSON.stringify([ready, lacksPodNetwork(node), isWorker(node), addresses]);
}
