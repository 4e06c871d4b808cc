/**
 * Gathers the cluster's problems for the overview, alerts and a site's summary. The result is the
 * same on every node. Otherwise a new leader would end an alert and start another for the same
 * problem.
 */

import { askPeer } from '../actors/messages/message.ts';
import type { Explanation, Problem } from '../contracts/diagnostics.ts';
import type { NodeStatusReport } from '../control/types.ts';
import type { Mesh } from '../mesh/types.ts';
import { failedChecks, lostWitnesses, withoutRepeats } from './overview/compose.ts';
import type { Findings } from './types.ts';
import { HEALTH_CHECKS } from './visible-health.ts';
import { refTo } from './why/common/refs.ts';

type OwnView = { readonly status: NodeStatusReport; readonly leadership: Explanation };

const ALONE = { affected: [], affectedCount: 0 };

/**
 * Combines the problems of objects with those of elections, of witnesses and of every replica's
 * health checks.
 */
export async function gatherFindings(
  mesh: Pick<Mesh, 'request'>,
  { status, leadership }: OwnView,
  ofObjects: readonly Problem[],
): Promise<Findings> {
  const healthOf = async (peer: string) =>
    peer === status.peer ? status.health : askPeer(mesh, HEALTH_CHECKS, { peer });
  const replicas = status.members.filter(({ role }) => !role.endsWith('worker'));
  const silentNodes: string[] = [];
  const ofChecks = replicas.map(async ({ node, peer }) => {
    const health = await healthOf(peer).catch(() => undefined);
    if (health !== undefined) return failedChecks({ node, health });
    silentNodes.push(node);
    return [];
  });
  const ofCluster: Problem[] = [
    ...(leadership.severity === 'ok' ? [] : [{ ...leadership, ...ALONE }]),
    ...lostWitnesses(status.node, status.witnesses ?? []),
  ];
  const problems = [
    ...ofCluster.map(({ subject: _answeringNode, ...problem }) => problem),
    ...withoutRepeats((await Promise.all(ofChecks)).flat()),
    ...ofObjects,
  ];
  return { problems, silentNodes };
}

/** One problem while this node has no quorum, whether or not an election is under way. */
export function quorumFindings({ status, leadership }: OwnView): Findings {
  const subject = refTo('Node', undefined, status.node);
  const lost: Problem = {
    ...leadership,
    ...ALONE,
    subject,
    severity: 'critical',
    reason: 'NoQuorum',
  };
  return { problems: status.quorum ? [] : [lost], silentNodes: [] };
}
