/**
 * Corrects an explanation with the answering node's live view of the members and the quorum, which
 * may be newer than the stored objects. Pure.
 */

import type { Explanation } from '../../contracts/diagnostics.ts';
import type { NodeStatusReport } from '../../control/types.ts';

type Status = Pick<NodeStatusReport, 'node' | 'quorum' | 'members'>;

/**
 * The verdict on a voter that the answering node cannot reach. The Node's status shows such a loss
 * only after some seconds, and never without a quorum.
 */
export function lostVoter(self: string, node: string): Omit<Explanation, 'subject' | 'evidence'> {
  return {
    severity: 'error',
    reason: 'VoterUnreachable',
    cause: `The voter ${node} cannot be reached from ${self}`,
    remedies: [{ text: `Check on ${node} that Skein runs`, command: 'skein status' }],
  };
}

/** Marks an answer of a node without a quorum. */
export const asLastKnown = (text: string, node: string): string =>
  `${text} (as last known: node ${node} has no quorum)`;

/**
 * Reports an unreachable voter as an error, whatever its Node says. Without a quorum, marks the
 * explanation as possibly out of date.
 */
export function qualify(explanation: Explanation, { node, quorum, members }: Status): Explanation {
  const { subject, severity, cause } = explanation;
  const member = members.find((one) => subject.kind === 'Node' && one.node === subject.name);
  const isReported = severity === 'error' || severity === 'critical';
  if (member?.role === 'voter' && !member.connected && !isReported)
    return { ...explanation, ...lostVoter(node, member.node) };
  if (quorum) return explanation;
  const lastKnown = asLastKnown(cause, node);
  if (severity !== 'ok') return { ...explanation, cause: lastKnown };
  return { ...explanation, severity: 'unknown', reason: 'NoQuorum', cause: lastKnown };
}
