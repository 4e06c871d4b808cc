/** When a node may be restarted, which one is next, and whether it has come back healthy. Pure. */

import {
  type Claim,
  decideClaim,
  type Refusal,
} from '../../../../extension/disruption/decide-claim.ts';
import { UPGRADE_IMPACT } from '../../../../extension/disruption/traces.ts';
import { describeWindow, isWindowOpen } from '../../kinds/maintenance-window.ts';
import { holdsLevel } from '../../kinds/phases.ts';
import type { NodeProgress, Upgrade } from '../../kinds/upgrade.ts';
import { isUnderWay } from '../../protocol/installer.ts';
import {
  type NodeView,
  type Note,
  PATIENCE_MS,
  type Round,
  WITNESS_PATIENCE_MS,
  type World,
} from './round.ts';

/** The claim on the disruption lease for one node's installation or undo. */
export function claimOf(
  { metadata: { name, uid } }: Upgrade,
  turn: Pick<NodeProgress, 'name' | 'state'>,
): Claim {
  const care = turn.state === 'Undoing' ? 'repair' : 'routine';
  return { holder: { kind: 'Upgrade', name, uid }, nodes: [turn.name], ...UPGRADE_IMPACT, care };
}

/** Why the installation on `name` may not begin now; undefined if it may. */
export function obstacleToInstall(round: Round, name: string): Note | undefined {
  const { window } = round.upgrade.spec;
  if (window && !isWindowOpen(window, round.nowMs)) {
    return { reason: 'OutsideWindow', message: `waiting for the window ${describeWindow(window)}` };
  }
  const refusal = decideClaim(claimOf(round.upgrade, { name, state: 'Installing' }), round);
  if (refusal?.holder) return noteOf(refusal);
  // Wait for a witness that another cluster is upgrading. Only a voting witness's report is trusted
  // for this, because a voter could block the upgrade anyway by being down.
  const changing = round.witnesses.find(
    ({ name, report }) =>
      isUnderWay(report?.installation) && round.voters.groups.flat().includes(name),
  );
  if (changing) {
    return {
      reason: 'WitnessChanging',
      message: `waiting for the witness ${changing.name}, which another cluster upgrades`,
      remedy: 'see "journalctl -u skein-upgrade-guard" there',
      patienceMs: WITNESS_PATIENCE_MS,
    };
  }
  const sick = round.nodes.find(({ isReady, report, health }) => !(isReady && report && health));
  return sick ? unavailable(sick.name) : refusal && noteOf(refusal);
}

/** Why the node `name` may not return to its old version now; undefined if it may. */
export function obstacleToUndo(round: Round, name: string): Note | undefined {
  const refusal = decideClaim(claimOf(round.upgrade, { name, state: 'Undoing' }), round);
  if (refusal?.node === undefined || !round.down.has(refusal.node))
    return refusal && noteOf(refusal);
  // A node that stays down needs an operator, so report a fault whoever holds its lease.
  const fault = unavailable(refusal.node);
  return refusal.holder ? { ...fault, message: noteOf(refusal).message } : fault;
}

/** The note that this Upgrade waits for another Upgrade, whose nodes may still be rolled back. */
export function obstacleOfOthers({ others }: Round): Note | undefined {
  const holder = others.find(holdsLevel);
  return holder && waitingFor(holder);
}

export function waitingFor({ metadata }: Upgrade): Note {
  const message = `waiting until the Upgrade ${metadata.name} has ended or is deleted`;
  return { reason: 'AnotherUpgrade', message };
}

export function unavailable(name: string): Note {
  return {
    reason: 'NodeUnavailable',
    message: `waiting for ${name}, which is not ready or does not answer`,
    remedy: 'see "skein status", and repair or remove it',
    patienceMs: PATIENCE_MS,
  };
}

/**
 * Sorts the machines so that the cheapest to lose come first: unhealthy machines, witnesses,
 * workers, learners, voters, and last the leader.
 */
export function inOrder(
  { nodes, witnesses, voters }: World,
  chosen: readonly NodeProgress[],
): NodeView[] {
  const names = new Set(chosen.map(({ name }) => name));
  const rank = ({ name, isReady, isReplica }: NodeView): number => {
    if (!isReady || voters.down.includes(name)) return 0;
    if (!isReplica) return 1;
    if (name === voters.leader) return 4;
    return voters.groups.flat().includes(name) ? 3 : 2;
  };
  return [...witnesses, ...nodes]
    .filter(({ name }) => names.has(name))
    .sort((a, b) => rank(a) - rank(b));
}

/** What is worse on the node than before its turn; undefined if nothing is. */
export function regressionOf(
  { status, voters }: Round,
  node: NodeView,
  { baseline }: NodeProgress,
): string | undefined {
  const { name, report, health, isReady } = node;
  if (report?.version !== status.version) return `it does not run ${status.version}`;
  if (!health || voters.down.includes(name)) return 'it has not caught up with the cluster';
  if (!isReady) return 'it is not Ready';
  const faults = health.faults.filter((fault) => !baseline?.faults.includes(fault));
  if (faults.length > 0) return `it has new faults (${faults.join(', ')})`;
  if (health.unreadyPods > (baseline?.unreadyPods ?? 0)) return 'fewer of its pods are ready';
  return undefined;
}

function noteOf({ node, holder }: Refusal): Note {
  if (node === undefined) {
    return { reason: 'MembershipChanging', message: 'waiting for a change of the voters to end' };
  }
  if (holder === undefined) return unavailable(node);
  if (holder.kind === 'RebootPolicy') {
    return { reason: 'NodeRebooting', message: `waiting for the reboot of ${node}` };
  }
  const message = `waiting for the ${holder.kind} ${holder.name}, which holds ${node}`;
  const reason = holder.kind === 'Upgrade' ? 'AnotherUpgrade' : 'NodeBusy';
  const remedy =
    'wait until that object has finished, or delete it, and repair or remove the node if the node stays down';
  return { reason, message, remedy, patienceMs: PATIENCE_MS };
}
