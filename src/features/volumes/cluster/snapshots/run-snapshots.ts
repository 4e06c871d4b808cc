/** The reconcilers of VolumeSnapshots and of their contents: watches, reads and writes. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { storedApiVersion } from '../../../../../agents/cluster/common/preinstall.ts';
import type { PersistentVolumeClaim } from '../../../../../agents/common/kinds.ts';
import { deleteIfPresent } from '../../../../../agents/common/writes.ts';
import { formatKey, keyOf, parseKey } from '../../../../client/keys.ts';
import { OWN_KEY, type ReconcilerWatch, runReconciler } from '../../../../client/reconciler.ts';
import type {
  Client,
  Informer,
  KindMap,
  KindName,
  ReconcileResult,
} from '../../../../client/types.ts';
import { invariant } from '../../../../lib/invariant.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { REPLICATED_VOLUMES } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { SNAPSHOT_GROUP } from '../../../../resources/storage/volume-snapshot.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import {
  contentNameOf,
  SNAPSHOT_CLASSES,
  SNAPSHOT_CONTENTS,
  SNAPSHOTS,
  type VolumeSnapshot,
  type VolumeSnapshotContent,
} from '../../kinds/snapshot.ts';
import { decideContent, handleOf } from './decide-content.ts';
import { decideSnapshot } from './decide-snapshot.ts';
import type { Step, World, Written } from './step.ts';

type WrittenKind = typeof SNAPSHOTS | typeof SNAPSHOT_CONTENTS | typeof REPLICATED_VOLUMES;

const CLAIMS = 'PersistentVolumeClaim';
const WRITTEN_KINDS: Readonly<Record<string, WrittenKind>> = {
  VolumeSnapshot: SNAPSHOTS,
  VolumeSnapshotContent: SNAPSHOT_CONTENTS,
  ReplicatedVolume: REPLICATED_VOLUMES,
};
/** The index of snapshots, contents and claims by the keys of the objects that they depend on. */
const DEPENDS_ON = 'cluster/volume-snapshots';

/** Reconciles until the context's signal fires. */
export async function runSnapshots(context: ControllerContext): Promise<void> {
  const { client, signal } = context;
  const [snapshots, contents] = [client.informer(SNAPSHOTS), client.informer(SNAPSHOT_CONTENTS)];
  snapshots.addIndex(DEPENDS_ON, sourcesOfSnapshot);
  contents.addIndex(DEPENDS_ON, sourcesOfContent);
  client.informer(CLAIMS).addIndex(DEPENDS_ON, awaitedSnapshots, [SNAPSHOT_GROUP]);
  for (const kind of [SNAPSHOTS, SNAPSHOT_CONTENTS, 'PersistentVolume'] as const)
    await client.informer(kind).whenIndexed(signal);
  const world = worldOf(context);
  const ofSnapshots = runReconciler({
    ...context,
    name: 'volume-snapshots',
    watches: [
      { kind: SNAPSHOTS, keys: OWN_KEY },
      watch(SNAPSHOT_CONTENTS, (content) => dependents(snapshots, keyOf(content))),
      watch(CLAIMS, (claim) => [
        ...dependents(snapshots, keyOf(claim)),
        ...awaitedSnapshots(claim),
      ]),
      watch(SNAPSHOT_CLASSES, () => allKeys(snapshots)),
      watch('StorageClass', () => allKeys(snapshots)),
    ],
    reconcile: (key) =>
      takeStep(context, snapshots.get(parseKey(key)), (one) => decideSnapshot(one, world)),
  });
  const ofContents = runReconciler({
    ...context,
    name: 'volume-snapshot-contents',
    watches: [
      { kind: SNAPSHOT_CONTENTS, keys: OWN_KEY },
      watch(SNAPSHOTS, (snapshot) => dependents(contents, keyOf(snapshot))),
      watch(REPLICATED_VOLUMES, (volume) => dependents(contents, keyOf(volume))),
      watch(SNAPSHOT_CLASSES, () => allKeys(contents)),
    ],
    reconcile: (name) =>
      takeStep(context, contents.get({ name }), (one) => decideContent(one, world)),
  });
  await Promise.all([ofSnapshots.stopped, ofContents.stopped]);
}

function worldOf({ client, clock }: ControllerContext): World {
  const claims = client.informer(CLAIMS);
  return {
    now: () => isoSeconds(clock.nowMs()),
    snapshot: (namespace, name) => client.informer(SNAPSHOTS).get({ namespace, name }),
    content: (name) => client.informer(SNAPSHOT_CONTENTS).get({ name }),
    classes: () => client.informer(SNAPSHOT_CLASSES).list(),
    claim: (namespace, name) => claims.get({ namespace, name }),
    restoringClaim: (snapshot) => claims.scanIndex(DEPENDS_ON, keyOf(snapshot)).find(() => true),
    persistentVolume: (name) => client.informer('PersistentVolume').get({ name }),
    provisionerOf: (name) => client.informer('StorageClass').get({ name })?.provisioner,
    volume: (name) => client.informer(REPLICATED_VOLUMES).get({ name }),
  };
}

async function takeStep<T extends Written>(
  { client, events }: ControllerContext,
  object: T | undefined,
  decide: (object: T) => Step,
): Promise<ReconcileResult> {
  if (object === undefined) return { kind: 'done' };
  const { write, notes = [] } = decide(object);
  if (write !== undefined) await perform(client, write);
  for (const note of notes) events.event(object, ...note);
  return { kind: 'done' };
}

async function perform(client: Client, [verb, object]: NonNullable<Step['write']>): Promise<void> {
  const kind = WRITTEN_KINDS[object.kind ?? ''];
  invariant(kind !== undefined, 'a step writes a snapshot, a content or a volume', {
    kind: object.kind,
  });
  if (verb === 'delete') {
    // Delete only the version that was decided on: a content's policy may just have become Retain.
    const { resourceVersion = '' } = object.metadata;
    await deleteIfPresent(client, kind, object, { preconditions: { resourceVersion } });
    return;
  }
  const apiVersion = storedApiVersion(client, kind);
  await client[verb](kind, { ...object, apiVersion });
}

function watch<K extends KindName>(
  kind: K,
  keys: (object: KindMap[K]) => readonly string[],
): ReconcilerWatch {
  return { kind, keys, since: 'now' } as ReconcilerWatch;
}

function dependents<T extends KubeObject>(informer: Informer<T>, key: string): string[] {
  return informer.byIndex(DEPENDS_ON, key).map(keyOf);
}

function allKeys(informer: Pick<Informer<unknown>, 'keys'>): string[] {
  return informer.keys().map(formatKey).toArray();
}

function sourcesOfSnapshot(snapshot: VolumeSnapshot): string[] {
  const { metadata, spec, status } = snapshot;
  const claim = !status?.boundVolumeSnapshotContentName && spec.source.persistentVolumeClaimName;
  return [contentNameOf(snapshot), ...(claim ? [`${metadata.namespace}/${claim}`] : [])];
}

function sourcesOfContent(content: VolumeSnapshotContent): string[] {
  const { namespace, name } = content.spec.volumeSnapshotRef;
  return [handleOf(content), `${namespace}/${name}`];
}

function awaitedSnapshots({ metadata, spec }: PersistentVolumeClaim): string[] {
  const { apiGroup, kind, name } = spec.dataSource ?? {};
  const isWaiting = apiGroup === SNAPSHOT_GROUP && kind === 'VolumeSnapshot' && !spec.volumeName;
  return isWaiting ? [`${metadata.namespace}/${name}`] : [];
}
