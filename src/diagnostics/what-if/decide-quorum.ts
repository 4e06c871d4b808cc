/** Whether the cluster keeps its quorum without one machine. Pure. */

import type { QuorumLoss } from '../../contracts/what-if.ts';
import { twoMachinesAdvice } from '../../control/two-machines.ts';
import type { NodeStatusReport } from '../../control/types.ts';
import { listOf } from '../why/common/refs.ts';

export type Voting = Pick<NodeStatusReport, 'role' | 'members' | 'witnesses'>;

const ADD_MACHINE = {
  text: 'Join two more machines, or one and a witness',
  command: 'skein token create',
};

/** Undefined if a majority of the voters is left. A witness with a fault is not relied on. */
export function decideQuorum(status: Voting, machine: string): QuorumLoss | undefined {
  const { members, witnesses = [] } = status;
  const voters = [
    ...members.filter(({ role }) => role === 'voter'),
    ...witnesses
      .filter(({ voter }) => voter)
      .map(({ node, connected, fault }) => ({ node, connected: connected && !fault })),
  ];
  const others = voters.filter(({ node }) => node !== machine);
  const away = others.filter(({ connected }) => !connected).map(({ node }) => node);
  const left = others.length - away.length;
  if (2 * left > voters.length) return undefined;
  if (away.length > 0) {
    const state = `${listOf(away)} ${away.length === 1 ? 'is' : 'are'} away or faulty already`;
    return {
      reason: 'VotersAway',
      cause: `Only ${left} of ${voters.length} voters would be left, because ${state}`,
      remedies: [{ text: 'Bring the voters back; see what is wrong', command: 'skein why' }],
    };
  }
  if (members.length === 1) {
    const cause = `${machine} is the cluster's only machine`;
    return { reason: 'OnlyMachine', cause, remedies: [ADD_MACHINE] };
  }
  const advice = twoMachinesAdvice(status);
  if (advice) return { reason: 'NoWitness', ...advice };
  const needed = 'A cluster needs three voters to lose one';
  return {
    reason: 'TooFewVoters',
    cause: `${needed}, and has ${voters.length}. Workers do not vote, nor do members that catch up`,
    remedies: [{ text: 'See which members vote', command: 'skein status' }, ADD_MACHINE],
  };
}
