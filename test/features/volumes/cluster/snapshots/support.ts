/** The controller of snapshots over the real API. The test plays the part of the nodes. */

import type { Test } from 'tap';
import { createSnapshotDefinitionsController } from '../../../../../src/features/volumes/cluster/snapshots/snapshot-definitions-controller.ts';
import { createVolumeSnapshotsController } from '../../../../../src/features/volumes/cluster/snapshots/volume-snapshots-controller.ts';
import {
  SNAPSHOT_CLASSES,
  SNAPSHOT_CONTENTS,
  SNAPSHOTS,
} from '../../../../../src/features/volumes/kinds/snapshot.ts';
// Loaded here, the controllers' own imports take no real time.
import '../../../../../src/features/volumes/kinds/snapshot-definitions.ts';
import '../../../../../src/features/volumes/cluster/snapshots/run-snapshots.ts';
import type { KindName } from '../../../../../src/client/types.ts';
import { SNAPSHOT_API_VERSION } from '../../../../../src/features/volumes/kinds/snapshot.ts';
import { initialStatus } from '../../../../../src/features/volumes/kinds/transitions.ts';
import { BIND_COMPLETED } from '../../../../../src/resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
  type VolumeStatus,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { SNAPSHOT_KINDS } from '../../../../../src/resources/storage/volume-snapshot.ts';
import { TestCluster } from '../../../../agents/cluster/support.ts';
import { installVolumeDefinition } from '../../../../agents/cluster/volume-definitions/install.ts';

export const VOLUMES = REPLICATED_VOLUMES;
export const GIB = 2 ** 30;
export const SEEDED_AT = '2026-03-04T05:06:07Z';
export const CLAIM_SPEC = {
  accessModes: ['ReadWriteOnce'],
  resources: { requests: { storage: '1Gi' } },
};

const namespace = 'default';

/** A cluster with the bound claim `data`, led by the named controllers. */
export async function snapshotCluster(t: Test, controllers = ['volume-snapshots']) {
  const cluster = await TestCluster.start({
    namespaces: [namespace, 'other'],
    features: (deps) => [
      createSnapshotDefinitionsController(deps, {}),
      createVolumeSnapshotsController(deps),
    ],
  });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await installVolumeDefinition(client);
  await cluster.lead('custom-resources', 'snapshot-definitions', ...controllers);

  const settle = () => cluster.pass(100);
  const snapshot = (name = 'snap', within = namespace) =>
    client.informer(SNAPSHOTS).get({ namespace: within, name });
  const volumes = () =>
    (cluster.list(VOLUMES) as ReplicatedVolume[]).filter(({ spec }) => spec.source);
  const create = (kind: keyof typeof SNAPSHOT_KINDS, metadata: object, rest: object) =>
    client.create(SNAPSHOT_KINDS[kind], {
      apiVersion: SNAPSHOT_API_VERSION,
      kind,
      metadata,
      ...rest,
    } as never);

  /** Binds a new claim to a volume with this source, by default a replicated one. Returns its name. */
  async function bind(claimName: string, source?: object): Promise<string> {
    const metadata = { namespace, name: claimName, annotations: { [BIND_COMPLETED]: 'yes' } };
    const claim = await client.create('PersistentVolumeClaim', { metadata, spec: CLAIM_SPEC });
    const name = `pvc-${claim.metadata.uid}`;
    const owner = {
      kind: 'PersistentVolumeClaim',
      namespace,
      name: claimName,
      uid: claim.metadata.uid,
    };
    const spec = {
      sizeBytes: GIB,
      fsType: 'xfs',
      rebuildBytesPerSecond: GIB,
      replaceAfterSeconds: 600,
      owner,
    };
    await client.create(VOLUMES, {
      apiVersion: 'skein.io/v1',
      kind: 'ReplicatedVolume',
      metadata: { name },
      spec,
    } as never);
    await client.create('PersistentVolume', {
      metadata: { name },
      spec: {
        accessModes: CLAIM_SPEC.accessModes,
        capacity: { storage: '1Gi' },
        claimRef: owner,
        ...(source ?? { csi: { driver: REPLICATED_DRIVER, volumeHandle: name } }),
      },
    });
    const bound = await client.update('PersistentVolumeClaim', {
      ...claim,
      spec: { ...claim.spec, volumeName: name },
    });
    await client.updateStatus('PersistentVolumeClaim', { ...bound, status: { phase: 'Bound' } });
    await settle();
    return name;
  }

  const source = await bind('data');
  await cluster.until('the class exists', () => cluster.list(SNAPSHOT_CLASSES).length > 0);

  return {
    cluster,
    client,
    settle,
    snapshot,
    volumes,
    create,
    bind,
    source,
    contents: () => client.informer(SNAPSHOT_CONTENTS).list(),
    errorOf: (name?: string, within?: string) => snapshot(name, within)?.status?.error?.message,
    reasons: () =>
      cluster
        .list('Event')
        .map(({ reason }) => reason)
        .sort(),
    /** The numbers of snapshots, of contents and of their volumes. */
    counts: () =>
      [cluster.list(SNAPSHOTS), cluster.list(SNAPSHOT_CONTENTS), volumes()].map(
        ({ length }) => length,
      ),
    async take(name = 'snap', spec: object = {}, within = namespace): Promise<void> {
      await create(
        'VolumeSnapshot',
        { namespace: within, name },
        { spec: { ...ofClaim('data'), ...spec } },
      );
      await settle();
    },
    /** Sets the status of all snapshots' volumes; by default they are complete. */
    async copy(fields: Partial<VolumeStatus> = {}): Promise<void> {
      const status = { ...initialStatus('c'), seededAt: SEEDED_AT, isProvisioned: true, ...fields };
      for (const volume of volumes())
        await client.updateStatus(VOLUMES, { ...volume, status } as never);
      await settle();
    },
    async patch(
      kind: KindName,
      key: { name: string },
      body: object,
      subresource?: 'status',
    ): Promise<void> {
      await client.patch(kind, key, { type: 'merge', body }, subresource && { subresource });
      await settle();
    },
    async remove(kind: KindName, key: { namespace?: string; name: string }): Promise<void> {
      await client.delete(kind, key);
      await settle();
    },
  };
}

export const ofClaim = (persistentVolumeClaimName: string) => ({
  source: { persistentVolumeClaimName },
});
export const ofContent = (volumeSnapshotContentName: string) => ({
  source: { volumeSnapshotContentName },
});
