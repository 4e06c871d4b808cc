/** Runs Schedules: creates their runs on time, pauses them, and deletes old ones. */

import { metadataInformer } from '../../../../../agents/cluster/common/cluster-kinds.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { addOwnerIndex, ownedBy } from '../../../../../agents/cluster/common/owner-index.ts';
import { deleteIfPresent, writeStatus } from '../../../../../agents/common/writes.ts';
import { parseKey } from '../../../../client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../../client/reconciler.ts';
import type { Client, KindName, ReconcileResult } from '../../../../client/types.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { CHAOS_KINDS, type ChaosKind, isAdmitted, PAUSE_ANNOTATION } from '../../kinds/kinds.ts';
import { PAUSED_WITH_SCHEDULE, SCHEDULED_KINDS, type Schedule } from '../../kinds/schedule.ts';
import { childWatch, createChild, requeueAfter } from '../common/children.ts';
import { decideSchedule, type Run } from './decide-schedule.ts';
import { resultsOf } from './verdict.ts';

const SCHEDULES = CHAOS_KINDS.Schedule;
/** `spec.type` may change, so the runs of one Schedule may be of several kinds. */
const RUN_KINDS = SCHEDULED_KINDS.map((kind) => CHAOS_KINDS[kind]);

/** Runs until the context's signal fires. */
export function runSchedules(context: ControllerContext): Promise<void> {
  const { client } = context;
  for (const kind of RUN_KINDS) addOwnerIndex(metadataInformer(client, kind));
  return runReconciler({
    ...context,
    name: 'chaos-schedule',
    watches: [
      { kind: SCHEDULES, keys: OWN_KEY },
      ...RUN_KINDS.map((kind) => childWatch(kind, 'Schedule')),
    ],
    reconcile: async (key) => {
      const schedule = client.informer(SCHEDULES).get(parseKey(key));
      if (!schedule || !isAdmitted(schedule) || schedule.metadata.deletionTimestamp)
        return { kind: 'done' };
      return reconcile(context, schedule);
    },
  }).stopped;
}

async function reconcile(
  { client, clock, events }: ControllerContext,
  schedule: Schedule,
): Promise<ReconcileResult> {
  const { metadata, status: before } = schedule;
  const nowMs = clock.nowMs();
  const runs = runsOf(client, schedule);
  const decision = decideSchedule(schedule, runs, nowMs);
  const { start, time = before?.time, waiting, stopped, active, againMs } = decision;
  for (const run of decision.pause) await setPause(client, run, 'true');
  for (const run of decision.resume) await setPause(client, run, null);
  const refusal = start && (await createChild(client, kindOf(start), start));
  const skipped = decision.time === undefined ? before?.skipped : (refusal ?? decision.skipped);
  const subject = { apiVersion: 'chaos-mesh.org/v1alpha1', kind: 'Schedule', metadata };
  if (refusal) events.event(subject, 'Warning', 'FailedCreate', refusal);
  else if (start)
    events.event(subject, 'Normal', 'Spawned', `Created ${start.kind} ${start.metadata.name}`);
  await writeStatus(client, SCHEDULES, schedule, {
    ...(time && { time }),
    ...(skipped && { skipped }),
    ...(waiting && { waiting }),
    ...(stopped && { stopped }),
    ...resultsOf(
      before,
      runs,
      refusal ? { run: start.metadata.name, message: refusal } : undefined,
    ),
    ...(active.length > 0 && { active: active.map(referenceTo) }),
  });
  // Delete runs only after the status is written. Until the status has a run's time, only the
  // existence of that run keeps it from being created again.
  for (const run of decision.delete) await deleteIfPresent(client, kindOf(run), run);
  return requeueAfter(againMs === undefined ? undefined : nowMs + againMs - clock.nowMs());
}

/** The Schedule's runs, oldest first. */
function runsOf(client: Client, schedule: Schedule): Run[] {
  const age = ({ metadata }: KubeObject) => `${metadata.creationTimestamp} ${metadata.name}`;
  return RUN_KINDS.flatMap(
    (kind) => [...ownedBy(metadataInformer(client, kind), schedule)] as Run[],
  )
    .filter(
      ({ metadata }) =>
        metadata.namespace === schedule.metadata.namespace && !metadata.deletionTimestamp,
    )
    .sort((a, b) => (age(a) < age(b) ? -1 : 1));
}

async function setPause(client: Client, run: Run, value: 'true' | null): Promise<void> {
  const { resourceVersion } = run.metadata;
  const annotations = { [PAUSE_ANNOTATION]: value, [PAUSED_WITH_SCHEDULE]: value };
  await client.patch(kindOf(run), run.metadata, {
    type: 'merge',
    body: { metadata: { resourceVersion, annotations } },
  });
}

function kindOf({ kind }: KubeObject): KindName {
  return CHAOS_KINDS[kind as ChaosKind];
}

function referenceTo({ apiVersion, kind, metadata: { namespace, name, uid } }: Run) {
  return { apiVersion, kind, namespace, name, uid };
}
