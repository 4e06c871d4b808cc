/**
 * One reconcile of an experiment. It writes the ExperimentRecord first, then the Injections that
 * the record calls for, then the status.
 */

import { inBatches } from '../../../../../agents/cluster/common/batches.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { sinceMs } from '../../../../../agents/common/times.ts';
import { sameStatus, writeStatus } from '../../../../../agents/common/writes.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { KindMap } from '../../../../client/types.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { ExperimentRecordSpec } from '../../kinds/experiment-record.ts';
import type { Injection } from '../../kinds/injection.ts';
import { CHAOS_KINDS, isPaused, PAUSE_ANNOTATION, SEED_ANNOTATION } from '../../kinds/kinds.ts';
import type { Experiment } from '../../kinds/status.ts';
import {
  createInjection,
  deleteInjection,
  injectionsOf,
  patchInjection,
  recordsOf,
  writeRecord,
} from '../common/injections.ts';
import type { Targeting } from '../common/targeting.ts';
import { decideEvents } from './decide-events.ts';
import { decideInjections } from './decide-injections.ts';
import {
  isForLeader,
  withChoice,
  withEnd,
  withEnded,
  withOutcome,
  withoutNodes,
  withStart,
} from './decide-record.ts';
import { decideStatus } from './decide-status.ts';
import { LEASE_OVER_MS, type RunTimers } from './run-timers.ts';

export type Run = {
  readonly context: ControllerContext;
  readonly targeting: Targeting;
  readonly experiment: Experiment<unknown>;
  readonly timers: RunTimers;
};

/** Advances the experiment by one step. Afterwards `timers` says when the next step is due. */
export async function reconcileExperiment(run: Run): Promise<{ readonly isFinished: boolean }> {
  const { context, targeting, experiment, timers } = run;
  const { client } = context;
  const injections = injectionsOf(client, targeting.kind, keyOf(experiment));
  let [stored] = recordsOf(client, targeting.kind, keyOf(experiment));
  let record = stored?.spec ?? newRecord(run);
  const store = async (next: ExperimentRecordSpec) => {
    record = next;
    if (!sameStatus(stored?.spec, next)) stored = await writeRecord(client, stored, next);
  };

  timers.begin(injections);
  const isCounted = ({ metadata }: Injection) => record.counted.includes(metadata.uid ?? '');
  const { ended = [], live = [] } = Object.groupBy(injections, (one) =>
    one.status?.ended || isCounted(one) || timers.isLeaseOver(one) ? 'ended' : 'live',
  );
  const uncounted = ended.filter((one) => !isCounted(one));
  const stopped = uncounted.find(({ status }) => status?.ended === 'Stopped');
  if (stopped && record.endedAtMs === undefined && !isPaused(experiment)) {
    await pause(run, stopped.spec.nodeName);
    return { isFinished: false };
  }
  // Choose again, which repeats the safety checks, before a node gets a new Injection.
  if (ended.length > 0) timers.invalidateChoice('first');
  const decided = await decideRecord(run, withEnded(record, ended, momentOf(run)), live);
  // A choice among many pods takes a while, in which a user may pause or delete the experiment.
  if (hasChanged(run)) {
    timers.invalidateChoice('first');
    return { isFinished: false };
  }

  // The record is written before it is acted on, so that a new leader neither chooses targets nor
  // counts an Injection a second time.
  await store(decided);
  reportExpiredLeases(run, uncounted);
  await inBatches(ended, (injection) => deleteInjection(client, injection));
  const due = isRunning(run, record) ? record.targets.filter(isForLeader) : [];
  if (due.length > 0 && targeting.carryOut) {
    const outcome = await targeting.carryOut(context, experiment, due);
    await store(withOutcome(record, outcome, momentOf(run)));
  }
  await orderInjections(run, { record, live }, store).finally(() =>
    reportStatus(run, record, live),
  );
  return { isFinished: record.endedAtMs !== undefined && live.length === 0 };
}

function newRecord({ context, targeting: { kind }, experiment }: Run): ExperimentRecordSpec {
  const { namespace, name, uid = '' } = experiment.metadata;
  const reference = { kind, ...(namespace && { namespace }), name, uid };
  const record = { experiment: reference, targets: [], counters: {}, counted: [] };
  const { startTime, counters = {} } = experiment.status ?? {};
  if (startTime === undefined) return record;
  // The experiment has started but has no record, so an administrator has deleted the record. End
  // the experiment: starting it anew would repeat every past pod-kill.
  const message = 'Its ExperimentRecord was deleted: create the experiment again.';
  const lost = { ...record, counters, blocked: { reason: 'RecordDeleted', message } };
  return withEnd(lost, Math.round(context.clock.nowMs()));
}

function hasChanged({ context, targeting, experiment: { metadata } }: Run): boolean {
  const present = context.client.informer(CHAOS_KINDS[targeting.kind]).get(metadata);
  return present?.metadata.resourceVersion !== metadata.resourceVersion;
}

function momentOf({ context, targeting, experiment }: Run) {
  return { plan: targeting.plan(experiment), nowMs: Math.round(context.clock.nowMs()) };
}

function isRunning({ experiment }: Run, record: ExperimentRecordSpec): boolean {
  return record.endedAtMs === undefined && !isPaused(experiment);
}

/** Starts or ends the duration, and chooses targets. */
async function decideRecord(
  run: Run,
  known: ExperimentRecordSpec,
  live: readonly Injection[],
): Promise<ExperimentRecordSpec> {
  const { context, targeting, experiment, timers } = run;
  if (known.endedAtMs !== undefined) return known;
  const moment = momentOf(run);
  // The duration of a lasting fault passes during a pause too, as in Chaos Mesh.
  const isHeld = isPaused(experiment) && moment.plan.course !== 'lasting';
  if (isHeld && known.startedAtMs === undefined) return known;
  const record = withStart(known, moment);
  if (record.endsAtMs !== undefined && timers.isDueIn(timers.remainingMs(record.endsAtMs))) {
    return withEnd(record, moment.nowMs);
  }
  if (isPaused(experiment) || record.chosenAtMs !== undefined) return record;
  const { annotations, uid = '' } = experiment.metadata;
  const seed = annotations?.[SEED_ANNOTATION] ?? uid;
  const request = { experiment, seed, chosen: record };
  const choice = await timers.maybeChoose(() => targeting.choose(context, request));
  return choice === undefined ? record : withChoice(record, choice, { ...momentOf(run), live });
}

async function orderInjections(
  run: Run,
  { record, live }: { readonly record: ExperimentRecordSpec; readonly live: readonly Injection[] },
  store: (next: ExperimentRecordSpec) => Promise<void>,
): Promise<void> {
  const { context, targeting, experiment, timers } = run;
  const { endsAtMs } = record;
  const state = { plan: targeting.plan(experiment), isRunning: isRunning(run, record) };
  const orders = decideInjections(record, live, state);
  const nodes = orders.flatMap((order) => (order.kind === 'create' ? [order.spec.nodeName] : []));
  const answer =
    nodes.length > 0
      ? await targeting.instruct?.(context, experiment, { record, nodes })
      : undefined;
  // `instruct` may take seconds, in which a user may pause or delete the experiment.
  if (answer && hasChanged(run)) return;
  const { blocked, ...instructions } = answer ?? {};
  if (blocked) return store(withoutNodes(record, { nodes, blocked }, momentOf(run)));
  await inBatches(orders, (order) => {
    if (order.kind === 'patch') return patchInjection(context.client, order.injection, order.spec);
    return createInjection(context.client, {
      ...order.spec,
      ...instructions,
      experiment: record.experiment,
      faultKind: targeting.kind,
      fault: experiment.spec,
      ...(endsAtMs !== undefined && {
        remainingMs: Math.max(1, Math.ceil(timers.remainingMs(endsAtMs))),
      }),
    });
  });
}

/**
 * Pauses the experiment after `skein chaos stop` has ended its fault on one node, which ends it on
 * all other nodes too. A user can resume only a `lasting` experiment.
 */
async function pause({ context, targeting, experiment }: Run, nodeName: string): Promise<void> {
  const { namespace, name, uid } = experiment.metadata;
  const body = { metadata: { uid, annotations: { [PAUSE_ANNOTATION]: 'true' } } };
  const definition = CHAOS_KINDS[targeting.kind];
  await context.client.patch(definition, { namespace, name }, { type: 'merge', body });
  const remedy =
    targeting.plan(experiment).course === 'lasting'
      ? `to resume, remove the annotation ${PAUSE_ANNOTATION}`
      : 'it does not resume: to repeat it, create it again';
  const message = `skein chaos stop ended the fault on node ${nodeName}; ${remedy}`;
  context.events.event(experiment, 'Warning', 'Stopped', message);
}

function reportExpiredLeases({ context, experiment }: Run, ended: readonly Injection[]): void {
  for (const { spec, status } of ended) {
    if (status?.ended !== undefined && status.ended !== 'LeaseExpired') continue;
    const message = `Node ${spec.nodeName} could not renew its lease, which has ended the fault there`;
    context.events.event(experiment, 'Warning', 'LeaseExpired', message);
  }
}

async function reportStatus(
  run: Run,
  record: ExperimentRecordSpec,
  live: readonly Injection[],
): Promise<void> {
  const { context, targeting, experiment, timers } = run;
  const previous = experiment.status;
  const nodes = targeting.targetsMayBeDown ? [] : live.map(({ spec }) => spec.nodeName);
  const status = decideStatus({
    ...momentOf(run),
    record,
    live,
    isPaused: isPaused(experiment),
    lostNodes: new Set(nodes.filter((name) => isNodeLost(run, name))),
    isEffectDue:
      !targeting.targetsMayBeDown && live.some((injection) => timers.isEffectDue(injection)),
    previous,
  });
  if (sameStatus(previous, status)) return;
  const isOnlyCounters = sameStatus({ ...previous, counters: status.counters }, status);
  if (isOnlyCounters && !timers.mayWriteCounters()) return;
  const definition = CHAOS_KINDS[targeting.kind];
  await writeStatus(context.client, definition, experiment as KindMap[typeof definition], status);
  for (const event of decideEvents(previous, status)) context.events.event(experiment, ...event);
}

function isNodeLost({ context: { client, clock }, timers }: Run, name: string): boolean {
  const node = client.informer('Node').get({ name });
  if (node === undefined) return true;
  const ready = findCondition(node, 'Ready');
  // Only `Unknown` means silence. A node that reports itself as not ready still reaches the API.
  if (ready?.status !== 'Unknown') return false;
  const nowMs = clock.nowMs();
  const silentMs = nowMs - sinceMs(node, ready.lastTransitionTime, nowMs);
  return Number.isNaN(silentMs) || timers.isDueIn(LEASE_OVER_MS - silentMs);
}
