/** Runs StatusChecks: their probes, their status, and the abort of what they guard. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { controllerOf } from '../../../../../agents/common/owners.ts';
import { writeStatus } from '../../../../../agents/common/writes.ts';
import { parseKey } from '../../../../client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../../client/reconciler.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import { CHAOS_KINDS, isAdmitted } from '../../kinds/kinds.ts';
import { checkOf, type StatusCheck } from '../../kinds/status-check.ts';
import { injectionWatch } from '../common/injections.ts';
import { type OwnerClock, ownerClock } from '../probes/owner-clock.ts';
import { endProbes, prepareProbes, referenceTo } from '../probes/owners.ts';
import { ProbeRun } from '../probes/probe-run.ts';
import { abortGuarded } from './abort-guarded.ts';
import { decideStatusCheck } from './decide-status-check.ts';

/** This leader's in-memory state for a running check. */
type Run = { readonly uid: string; readonly time: OwnerClock; readonly probe: ProbeRun };

const KIND = 'StatusCheck';
const DEFINITION = CHAOS_KINDS.StatusCheck;
const TICK: ReconcileResult = { kind: 'again', afterMs: 1_000 };

/** Reconciles StatusChecks until the signal fires. */
export async function runStatusChecks(context: ControllerContext): Promise<void> {
  const { client, clock } = context;
  const checks = client.informer(DEFINITION);
  const runs = new Map<string, Run>();

  async function reconcile(key: string): Promise<ReconcileResult> {
    const check = checks.get(parseKey(key));
    const isRunning = check && isAdmitted(check) && !isConditionTrue(check, 'Completed');
    const runningUid = isRunning ? check.metadata.uid : undefined;
    await endProbes(client, { kind: KIND, key, runningUid });
    if (runs.get(key)?.uid !== runningUid) runs.delete(key);
    if (!isRunning) return { kind: 'done' };
    const startTime = check.status?.startTime;
    if (startTime === undefined) {
      await writeStatus(client, DEFINITION, check, { startTime: isoSeconds(clock.nowMs()) });
      return TICK;
    }
    const run = runs.get(key) ?? startRun(context, check, startTime);
    runs.set(key, run);
    const seen = { results: await run.probe.observe(), nowMs: run.time.nowMs() };
    const status = decideStatusCheck(check.spec, { ...check.status, startTime }, seen);
    const hasFailed = isConditionTrue({ status }, 'FailureThresholdExceed');
    const failure = status.records?.at(-1)?.message ?? '';
    // Abort before writing the status, because a new leader does not look at a completed check
    // again. A check that belongs to a Workflow aborts nothing: the Workflow reads its result.
    if (hasFailed && controllerOf(check)?.kind !== 'Workflow') {
      await abortGuarded(context, check, failure);
    }
    await writeStatus(client, DEFINITION, check, status);
    if (hasFailed) {
      const message = `${check.spec.failureThreshold} executions in a row have failed: ${failure}`;
      context.events.event(check, 'Warning', 'StatusCheckFailureThresholdExceed', message);
    }
    return TICK;
  }

  await prepareProbes(context);
  const watches = [{ kind: DEFINITION, keys: OWN_KEY } as const, injectionWatch(KIND)];
  await runReconciler({ ...context, name: 'chaos-status-check', watches, reconcile }).stopped;
}

function startRun(
  { client, clock }: ControllerContext,
  check: StatusCheck,
  startTime: string,
): Run {
  const { spec, status } = check;
  const lastMs = Date.parse(status?.records?.at(-1)?.startTime ?? startTime);
  const time = ownerClock(clock, startTime, lastMs - Date.parse(startTime));
  const reference = referenceTo(KIND, check);
  const probe = new ProbeRun(
    { client, reference, time },
    {
      name: 'http',
      check: checkOf(spec),
      intervalMs: spec.intervalSeconds * 1000,
      timeoutMs: spec.timeoutSeconds * 1000,
    },
  );
  return { uid: reference.uid, time, probe };
}
