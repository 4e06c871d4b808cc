/** The reconciler of Restores. All progress is in their status, so any leader can continue. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { addVolumeIndexes } from '../../../../../agents/cluster/common/volume-index.ts';
import { ifFound, sameStatus } from '../../../../../agents/common/writes.ts';
import { OWN_KEY, runReconciler } from '../../../../client/reconciler.ts';
import type { KindName, ReconcileResult } from '../../../../client/types.ts';
import { releaseVolumes } from '../../../../extension/volume-hold.ts';
import { hasCode } from '../../../../lib/errors.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { repositoryOf } from '../../kinds/repository-of.ts';
import type { Restore, RestoredVolume, RestoreStatus } from '../../kinds/restore.ts';
import type { Restorers } from '../../protocol/restore-orders.ts';
import { advanceVolume, blockedClaim, type FillOptions } from './advance-volume.ts';
import { describeStatus } from './describe-status.ts';
import { Pass } from './pass.ts';

const READ_KINDS: readonly KindName[] = [
  'restores.skein.io',
  REPLICATED_VOLUMES,
  'Node',
  'PersistentVolume',
  'PersistentVolumeClaim',
  'Pod',
  'StatefulSet',
  'StorageClass',
];
const POLL_MS = 1_000;
/**
 * The most volumes that one Restore fills at once. Failing fills are not counted, so that they do
 * not block the other volumes.
 */
const FILLS_MAX = 4;

/** Reconciles until the context's signal fires. */
export async function runRestores(context: ControllerContext, nodes: Restorers): Promise<void> {
  const { client, signal } = context;
  addVolumeIndexes(client);
  for (const kind of READ_KINDS) await client.informer(kind).whenIndexed(signal);
  const passes = new Map<string, Pass>();
  const release = (): Promise<void> => {
    const restores = client.informer('restores.skein.io').list();
    const held = [...passes.values()].flatMap((pass) => pass.held);
    return releaseVolumes(client, 'restore', [...held, ...restores.flatMap(volumesBeingFilled)]);
  };
  const reconcile = async (name: string): Promise<ReconcileResult> => {
    const previous = passes.get(name);
    const restore = client.informer('restores.skein.io').get({ name });
    const isActive = restore !== undefined && restore.status?.completionTime === undefined;
    const subject = restore ?? previous?.restore;
    if (subject !== undefined) {
      const pass = new Pass({ context, nodes }, subject, previous);
      if (isActive) await takeStep(pass, nodes.self);
      await pass.cancelOthers();
      if (isActive) passes.set(name, pass);
      else passes.delete(name);
    }
    await release();
    return isActive ? { kind: 'again', afterMs: POLL_MS } : { kind: 'done' };
  };
  await release();
  const watches = [{ kind: 'restores.skein.io', keys: OWN_KEY }] as const;
  // One pass at a time: otherwise `release` could drop a hold that a concurrent pass has just taken
  // and not yet recorded.
  const limits = { concurrency: 1, timeoutMs: 'none' } as const;
  await runReconciler({ ...context, ...limits, name: 'restores', watches, reconcile }).stopped;
}

const volumesBeingFilled = ({ status }: Restore): string[] =>
  status?.volumes?.flatMap(
    ({ state, attempt }) => (state === 'Filling' && attempt?.volume) || [],
  ) ?? [];

async function takeStep(pass: Pass, self: string): Promise<void> {
  const { restore, faults, context } = pass;
  const isFinished = isAllDone(pass);
  if (isFinished) await resumeSchedules(pass);
  const progress = { ...restore.status, ...(!isFinished && (await advance(pass, self))) };
  const now = isoSeconds(context.clock.nowMs());
  const status = describeStatus(restore, progress, { faults, isFinished, now });
  // `writeStatus` is not used: it needs to watch CustomResourceDefinitions, which this controller's
  // role does not allow.
  if (sameStatus(status, restore.status)) return;
  await context.client.updateStatus('restores.skein.io', { ...restore, status });
  const health = findCondition({ status }, 'Healthy');
  if (health === undefined || health.reason === findCondition(restore, 'Healthy')?.reason) return;
  const type = health.status === 'True' ? 'Normal' : 'Warning';
  context.events.event(restore, type, health.reason ?? '', health.message ?? '');
}

function isAllDone(pass: Pass): boolean {
  const { volumes, images = [] } = pass.restore.status ?? {};
  const isDone = (entry: RestoredVolume): boolean =>
    entry.state === 'Skipped' || (entry.state === 'Restored' && !blockedClaim(pass, entry));
  return volumes?.every(isDone) === true && images.every(({ isLoaded }) => isLoaded);
}

/** Returns the fields of the status that change. */
async function advance(pass: Pass, self: string): Promise<RestoreStatus | undefined> {
  const { spec, status: { run, volumes, images = [] } = {} } = pass.restore;
  const repository = await repositoryOf(pass.context.client, spec).catch((error: unknown) => {
    if (!hasCode(error, 'config-invalid')) throw error;
    pass.faults.push({ reason: 'NoSchedule', message: error.message });
  });
  if (!repository) return undefined;
  const source = repository.node ?? self;
  if (run === undefined) return pass.order(source, { kind: 'run' }, 'choosing the run');
  if (volumes === undefined) return pass.order(source, { kind: 'objects' }, 'restoring objects');
  const next = images.find(({ isLoaded }) => !isLoaded);
  const loaded =
    next &&
    (await pass.order(
      source,
      { kind: 'image', image: next },
      `image ${[...next.names, next.snapshot].join(' ')}`,
    ));
  return {
    images: images.map((one) => (one === next && loaded ? { ...one, isLoaded: true } : one)),
    volumes: await advanceVolumes(pass, { source, mayRead: repository.node === undefined }),
  };
}

async function advanceVolumes(
  pass: Pass,
  reading: Omit<FillOptions, 'mayBegin'>,
): Promise<RestoredVolume[]> {
  const { volumes = [] } = pass.restore.status ?? {};
  const advanced: RestoredVolume[] = [];
  let fills = volumes.filter(({ state, message }) => state === 'Filling' && !message).length;
  for (const entry of volumes) {
    const next = await advanceVolume(pass, entry, { ...reading, mayBegin: fills < FILLS_MAX });
    if (next.state === 'Filling' && entry.state === 'Pending') fills++;
    advanced.push(next);
  }
  return advanced;
}

async function resumeSchedules({ context: { client }, restore }: Pass): Promise<void> {
  const patch = { type: 'merge', body: { spec: { suspend: false } } } as const;
  for (const name of restore.spec.site?.resumeSchedules ?? []) {
    await ifFound(client.patch('backupschedules.skein.io', { name }, patch));
  }
}
