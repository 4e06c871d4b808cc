/** Binds a VolumeSnapshot to its content, copies the content's status, and deletes both. Pure. */

import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import { formatQuantity, quantityFromUnits } from '../../../../resources/common/quantity.ts';
import { REPLICATED_DRIVER } from '../../../../resources/storage/replicated/replicated-volume.ts';
import {
  contentNameOf,
  isBoundTo,
  SNAPSHOT_API_VERSION,
  type VolumeSnapshot,
  type VolumeSnapshotContent,
} from '../../kinds/snapshot.ts';
import { planContent } from './plan-content.ts';
import {
  errorOf,
  hasFinalizer,
  NOTHING,
  type Note,
  type Step,
  setFinalizer,
  type World,
} from './step.ts';

const FINALIZER = 'skein.io/volume-snapshot';
/** Distinguishes our errors from the errors of upstream's snapshot-controller. */
const ERROR_PREFIX = 'skein: ';

/** The next step for a snapshot of any driver. */
export function decideSnapshot(snapshot: VolumeSnapshot, world: World): Step {
  const { metadata, spec, status } = snapshot;
  const name = contentNameOf(snapshot);
  const content = world.content(name);
  const isHeld = hasFinalizer(snapshot, FINALIZER);
  if (metadata.deletionTimestamp) return isHeld ? release(snapshot, content, world) : NOTHING;
  if (content === undefined) {
    const wasBound = status?.boundVolumeSnapshotContentName !== undefined;
    if (wasBound && !isHeld) return NOTHING;
    if (!wasBound && spec.source.volumeSnapshotContentName === undefined)
      return take(snapshot, world);
    const why = `the VolumeSnapshotContent "${name}" does not exist`;
    return fail(snapshot, ['SnapshotContentMissing', why], world);
  }
  if (content.spec.driver !== REPLICATED_DRIVER) return leaveTo(content.spec.driver, snapshot);
  const bound = boundTo(content, snapshot);
  if (!isBoundTo(bound, snapshot)) {
    const why = `spec.volumeSnapshotRef of the VolumeSnapshotContent "${name}" names another VolumeSnapshot; an administrator can create a content for this one`;
    return fail(snapshot, ['SnapshotContentMisbound', why], world);
  }
  if (spec.source.volumeSnapshotContentName && !content.spec.source.snapshotHandle) {
    const why = `the VolumeSnapshotContent "${name}" is not pre-provisioned; name one with spec.source.snapshotHandle`;
    return fail(snapshot, ['SnapshotContentMismatch', why], world);
  }
  if (!isHeld) return setFinalizer(snapshot, FINALIZER, true);
  return bound === content ? copyStatus(snapshot, content) : { write: ['update', bound] };
}

function take(snapshot: VolumeSnapshot, world: World): Step {
  const plan = planContent(snapshot, world);
  if (plan.kind === 'foreign') return leaveTo(plan.driver, snapshot);
  if (plan.kind === 'refused')
    return fail(snapshot, ['SnapshotContentCreationFailed', plan.why], world);
  if (!hasFinalizer(snapshot, FINALIZER)) return setFinalizer(snapshot, FINALIZER, true);
  const { snapshotClass, volumeHandle } = plan;
  const volumeSnapshotClassName = snapshotClass.metadata.name;
  if (snapshot.spec.volumeSnapshotClassName === undefined)
    return {
      write: ['update', { ...snapshot, spec: { ...snapshot.spec, volumeSnapshotClassName } }],
    };
  const { namespace = '', name, uid } = snapshot.metadata;
  const apiVersion = SNAPSHOT_API_VERSION;
  const content: VolumeSnapshotContent = {
    kind: 'VolumeSnapshotContent',
    metadata: { name: contentNameOf(snapshot) },
    spec: {
      driver: REPLICATED_DRIVER,
      deletionPolicy: snapshotClass.deletionPolicy,
      source: { volumeHandle },
      sourceVolumeMode: 'Filesystem',
      volumeSnapshotClassName,
      volumeSnapshotRef: { apiVersion, kind: 'VolumeSnapshot', namespace, name, uid },
    },
  };
  return {
    write: ['create', content],
    notes: [['Normal', 'CreatingSnapshot', `Copying the volume ${volumeHandle}`]],
  };
}

/**
 * Returns the content with the snapshot's uid filled in. A `volumeSnapshotRef` without a uid binds
 * to the first snapshot that has its name.
 */
function boundTo(
  content: VolumeSnapshotContent,
  { metadata }: VolumeSnapshot,
): VolumeSnapshotContent {
  if (content.spec.volumeSnapshotRef.uid) return content;
  const volumeSnapshotRef = { ...content.spec.volumeSnapshotRef, uid: metadata.uid };
  return { ...content, spec: { ...content.spec, volumeSnapshotRef } };
}

function copyStatus(snapshot: VolumeSnapshot, content: VolumeSnapshotContent): Step {
  const { creationTime, restoreSize, readyToUse = false, error } = content.status ?? {};
  const before = snapshot.status ?? {};
  const status = {
    ...before,
    boundVolumeSnapshotContentName: content.metadata.name,
    creationTime: creationTime ? isoSeconds(Math.round(Number(creationTime) / 1e6)) : undefined,
    restoreSize: restoreSize
      ? formatQuantity(quantityFromUnits(restoreSize, 'BinarySI'))
      : undefined,
    readyToUse,
    error,
  };
  if (sameJson(before, status)) return NOTHING;
  const notes: Note[] = [];
  if (status.creationTime && !before.creationTime)
    notes.push([
      'Normal',
      'SnapshotCreated',
      `The snapshot has the data of ${status.creationTime}`,
    ]);
  if (readyToUse && !before.readyToUse)
    notes.push(['Normal', 'SnapshotReady', 'Claims can be restored from the snapshot']);
  if (error?.message && error.message !== before.error?.message)
    notes.push(['Warning', 'SnapshotNotReady', error.message]);
  return { write: ['updateStatus', { ...snapshot, status }], notes };
}

function release(
  snapshot: VolumeSnapshot,
  content: VolumeSnapshotContent | undefined,
  world: World,
): Step {
  if (content?.spec.driver === REPLICATED_DRIVER && isBoundTo(content, snapshot)) {
    const claim = world.restoringClaim(snapshot)?.metadata.name;
    if (claim !== undefined && content.status?.readyToUse && snapshot.status?.readyToUse) {
      const message = `Waiting until the claim "${claim}" is restored from the snapshot, or deleted`;
      return { notes: [['Warning', 'SnapshotDeletePending', message]] };
    }
    if (content.spec.deletionPolicy === 'Delete')
      return content.metadata.deletionTimestamp ? NOTHING : { write: ['delete', content] };
  }
  return setFinalizer(snapshot, FINALIZER, false);
}

function fail(
  snapshot: VolumeSnapshot,
  [reason, why]: readonly [string, string],
  world: World,
): Step {
  const present = snapshot.status?.error;
  if (present !== undefined && !hasOurError(snapshot)) return NOTHING;
  const error = errorOf(ERROR_PREFIX + why, present, world);
  if (error === present) return NOTHING;
  const status = { ...snapshot.status, readyToUse: false, error };
  return { write: ['updateStatus', { ...snapshot, status }], notes: [['Warning', reason, why]] };
}

/**
 * Leaves the snapshot to another driver. Removes any error that we set while the snapshot's driver
 * was still unknown.
 */
function leaveTo(driver: string, snapshot: VolumeSnapshot): Step {
  const { metadata, status } = snapshot;
  if (hasOurError(snapshot))
    return { write: ['updateStatus', { ...snapshot, status: { ...status, error: undefined } }] };
  const isAttended = metadata.finalizers || status?.boundVolumeSnapshotContentName || status?.error;
  const message = `Waiting for the snapshot-controller of external-snapshotter, which the driver ${driver} needs`;
  return isAttended ? NOTHING : { notes: [['Normal', 'ExternalSnapshotting', message]] };
}

function hasOurError({ status }: VolumeSnapshot): boolean {
  return status?.error?.message?.startsWith(ERROR_PREFIX) ?? false;
}
