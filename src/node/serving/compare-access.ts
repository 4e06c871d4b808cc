/** Connects this replica's access settings with their comparison between replicas. */

import { AccessComparison } from '../../membership/access-comparison/access-comparison.ts';
import { memberOfPeer } from '../../membership/members.ts';
import type { NodeContext } from '../context.ts';
import type { FollowedFiles } from './access-files.ts';

/** Starts the comparison, and returns its health warning. */
export function compareAccess(
  { core, config, shared, stops }: NodeContext,
  { meanings }: FollowedFiles,
) {
  const { mesh, inbox, store, cluster } = core;
  const comparison: AccessComparison = new AccessComparison({
    clock: shared.clock,
    mesh,
    inbox,
    nodeOf: (peer) => memberOfPeer(store, peer)?.node,
    own: meanings.digests(config, cluster.clusterId, () => comparison.announce()),
  });
  stops.add('comparison of access settings', async () => comparison.stop());
  return { 'access-settings': () => comparison.problem() };
}
