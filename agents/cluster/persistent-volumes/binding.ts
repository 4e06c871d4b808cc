/**
 * The writes that bind and unbind a claim and its volume. The volume is written first: no other
 * claim takes one with a claimRef, and a half-finished binding can be resumed. Each write is
 * conditional on the object's resourceVersion.
 */

import type { Client } from '../../../src/client/types.ts';
import { canonicalQuantity } from '../../../src/resources/common/quantity.ts';
import { KEEP_ANNOTATION, KEEP_PARAMETER } from '../../../src/resources/core/volumes/retention.ts';
import {
  BIND_COMPLETED,
  BOUND_BY_CONTROLLER,
  nodeOfLocalVolume,
  storageClassOf,
} from '../../../src/resources/core/volumes/storage.ts';
import { REPLICATED_DRIVER } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import type { PersistentVolume, PersistentVolumeClaim } from '../../common/kinds.ts';
import { reserveVolume, writeStatus } from '../../common/writes.ts';

/** Set by external-resizer until a node has expanded the file system: a new claim resumes from it. */
const PRE_RESIZE_CAPACITY = 'volume.alpha.kubernetes.io/pre-resize-capacity';

/** Binds the two to each other; skips writes that are done already. */
export async function bind(
  client: Client,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
): Promise<void> {
  const reserved = await reserveVolume(client, claim, volume);
  await setPhase(client, await recordRetention(client, claim, reserved), 'Bound');
  const named = await nameVolume(client, claim, volume.metadata.name);
  const { accessModes, capacity } = volume.spec;
  const storage = canonicalQuantity(volume.metadata.annotations?.[PRE_RESIZE_CAPACITY] ?? '');
  await setClaimStatus(client, named, {
    phase: 'Bound',
    accessModes,
    capacity: storage === undefined ? capacity : { storage },
    currentVolumeAttributesClassName: volume.spec.volumeAttributesClassName,
  });
}

/** Releases a volume; `reserved` keeps it for the claim in its claimRef. */
export async function unbind(
  client: Client,
  volume: PersistentVolume,
  reserved: boolean,
): Promise<void> {
  const { name, resourceVersion } = volume.metadata;
  const body = reserved
    ? { metadata: { resourceVersion }, spec: { claimRef: { uid: null } } }
    : {
        metadata: { resourceVersion, annotations: { [BOUND_BY_CONTROLLER]: null } },
        spec: { claimRef: null },
      };
  const freed = await client.patch('PersistentVolume', { name }, { type: 'merge', body });
  await setPhase(client, freed, 'Available');
}

/** Sets a volume's phase, with a reason for a failure. */
export async function setPhase(
  client: Client,
  volume: PersistentVolume,
  phase: string,
  message?: string,
): Promise<PersistentVolume> {
  if (volume.status?.phase === phase) return volume;
  const { message: _old, ...status } = volume.status ?? {};
  const next = { ...status, phase, ...(message === undefined ? {} : { message }) };
  return await client.updateStatus('PersistentVolume', { ...volume, status: next });
}

/** Sets a claim's phase; access modes and capacity are those of its volume, or none. */
export async function setClaimStatus(
  client: Client,
  claim: PersistentVolumeClaim,
  given: NonNullable<PersistentVolumeClaim['status']>,
): Promise<void> {
  const { accessModes: _modes, capacity: _capacity, ...kept } = claim.status ?? {};
  await writeStatus(client, 'PersistentVolumeClaim', claim, { ...kept, ...given });
}

/**
 * Records on a built-in volume how long its data is kept after deletion. This is done at binding,
 * because by the time of the deletion the claim is gone, and the StorageClass may be too.
 */
async function recordRetention(
  client: Client,
  claim: PersistentVolumeClaim,
  volume: PersistentVolume,
): Promise<PersistentVolume> {
  const { name, resourceVersion, annotations = {} } = volume.metadata;
  const isBuiltIn = nodeOfLocalVolume(volume) || volume.spec.csi?.driver === REPLICATED_DRIVER;
  if (!isBuiltIn || annotations[KEEP_ANNOTATION] !== undefined) return volume;
  const isEphemeral = claim.metadata.ownerReferences?.some(
    ({ kind, name: pod, controller }) =>
      controller && kind === 'Pod' && claim.metadata.name.startsWith(`${pod}-`),
  );
  const storageClass = client.informer('StorageClass').get({ name: storageClassOf(volume) ?? '' });
  const value = isEphemeral ? '0s' : storageClass?.parameters?.[KEEP_PARAMETER];
  if (value === undefined) return volume;
  const body = { metadata: { resourceVersion, annotations: { [KEEP_ANNOTATION]: value } } };
  return await client.patch('PersistentVolume', { name }, { type: 'merge', body });
}

async function nameVolume(
  client: Client,
  claim: PersistentVolumeClaim,
  volumeName: string,
): Promise<PersistentVolumeClaim> {
  const { namespace, name, resourceVersion, annotations = {} } = claim.metadata;
  if (claim.spec.volumeName === volumeName && annotations[BIND_COMPLETED] !== undefined) {
    return claim;
  }
  const chosen = claim.spec.volumeName === volumeName ? {} : { [BOUND_BY_CONTROLLER]: 'yes' };
  const body = {
    metadata: { resourceVersion, annotations: { ...chosen, [BIND_COMPLETED]: 'yes' } },
    spec: { volumeName },
  };
  return await client.patch('PersistentVolumeClaim', { namespace, name }, { type: 'merge', body });
}
