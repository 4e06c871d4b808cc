/**
 * A node's turn: the steps that install the new version on it, or return it to the old one. Pure.
 */

import { decideClaim } from '../../../../extension/disruption/decide-claim.ts';
import { unreachable } from '../../../../lib/invariant.ts';
import type { NodeProgress } from '../../kinds/upgrade.ts';
import type { Installation, InstallerOrder } from '../../protocol/installer.ts';
import { claimOf, obstacleToInstall, regressionOf } from './gates.ts';
import {
  answerOf,
  idOf,
  isWitness,
  lasting,
  type NodeView,
  type Round,
  type Step,
  termsFor,
  withNode,
} from './round.ts';

/**
 * The time for two runs of dpkg (installation and rollback) on a slow disk. A turn that takes
 * longer than this plus the trial time is reported as a fault.
 */
const TURN_SECONDS = 600;

/** The node's installation for this Upgrade, if it has begun one. */
export function installationOf({ upgrade }: Round, { report }: NodeView): Installation | undefined {
  return report?.installation?.id === idOf(upgrade) ? report.installation : undefined;
}

/** Records the state of the turn, and gives its node at most one order. */
export function turnStep(round: Round, turn: NodeProgress, order?: InstallerOrder): Step {
  const { name, state, fromVersion, message } = turn;
  const isBack = state === 'Undoing' || state === 'Undone';
  const what = `${name} ${isBack ? `returns to ${fromVersion}` : `changes to ${round.status.version}`}`;
  const service = isWitness(round, name) ? 'skein-witness' : 'skein';
  const note = {
    reason: isBack ? 'Undoing' : 'Upgrading',
    message: message ? `${what}: ${message}` : what,
    remedy: `this takes too long, so see "journalctl -u ${service} -u skein-upgrade-guard" there`,
    patienceMs: (TURN_SECONDS + confirmSecondsOf(round)) * 1000,
  };
  return {
    status: withNode(round.status, turn),
    note,
    orders: order ? [{ node: name, order }] : [],
  };
}

export function continueInstalling(round: Round, turn: NodeProgress, node: NodeView): Step {
  if (node.report === undefined) return turnStep(round, turn);
  const installation = installationOf(round, node);
  if (installation === undefined) return begin(round, turn, node);
  const { phase, fromVersion } = installation;
  const settled = { name: turn.name, fromVersion };
  if (phase === 'Confirmed') return turnStep(round, { ...settled, state: 'Upgraded' });
  if (round.upgrade.spec.undo) return turnStep(round, { ...settled, state: 'Undoing' });
  switch (phase) {
    case 'Installing':
    case 'RollingBack':
      return turnStep(round, turn);
    case 'Trial':
      return evaluateTrial(round, turn, node);
    case 'RolledBack':
    case 'Aborted': {
      // Wait for the health report too: the installer answers before the old version has fully
      // started.
      if (node.health === undefined) return turnStep(round, turn);
      const seen = turn.reason === 'Unhealthy' ? `${turn.message}, and ` : '';
      const message = seen + installation.message;
      return turnStep(round, { ...settled, state: 'Failed', reason: phase, message });
    }
    default:
      return unreachable(phase);
  }
}

export function continueUndoing(round: Round, turn: NodeProgress, node: NodeView): Step {
  if (node.report === undefined) return turnStep(round, turn);
  const installation = installationOf(round, node);
  const { phase, canUndo, message } = installation ?? {};
  const { message: _, ...plain } = turn;
  if (phase === 'RollingBack') return turnStep(round, { ...plain, ...(message && { message }) });
  if (canUndo || phase === 'Installing' || phase === 'Trial') {
    // Check the claim again. If the Lease was lost, another holder may have been granted a node.
    const refusal = decideClaim(claimOf(round.upgrade, turn), round);
    if (!refusal?.holder)
      return turnStep(round, plain, { action: 'undo', id: idOf(round.upgrade) });
    const verb = refusal.reason === 'Quorum' ? 'that would leave' : 'it waits, since';
    return turnStep(round, { ...plain, message: `${verb} ${refusal.message}` });
  }
  if (node.report.version === round.status.version)
    return turnStep(round, { ...plain, state: 'Upgraded' });
  return turnStep(round, node.health ? { ...plain, state: 'Undone' } : plain);
}

const confirmSecondsOf = ({ upgrade: { spec } }: Round): number =>
  spec.healthTimeoutSeconds + spec.stableSeconds;

/**
 * The step for a node that has its turn but has not begun to install. An earlier `install` order
 * may still be running there without showing in the report. So the turn is given back only after
 * the node has answered a `release`, which cancels that work, and still reports no installation.
 */
function begin(round: Round, turn: NodeProgress, { name, report }: NodeView): Step {
  const { upgrade } = round;
  if (answerOf(round, name, 'release')) return turnStep(round, { name, state: 'Pending' });
  const terms = report && termsFor(round, report);
  const isWithdrawn =
    upgrade.spec.undo ||
    upgrade.metadata.deletionTimestamp !== undefined ||
    obstacleToInstall(round, name) !== undefined;
  const withdrawal = { action: 'release', id: idOf(upgrade), digests: [] } as const;
  if (isWithdrawn || terms === undefined) return turnStep(round, turn, withdrawal);
  const install = { action: 'install', ...terms, confirmSeconds: confirmSecondsOf(round) } as const;
  const preparation = answerOf(round, name, 'install')?.preparation;
  if (preparation?.phase !== 'Failed') return turnStep(round, turn, install);
  // A failed check sends the node back to staging, which repeats the checks and reports the
  // failure. Staging would not reproduce any other error (PreparationFailed), so retry that here.
  if (preparation.reason !== 'PreparationFailed') return turnStep(round, turn, withdrawal);
  return turnStep(round, { ...turn, message: preparation.message }, install);
}

/** Confirms a version that has stayed healthy. Otherwise the node's guard rolls it back in time. */
function evaluateTrial(round: Round, turn: NodeProgress, node: NodeView): Step {
  const { upgrade, memory, monotonicMs } = round;
  const regression = regressionOf(round, node, turn);
  if (regression) return turnStep(round, { ...turn, reason: 'Unhealthy', message: regression });
  const { stableSeconds } = upgrade.spec;
  const stable = lasting(`${node.name} ${node.health?.incarnation}`, memory.stable, monotonicMs);
  const hasPassed = monotonicMs - stable.sinceMs >= stableSeconds * 1000;
  const message = `it is healthy, and has to stay so for ${stableSeconds} s`;
  const order = hasPassed ? ({ action: 'confirm', id: idOf(upgrade) } as const) : undefined;
  return { ...turnStep(round, { ...turn, reason: 'OnTrial', message }, order), stable };
}
