/**
 * A node leaves the cluster by asking another member to remove it. It cannot run the removal
 * itself, because it stops partway through.
 */

import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import type { Mesh } from '../mesh/types.ts';
import type { StoreReader } from '../store/types.ts';
import { memberOfPeer } from './members.ts';

const LEAVE_METHOD = 'node.leave';
const LEAVE_DEADLINE_MS = 30_000;

/** Removes members that ask for it. */
export function serveLeaving(
  mesh: Pick<Mesh, 'serve'>,
  store: StoreReader,
  remove: (node: string) => Promise<unknown>,
): void {
  mesh.serve(LEAVE_METHOD, async (_body, from) => {
    const member = memberOfPeer(store, from);
    if (member !== undefined) await remove(member.node);
    return {};
  });
}

/**
 * Asks for this node's removal. Rejects like removeNode; the answer may be lost after a success,
 * which `removed` in cluster.json shows.
 */
export async function requestLeave(mesh: Pick<Mesh, 'peers' | 'request'>): Promise<object> {
  let why = 'no other member is connected';
  for (const { peer } of mesh.peers().filter((one) => one.connected && !one.witness)) {
    try {
      await mesh.request(peer, LEAVE_METHOD, {}, { deadlineMs: LEAVE_DEADLINE_MS });
      return {};
    } catch (error) {
      // Release 0.2.0 does not serve the method.
      if (!hasCode(error, 'remote-failed')) throw error;
      why = messageOf(error);
    }
  }
  throw new SkeinError('peer-unreachable', why);
}
