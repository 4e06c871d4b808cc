/** Stand-ins for snapshot-controller and external-snapshotter, for dynamic snapshots with the policy Delete. */

import type { Controller } from '../../../agents/node/pods/plugins/generated/csi.generated.ts';
import type { GrpcClient } from '../../../agents/node/pods/plugins/grpc.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import type {
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../src/resources/generated/kinds.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import {
  CLAIMS,
  CONTENTS,
  call,
  control,
  ensure,
  ignoreNotFound,
  patch,
  patchFinalizer,
  pathOf,
  SNAPSHOTS,
  updateFinalizers,
  VOLUMES,
} from './api.ts';
import { recorder } from './events.ts';

export type Snapshot = Pick<KubeObject, 'metadata'> & {
  spec: { source: { persistentVolumeClaimName: string }; volumeSnapshotClassName?: string };
  status?: { readyToUse?: boolean; boundVolumeSnapshotContentName?: string };
};

export type Content = Pick<KubeObject, 'metadata'> & {
  spec: {
    driver: string;
    volumeSnapshotClassName: string;
    source: { volumeHandle: string };
    volumeSnapshotRef: { uid: string };
  };
  status?: { readyToUse?: boolean; snapshotHandle?: string; creationTime?: number };
};

type SnapshotClass = Pick<KubeObject, 'metadata'> & {
  driver: string;
  deletionPolicy: string;
  parameters?: Record<string, string>;
};

const CLASSES = '/apis/snapshot.storage.k8s.io/v1/volumesnapshotclasses';
const PREFIX = 'snapshot.storage.kubernetes.io';
const SOURCE_FINALIZER = `${PREFIX}/volumesnapshot-as-source-protection`;
const BOUND_FINALIZER = `${PREFIX}/volumesnapshot-bound-protection`;
const CONTENT_FINALIZER = `${PREFIX}/volumesnapshotcontent-bound-protection`;
const CLAIM_FINALIZER = `${PREFIX}/pvc-as-source-protection`;
const BEING_CREATED = `${PREFIX}/volumesnapshot-being-created`;
const BEING_DELETED = `${PREFIX}/volumesnapshot-being-deleted`;

const record = recorder('snapshot-controller', 'snapshot.storage.k8s.io/v1', 'VolumeSnapshot');
const classOf = ({ spec }: Snapshot | Content) =>
  call<SnapshotClass>('GET', `${CLASSES}/${spec.volumeSnapshotClassName}`);

/** Go's JSON patch lets `replace` create a member, and the sidecars rely on it. */
const replace = (url: string, path: string, value: unknown) =>
  patch('json', url, [{ op: 'replace', path, value }]);

async function annotate({ metadata }: Content, key: string): Promise<void> {
  if (metadata.annotations?.[key]) return;
  await replace(pathOf(CONTENTS, metadata), '/metadata/annotations', {
    ...metadata.annotations,
    [key]: 'yes',
  });
}

export function snapshotController(): void {
  void control<Snapshot>(SNAPSHOTS, async (snapshot) => {
    const { metadata, spec, status } = snapshot;
    const path = pathOf(SNAPSHOTS, metadata);
    const name = `snapcontent-${metadata.uid}`;
    const content = await call<Content>('GET', `${CONTENTS}/${name}`).catch(ignoreNotFound);
    if (metadata.deletionTimestamp) {
      if (!content) return updateFinalizers(path, [SOURCE_FINALIZER, BOUND_FINALIZER], false);
      await annotate(content, BEING_DELETED);
      await call('DELETE', `${CONTENTS}/${name}`);
      throw new Error(`${name} is not gone yet`);
    }
    if (!metadata.finalizers) return updateFinalizers(path, [SOURCE_FINALIZER], true);
    const claim = await updateFinalizers<PersistentVolumeClaim>(
      pathOf(CLAIMS, { ...metadata, name: spec.source.persistentVolumeClaimName }),
      [CLAIM_FINALIZER],
      !status?.readyToUse,
    );
    if (status?.readyToUse) return patchFinalizer(SNAPSHOTS, snapshot, BOUND_FINALIZER, true);
    if (!spec.volumeSnapshotClassName)
      return replace(path, '/spec/volumeSnapshotClassName', await defaultClassOf(claim));
    if (content) await patchFinalizer(CONTENTS, content, CONTENT_FINALIZER, true);
    else await createContent(name, snapshot, claim);
    const { readyToUse, creationTime = 0 } = content?.status ?? {};
    if (!readyToUse) throw new Error(`${name} is not ready`);
    record(snapshot, 'SnapshotCreated', `the driver has created ${name}`);
    record(snapshot, 'SnapshotReady', `${name} is ready`);
    return call('PUT', `${path}/status`, {
      ...snapshot,
      status: {
        readyToUse,
        boundVolumeSnapshotContentName: name,
        creationTime: isoSeconds(creationTime / 1e6),
      },
    });
  });
}

async function defaultClassOf(claim: PersistentVolumeClaim): Promise<string> {
  const { spec } = await call<PersistentVolume>('GET', `${VOLUMES}/${claim.spec.volumeName}`);
  const { items } = await call<{ items: SnapshotClass[] }>('GET', CLASSES);
  const [first, second] = items.filter(
    ({ driver, metadata }) =>
      driver === spec.csi?.driver &&
      metadata.annotations?.[`${PREFIX}/is-default-class`] === 'true',
  );
  if (!first || second) throw new Error('the driver needs exactly one default VolumeSnapshotClass');
  return first.metadata.name;
}

async function createContent(
  content: string,
  snapshot: Snapshot,
  claim: PersistentVolumeClaim,
): Promise<void> {
  const { namespace, name, uid, resourceVersion } = snapshot.metadata;
  const { driver, deletionPolicy } = await classOf(snapshot);
  const { spec } = await call<PersistentVolume>('GET', `${VOLUMES}/${claim.spec.volumeName}`);
  const apiVersion = 'snapshot.storage.k8s.io/v1';
  await ensure(CONTENTS, {
    apiVersion,
    kind: 'VolumeSnapshotContent',
    metadata: { name: content, creationTimestamp: null },
    spec: {
      driver,
      deletionPolicy,
      volumeSnapshotClassName: snapshot.spec.volumeSnapshotClassName,
      source: { volumeHandle: spec.csi?.volumeHandle },
      sourceVolumeMode: spec.volumeMode,
      volumeSnapshotRef: {
        apiVersion,
        kind: 'VolumeSnapshot',
        namespace,
        name,
        uid,
        resourceVersion,
      },
    },
  });
  record(snapshot, 'CreatingSnapshot', `waiting for ${content}`);
}

export function snapshotter({
  driver,
  csi,
}: {
  driver: string;
  csi: GrpcClient<typeof Controller>;
}): void {
  void control<Content>(CONTENTS, async (content) => {
    const { metadata, spec, status } = content;
    if (spec.driver !== driver) return;
    const path = pathOf(CONTENTS, metadata);
    const { annotations = {} } = metadata;
    if (metadata.deletionTimestamp && annotations[BEING_DELETED] && !annotations[BEING_CREATED]) {
      if (!status?.snapshotHandle) return replace(path, '/metadata/finalizers', null);
      await csi.deleteSnapshot({ snapshotId: status.snapshotHandle });
      return call('PUT', `${path}/status`, { ...content, status: {} });
    }
    if (status?.readyToUse) {
      const key = `/metadata/annotations/${BEING_CREATED.replace('/', '~1')}`;
      return annotations[BEING_CREATED] && patch('json', path, [{ op: 'remove', path: key }]);
    }
    if (!annotations[BEING_CREATED]) return annotate(content, BEING_CREATED);
    const { snapshot } = await csi.createSnapshot({
      name: `snapshot-${spec.volumeSnapshotRef.uid}`,
      sourceVolumeId: spec.source.volumeHandle,
      parameters: (await classOf(content)).parameters ?? {},
    });
    return replace(`${path}/status`, '/status', {
      readyToUse: snapshot?.readyToUse,
      snapshotHandle: snapshot?.snapshotId,
      // Nanoseconds, which exceed 2^53.
      creationTime: Date.now() * 1e6,
    });
  });
}
