/** The last line of `skein status`: the faults of this node and of the members, and outages. Pure. */

import type { Overview, Problem, Unobserved } from '../contracts/diagnostics.ts';
import type { MemberStatus, NodeStatusReport } from '../control/types.ts';
import { isOutage } from '../diagnostics/outages.ts';
import { countUnobserved } from './describe-why.ts';
import { describeObject } from './output.ts';

/** Only `--check` asks for the outages, since finding them reads every object. */
export type CheckedStatus = NodeStatusReport &
  Pick<Overview, 'unobserved'> & { readonly outages?: readonly string[] };

/**
 * The check that warns if the node could not raise its own priority for CPU and memory. This only
 * matters if the machine runs short of them, so the warning does not count as a fault.
 */
const HARMLESS_CHECK = 'priority';
const CUT_OFF = 'this worker reaches no replica with a quorum';
const FAULTS_SHOWN_MAX = 5;

/** True for a check that passes with a warning. */
export const isWarning = ({ ok, check, detail }: NodeStatusReport['health'][number]): boolean =>
  ok && !!detail && check !== HARMLESS_CHECK;

/** The faults, the gravest first; `skein status --check` fails on any. */
export function faultsIn(status: CheckedStatus): string[] {
  const { members, witnesses = [], health, quorum, outages = [], unobserved } = status;
  const voting = members.filter(({ role }) => role === 'voter');
  const lost = voting.filter(({ connected }) => !connected);
  const voters = [...voting, ...witnesses.filter(({ voter }) => voter)];
  const present = voters.filter(({ connected }) => connected);
  const hasNoSpare = quorum && (present.length - 1) * 2 <= voters.length;
  const risk = hasNoSpare ? ' (one more failure ends the quorum)' : '';
  const failed = health.filter(({ ok }) => !ok);
  const warning = health.filter(isWarning);
  return [
    ...(quorum ? [] : [status.role === 'worker' ? CUT_OFF : 'there is no quorum']),
    ...lost.map(({ node }) => `voter ${node} is not connected${risk}`),
    ...witnesses.flatMap(({ node, voter, connected, fault }) => {
      if (!connected) return `witness ${node} is not connected${voter ? risk : ''}`;
      return fault === undefined ? [] : `witness ${node} ${fault}`;
    }),
    ...failed.flatMap(({ check }) => (check === 'quorum' ? [] : `the check ${check} fails`)),
    ...faultsOfHome(status),
    ...members.filter((member) => !lost.includes(member)).flatMap(faultsOfMember),
    ...outages,
    ...(unobserved?.missedCount ? [nameUnobserved(unobserved)] : []),
    ...hiddenFaults(status),
    ...warning.map(({ check }) => `the check ${check} warns`),
  ];
}

/** One phrase for each outage. */
export function outagesAmong(problems: readonly Problem[]): string[] {
  return problems
    .filter(isOutage)
    .map(({ subject, reason, outage }) => `${describeObject(outage ?? subject)} fails (${reason})`);
}

/**
 * Returns a note about objects that `--check` can never observe, as opposed to objects whose probe
 * went unanswered. They are mentioned, but do not fail the check.
 */
export function notesOn({ unobserved }: CheckedStatus): string[] {
  return unobserved?.missedCount === 0 ? [`${nameUnobserved(unobserved)}; see skein why`] : [];
}

/** One line, aligned with those of the checks. */
export function describeVerdict(status: CheckedStatus): string {
  const faults = faultsIn(status);
  if (faults.length === 0) {
    const ready =
      status.role === 'worker' && status.outageCounts === undefined
        ? 'the replicas and this worker are ready; ask a replica about other workers and outages'
        : 'every node is ready';
    return `ok     cluster: every voter is connected, ${ready}`;
  }
  const more = faults.length - FAULTS_SHOWN_MAX;
  const shown = [...faults.slice(0, FAULTS_SHOWN_MAX), ...(more > 0 ? [`and ${more} more`] : [])];
  const where = status.role === 'worker' ? ' on a replica' : '';
  return `WARN   cluster: ${shown.join('; ')}; see skein why${where}`;
}

/**
 * Counts the outages and missed probes that cannot be named, because a worker does not hold their
 * objects or the user may not get them.
 */
function hiddenFaults({ role, outageCounts, outages = [], unobserved }: CheckedStatus): string[] {
  if (outageCounts === undefined) return [];
  const reader = role === 'worker' ? 'workers' : 'your user';
  const hidden = {
    outage: outageCounts.outages - outages.length,
    'missed probe': outageCounts.missedProbes - (unobserved?.missedCount ?? 0),
  };
  return Object.entries(hidden)
    .filter(([, count]) => count > 0)
    .map(
      ([noun, count]) => `${count} ${noun}${count === 1 ? ' is' : 's are'} hidden from ${reader}`,
    );
}

function nameUnobserved({ count, objects }: Unobserved): string {
  const names = objects.map(({ subject }) => describeObject(subject)).join(', ');
  return `${countUnobserved(count)} (${names}${count > objects.length ? ' and more' : ''})`;
}

function faultsOfHome({ home }: CheckedStatus): string[] {
  if (home === undefined) return [];
  return home.health
    .filter((one) => !one.ok || isWarning(one))
    .map(({ check, ok }) => `the check ${check} of ${home.node} ${ok ? 'warns' : 'fails'}`);
}

function faultsOfMember({ node, ready, faults = [] }: MemberStatus): string[] {
  if (ready !== 'True') return [`node ${node} is not ready`];
  return faults.map((fault) => `node ${node} has ${fault}`);
}
