/** Creates and deletes the ReplicatedVolume of a VolumeSnapshotContent, and reports its state. Pure. */

import { toInt64 } from '../../../../lib/exact-json.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import {
  REPLICATED_DRIVER,
  type ReplicatedVolume,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { OBSTACLE_ANNOTATION } from '../../../../resources/storage/replicated/summary.ts';
import { isBoundTo, type VolumeSnapshotContent } from '../../kinds/snapshot.ts';
import { errorOf, hasFinalizer, NOTHING, type Step, setFinalizer, type World } from './step.ts';

type Status = NonNullable<VolumeSnapshotContent['status']>;

const FINALIZER = 'snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection';

/** The next step for a content of any driver. */
export function decideContent(content: VolumeSnapshotContent, world: World): Step {
  const { metadata, spec, status } = content;
  if (spec.driver !== REPLICATED_DRIVER) return NOTHING;
  const { namespace = '', name = '', uid } = spec.volumeSnapshotRef;
  const named = world.snapshot(namespace, name);
  const snapshot = named && isBoundTo(content, named) ? named : undefined;
  const handle = handleOf(content);
  const found = world.volume(handle);
  const volume =
    found?.spec.owner.kind === 'VolumeSnapshot' && !found.metadata.deletionTimestamp
      ? found
      : undefined;
  const deletes = spec.deletionPolicy === 'Delete';
  const isDynamic = spec.source.snapshotHandle === undefined;

  if (!hasFinalizer(content, FINALIZER))
    return metadata.deletionTimestamp ? NOTHING : setFinalizer(content, FINALIZER, true);
  const isNeeded = snapshot && !snapshot.metadata.deletionTimestamp;
  if (metadata.deletionTimestamp && !isNeeded) {
    // Delete the data only if the content was bound to a snapshot (it has a uid). A content that
    // was never bound may be a mistaken attempt to import existing data.
    if (deletes && volume && uid) return { write: ['delete', volume] };
    return setFinalizer(content, FINALIZER, false);
  }
  if (deletes && isDynamic && uid && !snapshot) return { write: ['delete', content] };
  if (volume) return report(content, statusOf(volume, status, world));
  if (isDynamic && !found && !status?.snapshotHandle) return createVolume(content, world);
  return fail(
    content,
    `there is no ReplicatedVolume "${handle}" that is a snapshot; "kubectl get replicatedvolumes" lists them`,
    world,
  );
}

/** The name of the ReplicatedVolume that has, or will have, the data of a content. */
export function handleOf({ spec, status }: VolumeSnapshotContent): string {
  return (
    spec.source.snapshotHandle ?? status?.snapshotHandle ?? `snapshot-${spec.volumeSnapshotRef.uid}`
  );
}

function createVolume(content: VolumeSnapshotContent, world: World): Step {
  const { volumeSnapshotRef, volumeSnapshotClassName: className } = content.spec;
  const { volumeHandle = '' } = content.spec.source;
  const { namespace = '', name = '', uid } = volumeSnapshotRef;
  if (!uid)
    return fail(content, 'a pre-provisioned content needs spec.source.snapshotHandle', world);
  const snapshotClass = world.classes().find(({ metadata }) => metadata.name === className);
  if (Object.keys(snapshotClass?.parameters ?? {}).length > 0) {
    const why = `${REPLICATED_DRIVER} takes no parameters; remove them from the VolumeSnapshotClass "${className}"`;
    return fail(content, why, world);
  }
  const source = world.volume(volumeHandle);
  if (source === undefined || source.metadata.deletionTimestamp)
    return fail(
      content,
      `the source "${volumeHandle}" was deleted, or is no replicated volume`,
      world,
    );
  const volume: ReplicatedVolume = {
    kind: 'ReplicatedVolume',
    metadata: { name: handleOf(content) },
    spec: {
      ...source.spec,
      source: volumeHandle,
      owner: { kind: 'VolumeSnapshot', namespace, name, uid },
    },
  };
  return { write: ['create', volume] };
}

function statusOf(volume: ReplicatedVolume, before: Status | undefined, world: World): Status {
  const { seededAt, isProvisioned = false, deviceBytes = 0 } = volume.status ?? {};
  const problem = isProvisioned ? undefined : problemOf(volume);
  return {
    snapshotHandle: volume.metadata.name,
    readyToUse: isProvisioned,
    error: problem === undefined ? undefined : errorOf(problem, before?.error, world),
    ...(seededAt && {
      creationTime: toInt64(BigInt(Date.parse(seededAt)) * 1_000_000n),
      // The source may have grown between the creation of this spec and the copy.
      restoreSize: Math.max(volume.spec.sizeBytes, deviceBytes),
    }),
  };
}

function problemOf({ metadata, status }: ReplicatedVolume): string | undefined {
  const copy = status?.copies.find(({ problem, warning }) => problem ?? warning);
  if (copy === undefined) return metadata.annotations?.[OBSTACLE_ANNOTATION];
  return `the copy on ${copy.node}: ${copy.problem ?? copy.warning}`;
}

function fail(content: VolumeSnapshotContent, why: string, world: World): Step {
  const error = errorOf(why, content.status?.error, world);
  return report(content, { ...content.status, readyToUse: false, error });
}

function report(content: VolumeSnapshotContent, status: Status): Step {
  return sameJson(content.status, status)
    ? NOTHING
    : { write: ['updateStatus', { ...content, status }] };
}
