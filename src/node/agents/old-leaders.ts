/** Whether a node of release 0.5.0 or earlier may lead next. No feature level tells 0.5.0 apart. */

import { skeinVersionOf } from '../../api/discovery/version.ts';
import type { Informer } from '../../client/types.ts';
import type { Node } from '../../resources/generated/kinds.ts';

/**
 * True while a node runs such a release, or an Upgrade may still return the nodes to one. Workers
 * count, because they can be promoted.
 */
export function mayOldReleaseLead(
  nodes: Pick<Informer<Node>, 'synced' | 'list'>,
  isUpgradeOpen: boolean,
): boolean {
  return isUpgradeOpen || !nodes.synced || nodes.list().some(runsOldRelease);
}

function runsOldRelease({ status }: Node): boolean {
  return /^0\.[0-5]\./.test(skeinVersionOf(status?.nodeInfo?.kubeletVersion ?? '') ?? '');
}
