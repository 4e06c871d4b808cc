/** ReplicatedVolumes for tests that run neither their controller nor their node agent. */

import assert from 'node:assert';
import type { Client, KindName } from '../../../../src/client/types.ts';
import {
  initialStatus,
  type Transition,
  transition,
} from '../../../../src/features/volumes/kinds/transitions.ts';
import {
  REPLICATED_VOLUMES,
  type VolumeStatus,
} from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { type Loose, NOW_ISO } from '../../../api/verbs/harness.ts';

export const VOLUMES = REPLICATED_VOLUMES as KindName;
export const GIB = 1024 ** 3;

/** A valid name for each digit. */
export const volumeName = (digit: number): string =>
  `pvc-00000000-0000-4000-8000-00000000000${digit}`;

/** A volume of 2Gi, unless `spec` says otherwise. */
export function replicatedVolume(digit: number, spec: object = {}): Loose {
  const owner = { kind: 'PersistentVolumeClaim', namespace: 'default', name: 'data', uid: 'u' };
  return {
    apiVersion: 'skein.io/v1',
    kind: 'ReplicatedVolume',
    metadata: { name: volumeName(digit) },
    spec: {
      sizeBytes: 2 * GIB,
      fsType: 'xfs',
      rebuildBytesPerSecond: GIB,
      replaceAfterSeconds: 600,
      owner,
      ...spec,
    },
  };
}

/** The status of an unused volume with copies in sync on `nodes`. Their links count from 1. */
export function statusOn(...nodes: readonly string[]): VolumeStatus {
  const copies = nodes.map(
    (node, index) =>
      ({ node, state: 'InSync', since: NOW_ISO, link: index + 1, diskId: node }) as const,
  );
  return { ...initialStatus('c'), epoch: nodes.length, copies, seededAt: NOW_ISO };
}

/** Resolves with the name. */
export async function createVolume(
  client: Client,
  digit: number,
  status: VolumeStatus,
): Promise<string> {
  await client.create(VOLUMES, replicatedVolume(digit));
  await writeStatus(client, volumeName(digit), status);
  return volumeName(digit);
}

/** Replaces fields of the status. */
export async function writeStatus(client: Client, name: string, fields: object): Promise<void> {
  const volume: Loose = await client.get(VOLUMES, { name });
  await client.updateStatus(VOLUMES, { ...volume, status: { ...volume.status, ...fields } });
}

/** Writes a transition, which must be possible, with a time that differs from all earlier ones. */
export async function advance(client: Client, name: string, change: Transition): Promise<void> {
  const { metadata, status }: Loose = await client.get(VOLUMES, { name });
  const now = new Date(Number(metadata.resourceVersion) * 1000).toISOString();
  const next = transition(status, change, { cluster: 'c', now });
  assert(next, `${change.kind} is possible`);
  await writeStatus(client, name, next);
}
