/** How a node marks a pod that it has rejected at admission, whatever the reason. Pure. */

import type { Pod } from './kinds.ts';

/** The start of a rejected pod's `status.message`. The kubelet uses the same text. */
export const REJECTED_PREFIX = 'Pod was rejected: ';

/** True for a pod that has failed because its node did not admit it. */
export function isPodRejected({ status }: Pod): boolean {
  return status?.phase === 'Failed' && (status.message ?? '').startsWith(REJECTED_PREFIX);
}
