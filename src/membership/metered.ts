/**
 * Finds out which nodes pay for their traffic: from a worker's record, or from a replica's hello
 * message.
 */

import type { Mesh } from '../mesh/types.ts';
import type { NodeConfig } from '../settings/settings.ts';
import type { StoreReader } from '../store/types.ts';
import { memberOfPeer } from './members.ts';
import { workerOfNode } from './worker-records.ts';

/** True if a node runs with `--link metered`. */
export function isMetered(
  { store, mesh }: { readonly store: StoreReader; readonly mesh: Pick<Mesh, 'peers'> },
  config: NodeConfig,
  nodeName: string,
): boolean {
  if (nodeName === config.nodeName) return config.link === 'metered';
  const worker = workerOfNode(store, nodeName);
  if (worker !== undefined) return worker.metered === true;
  return mesh
    .peers()
    .some(({ peer, metered }) => metered && memberOfPeer(store, peer)?.node === nodeName);
}
