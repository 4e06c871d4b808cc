/**
 * A node leaves the cluster by asking another member to remove it. It cannot run the removal
 * itself, because it stops partway through.
 */

import type { Inbox } from '../actors/messages/inbox.ts';
import { askPeer, declareMessage, NO_BODY, UNCHECKED } from '../actors/messages/message.ts';
import { hasCode, messageOf, SkeinError } from '../lib/errors.ts';
import type { Mesh } from '../mesh/types.ts';
import type { StoreReader } from '../store/types.ts';
import { memberOfPeer } from './members.ts';

export const LEAVE = declareMessage({
  method: 'node.leave',
  senders: ['replica'],
  body: NO_BODY,
  answer: UNCHECKED,
  deadlineMs: 30_000,
  concurrentMax: 16,
});

/** Removes members that ask for it. */
export function serveLeaving(
  inbox: Inbox,
  store: StoreReader,
  remove: (node: string) => Promise<unknown>,
): void {
  inbox.serve(LEAVE, async (_body, from) => {
    const member = memberOfPeer(store, from);
    if (member !== undefined) await remove(member.node);
    return {};
  });
}

/**
 * Resolves when `request`, this node's request for its own removal, succeeds, or as soon as the
 * node is told of its removal. A removal closes the node's connections, so the request may fail
 * although the node was removed. The member that tells the node finishes the removal afterwards.
 */
export async function finishLeave(
  request: Promise<unknown>,
  membership: { readonly whenRemoved: Promise<void> },
): Promise<object> {
  await Promise.race([request, membership.whenRemoved]);
  return {};
}

/**
 * Asks for this replica's removal. Rejects like removeNode, and may also reject after a successful
 * removal, which `finishLeave` allows for.
 */
export async function requestLeave(mesh: Pick<Mesh, 'peers' | 'request'>): Promise<void> {
  let why = 'no other member is connected';
  for (const { peer } of mesh.peers().filter((one) => one.connected && !one.witness)) {
    try {
      await askPeer(mesh, LEAVE, { peer });
      return;
    } catch (error) {
      // Try the next member if this one is stopping or busy, or runs release 0.2.0, which does not
      // serve the message.
      if (!hasCode(error, 'remote-failed', 'actor-stopped', 'overloaded', 'mailbox-full'))
        throw error;
      why = messageOf(error);
    }
  }
  throw new SkeinError('peer-unreachable', why);
}
