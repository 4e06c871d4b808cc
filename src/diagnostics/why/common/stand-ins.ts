/** Finds the stand-in of a pod, and the original of a stand-in, whether or not the user may get them. */

import { placesOf, servingPod } from '../../../../agents/cluster/common/places.ts';
import { isPodActive, isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { controllerOf } from '../../../../agents/common/owners.ts';
import { isAway, originalNameOf, STANDS_IN_FOR } from '../../../../agents/common/stand-ins.ts';
import type { Node, Pod } from '../../../resources/generated/kinds.ts';
import type { WhyContext } from './explainer.ts';

type Cluster = Pick<WhyContext, 'client'>;

const ORIGINAL_INDEX = 'why/stands-in-for';

/** Registers the index of stand-ins by their original. Idempotent. */
export function addStandInIndex(client: Cluster['client']): void {
  client.informer('Pod').addIndex(ORIGINAL_INDEX, originalKeys, [STANDS_IN_FOR]);
}

/** The pod's node, if that is lost or out of service. */
export function awayNodeOf({ spec }: Pod, { client }: Cluster): Node | undefined {
  const node = client.informer('Node').get({ name: spec.nodeName ?? '' });
  return node && isAway(node) ? node : undefined;
}

/** The pod for which `pod` still stands in. */
export function originalOf(pod: Pod, { client }: Cluster): Pod | undefined {
  const name = originalNameOf(pod);
  const { namespace } = pod.metadata;
  const original = name === undefined ? undefined : client.informer('Pod').get({ namespace, name });
  return original && sharePlace(pod, original) ? original : undefined;
}

/** The stand-in of `pod`. If the node of that stand-in is away too, its own stand-in, and so on. */
export function standInOf(pod: Pod, cluster: Cluster): Pod | undefined {
  // Users can edit the annotations into a circle.
  const seen = new Set([pod.metadata.name]);
  for (let last: Pod | undefined = pod; last !== undefined; ) {
    const { namespace, name }: Pod['metadata'] = last.metadata;
    last = cluster.client
      .informer('Pod')
      .byIndex(ORIGINAL_INDEX, `${namespace}/${name}`)
      .find((one) => sharePlace(one, pod) && !seen.has(one.metadata.name));
    if (last && !awayNodeOf(last, cluster)) return last;
    seen.add(last?.metadata.name ?? '');
  }
  return undefined;
}

/**
 * One pod for each replica: a ready one, or else an original whose node is away, since its
 * explanation includes that of its stand-in.
 */
export function oneForEachReplica(pods: readonly Pod[], cluster: Cluster): Pod[] {
  return placesOf(pods).map((place) => {
    const isWaiting = place.length > 1 && !place.some(isPodReady) && awayNodeOf(place[0], cluster);
    return isWaiting ? place[0] : servingPod(place);
  });
}

function sharePlace(a: Pod, b: Pod): boolean {
  const owner = controllerOf(a);
  const isSibling = owner?.kind === 'ReplicaSet' && owner.uid === controllerOf(b)?.uid;
  return isSibling && a.metadata.uid !== b.metadata.uid && isPodActive(a) && isPodActive(b);
}

function originalKeys(pod: Pod): string[] {
  const name = originalNameOf(pod);
  return name === undefined ? [] : [`${pod.metadata.namespace}/${name}`];
}
