/**
 * Volume expansion: passes a claim's increased request on to its volume, and reports the new size
 * of the file system in the claim.
 */

import type {
  PersistentVolume,
  PersistentVolumeClaim,
} from '../../../../../agents/common/kinds.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { quantityOf, unitsOf } from '../../../../resources/common/quantity.ts';
import { requestedStorage } from '../../../../resources/core/volumes/storage.ts';
import { SIZE_BYTES_MAX } from '../../../../resources/storage/replicated/limits.ts';
import { requestedBytes } from '../../../../resources/storage/replicated/parameters.ts';
import {
  copyOn,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../../resources/storage/replicated/replicated-volume.ts';
import { type Note, normal, warning } from './facts.ts';
import { boundClaimOf, type Context, patchUnchanged } from './objects.ts';
import { observeNodes } from './observe-nodes.ts';
import { formatSize } from './placement.ts';

const CONDITIONS = ['Resizing', 'FileSystemResizePending', 'ControllerResizeError'] as const;

type Progress = {
  readonly condition?: { readonly type: (typeof CONDITIONS)[number]; readonly message: string };
  readonly storage?: string;
};

/** Takes the next step of an expansion, if there is one. Resolves to the event that describes it. */
export async function expand(
  context: Context,
  volume: ReplicatedVolume,
  handle: PersistentVolume,
): Promise<Note | undefined> {
  const { client } = context;
  const { spec, status } = volume;
  const claim = boundClaimOf(client, handle);
  if (status === undefined || claim?.status?.phase !== 'Bound') return undefined;
  const heldBytes = unitsOf(quantityOf(claim.status.capacity?.['storage']));
  if (unitsOf(requestedStorage(claim)) <= heldBytes) {
    await showProgress(context, claim, {});
    return undefined;
  }
  const sizeBytes = requestedBytes(claim);
  if (status.fileSystemBytes >= sizeBytes) {
    const storage = formatSize(status.fileSystemBytes);
    await patchUnchanged(client, ['PersistentVolume', handle], { spec: { capacity: { storage } } });
    await showProgress(context, claim, { storage });
    return normal('VolumeResizeSuccessful', `The volume has grown to ${storage}`);
  }
  if (spec.sizeBytes < sizeBytes) {
    const why = whyNoRoom(context, volume, sizeBytes);
    if (why !== undefined) {
      const message = `The volume cannot grow to ${formatSize(sizeBytes)}: ${why}`;
      await showProgress(context, claim, { condition: { type: 'ControllerResizeError', message } });
      return warning('VolumeResizeFailed', message);
    }
    await patchUnchanged(client, [REPLICATED_VOLUMES, volume], { spec: { sizeBytes } });
  }
  const message = `The volume is growing to ${formatSize(sizeBytes)}`;
  const stuck =
    status.deviceBytes >= sizeBytes && copyOn(status, status.primary?.node ?? '')?.warning;
  await showProgress(context, claim, {
    condition: stuck
      ? { type: 'FileSystemResizePending', message: stuck }
      : { type: 'Resizing', message },
  });
  return normal('Resizing', message);
}

/**
 * Why the volume cannot grow to `sizeBytes`; undefined if it can. This is checked before
 * `spec.sizeBytes` is raised, because a claim's request can be lowered again but that field cannot.
 */
function whyNoRoom(
  context: Context,
  volume: ReplicatedVolume,
  sizeBytes: number,
): string | undefined {
  if (sizeBytes > SIZE_BYTES_MAX) return `the limit is ${formatSize(SIZE_BYTES_MAX)}; request less`;
  const { copies = [], deviceBytes = 0 } = volume.status ?? {};
  const moreBytes = sizeBytes - deviceBytes;
  const nodes = observeNodes(context, volume);
  const full = copies
    .flatMap(({ node }) => nodes.get(node) ?? [])
    .filter(({ state, freeBytes }) => state === 'ready' && freeBytes < moreBytes);
  if (full.length === 0) return undefined;
  const names = full.map(({ name }) => name).join(' and ');
  return `less than ${formatSize(moreBytes)} is free for volumes on ${names}; make room there, or request less`;
}

async function showProgress(
  { client, clock }: Context,
  claim: PersistentVolumeClaim,
  { condition, storage }: Progress,
): Promise<void> {
  const all = claim.status?.conditions ?? [];
  const shown = all.find(({ type }) => CONDITIONS.some((ours) => ours === type));
  if (!storage && shown?.type === condition?.type && shown?.message === condition?.message) return;
  const since = { status: 'True', lastTransitionTime: isoSeconds(clock.nowMs()) };
  const conditions = [
    ...all.filter((one) => one !== shown),
    ...(condition ? [{ ...condition, ...since }] : []),
  ];
  const status = {
    conditions: conditions.length > 0 ? conditions : null,
    ...(storage && { capacity: { storage } }),
  };
  await patchUnchanged(client, ['PersistentVolumeClaim', claim], { status });
}
