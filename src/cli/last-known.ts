/** For commands that print the states of objects from this node's replica. */

import { readControl } from '../control/client.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { NodeAccess } from './node-access.ts';
import { sayAside } from './output.ts';

/**
 * If the node may not know the objects' current states, because it is a worker or has no quorum,
 * prints a warning to standard error and resolves with true.
 */
export async function warnIfNotCurrent({ dataDir }: NodeAccess): Promise<boolean> {
  // The request went through the API, which answers only with a quorum, so the states are current.
  if (dataDir === undefined) return false;
  const { node, role, quorum } = await readControl<NodeStatusReport>(dataDir, '/status');
  if (role === 'worker')
    sayAside(`Unknown: the worker ${node} does not hold these objects; ask a replica`);
  else if (!quorum)
    sayAside(`Unknown: node ${node} has no quorum, so these are the last known states`);
  return role === 'worker' || !quorum;
}
