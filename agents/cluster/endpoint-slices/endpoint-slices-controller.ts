/** The EndpointSlice controller: proxies and DNS read the slices to find a Service's pods. */

import { parseKey } from '../../../src/client/keys.ts';
import { runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { isManaged, podsOf, podWatch, serviceWatch } from '../common/endpoint-pods.ts';
import type { EndpointSlice } from '../common/kinds.ts';
import { deleteIfPresent } from '../common/writes.ts';
import {
  CONTROLLER,
  decideSlices,
  MANAGED_BY_LABEL,
  SERVICE_LABEL,
} from './decide-endpoint-slices.ts';

const NAME = 'endpoint-slices';
const INDEX = 'endpoint-slices/service';
const ZONE = 'topology.kubernetes.io/zone';

/** Creates the EndpointSlice controller. */
export function createEndpointSlicesController(deps: ControllerDeps) {
  return controller(
    deps,
    { name: NAME, component: 'endpoint-slice-controller', account: 'endpointslice-controller' },
    (context) => {
      context.client.informer('EndpointSlice').addIndex(INDEX, serviceKeys);
      return runReconciler({
        ...context,
        name: NAME,
        concurrency: 8,
        watches: [
          serviceWatch,
          podWatch(context.client),
          { kind: 'EndpointSlice', keys: serviceKeys },
          // Endpoints get their zone from the node; a changed zone is rare enough to wait for the
          // next change of a pod.
          { kind: 'Node', keys: () => [] },
        ],
        reconcile: (key) => reconcile(context, key),
      }).stopped;
    },
  );
}

async function reconcile({ client }: ControllerContext, key: string): Promise<ReconcileResult> {
  const service = client.informer('Service').get(parseKey(key));
  const present = client.informer('EndpointSlice').byIndex(INDEX, key);
  if (!service || !isManaged(service)) {
    await Promise.all(present.map((slice) => deleteIfPresent(client, 'EndpointSlice', slice)));
    return { kind: 'done' };
  }
  if (service.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
  const decision = decideSlices({
    service,
    pods: podsOf(client, service),
    present,
    zoneOf: (node) => client.informer('Node').get({ name: node })?.metadata.labels?.[ZONE],
  });
  // Create before delete, so that endpoints that move between slices are never missing.
  await Promise.all(decision.create.map((slice) => client.create('EndpointSlice', slice)));
  await Promise.all(decision.update.map((slice) => client.update('EndpointSlice', slice)));
  await Promise.all(
    decision.delete.map((slice) => deleteIfPresent(client, 'EndpointSlice', slice)),
  );
  return { kind: 'done' };
}

/** Ignores slices of other managers. */
function serviceKeys({ metadata }: EndpointSlice): readonly string[] {
  const service = metadata.labels?.[SERVICE_LABEL];
  if (service === undefined || metadata.labels?.[MANAGED_BY_LABEL] !== CONTROLLER) return [];
  return [`${metadata.namespace ?? ''}/${service}`];
}
