/** The EndpointSlice controller: proxies and DNS read the slices to find a Service's pods. */

import { keyOf, parseKey } from '../../../src/client/keys.ts';
import { runReconciler, type WatchOf } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { collect, runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import type { EndpointSlice, Node, Service } from '../../common/kinds.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { inBatches } from '../common/batches.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import {
  candidatesOf,
  countPodsOf,
  isManaged,
  podWatch,
  servicesOf,
  serviceWatch,
} from '../common/endpoint-pods.ts';
import { paced } from '../common/pacing.ts';
import { addNodeIndex, podsOn } from '../common/pod-index.ts';
import { withTriggerTime } from '../common/trigger-time.ts';
import {
  CONTROLLER,
  decideSlices,
  MANAGED_BY_LABEL,
  SERVICE_LABEL,
} from './decide-endpoint-slices.ts';
import { capacityOf, isTopologyAuto, zoneOfNode } from './hints.ts';

const NAME = 'endpoint-slices';
const INDEX = 'endpoint-slices/service';
const AUTO_INDEX = 'endpoint-slices/topology-auto';

/** Creates the EndpointSlice controller. */
export function createEndpointSlicesController(deps: ControllerDeps) {
  return controller(
    deps,
    { name: NAME, component: 'endpoint-slice-controller', account: 'endpointslice-controller' },
    (context) => {
      context.client.informer('EndpointSlice').addIndex(INDEX, serviceKeys);
      /** The last event about the hints of each Service with `topology-mode: Auto`. */
      const reported = new Map<string, string>();
      return runReconciler({
        ...context,
        name: NAME,
        concurrency: 8,
        watches: [
          serviceWatch,
          podWatch(context.client),
          { kind: 'EndpointSlice', keys: serviceKeys },
          ...nodeWatches(context.client),
        ],
        reconcile: paced(
          context,
          (key) => countPodsOf(context.client, key),
          (key) => reconcile(context, reported, key),
        ),
      }).stopped;
    },
  );
}

/**
 * Watches Nodes. A node's zone appears in the endpoints of its pods, and its CPU capacity affects
 * the hints of every Service with `topology-mode: Auto`.
 */
function nodeWatches(client: Client): WatchOf<'Node'>[] {
  const [pods, services] = [client.informer('Pod'), client.informer('Service')];
  addNodeIndex(pods);
  services.addIndex(AUTO_INDEX, autoIndex);
  const watch = (
    factOf: (node: Node) => unknown,
    affected: (node: Node) => readonly Service[],
  ): WatchOf<'Node'> => ({
    kind: 'Node',
    since: 'now',
    keys: (node) => affected(node).map(keyOf),
    filter: (event) =>
      event.type !== 'modified' ||
      JSON.stringify(factOf(event.object)) !== JSON.stringify(factOf(event.previous)),
  });
  return [
    watch(zoneOfNode, ({ metadata }) =>
      [...podsOn(pods, metadata.name)].flatMap((pod) => servicesOf(client, pod)),
    ),
    watch(capacityOf, () => services.byIndex(AUTO_INDEX, 'auto')),
  ];
}

const autoIndex = (service: Service): readonly string[] =>
  isTopologyAuto(service) ? ['auto'] : [];

async function reconcile(
  context: ControllerContext,
  reported: Map<string, string>,
  key: string,
): Promise<ReconcileResult> {
  const { client, events } = context;
  const remove = (slice: EndpointSlice) => deleteIfPresent(client, 'EndpointSlice', slice);
  const slices = client.informer('EndpointSlice').scanIndex(INDEX, key);
  const present = await runInSharedBudget(context, collect(slices));
  const service = client.informer('Service').get(parseKey(key));
  if (!service || !isTopologyAuto(service)) reported.delete(key);
  if (!service || !isManaged(service)) {
    await inBatches(present, remove);
    return { kind: 'done' };
  }
  if (service.metadata.deletionTimestamp !== undefined) return { kind: 'done' };
  const steps = decideSlices({
    service,
    pods: candidatesOf(client, service),
    present,
    hasNode: (name) => client.informer('Node').get({ name }) !== undefined,
    zoneOf: (name) => zoneOfNode(client.informer('Node').get({ name })),
    nodes: () => client.informer('Node').list(),
  });
  const decision = await runInSharedBudget(context, steps);
  const byName = Map.groupBy(present, ({ metadata }) => metadata.name);
  const stamp = (next: EndpointSlice) => {
    const before = present.length === 0 ? undefined : (byName.get(next.metadata.name) ?? []);
    const change = { service, before, next };
    return runInSharedBudget(context, withTriggerTime(client.informer('Pod'), change));
  };
  // Create before delete, so that endpoints that move between slices are never missing.
  await inBatches(decision.create, async (slice) =>
    client.create('EndpointSlice', await stamp(slice)),
  );
  await inBatches(decision.update, async (slice) =>
    client.update('EndpointSlice', await stamp(slice)),
  );
  await inBatches(decision.delete, remove);
  const problems = decision.hintProblems.join('; ');
  if (isTopologyAuto(service) && reported.get(key) !== problems) {
    reported.set(key, problems);
    const subject = { apiVersion: 'v1', kind: 'Service', metadata: service.metadata };
    if (problems !== '') events.event(subject, 'Warning', 'TopologyAwareHintsDisabled', problems);
    else events.event(subject, 'Normal', 'TopologyAwareHintsEnabled', 'endpoints have zone hints');
  }
  return { kind: 'done' };
}

/** Ignores slices of other managers. */
function serviceKeys({ metadata }: EndpointSlice): readonly string[] {
  const service = metadata.labels?.[SERVICE_LABEL];
  if (service === undefined || metadata.labels?.[MANAGED_BY_LABEL] !== CONTROLLER) return [];
  return [`${metadata.namespace ?? ''}/${service}`];
}
