/**
 * Lets a node learn that it is out of service although its copy of the cluster's state is outdated.
 * A node with a hung disk or a cut link does not see its own Node change, so it would keep addresses
 * whose traffic it routes by outdated rules. Such a node asks the other nodes for the verdict.
 */

import * as v from 'valibot';
import { declareMessage } from '../../../src/actors/messages/message.ts';
import type { Evidence } from '../../../src/contracts/node-health.ts';
import { isOutOfService } from '../../common/node-health.ts';
import { AGENT_MESSAGE, type Members } from '../common/members.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { syncQueue } from '../common/sync-queue.ts';

export type VerdictSources = {
  readonly members: Pick<Members, 'hasLeader' | 'links' | 'request' | 'serve'>;
  readonly evidence: Pick<Evidence, 'symptoms' | 'onChange'>;
};

const ASK_MS = 2_000;
const ASKED_MAX = 4;

/** Asks a node whether the asker is out of service. */
export const IS_OUT_OF_SERVICE = declareMessage({
  ...AGENT_MESSAGE,
  method: 'health/is-out-of-service',
  answer: v.boolean(),
  deadlineMs: ASK_MS,
});

/** Answers the question of other nodes, but only from a current state. */
export function serveVerdicts({ client }: NodeAgentContext, sources: VerdictSources): void {
  sources.members.serve(IS_OUT_OF_SERVICE, async (name) => {
    const isCurrent = sources.members.hasLeader() && !isOutdated(sources);
    return isCurrent && isOutOfService(client.informer('Node').get({ name }));
  });
}

/**
 * Returns a function that tells whether another node says that this node is out of service, and
 * calls `changed` when that has changed. Without an answer the node counts as in service, so a
 * cluster without a quorum keeps its addresses.
 */
export function followOwnVerdict(
  agent: NodeAgentContext,
  sources: VerdictSources,
  changed: () => void,
): () => boolean {
  const { signal } = agent;
  const { members, evidence } = sources;
  let isToldOut = false;
  const ask = (node: string) => members.request(node, IS_OUT_OF_SERVICE, signal).catch(() => false);
  const questions = syncQueue(agent, {
    name: 'own-verdict',
    async run() {
      const linked = isOutdated(sources) ? members.links().flatMap(({ node }) => node ?? []) : [];
      const answers = await Promise.all(linked.slice(0, ASKED_MAX).map(ask));
      if (answers.includes(true) !== isToldOut) {
        isToldOut = !isToldOut;
        changed();
      }
      return isOutdated(sources) ? { kind: 'again', afterMs: ASK_MS } : { kind: 'done' };
    },
  });
  agent.defer(evidence.onChange(() => questions.request()));
  questions.request();
  return () => isToldOut;
}

function isOutdated({ evidence }: VerdictSources): boolean {
  return evidence.symptoms().some(({ part }) => part === 'cluster-state');
}
