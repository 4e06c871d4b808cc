/**
 * Mirrors Endpoints that users create for Services without a selector to EndpointSlices, which
 * proxies read.
 */

import { parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import type { EndpointSlice } from '../../common/kinds.ts';
import { deleteIfPresent, sameStatus } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import {
  CONTROLLER,
  isMirrored,
  MANAGED_BY_LABEL,
  mirrorSlices,
  SERVICE_LABEL,
} from './decide-endpoint-mirroring.ts';

const NAME = 'endpoint-mirroring';
const INDEX = 'endpoint-mirroring/service';

/** Creates the mirroring controller. */
export function createEndpointMirroringController(deps: ControllerDeps) {
  const names = {
    name: NAME,
    component: 'endpoint-slice-mirroring-controller',
    account: 'endpointslicemirroring-controller',
  };
  return controller(deps, names, (context) => {
    context.client.informer('EndpointSlice').addIndex(INDEX, mirroredKeys);
    return runReconciler({
      ...context,
      name: NAME,
      watches: [
        { kind: 'Endpoints', keys: OWN_KEY },
        { kind: 'Service', keys: OWN_KEY },
        { kind: 'EndpointSlice', keys: mirroredKeys },
      ],
      reconcile: (key) => reconcile(context.client, key),
    }).stopped;
  });
}

async function reconcile(client: Client, key: string): Promise<ReconcileResult> {
  const objectKey = parseKey(key);
  const endpoints = client.informer('Endpoints').get(objectKey);
  const service = client.informer('Service').get(objectKey);
  const present = client.informer('EndpointSlice').byIndex(INDEX, key);
  const wanted = endpoints && isMirrored(endpoints, service) ? mirrorSlices(endpoints) : [];
  for (const slice of wanted) {
    const known = present.find(({ metadata }) => metadata.name === slice.metadata.name);
    if (!known) await client.create('EndpointSlice', slice);
    else if (!sameStatus(comparedFields(known), comparedFields(slice))) {
      const { labels = {}, annotations = {}, ownerReferences = [] } = slice.metadata;
      const metadata = { ...known.metadata, labels, annotations, ownerReferences };
      await client.update('EndpointSlice', { ...slice, metadata });
    }
  }
  for (const slice of present) {
    if (wanted.some(({ metadata }) => metadata.name === slice.metadata.name)) continue;
    await deleteIfPresent(client, 'EndpointSlice', slice);
  }
  return { kind: 'done' };
}

function comparedFields({ metadata, endpoints, ports }: EndpointSlice): unknown {
  return [
    metadata.labels,
    metadata.annotations ?? {},
    metadata.ownerReferences,
    endpoints ?? [],
    ports ?? [],
  ];
}

function mirroredKeys({ metadata }: EndpointSlice): readonly string[] {
  const service = metadata.labels?.[SERVICE_LABEL];
  if (service === undefined || metadata.labels?.[MANAGED_BY_LABEL] !== CONTROLLER) return [];
  return [`${metadata.namespace ?? ''}/${service}`];
}
