/**
 * The annotations by which a Restore makes the scheduler, the binder and pods wait for a claim.
 * Pure.
 */

import type { KubeObject } from '../types.ts';

/** The user as whom a Restore creates objects. */
export const RESTORER = 'system:skein:restores';
/** On each restored object, with the uid of its Restore. */
export const RESTORED_BY = 'skein.io/restored-by';
/**
 * On a claim whose data has not been restored yet, with the name of the Restore. No pod can mount
 * the claim.
 */
export const RESTORING = 'skein.io/restoring';
/**
 * On a claim that gets no volume until the machines of a new site have joined. Otherwise its volume
 * could only be placed on the site's first machine.
 */
export const AWAITING_NODES = 'skein.io/awaiting-nodes';

/** The name of the Restore for which a claim waits. */
export function awaitedRestore(
  claim: Pick<KubeObject, 'metadata'> | undefined,
): string | undefined {
  return claim?.metadata.annotations?.[RESTORING];
}

/** True while no node may be chosen for a claim. */
export function awaitsNodes(claim: Pick<KubeObject, 'metadata'>): boolean {
  return (
    awaitedRestore(claim) !== undefined && AWAITING_NODES in (claim.metadata.annotations ?? {})
  );
}
