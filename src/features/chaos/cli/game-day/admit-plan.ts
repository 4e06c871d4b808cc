/** Takes those faults out of a plan that the API would refuse to this user. */

import type { ApiError } from '../../../../api/status.ts';
import { type ApiClient, isRefusal } from '../../../../cli/api/client.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import type { GameDayFault } from '../../kinds/schemas/game-day.ts';
import type { Plan } from './application/plan.ts';
import { dryRun } from './run.ts';

/**
 * Matches the part of an API error message before the reason: the GameDay's name and the field
 * path.
 */
const PREAMBLE =
  /^.*? is (?:forbidden|invalid):\s*(?:\* )?(?:spec\.faults\[0\]\S*: (?:Forbidden: )?)?/s;

/**
 * Tests the faults with dry runs, so that the server's rules are not duplicated here. Rejects if no
 * fault is left.
 */
export async function admitPlan(api: ApiClient, plan: Plan): Promise<Plan> {
  const { gameDay } = plan;
  const withFaults = (faults: readonly GameDayFault[]) => ({
    ...gameDay,
    spec: { ...gameDay.spec, faults },
  });
  const refusalOf = (faults: readonly GameDayFault[]): Promise<ApiError | undefined> =>
    dryRun(api, withFaults(faults)).then(
      () => undefined,
      (error: unknown) =>
        isRefusal(error, 'Forbidden', 'Invalid') ? error : Promise.reject(error),
    );
  if (gameDay.spec.faults.length === 0) {
    throw new SkeinError('config-invalid', '--skip leaves no fault to try');
  }
  if ((await refusalOf(gameDay.spec.faults)) === undefined) return plan;
  const allowed: GameDayFault[] = [];
  const leftOut = [];
  let telling: ApiError | undefined;
  for (const fault of gameDay.spec.faults) {
    const refusal = await refusalOf([fault]);
    if (refusal === undefined) allowed.push(fault);
    else
      leftOut.push({
        fault: fault.name,
        reason: refusal.message.replace(PREAMBLE, '').replaceAll('\n', ' '),
      });
    // If all faults are refused, prefer the error for the PodChaos. Most users may not disturb
    // nodes anyway, and need to know why they may not kill a pod.
    if (telling === undefined || fault.kind === 'PodChaos') telling = refusal;
  }
  if (allowed.length === 0) throw telling;
  return { gameDay: withFaults(allowed), leftOut: [...leftOut, ...plan.leftOut] };
}
