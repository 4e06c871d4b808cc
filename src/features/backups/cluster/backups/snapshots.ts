/**
 * The temporary snapshots of replicated volumes. They are ReplicatedVolumes without a
 * VolumeSnapshot, so they need no snapshot class, count against no quota, and cannot be changed by
 * the users of the claim's namespace.
 */

import { hash } from 'node:crypto';
import { controllerOf, controllerReference } from '../../../../../agents/common/owners.ts';
import { deleteIfPresent } from '../../../../../agents/common/writes.ts';
import type { Client } from '../../../../client/types.ts';
import { releaseVolumes, volumeRefOf } from '../../../../extension/volume-hold.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { copiesDiffer } from '../../../../resources/storage/replicated/scrub.ts';
import { OBSTACLE_ANNOTATION } from '../../../../resources/storage/replicated/summary.ts';
import type { BackupRun, Step } from '../../kinds/backup-run.ts';
import { nextStep, readsSnapshot, siblingOf } from './decide-run.ts';

export type SnapshotState =
  | { readonly kind: 'done' }
  | { readonly kind: 'working' }
  | { readonly kind: 'waiting'; readonly why: string };

/** The name of the snapshot for a claim's step. It changes when the step's group is restarted. */
export function snapshotName({ metadata }: BackupRun, { subject, round = 0 }: Step): string {
  const digest = hash('sha256', `${metadata.uid} ${subject} ${round}`);
  return digest.replace(/^(.{8})(.{4})(.{4})(.{4})(.{12}).*/, 'snapshot-$1-$2-$3-$4-$5');
}

/**
 * Creates the snapshot `name` of the ReplicatedVolume `source`, unless it exists. Resolves with
 * `done` as soon as the snapshot's first copy has the data.
 */
export async function takeSnapshot(
  client: Client,
  run: BackupRun,
  { name, source }: { readonly name: string; readonly source: string },
): Promise<SnapshotState> {
  const snapshot = client.informer(REPLICATED_VOLUMES).get({ name });
  if (snapshot?.status?.seededAt) return { kind: 'done' };
  const spec = client.informer(REPLICATED_VOLUMES).get({ name: source })?.spec;
  if (snapshot === undefined && spec !== undefined) {
    const owner = {
      kind: 'VolumeSnapshot' as const,
      namespace: spec.owner.namespace,
      name: run.metadata.name,
      uid: run.metadata.uid ?? '',
    };
    const metadata = {
      name,
      ownerReferences: [controllerReference(run, 'skein.io/v1', 'BackupRun')],
    };
    await client.create(REPLICATED_VOLUMES, { metadata, spec: { ...spec, source, owner } });
  }
  const [copy] = snapshot?.status?.copies ?? [];
  const obstacle = snapshot?.metadata.annotations?.[OBSTACLE_ANNOTATION] ?? 'it has no copy';
  const why = copy ? (copy.problem ?? copy.warning) : obstacle;
  if (why === undefined) return { kind: 'working' };
  const remedy =
    'The live files are read instead; to try no snapshot, set spec.volumes.snapshots to false';
  return { kind: 'waiting', why: `${why}. ${remedy}` };
}

/** Why the data that a claim's step has read may be damaged; undefined if nothing suggests it. */
export function whyDoubtful(
  client: Client,
  steps: readonly Step[],
  step: Step,
): string | undefined {
  const { status } =
    client.informer(REPLICATED_VOLUMES).get({ name: sourceOf(client, step) }) ?? {};
  if (status && copiesDiffer(status)) {
    return `its copies differ, and the one that is saved may be damaged; see "skein volume choose ${step.subject}"`;
  }
  // `skein volume choose` repairs the volume, but not a snapshot taken earlier. So a doubt that the
  // Snapshot step recorded in its message still applies.
  return readsSnapshot(steps, step) ? siblingOf(steps, step, 'Snapshot')?.message : undefined;
}

/**
 * Deletes the snapshots, and releases the volume holds (see `holdVolume`), that the current group
 * of `run` does not need.
 */
export async function releaseUnneeded(client: Client, run: BackupRun | undefined): Promise<void> {
  const needed = run ? neededVolumes(client, run) : [];
  await releaseVolumes(client, 'backup', needed);
  for (const volume of client.informer(REPLICATED_VOLUMES).scan()) {
    const { name, deletionTimestamp } = volume.metadata;
    const isSpent = controllerOf(volume)?.kind === 'BackupRun' && !needed.includes(name);
    if (isSpent && !deletionTimestamp) await deleteIfPresent(client, REPLICATED_VOLUMES, volume);
  }
}

function neededVolumes(client: Client, run: BackupRun): string[] {
  const steps = run.status?.steps ?? [];
  const group = nextStep(steps)?.group;
  return steps
    .filter((step) => step.group === group && step.action === 'Volume' && step.state === 'Pending')
    .flatMap((step) => {
      if (readsSnapshot(steps, step)) return [snapshotName(run, step)];
      const source = sourceOf(client, step);
      const isBeingTaken = siblingOf(steps, step, 'Snapshot')?.state === 'Pending';
      return isBeingTaken ? [source, snapshotName(run, step)] : [source];
    });
}

function sourceOf(client: Client, step: Step): string {
  const volume = client.informer('PersistentVolume').get({ name: step.volume ?? '' });
  return (volume && volumeRefOf(volume)?.name) ?? '';
}
