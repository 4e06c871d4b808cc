/** The supervisor's inputs: its messages, and the API server as a source of pods. */

import { isNotFound } from '../../../../src/client/errors.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { isHostUp } from '../../../common/host-state.ts';
import type { Node, Pod } from '../../../common/kinds.ts';
import { impairmentOf } from '../../../common/node-health.ts';
import type { SavedPod } from '../checkpoints/checkpoints.ts';
import type { ChangedObject, Objects } from '../checkpoints/object-source.ts';
import { withTimeout } from '../common/deadlines.ts';
import { uidOf } from '../common/pod-spec.ts';
import type { PodServices } from '../deps.ts';
import type { ContainerEvent, ContainerSummary } from '../ports.ts';
import { type BoundPodEvent, BoundPods } from './bound-pods.ts';

export type SupervisorMessage =
  | { readonly kind: 'inventory-taken'; readonly inventory: Inventory }
  /** The informers have synced. */
  | { readonly kind: 'synced' }
  | BoundPodEvent
  | { readonly kind: 'pod-looked-up'; readonly uid: string; readonly presence: Presence }
  /** The desired static pods; undefined if the manifests cannot be read. */
  | { readonly kind: 'static-pods'; readonly pods: readonly Pod[] | undefined }
  | { readonly kind: 'object-changed'; readonly object: ChangedObject }
  | { readonly kind: 'container-event'; readonly event: ContainerEvent }
  /** `reconnected`: the runtime may have been down. */
  | { readonly kind: 'relist'; readonly reconnected?: boolean }
  /** A node has turned Ready=False, or impaired. */
  | { readonly kind: 'node-failed' }
  /** This node was lost or out of service, and no longer is. */
  | { readonly kind: 'back-in-service' }
  | { readonly kind: 'listed'; readonly containers: readonly ContainerSummary[] }
  | { readonly kind: 'list-failed'; readonly message: string }
  /** A slot of a backlog may have expired. */
  | { readonly kind: 'backlog-due' }
  | { readonly kind: 'child-stopped'; readonly uid: string }
  /** The pod's actor stopped before its cleanup. */
  | { readonly kind: 'respawn'; readonly pod: Pod };

export type Presence = 'present' | 'gone' | 'unknown';

export type PodSource = {
  readonly objects: Objects;
  /** Outdated until the informers have synced. */
  readonly bound: BoundPods;
  readonly whenSynced: (signal: AbortSignal) => Promise<void>;
  /** Forwards informer events; returns the function that unsubscribes. */
  readonly subscribe: (tell: (message: SupervisorMessage) => void) => () => void;
};

export type Inventory = {
  readonly saved: readonly SavedPod[];
  readonly containers: readonly ContainerSummary[];
  /** The informers synced within `SYNC_WAIT_MS`. */
  readonly synced: boolean;
};

/** The pods of `nodeName` and the objects they reference, from the shared informers. */
export function apiPodSource(
  { client, objects }: Pick<PodServices, 'client'> & Pick<PodSource, 'objects'>,
  nodeName: string,
  stopping: AbortSignal,
): PodSource {
  const pods = client.informer('Pod');
  const bound = new BoundPods(pods, nodeName, stopping);
  return {
    objects,
    bound,
    whenSynced: async (signal) => {
      await Promise.all([pods.whenSynced(signal), objects.whenSynced(signal)]);
    },
    subscribe: (tell) => {
      const subscriptions = [
        bound.subscribe(tell),
        objects.subscribe((object) => tell({ kind: 'object-changed', object })),
        followNodes(client, nodeName, tell),
      ];
      return () => {
        for (const unsubscribe of subscriptions) unsubscribe();
      };
    },
  };
}

/**
 * Tells the supervisor when this node is back in service, and when any node fails. Whatever broke
 * that node, such as an update or a storage network, may have broken this node too. A failed node's
 * pods move only while other nodes work, so this node must check itself now, and not at its next
 * relist or probe.
 */
function followNodes(
  client: PodServices['client'],
  nodeName: string,
  tell: (message: SupervisorMessage) => void,
): () => void {
  const readyOf = (node: Node) => findCondition(node, 'Ready')?.status;
  return client.informer('Node').subscribe(
    (event) => {
      if (event.type !== 'modified') return;
      const { object, previous } = event;
      const turnsNotReady = readyOf(object) === 'False' && readyOf(previous) === 'True';
      if (turnsNotReady || (impairmentOf(object) && !impairmentOf(previous)))
        tell({ kind: 'node-failed' });
      if (object.metadata.name === nodeName && !isHostUp(previous) && isHostUp(object))
        tell({ kind: 'back-in-service' });
    },
    undefined,
    { changesOnly: true },
  );
}

/** Checks with a live GET whether the pod still exists under its uid. Never rejects. */
export async function lookUpPod(
  { client, clock }: PodServices,
  pod: Pod,
  signal: AbortSignal,
): Promise<Presence> {
  const { name, namespace = 'default' } = pod.metadata;
  try {
    const found = await withTimeout('api', { clock, signal }, () =>
      client.get('Pod', { namespace, name }),
    );
    return found.metadata.uid === uidOf(pod) ? 'present' : 'gone';
  } catch (error) {
    return isNotFound(error) ? 'gone' : 'unknown';
  }
}
