/** Whether an experiment has done what its GameDay, Workflow or Schedule asked for. Pure. */

import { findCondition } from '../../../../resources/common/conditions.ts';
import type { Finding } from '../../kinds/game-day.ts';
import type { ChaosStatus } from '../../kinds/status.ts';

/**
 * Returns why the experiment has not yet shown that its fault worked as specified. Undefined if it
 * hit its targets and had a proven effect.
 */
export function doubtOf(
  status: ChaosStatus | undefined,
  hasHit = status?.effect === 'Proven' || !!status?.targets?.selected,
): Finding | undefined {
  if (status === undefined) return blocked('It has not started.');
  const selected = findCondition({ status }, 'Selected');
  const isHeldBack = !!selected?.reason && selected.reason !== 'NoTargets';
  // A deadline of a Workflow can end a fault that has not reached all its targets.
  const isPartial = status.phase === 'Injecting' || (status.targets?.failed ?? 0) > 0;
  if (!hasHit || isHeldBack || isPartial) {
    return blocked(status.message ?? '');
  }
  if (status.effect === 'Proven') return undefined;
  const message = `The effect of the fault is not proven. ${status.message ?? ''}`.trim();
  return { reason: 'NoEffect', message };
}

/**
 * The finding for a fault that was blocked or has failed. `detail` consists of complete sentences.
 */
export function blocked(detail: string): Finding {
  return { reason: 'FaultBlocked', message: `The fault was not carried out as written. ${detail}` };
}
