/** The supervisor's inputs: its messages, and the API server as a source of pods. */

import { isNotFound } from '../../../../src/client/errors.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import type { Node, Pod } from '../../../common/kinds.ts';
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
  /** A node has turned Ready=False. */
  | { readonly kind: 'node-failed' }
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
        onNodeFailure(client, () => tell({ kind: 'node-failed' })),
      ];
      return () => {
        for (const unsubscribe of subscriptions) unsubscribe();
      };
    },
  };
}

/**
 * Calls `listener` when any node turns Ready=False. Whatever broke that node's runtime, such as an
 * update, may have broken this node's too. A failed node's pods are evicted only while another node
 * is Ready, so this node must check its runtime now and not at its next relist.
 */
function onNodeFailure(client: PodServices['client'], listener: () => void): () => void {
  const readyOf = (node: Node) => findCondition(node, 'Ready')?.status;
  return client.informer('Node').subscribe(
    (event) => {
      if (event.type !== 'modified') return;
      if (readyOf(event.object) === 'False' && readyOf(event.previous) === 'True') listener();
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
