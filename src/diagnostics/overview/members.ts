/** The members of the overview: the node's own report, their Node objects, and their lag. */

import { askPeer } from '../../actors/messages/message.ts';
import type { Client } from '../../client/types.ts';
import { MEMBER_STATUS } from '../../consensus/messages.ts';
import type { ConsensusStatus } from '../../consensus/types.ts';
import type { Member } from '../../contracts/diagnostics.ts';
import type { NodeStatusReport } from '../../control/types.ts';
import type { Mesh } from '../../mesh/types.ts';

export type MemberSources = {
  readonly client: Pick<Client, 'informer'>;
  readonly consensus: { status(): Progress };
  readonly mesh: Pick<Mesh, 'request'>;
};

type Progress = Pick<ConsensusStatus, 'commit' | 'progress'>;

/** The overview goes without the lag rather than wait for a leader that may be dead. */
const LEADER_DEADLINE_MS = 250;
const ZONE = 'topology.kubernetes.io/zone';

/** Never rejects. */
export async function describeMembers(
  sources: MemberSources,
  status: NodeStatusReport,
): Promise<Member[]> {
  const leader = await leaderProgress(sources, status);
  const members = status.members.map(({ node, peer, role, ready, connected, version }): Member => {
    const object = sources.client.informer('Node').get({ name: node });
    const zone = object?.metadata.labels?.[ZONE];
    const match = leader?.progress.find((one) => one.node === peer)?.match;
    return {
      node,
      role,
      ready,
      connected,
      unschedulable: object?.spec?.unschedulable === true,
      pressure: (object?.status?.conditions ?? [])
        .filter((one) => one.status === 'True' && /Pressure$|Unavailable$/.test(one.type))
        .map(({ type }) => type),
      ...(leader && match !== undefined && { lag: Math.max(0, leader.commit - match) }),
      ...(zone !== undefined && { zone }),
      ...(version !== undefined && { version }),
    };
  });
  return members.sort((a, b) => (a.node < b.node ? -1 : 1));
}

/** Only the leader knows how far each member's log reaches. */
async function leaderProgress(
  { consensus, mesh }: MemberSources,
  { quorum, leader, peer }: NodeStatusReport,
): Promise<Progress | undefined> {
  if (!quorum || leader === undefined) return undefined;
  if (leader.peer === peer) return consensus.status();
  const asked = askPeer(mesh, MEMBER_STATUS, { peer: leader.peer, deadlineMs: LEADER_DEADLINE_MS });
  return asked.catch(() => undefined);
}
