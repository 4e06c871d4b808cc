/**
 * Makes a node whose link loses large packets offer its addresses to the other nodes. Such a node
 * seldom gets an answer about its verdict, because every connection clogs at its first large packet.
 *
 * The node does not know whether the others are better off, so it withdraws only for a moment and
 * then returns with the lowest priority. VRRP does not preempt: an address that another node has
 * taken stays there, and an address that no node has taken comes back.
 */

import type { Evidence } from '../../../src/contracts/node-health.ts';
import type { Timer } from '../../../src/lib/clock.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';

export type Standing = 'usual' | 'withdrawn' | 'last';

/** Enough for keepalived to reload, and for another node to take over. */
const WITHDRAWN_MS = 3_000;

/** Returns a function that gives the node's standing, and calls `changed` when that has changed. */
export function followStanding(
  agent: Pick<NodeAgentContext, 'clock' | 'defer'>,
  evidence: Pick<Evidence, 'symptoms' | 'onChange'>,
  changed: () => void,
): () => Standing {
  let standing: Standing = 'usual';
  let timer: Timer | undefined;
  const become = (next: Standing) => {
    standing = next;
    changed();
  };
  const check = () => {
    const isBroken = evidence.symptoms().some(({ part }) => part === 'link');
    if (isBroken === (standing !== 'usual')) return;
    timer?.cancel();
    if (isBroken) timer = agent.clock.after(WITHDRAWN_MS, () => become('last'));
    become(isBroken ? 'withdrawn' : 'usual');
  };
  agent.defer(evidence.onChange(check));
  agent.defer(() => timer?.cancel());
  check();
  return () => standing;
}
