/** Explains a released PersistentVolume whose data cannot be deleted. */

import { nodeOfLocalVolume, PROVISIONED_BY } from '../../../resources/core/volumes/storage.ts';
import type { PersistentVolume } from '../../../resources/generated/kinds.ts';
import { type Finding, msSince, PATIENCE_MS } from '../common/diagnosis.ts';
import type { World } from '../common/explainer.ts';
import { eventEvidence, eventsOf } from '../common/lookups.ts';
import { titleOf } from '../common/refs.ts';

const REASON = 'VolumeFailedDelete';
const RELEASED_PHASES = ['Released', 'Failed'];
const RELEASED_INDEX = 'why/released';
/** While a deletion keeps failing, the rate limit lets its Event be renewed every five minutes. */
const RECENT_MS = 600_000;
const DELETE_BY_HAND =
  'No provisioner deletes this volume. Remove its data yourself, and then delete the PersistentVolume';

/** The volumes whose claim is gone. */
export function releasedVolumes({ client }: World): readonly PersistentVolume[] {
  const informer = client.informer('PersistentVolume');
  informer.addIndex(RELEASED_INDEX, releasedKeys, RELEASED_PHASES);
  return informer.byIndex(RELEASED_INDEX, 'released');
}

/**
 * The finding of a volume that is still to be deleted, and whose deletion has failed recently or is
 * nobody's job.
 */
export function failedDeletion(volume: PersistentVolume, world: World): Finding | undefined {
  const { persistentVolumeReclaimPolicy: policy, csi } = volume.spec;
  if (!isReleased(volume) || policy !== 'Delete') return undefined;
  const node = nodeOfLocalVolume(volume);
  const provisioner = volume.metadata.annotations?.[PROVISIONED_BY] ?? csi?.driver;
  if (node === undefined && provisioner === undefined) {
    // Nothing tries again, so no Event is renewed. The status keeps the reason.
    const { phase, message } = volume.status ?? {};
    return phase === 'Failed' ? findingOf(volume, message, DELETE_BY_HAND) : undefined;
  }
  const event = eventsOf(world, volume).find(({ reason }) => reason === REASON);
  if (!event) return undefined;
  const evidence = eventEvidence(event);
  if (msSince(world, evidence.time) > RECENT_MS) return undefined;
  // A CSI provisioner routinely fails until the volume has been detached.
  const failingMs = msSince(world, event.metadata.creationTimestamp);
  if (node === undefined && failingMs < PATIENCE_MS) return undefined;
  const remedy =
    node === undefined
      ? `Read the log of the provisioner ${provisioner}, which deletes the volume`
      : `On node ${node}, remove the obstacle that the message names, such as a mount inside the volume. The node tries again about once a minute`;
  return { ...findingOf(volume, event.message, remedy), evidence: [evidence] };
}

function findingOf(volume: PersistentVolume, message: string | undefined, remedy: string): Finding {
  return {
    severity: 'warning',
    reason: REASON,
    cause: `${titleOf(volume)} cannot be deleted: ${message ?? 'no reason is given'}`,
    remedies: [{ text: remedy }],
  };
}

const isReleased = ({ status }: PersistentVolume): boolean =>
  RELEASED_PHASES.includes(status?.phase ?? '');

const releasedKeys = (volume: PersistentVolume): string[] =>
  isReleased(volume) ? ['released'] : [];
