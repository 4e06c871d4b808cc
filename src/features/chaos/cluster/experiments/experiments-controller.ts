/**
 * The reconciler for one kind of experiment: its watches, and the cleanup after deleted
 * experiments.
 */

import { inBatches } from '../../../../../agents/cluster/common/batches.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { isConflict, isNotFound, isTransient } from '../../../../client/errors.ts';
import { parseKey } from '../../../../client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../../client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../../client/types.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import { CHAOS_KINDS, isAdmitted } from '../../kinds/kinds.ts';
import {
  deleteInjection,
  deleteRecord,
  injectionsOf,
  injectionWatch,
  recordsOf,
  recordWatch,
} from '../common/injections.ts';
import type { Targeting } from '../common/targeting.ts';
import { type Run, reconcileExperiment } from './reconcile-experiment.ts';
import { RunTimers } from './run-timers.ts';

const RELEASE_AGAIN_MS = 2000;
/** No experiment can have this key, so reconciling it only calls `targeting.release`. */
const RELEASE_KEY = '*';

/** Carries out the experiments of `targeting.kind` until the context's signal fires. */
export async function runExperiments(
  context: ControllerContext,
  targeting: Targeting,
): Promise<void> {
  const { client, clock } = context;
  const { kind } = targeting;
  const definition = CHAOS_KINDS[kind];
  /** The experiments that have not finished, by key. */
  const runs = new Map<string, Run>();

  const reconcile = async (key: string): Promise<ReconcileResult> => {
    const found = client.informer(definition).get(parseKey(key));
    const isWanted = found && found.metadata.deletionTimestamp === undefined && isAdmitted(found);
    const uid = isWanted ? found.metadata.uid : undefined;
    if (runs.get(key)?.experiment.metadata.uid !== uid) runs.delete(key);
    await deleteLeftovers(client, { kind, key, uid });
    if (!isWanted) return { kind: 'done' };
    const last = runs.get(key);
    const timers = last?.timers ?? new RunTimers(clock);
    if (!sameJson(last?.experiment.metadata.annotations, found.metadata.annotations)) {
      timers.invalidateChoice('first');
    }
    const run = { context, targeting, experiment: found, timers };
    runs.set(key, run);
    const { isFinished } = await reconcileExperiment(run).catch((error: unknown) => {
      timers.invalidateChoice('first');
      if (!isConflict(error) && !isNotFound(error) && !isTransient(error)) {
        context.events.event(found, 'Warning', 'FailedSync', messageOf(error));
      }
      throw error;
    });
    if (isFinished) runs.delete(key);
    const afterMs = timers.againAfterMs;
    return afterMs === undefined ? { kind: 'done' } : { kind: 'again', afterMs };
  };

  const reconciler = runReconciler({
    ...context,
    name: kind.toLowerCase(),
    ...(targeting.isExclusive && { concurrency: 1 }),
    // A reconcile that timed out would keep running beside the next one, and could create an
    // Injection that the next one has already counted as done.
    timeoutMs: 'none',
    watches: [{ kind: definition, keys: OWN_KEY }, injectionWatch(kind), recordWatch(kind)],
    async reconcile(key) {
      const result = await reconcile(key);
      if (await targeting.release?.(context)) reconciler.addAfter(RELEASE_KEY, RELEASE_AGAIN_MS);
      return result;
    },
  });
  const stopWatching = targeting.watch(context, (isConcerned) => {
    for (const [key, { experiment, timers }] of runs) {
      if (!isConcerned(experiment)) continue;
      timers.invalidateChoice('soon');
      reconciler.add(key);
    }
  });
  await reconciler.stopped.finally(stopWatching);
}

/**
 * Deletes the Injections and records for this key that do not belong to the experiment with `uid`.
 * No finalizer is needed: a node that does not learn of the deletion cannot renew the fault's lease
 * either, so the fault ends anyway.
 */
async function deleteLeftovers(
  client: Client,
  {
    kind,
    key,
    uid,
  }: { readonly kind: string; readonly key: string; readonly uid?: string | undefined },
): Promise<void> {
  const injections = injectionsOf(client, kind, key).filter(
    ({ spec }) => spec.experiment.uid !== uid,
  );
  await inBatches(injections, (injection) => deleteInjection(client, injection));
  const records = recordsOf(client, kind, key).filter(({ spec }) => spec.experiment.uid !== uid);
  await inBatches(records, (record) => deleteRecord(client, record));
}
