/** Pods that must have terminated before a replacement runs, since their identity or volume must not be in use twice. Pure. */

import { claimsOf } from '../../src/resources/common/protection.ts';
import type { PersistentVolumeClaim, Pod } from './kinds.ts';
import { controllerOf } from './owners.ts';

/** Looks up a claim by namespace and name. */
export type ClaimLookup = (
  namespace: string,
  name: string,
) => Pick<PersistentVolumeClaim, 'spec'> | undefined;

/**
 * True for StatefulSet pods, and for pods with a claim that only one node may write to. A claim
 * that is not found is assumed to be such a claim.
 */
export function mustEndFirst(pod: Pod, claim: ClaimLookup): boolean {
  if (controllerOf(pod)?.kind === 'StatefulSet') return true;
  const { namespace = '' } = pod.metadata;
  return claimsOf(pod).some((name) => {
    const found = claim(namespace, name);
    return found === undefined || isForOneNode(found);
  });
}

/** True if the claim's access modes include ReadWriteOnce or ReadWriteOncePod, and not ReadWriteMany. */
export function isForOneNode({ spec }: Pick<PersistentVolumeClaim, 'spec'>): boolean {
  const modes = spec.accessModes ?? [];
  return modes.some((mode) => mode.startsWith('ReadWriteOnce')) && !modes.includes('ReadWriteMany');
}
