/** The names by which controllers, nodes and CSI sidecars refer to a CSI volume. */

import { hash } from 'node:crypto';
import type { CSIDriver, Node } from '../generated/kinds.ts';

export type CsiVolumeId = { readonly driver: string; readonly volumeHandle: string };

/**
 * A volume's name in a Node's `volumesAttached` and `volumesInUse`. PersistentVolumes with the same
 * driver and volume handle share this name.
 */
export function uniqueVolumeName({ driver, volumeHandle }: CsiVolumeId): string {
  return `kubernetes.io/csi/${driver}^${volumeHandle}`;
}

/** The name of the VolumeAttachment of a volume and a node. */
export function attachmentName({ driver, volumeHandle }: CsiVolumeId, node: string): string {
  return `csi-${hash('sha256', `${volumeHandle}${driver}${node}`)}`;
}

/** A driver without a CSIDriver object needs VolumeAttachments. */
export function requiresAttach(driver: CSIDriver | undefined): boolean {
  return driver?.spec.attachRequired !== false;
}

/** The unique names in `status.volumesAttached`. */
export function attachedVolumes(node: Node | undefined): readonly string[] {
  return (node?.status?.volumesAttached ?? []).map(({ name }) => name);
}

/**
 * The shortest `nodeAllocatableUpdatePeriodSeconds`. Upstream refuses a shorter one. Here it is
 * raised to this value instead, because release 0.4.0 stored any value.
 */
export const LIMIT_PERIOD_SECONDS_MIN = 10;
const LIMIT_PERIOD_SECONDS_MAX = 86_400;

/**
 * How often a node asks the driver how many volumes it can attach. Undefined: only once, when the
 * driver registers.
 */
export function limitPeriodMs(driver: CSIDriver | undefined): number | undefined {
  const seconds = driver?.spec.nodeAllocatableUpdatePeriodSeconds;
  if (seconds === undefined) return undefined;
  return (
    Math.min(Math.max(Number(seconds), LIMIT_PERIOD_SECONDS_MIN), LIMIT_PERIOD_SECONDS_MAX) * 1000
  );
}
