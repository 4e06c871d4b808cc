/** The health of an Upgrade, by which a roll-out decides whether to continue. Pure. */

import type { ReadinessRules } from '../../../extension/releases/health.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { HUB_UNDO_ANNOTATION, hasEnded, isInPhase, WITNESS_NOT_UPGRADED } from './phases.ts';
import type { Upgrade } from './upgrade.ts';

type Health = {
  readonly state: 'Ready' | 'Progressing' | 'Failed';
  readonly reason?: string;
  readonly message: string;
};

/** The readiness rule for Upgrades, which Bundles and charts use in addition to health.ts. */
export const UPGRADE_RULES: ReadinessRules = {
  '/skein.io/upgrades/'(upgrade: Upgrade) {
    const { state, ...why } = upgradeHealth(upgrade);
    return state === 'Ready' ? undefined : { ...why, isFinal: state === 'Failed' };
  },
};

/**
 * An Upgrade counts as Ready from the start of its soak time. So a roll-out continues while the
 * sites of its early waves can still be undone.
 */
export function upgradeHealth(upgrade: Upgrade): Health {
  const healthy = findCondition(upgrade, 'Healthy');
  // The status of an ended Upgrade is never written again, so its observedGeneration may lag.
  const isCurrent =
    hasEnded(upgrade) || healthy?.observedGeneration === upgrade.metadata.generation;
  if (healthy === undefined || !isCurrent)
    return { state: 'Progressing', message: 'it has not begun' };
  const { message } = healthy;
  // The Upgrade continues by itself once the other holder of the disruption lease has finished.
  if (healthy.reason === 'NodeBusy' || healthy.reason === 'AnotherUpgrade')
    return { state: 'Progressing', message };
  // No node has run the new version yet, so this failure (such as a dead node or a missing key)
  // says nothing about the version, and must not stop other sites.
  if (healthy.status === 'False' && isInPhase(upgrade, 'Pending', 'Staging'))
    return { state: 'Failed', reason: 'NotApplicable', message };
  // A skipped witness does not mean that the version is faulty. `omissionOf` reports the witness.
  if (healthy.reason === WITNESS_NOT_UPGRADED) return { state: 'Ready', message };
  if (healthy.status === 'False') return { state: 'Failed', message };
  if (isInPhase(upgrade, 'Undone') && !upgrade.metadata.annotations?.[HUB_UNDO_ANNOTATION]) {
    return {
      state: 'Failed',
      message: 'it was undone at the site; "skein fleet upgrade --retry" installs it again',
    };
  }
  const isDone = hasEnded(upgrade) || isInPhase(upgrade, 'Soaking');
  return { state: isDone ? 'Ready' : 'Progressing', message };
}

/** The reason and message about the witnesses that the Upgrade has left out, if any. */
export function omissionOf(upgrade: Upgrade) {
  const { reason, message } = findCondition(upgrade, 'Healthy') ?? {};
  if (reason !== WITNESS_NOT_UPGRADED) return undefined;
  return {
    reason,
    message: `${hasEnded(upgrade) ? 'as of the end of the upgrade, ' : ''}${message}`,
  };
}
