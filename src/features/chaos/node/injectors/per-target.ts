/** For injectors that treat each target by itself. */

import { hasCode, messageOf } from '../../../../lib/errors.ts';
import type { TargetStatus } from '../../kinds/injection.ts';
import type { LocalTarget, RunningContainer } from '../injector.ts';

/**
 * How many targets are injected concurrently. More would take the node's CPU away from the faults
 * that are being started.
 */
const AT_ONCE = 8;

/**
 * Calls `inject` for each target. `inject` resolves with false for a target that cannot be hit yet.
 * A failure for one target does not stop the others.
 */
export async function injectEach(
  targets: readonly LocalTarget[],
  inject: (target: LocalTarget) => Promise<boolean>,
): Promise<TargetStatus[]> {
  const statuses: TargetStatus[] = [];
  const waiting = targets.values();
  const work = async () => {
    for (const target of waiting) {
      const { id, selectorKey } = target;
      try {
        if (await inject(target)) statuses.push({ id, selectorKey, phase: 'Injected' });
      } catch (error) {
        if (hasCode(error, 'lease-ended')) throw error;
        statuses.push({ id, selectorKey, phase: 'Failed', message: messageOf(error) });
      }
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  return statuses;
}

/** The target's container, if it runs. */
export function containerOf({ running, container }: LocalTarget): RunningContainer | undefined {
  return running?.containers.find(({ name }) => name === container);
}
