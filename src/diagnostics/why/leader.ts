/** Explains why the leader is the leader, or why there is none. */

import type { Evidence, Explanation } from '../../contracts/diagnostics.ts';
import type { NodeStatusReport } from '../../control/types.ts';
import { shell } from './common/commands.ts';
import { msSince } from './common/diagnosis.ts';
import type { WhyContext } from './common/explainer.ts';
import { countOf, listOf, refTo } from './common/refs.ts';

type Status = Pick<
  NodeStatusReport,
  'node' | 'leader' | 'term' | 'quorum' | 'members' | 'witnesses'
>;
type Verdict = Omit<Explanation, 'subject' | 'evidence'>;

const ELECTIONS_MAX = 10;
/** This many elections within the window are reported as a problem. */
const UNSTABLE = { elections: 5, windowMs: 600_000 };

/** Explains from the journal's elections and the members as the answering node sees them. */
export function explainLeader(
  context: Pick<WhyContext, 'journal' | 'nowMs'> & { readonly status: Status },
): Explanation {
  const { status, journal } = context;
  const elections = journal.read({ topic: 'election' }).slice(0, ELECTIONS_MAX);
  const voters = [
    ...status.members.filter(({ role }) => role === 'voter'),
    ...(status.witnesses ?? []).filter(({ voter }) => voter),
  ];
  const lost = voters.filter(({ node, connected }) => !connected && node !== status.node);
  const lostNames = listOf(lost.map(({ node }) => node));
  const reach = `${status.node} reaches ${voters.length - lost.length} of ${countOf(voters.length, 'voter')}`;
  const evidence: Evidence[] = [
    { text: lost.length > 0 ? `${reach}, not ${lostNames}` : reach },
    ...elections.map(({ text, time, subject: { uid: _, ...object } }) => ({ text, time, object })),
  ];
  const subject = refTo('Node', undefined, status.leader?.node ?? status.node);
  if (!status.quorum || !status.leader) {
    const hasMajority = lost.length * 2 < voters.length;
    return { subject, evidence, ...(hasMajority ? electing(reach) : noQuorum(reach, lostNames)) };
  }
  const recent = elections.filter(({ time }) => msSince(context, time) < UNSTABLE.windowMs);
  const [last] = elections;
  const isCurrent = last?.subject.name === subject.name;
  const cause = isCurrent
    ? last.text
    : `${subject.name} leads in term ${status.term} (the number of its election); why it was elected is no longer on record`;
  if (recent.length < UNSTABLE.elections)
    return { subject, severity: 'ok', reason: 'Elected', cause, evidence, remedies: [] };
  return { subject, evidence, ...unstable(recent.length, cause) };
}

const STATUS = shell('skein', 'status');

function noQuorum(reach: string, lost: string): Verdict {
  return {
    severity: 'critical',
    reason: 'NoQuorum',
    cause: `There is no leader: ${reach}, which is no majority; ${lost} cannot be reached`,
    remedies: [
      { text: `Start Skein on ${lost}, or repair the network between the nodes`, command: STATUS },
      {
        text: 'If those machines are lost for good, read about recovery',
        command: 'skein recover --help',
      },
    ],
  };
}

function electing(reach: string): Verdict {
  return {
    severity: 'error',
    reason: 'Electing',
    cause: `There is no leader yet: ${reach}, enough for an election`,
    remedies: [{ text: 'If this lasts, check that the voters reach each other', command: STATUS }],
  };
}

function unstable(count: number, last: string): Verdict {
  return {
    severity: 'warning',
    reason: 'FrequentElections',
    cause: `The leader changed ${count} times in ${UNSTABLE.windowMs / 60_000} minutes; last, ${last}`,
    remedies: [
      {
        text: 'Look for a slow disk, CPU or network among the voters (the members that elect the leader)',
        command: STATUS,
      },
    ],
  };
}
