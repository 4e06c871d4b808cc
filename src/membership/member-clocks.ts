/** Compares the members' wall clocks with this node's, for `skein doctor`. */

import type { MemberClock } from '../control/types.ts';
import type { Clock } from '../lib/clock.ts';
import type { Mesh } from '../mesh/types.ts';
import type { StoreReader } from '../store/types.ts';
import { readMembers } from './members.ts';

const CLOCK_METHOD = 'node.clock';
/** The request's deadline. The error of a measurement is at most half of this time. */
const DEADLINE_MS = 1500;

/**
 * Serves this node's time to other members. Returns a function that measures how far each member's
 * clock is ahead; members that do not answer are left out.
 */
export function serveClocks(
  { mesh, store }: { readonly mesh: Mesh; readonly store: StoreReader },
  clock: Clock,
): () => Promise<MemberClock[]> {
  mesh.serve(CLOCK_METHOD, async () => clock.nowMs());
  return async () => {
    const others = readMembers(store).filter(({ peer }) => peer !== mesh.self);
    const answers = await Promise.allSettled(
      others.map(async ({ peer, node }) => {
        const askedMs = clock.nowMs();
        const theirs = await mesh.request(peer, CLOCK_METHOD, {}, { deadlineMs: DEADLINE_MS });
        return { node, aheadMs: Number(theirs) - (askedMs + clock.nowMs()) / 2 };
      }),
    );
    return answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  };
}
