/** The state machine of an Upgrade: decides the status and the orders of one round. Pure. */

import { deadlineStartMs } from '../../../../../agents/common/times.ts';
import { BUNDLE_ANNOTATION } from '../../../../contracts/manifests.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { isChangingNodes, isInPhase, type Phase } from '../../kinds/phases.ts';
import {
  type NodeProgress,
  nodeInTurn,
  type Upgrade,
  type UpgradeStatus,
} from '../../kinds/upgrade.ts';
import {
  inOrder,
  obstacleOfOthers,
  obstacleToInstall,
  obstacleToUndo,
  unavailable,
  waitingFor,
} from './gates.ts';
import {
  isWitness,
  lasting,
  type Memory,
  type NodeView,
  type Note,
  type Order,
  PATIENCE_MS,
  type Round,
  type Step,
  viewOf,
} from './round.ts';
import { stage } from './staging.ts';
import { continueInstalling, continueUndoing, installationOf, turnStep } from './turns.ts';
import { reviewWitnesses, stageWitnesses } from './witnesses.ts';

export type Decision = {
  readonly status: UpgradeStatus;
  /** To be sent once the status has been written. */
  readonly orders: readonly Order[];
  readonly memory: Omit<Memory, 'answers'>;
};

/**
 * Decides one round. Do not call it for an Upgrade that has ended, or that is being deleted while
 * no node is installing or undoing.
 */
export function decideUpgrade(input: Omit<Round, 'status'>): Decision {
  const { upgrade, memory, monotonicMs, nowMs } = input;
  const before = upgrade.status ?? { phase: 'Pending', nodes: [] };
  const members = new Set([...input.nodes, ...input.witnesses].map(({ name }) => name));
  const nodes = before.nodes.filter(({ name, state }) => members.has(name) || state === 'Failed');
  const {
    status,
    note,
    orders = [],
    stable,
  } = decideStep({ ...input, status: { ...before, nodes } });
  const subject = `${note.reason} ${nodeInTurn({ status })?.name}`;
  const fault = note.remedy === undefined ? undefined : lasting(subject, memory.fault, monotonicMs);
  const former = findCondition(upgrade, 'Healthy');
  const message = `${note.message}; ${note.remedy}`;
  // A new leader's fault timer starts from zero. A fault that the status already reports stays a
  // fault, without waiting for `patienceMs` again.
  const isKnown =
    former?.message === message && nodeInTurn(upgrade)?.name === nodeInTurn({ status })?.name;
  const isFault =
    fault !== undefined && (isKnown || monotonicMs - fault.sinceMs >= (note.patienceMs ?? 0));
  const healthy = isFault ? 'False' : note.isUnknown ? 'Unknown' : 'True';
  const condition = {
    type: 'Healthy',
    status: healthy,
    reason: note.reason,
    message: isFault ? message : note.message,
    observedGeneration: upgrade.metadata.generation ?? 0,
    lastTransitionTime: former?.status === healthy ? former.lastTransitionTime : isoSeconds(nowMs),
  };
  const progress = `${inState(status, 'Upgraded', 'Current').length}/${status.nodes.length}`;
  return {
    status: { ...status, progress, conditions: [condition] },
    orders,
    memory: { stable, fault },
  };
}

/** True if `decideUpgrade` needs the reports of nodes and the state of the voters. */
export const needsReports = (upgrade: Upgrade): boolean =>
  isInPhase(upgrade, 'Staging') || isChangingNodes(upgrade);

function decideStep(round: Round): Step {
  const { upgrade, others, status } = round;
  if (upgrade.spec.undo && status.phase !== 'Undoing')
    return enter(status, 'Undoing', 'the nodes return');
  const turn = nodeInTurn(round);
  const node = turn && viewOf(round, turn.name);
  if (turn && node) {
    return (turn.state === 'Undoing' ? continueUndoing : continueInstalling)(round, turn, node);
  }
  if (upgrade.metadata.deletionTimestamp !== undefined)
    return enter(status, status.phase, 'it is being deleted');
  if (status.phase === 'Undoing') return undo(round);
  if (status.phase === 'Pending') {
    const active = others.find(needsReports);
    return active
      ? { status, note: waitingFor(active) }
      : enter(status, 'Staging', 'the nodes get the package');
  }
  const successor = others.find(
    (other) => isInPhase(other, 'Upgrading') || replaces(other, upgrade),
  );
  if (successor)
    return enter(status, 'Superseded', `the Upgrade ${successor.metadata.name} has taken over`);
  const [failed] = inState(status, 'Failed');
  if (failed) return stop(status, failed);
  return status.phase === 'Soaking' ? soak(round) : rollOut(round);
}

/**
 * True if `next` replaces `old`, an Upgrade of the same Bundle that is still staging. A Bundle
 * deletes its old Upgrade only after the new one is ready, and no operator is at the site to cancel
 * the old one.
 */
function replaces(next: Upgrade, old: Upgrade): boolean {
  const bundleOf = ({ metadata }: Upgrade) => metadata.annotations?.[BUNDLE_ANNOTATION];
  const isSameBundle = bundleOf(old) !== undefined && bundleOf(old) === bundleOf(next);
  return isSameBundle && isInPhase(old, 'Staging') && isInPhase(next, 'Pending');
}

function rollOut(round: Round): Step {
  const ofNodes = stage(round);
  const isNodeLeft =
    ofNodes.note || inState(ofNodes.status, 'Staged').some(({ name }) => !isWitness(round, name));
  const staging = isNodeLeft ? ofNodes : stageWitnesses({ ...round, status: ofNodes.status });
  const { status, note } = staging;
  if (note) return { ...staging, note };
  const [next] = inOrder(round, inState(status, 'Staged'));
  const time = isoSeconds(round.nowMs);
  if (next === undefined) {
    // No node is left to change. Still pass through Upgrading, which supersedes the failed Upgrade.
    // Otherwise that Upgrade would keep the feature level from rising forever.
    if (round.others.some((other) => isInPhase(other, 'Failed')))
      return enter(status, 'Upgrading', 'it takes over from the Upgrade that has failed');
    return endRollOut({ ...round, status });
  }
  const obstacle = obstacleToInstall(round, next.name);
  if (obstacle) return { status, note: obstacle };
  // Entering Upgrading keeps the feature level from rising, and supersedes the previous Upgrade.
  if (status.phase === 'Staging')
    return enter(status, 'Upgrading', 'all nodes have verified the package');
  const waiting = obstacleOfOthers(round);
  if (waiting) return { status, note: waiting };
  const { faults = [], unreadyPods = 0 } = next.health ?? {};
  return turnStep(
    { ...round, status: { level: round.level, ...status } },
    {
      name: next.name,
      state: 'Installing',
      fromVersion: next.report?.version ?? '',
      baseline: { time, faults, unreadyPods },
    },
  );
}

function endRollOut(round: Round): Step {
  const { status } = round;
  if (inState(status, 'Upgraded').length === 0) return complete(round);
  const soakStartTime = isoSeconds(round.nowMs);
  return soak({ ...round, status: { ...status, phase: 'Soaking', soakStartTime } });
}

function stop(
  status: UpgradeStatus,
  { name, reason = 'Failed', message, fromVersion }: NodeProgress,
): Step {
  const outcome = reason === 'RolledBack' ? `has returned to ${fromVersion}` : 'was not upgraded';
  const note = {
    reason,
    message: `the roll-out has stopped, and ${name} ${outcome}: ${message}`,
    remedy: 'run "skein upgrade --undo", or upgrade again once the cause is fixed',
  };
  return { status: { ...status, phase: 'Failed' }, note };
}

function soak(round: Round): Step {
  const { upgrade, nodes, nowMs } = round;
  const { status, note } = reviewWitnesses(round);
  const { soakSeconds } = upgrade.spec;
  if (soakSeconds === 0) return complete(round);
  const endMs = deadlineStartMs(upgrade, status.soakStartTime, nowMs) + soakSeconds * 1000;
  if (nowMs < endMs) {
    if (note) return { status, note };
    const undoing = `"skein upgrade --undo" works until ${isoSeconds(endMs)}`;
    return enter(status, 'Soaking', `the nodes run ${status.version}, and ${undoing}`);
  }
  const sick = nodes.find(({ isReady }) => !isReady);
  if (sick === undefined) return complete(round);
  const message = `the soak time goes on, because ${sick.name} is not ready`;
  const remedy = 'repair it, or run "skein upgrade" with --undo or --finish';
  return { status, note: { reason: 'NodeUnavailable', message, remedy, patienceMs: PATIENCE_MS } };
}

function complete(round: Round): Step {
  const { status, note } = reviewWitnesses(round);
  const step = enter(status, 'Completed', `the nodes run ${status.version}`);
  if (note === undefined) return step;
  const message = `${note.message}; ${note.remedy}`;
  return { ...step, note: { reason: note.reason, message, isUnknown: true } };
}

function undo(round: Round): Step {
  // A node that no longer runs this Upgrade's version counts as undone. An operator may have
  // installed another version there.
  const nodes = round.status.nodes.map((one): NodeProgress => {
    const runs = viewOf(round, one.name)?.report?.version ?? round.status.version;
    return one.state === 'Upgraded' && runs !== round.status.version
      ? { ...one, state: 'Undone' }
      : one;
  });
  const status = { ...round.status, nodes };
  const upgraded = inOrder(round, inState(status, 'Upgraded'));
  const staying = upgraded.filter(
    (one) => isWitness(round, one.name) && one.report && !installationOf(round, one)?.canUndo,
  );
  const left = upgraded.filter((one) => !staying.includes(one));
  const obstacles = left.map((node) => obstacleToReturn(round, node));
  const next = left[obstacles.indexOf(undefined)];
  const turn = nodes.find(({ name }) => name === next?.name);
  if (turn) return turnStep({ ...round, status }, { ...turn, state: 'Undoing' });
  const [note] = obstacles;
  if (note) return { status, note };
  if (staying.length === 0)
    return enter(status, 'Undone', 'every change of this Upgrade is undone');
  const names = staying.map(({ name }) => name).join(', ');
  return enter(
    status,
    'Undone',
    `the nodes have returned, and the witness ${names} keeps ${status.version}, which its other clusters may need`,
  );
}

function obstacleToReturn(round: Round, node: NodeView): Note | undefined {
  if (round.level !== round.status.level) {
    const message = `the feature level has risen to ${round.level}, so the nodes cannot return`;
    return { reason: 'LevelRaised', message, remedy: 'delete this Upgrade, or restore a backup' };
  }
  if (node.report === undefined) return unavailable(node.name);
  if (installationOf(round, node)?.canUndo) return obstacleToUndo(round, node.name);
  const remedy = 'install the old package there with apt or dnf';
  return { reason: 'NoWayBack', message: `${node.name} no longer has its old version`, remedy };
}

const enter = (status: UpgradeStatus, phase: Phase, message: string): Step => ({
  status: { ...status, phase },
  note: { reason: phase, message },
});

const inState = ({ nodes }: UpgradeStatus, ...states: NodeProgress['state'][]): NodeProgress[] =>
  nodes.filter(({ state }) => states.includes(state));
