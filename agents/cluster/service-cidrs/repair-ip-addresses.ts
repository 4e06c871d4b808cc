/**
 * Keeps one IPAddress for each cluster IP. The API writes the IPAddress together with its Service,
 * so repairs are needed only for Services of earlier releases, and after manual changes.
 */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import {
  belongsTo,
  clusterIpsOf,
  ipAddressFor,
  isManaged,
} from '../../../src/resources/networking/service-ranges.ts';
import type { IPAddress, Service } from '../../common/kinds.ts';
import { createUnlessPresent, deleteIfPresent, getIfPresent } from '../../common/writes.ts';
import type { ControllerContext } from '../common/controller.ts';

type Repair =
  | { readonly kind: 'create' | 'report'; readonly service: Service }
  | { readonly kind: 'delete'; readonly object: IPAddress };

const BY_CLUSTER_IP = 'cluster-ip';
/**
 * The delay before a mismatch is repaired. The Service and IPAddress informers may show the same
 * transaction at different times.
 */
const SETTLE_MS = 1_000;

/** Resolves when the context's signal has fired. */
export function repairIpAddresses(context: ControllerContext): Promise<void> {
  const { client, events } = context;
  client.informer('Service').addIndex(BY_CLUSTER_IP, clusterIpsOf);
  const suspects = new Set<string>();
  const reconcile = async (address: string): Promise<ReconcileResult> => {
    const isSuspect = suspects.delete(address);
    if (repairOf(client, address) === undefined) return { kind: 'done' };
    if (!isSuspect) {
      suspects.add(address);
      return { kind: 'again', afterMs: SETTLE_MS };
    }
    // A read through the API brings both informers up to date.
    await getIfPresent(client, 'IPAddress', { name: address });
    const repair = repairOf(client, address);
    if (repair?.kind === 'delete') await deleteIfPresent(client, 'IPAddress', repair.object);
    else if (repair?.kind === 'create') {
      await createUnlessPresent(client, 'IPAddress', ipAddressFor(repair.service, address));
    } else if (repair !== undefined) {
      const subject = { ...repair.service, apiVersion: 'v1', kind: 'Service' };
      const text = `IPAddress ${address} names another owner of this cluster IP; delete it, or recreate the Service`;
      events.event(subject, 'Warning', 'ClusterIPAlreadyAllocated', text);
    }
    return { kind: 'done' };
  };
  return runReconciler({
    ...context,
    name: 'ip-addresses',
    watches: [
      { kind: 'Service', keys: clusterIpsOf },
      { kind: 'IPAddress', keys: ({ metadata }) => [metadata.name] },
    ],
    reconcile,
  }).stopped;
}

function repairOf(client: Client, address: string): Repair | undefined {
  const [service] = client.informer('Service').byIndex(BY_CLUSTER_IP, address);
  const object = client.informer('IPAddress').get({ name: address });
  if (object === undefined) return service && { kind: 'create', service };
  if (service !== undefined && belongsTo(object, service)) return undefined;
  return isManaged(object) ? { kind: 'delete', object } : service && { kind: 'report', service };
}
