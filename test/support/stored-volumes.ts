/** ReplicatedVolumes in a given state, without the controller and the agents that would lead to it. */

import type { Client, KindName } from '../../src/client/types.ts';
import {
  type Copy,
  type Found,
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
  type VolumeStatus,
} from '../../src/resources/storage/replicated/replicated-volume.ts';
import { installVolumeDefinition } from '../agents/cluster/volume-definitions/install.ts';

export const VOLUME = 'pvc-00000000-0000-4000-8000-000000000001';
export const SINCE = '2026-01-01T00:00:00Z';
const KIND = REPLICATED_VOLUMES as KindName;
const sizeBytes = 2 ** 30;

export function inSync(node: string, fields: Partial<Copy> = {}): Copy {
  const link = node.charCodeAt(0) - 'a'.charCodeAt(0) + 1;
  return { node, state: 'InSync', since: SINCE, link, diskId: `disk-${node}`, ...fields };
}

export const behind = (node: string, fields: Partial<Copy> = {}): Copy =>
  inSync(node, { state: 'OutOfDate', reason: 'it stalled writes', ...fields });

export const catchingUp = (node: string, progress: number): Copy =>
  behind(node, {
    progress,
    receiver: { key: 'k'.repeat(43), address: '10.244.1.1', port: 27_000, sizeBytes },
  });

export const found = (epoch: number, wasInSync = true): { found: Found } => ({
  found: { diskId: 'found', epoch, wasInSync, sizeBytes, modifiedAt: SINCE },
});

/** A provisioned volume of the claim default/data in the cluster `test`, at epoch 5. */
export function volumeWith(copies: Copy[], status: Partial<VolumeStatus> = {}): ReplicatedVolume {
  return {
    apiVersion: 'skein.io/v1',
    kind: 'ReplicatedVolume',
    metadata: { name: VOLUME },
    spec: {
      sizeBytes,
      fsType: 'xfs',
      rebuildBytesPerSecond: 2 ** 25,
      replaceAfterSeconds: 600,
      owner: { kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data', uid: 'uid' },
    },
    status: {
      cluster: 'test',
      epoch: 5,
      copies,
      seededAt: SINCE,
      isProvisioned: true,
      deviceBytes: sizeBytes,
      fileSystemBytes: sizeBytes,
      ...status,
    },
  };
}

/** Creates the definition, the volume without a status, its PersistentVolume and its claim. */
export async function createVolume(client: Client): Promise<void> {
  await installVolumeDefinition(client);
  await client.create(KIND, volumeWith([]) as never);
  const common = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
  const csi = { driver: REPLICATED_DRIVER, volumeHandle: VOLUME };
  const annotations = { 'volume.kubernetes.io/storage-provisioner': REPLICATED_DRIVER };
  await client.create('PersistentVolume', {
    metadata: { name: VOLUME },
    spec: { ...common, capacity: { storage: '1Gi' }, csi },
  });
  await client.create('PersistentVolumeClaim', {
    metadata: { namespace: 'default', name: 'data', annotations },
    spec: { ...common, volumeName: VOLUME, resources: { requests: { storage: '1Gi' } } },
  });
}

export async function setCopies(
  client: Client,
  copies: Copy[],
  status: Partial<VolumeStatus> = {},
): Promise<void> {
  const { metadata } = await readVolume(client);
  await client.updateStatus(KIND, { ...volumeWith(copies, status), metadata } as never);
}

export async function readVolume(client: Client): Promise<ReplicatedVolume> {
  return (await client.get(KIND, { name: VOLUME })) as unknown as ReplicatedVolume;
}
