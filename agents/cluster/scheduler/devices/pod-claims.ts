/** Finds the ResourceClaims of a pod. Pure. Messages are upstream's. */

import { claimNameOf } from '../../../../src/resources/common/device-claims.ts';
import type { Pod, ResourceClaim } from '../../../common/kinds.ts';
import { isControlledBy } from '../../../common/owners.ts';

export interface ClaimView {
  claim(namespace: string, name: string): ResourceClaim | undefined;
}

/** The pod's claims, each once, or why it must wait for one of them before it is scheduled. */
export function resourceClaimsOf(pod: Pod, view: ClaimView): readonly ResourceClaim[] | string {
  const { namespace = '' } = pod.metadata;
  const key = `${namespace}/${pod.metadata.name}`;
  const claims = new Map<string, ResourceClaim>();
  for (const entry of pod.spec.resourceClaims ?? []) {
    const name = claimNameOf(pod, entry);
    if (name === null) continue;
    if (name === undefined) return `pod "${key}": ResourceClaim not created yet`;
    const claim = view.claim(namespace, name);
    if (claim === undefined) return `could not find ResourceClaim "${namespace}/${name}"`;
    if (claim.metadata.deletionTimestamp) return `resourceclaim "${name}" is being deleted`;
    if (entry.resourceClaimName === undefined && !isControlledBy(claim, pod)) {
      return `ResourceClaim ${namespace}/${name} was not created for pod ${key} (pod is not owner)`;
    }
    claims.set(name, claim);
  }
  return [...claims.values()];
}
