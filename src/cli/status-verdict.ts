/** The last line of `skein status`: all that is wrong with this node and with the members. Pure. */

import type { MemberStatus, NodeStatusReport } from '../control/types.ts';

/** It may never have an effect. */
const HARMLESS_CHECK = 'priority';
const FAULTS_SHOWN_MAX = 5;

/** The faults, the gravest first; `skein status --check` fails on any. */
export function faultsIn({ members, witnesses = [], health, quorum }: NodeStatusReport): string[] {
  const voting = members.filter(({ role }) => role === 'voter');
  const lost = voting.filter(({ connected }) => !connected);
  const voters = [...voting, ...witnesses.filter(({ voter }) => voter)];
  const present = voters.filter(({ connected }) => connected);
  const hasNoSpare = quorum && (present.length - 1) * 2 <= voters.length;
  const risk = hasNoSpare ? ' (one more failure ends the quorum)' : '';
  const failed = health.filter(({ ok }) => !ok);
  const warning = health.filter(
    ({ ok, check, detail }) => ok && detail && check !== HARMLESS_CHECK,
  );
  return [
    ...(quorum ? [] : ['there is no quorum']),
    ...lost.map(({ node }) => `voter ${node} is not connected${risk}`),
    ...witnesses
      .filter(({ connected }) => !connected)
      .map(({ node, voter }) => `witness ${node} is not connected${voter ? risk : ''}`),
    ...failed.flatMap(({ check }) => (check === 'quorum' ? [] : `the check ${check} fails`)),
    ...members.filter((member) => !lost.includes(member)).flatMap(faultsOfMember),
    ...warning.map(({ check }) => `the check ${check} warns`),
  ];
}

/** One line, aligned with those of the checks. */
export function describeVerdict(status: NodeStatusReport): string {
  const faults = faultsIn(status);
  if (faults.length === 0) return 'ok     cluster: every voter is connected, every node is ready';
  const more = faults.length - FAULTS_SHOWN_MAX;
  const shown = [...faults.slice(0, FAULTS_SHOWN_MAX), ...(more > 0 ? [`and ${more} more`] : [])];
  return `WARN   cluster: ${shown.join('; ')}; see skein why`;
}

function faultsOfMember({ node, ready, faults = [] }: MemberStatus): string[] {
  if (ready !== 'True') return [`node ${node} is not ready`];
  return faults.map((fault) => `node ${node} has ${fault}`);
}
