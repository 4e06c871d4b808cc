/**
 * Adoption and release: aligns the ownerReferences of pods with their owner's selector. An owner
 * that is being deleted neither adopts nor releases. Before an adoption the owner is read from the
 * API, because the cache may not show its deletion yet.
 */

import type { Client } from '../../../src/client/types.ts';
import { runInSharedBudget, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { matchesLabelSelector } from '../../../src/resources/common/labels.ts';
import type { LabelSelector, Pod } from '../../common/kinds.ts';
import { controllerReference, decideClaim, type PodOwner } from '../../common/owners.ts';
import { getIfPresent, ifFound } from '../../common/writes.ts';
import type { ControllerContext } from './controller.ts';
import { claimable } from './owner-index.ts';
import { isPodFinished } from './pods.ts';

export type Claimed = {
  readonly selector: LabelSelector;
  /**
   * Finalizer of the owner's pods: added with the adoption and removed with the release. Default:
   * none.
   */
  readonly finalizer?: string;
  /** Further condition on pods. Default: none. */
  readonly accepts?: (pod: Pod) => boolean;
};

/** Adopts and releases pods by the selector of `owner`, and returns its pods. */
export async function claimPods(
  context: ControllerContext,
  owner: PodOwner,
  claimed: Claimed,
): Promise<readonly Pod[]> {
  const { client } = context;
  const { finalizer } = claimed;
  const claims = await runInSharedBudget(context, sortByClaim(client, owner, claimed));
  const { owned, adoptable, unwanted } = claims;
  for (const pod of unwanted) await release(client, owner, { pod, finalizer });
  if (adoptable.length === 0 || !(await mayAdopt(client, owner))) return owned;
  for (const pod of adoptable) {
    const adopted = await adopt(client, owner, { pod, finalizer });
    if (adopted) owned.push(adopted);
  }
  return owned;
}

type Claims = Record<'owned' | 'adoptable' | 'unwanted', Pod[]>;

function* sortByClaim(
  client: Client,
  owner: PodOwner,
  { selector, accepts = () => true }: Claimed,
): Steps<Claims> {
  const claims: Claims = { owned: [], adoptable: [], unwanted: [] };
  for (const pod of claimable(client.informer('Pod'), owner, selector)) {
    const selected = matchesLabelSelector(selector, pod.metadata.labels ?? {}) && accepts(pod);
    const claim = decideClaim(owner, pod, selected);
    if (claim === 'own') claims.owned.push(pod);
    else if (claim === 'adopt' && !isPodFinished(pod)) claims.adoptable.push(pod);
    else if (claim === 'release') claims.unwanted.push(pod);
    yield;
  }
  return claims;
}

/** Asks the API whether the owner still exists and is not being deleted. */
export async function mayAdopt(client: Client, { kind, metadata }: PodOwner): Promise<boolean> {
  const { namespace = '', name, uid } = metadata;
  const live = await getIfPresent(client, kind, { namespace, name });
  if (live === undefined) return false;
  return live.metadata.uid === uid && live.metadata.deletionTimestamp === undefined;
}

type Held = { readonly pod: Pod; readonly finalizer: string | undefined };

async function adopt(
  client: Client,
  owner: PodOwner,
  { pod, finalizer }: Held,
): Promise<Pod | undefined> {
  const { ownerReferences = [], finalizers = [] } = pod.metadata;
  const reference = controllerReference(owner, owner.apiVersion, owner.kind);
  const isNew = finalizer !== undefined && !finalizers.includes(finalizer);
  return patchPod(client, pod, {
    ownerReferences: [...ownerReferences, reference],
    ...(isNew ? { finalizers: [...finalizers, finalizer] } : {}),
  });
}

/**
 * Removes the ownerReference and the finalizer in one write. Between two writes another owner could
 * adopt the pod, and the finalizer would never be removed.
 */
async function release(client: Client, owner: PodOwner, { pod, finalizer }: Held): Promise<void> {
  const { ownerReferences = [], finalizers = [] } = pod.metadata;
  await patchPod(client, pod, {
    ownerReferences: ownerReferences.filter(({ uid }) => uid !== owner.metadata.uid),
    ...(finalizer !== undefined && finalizers.includes(finalizer)
      ? { finalizers: finalizers.filter((one) => one !== finalizer) }
      : {}),
  });
}

/** The resourceVersion in the patch makes it fail if the pod has changed in the meantime. */
async function patchPod(
  client: Client,
  pod: Pod,
  change: Pick<Pod['metadata'], 'ownerReferences' | 'finalizers'>,
): Promise<Pod | undefined> {
  const { namespace = '', name, uid, resourceVersion } = pod.metadata;
  const body = { metadata: { uid, resourceVersion, ...change } };
  return ifFound(client.patch('Pod', { namespace, name }, { type: 'merge', body }));
}
