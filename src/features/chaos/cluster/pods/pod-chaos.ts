/** What only PodChaos needs: the leader deletes pods, and budgets limit the choice. */

import { inBatches } from '../../../../../agents/cluster/common/batches.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { deleteIfPresent } from '../../../../../agents/common/writes.ts';
import { ApiError, isConflict, isTransient } from '../../../../client/errors.ts';
import type { Steps } from '../../../../lib/event-loop/time-budget.ts';
import type { ChosenTarget } from '../../kinds/experiment-record.ts';
import type { TargetStatus } from '../../kinds/injection.ts';
import type { PodChaosSpec } from '../../kinds/schemas/pod-faults.ts';
import { injectionsOfKind, recordsOfKind } from '../common/injections.ts';
import type { Outcome } from '../common/targeting.ts';
import { BudgetGuard } from './budget-guard.ts';

/** The status of a pod shows within this time that a container was killed. */
export const KILL_SHOWS_MS = 5_000;

/**
 * Deletes the pods. The uid is a precondition, so a repeated call does not delete the replacement
 * of a StatefulSet's pod. A pod that is already gone counts as killed, since an earlier leader may
 * have deleted it.
 */
export async function killPods(
  { client }: ControllerContext,
  { gracePeriod = 0 }: PodChaosSpec,
  targets: readonly ChosenTarget[],
): Promise<Outcome> {
  const reports: TargetStatus[] = [];
  await inBatches(targets, async ({ id, selectorKey, pod }) => {
    if (pod === undefined) return;
    try {
      await deleteIfPresent(client, 'Pod', { metadata: pod }, { gracePeriodSeconds: gracePeriod });
    } catch (error) {
      if (!(error instanceof ApiError) || isTransient(error)) throw error;
      const isReplaced = client.informer('Pod').get(pod)?.metadata.uid !== pod.uid;
      // A conflict although the uid still matches means that a newer leader has fenced off our
      // writes.
      if (isConflict(error) && !isReplaced) throw error;
      if (!isReplaced) {
        reports.push({ id, selectorKey, phase: 'Failed', message: error.message });
        return;
      }
    }
    reports.push({ id, selectorKey, phase: 'Injected' });
  });
  const podsKilled = reports.filter(({ phase }) => phase === 'Injected').length;
  return { targets: reports, counters: { podsKilled } };
}

/**
 * Creates the budget guard for the experiment with `uid`. The current and recent targets of every
 * PodChaos count as disrupted.
 */
export function* guardOf({ client, clock }: ControllerContext, uid: string): Steps<BudgetGuard> {
  const disrupted = new Set<string>();
  const held = new Set<string>();
  for (const { spec, status } of injectionsOfKind(client, 'PodChaos')) {
    for (const { pod } of status?.ended ? [] : spec.targets) {
      disrupted.add(pod?.uid ?? '');
      if (spec.experiment.uid === uid) held.add(pod?.uid ?? '');
    }
    yield;
  }
  for (const { spec } of recordsOfKind(client, 'PodChaos')) {
    const isRecent = Math.abs(clock.nowMs() - (spec.endedAtMs ?? clock.nowMs())) < KILL_SHOWS_MS;
    if (spec.chosenAtMs !== undefined && isRecent) {
      for (const { pod } of spec.targets) disrupted.add(pod?.uid ?? '');
    }
    yield;
  }
  const budgets = client.informer('PodDisruptionBudget');
  return new BudgetGuard({ pods: client.informer('Pod'), budgets, disrupted, held });
}
