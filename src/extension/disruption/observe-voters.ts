/** Finds out on the leader which voters acknowledge writes now. */

import { askPeer } from '../../actors/messages/message.ts';
import { MEMBER_STATUS } from '../../consensus/messages.ts';
import { sleep } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { readMembers } from '../../membership/members.ts';
import { readWitnesses } from '../../membership/witness-records.ts';
import type { ReplicaHost } from '../host.ts';

/** The voters, identified by the names of their nodes and witnesses. */
export type Voters = {
  readonly leader: string;
  /**
   * The voter sets that each need a majority: one, or two during a joint-consensus membership
   * change.
   */
  readonly groups: readonly (readonly string[])[];
  /** The voters that acknowledge no writes. */
  readonly down: readonly string[];
};

const ANSWER_DEADLINE_MS = 1500;
const POLL_MS = 20;

/** Asks each voter, and resolves within two seconds. */
export async function observeVoters(
  { consensus, mesh, store }: Pick<ReplicaHost['core'], 'consensus' | 'mesh' | 'store'>,
  clock: Clock,
): Promise<Voters> {
  const nameOf = (peer: string): string =>
    [...readMembers(store), ...readWitnesses(store)].find((one) => one.peer === peer)?.node ?? peer;
  const matchOf = (peer: string): number =>
    consensus.status().progress.find(({ node }) => node === peer)?.match ?? 0;
  const { nodeId, commit, confState } = consensus.status();
  const groups = [confState.voters, confState.votersOutgoing].filter(({ length }) => length > 0);
  const others = [...new Set(groups.flat())].filter((peer) => peer !== nodeId);
  const untilMs = clock.monotonicMs() + ANSWER_DEADLINE_MS;
  const follows = async (peer: string): Promise<boolean> => {
    const asked = askPeer(mesh, MEMBER_STATUS, { peer, deadlineMs: ANSWER_DEADLINE_MS });
    if (!(await asked.catch(() => false))) return false;
    // An answer is not enough: a voter that still needs a snapshot, or whose disk hangs, answers
    // but acknowledges no write.
    while (matchOf(peer) < commit && clock.monotonicMs() < untilMs) await sleep(POLL_MS, clock);
    return matchOf(peer) >= commit;
  };
  const answers = await Promise.all(others.map(follows));
  return {
    leader: nameOf(nodeId),
    groups: groups.map((group) => group.map(nameOf)),
    down: others.filter((_, at) => !answers[at]).map(nameOf),
  };
}
