/** Finds the mounted volumes, local or replicated, whose file system is full or almost so. */

import { isDeepStrictEqual } from 'node:util';
import type { PersistentVolumeDetails } from '../../../src/contracts/node-details.ts';
import { REPLICATED_DRIVER } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { isSizedLocal } from '../../../src/resources/storage/sized-local.ts';
import { ALMOST_FULL_PERCENT, type FullVolume } from '../../common/local-volume-report.ts';
import { FileSystemUsage } from '../common/file-system-usage.ts';
import type { NodeAgentContext } from '../common/node-agent.ts';
import { mountedImages } from '../common/volume-directory.ts';
import type { VolumeDisk } from '../common/volume-disk.ts';

const MEASURE_MS = 60_000;
/**
 * A volume with less free space counts as full: file systems refuse writes a little before their
 * last block is used.
 */
const ROOM_BYTES_MIN = 1024 * 1024;
const KEY = 'all';

/**
 * Measures the mounted volumes below `root`, starting when the cluster has its first sized or
 * replicated volume. Returns a getter of the full ones.
 */
export function watchFullVolumes(
  context: NodeAgentContext,
  disk: VolumeDisk,
  root: string,
): () => readonly FullVolume[] {
  const usage = new FileSystemUsage(context.clock);
  let full: readonly FullVolume[] = [];
  context.reconcile({
    name: 'full-volumes',
    watches: [
      {
        kind: 'PersistentVolume',
        keys: () => [KEY],
        filter: ({ object }) =>
          isSizedLocal(object) || object.spec.csi?.driver === REPLICATED_DRIVER,
      },
    ],
    async reconcile() {
      const found = fullAmong(await usage.of(await mountedImages(root)));
      if (!isDeepStrictEqual(found, full)) {
        full = found;
        disk.changed();
      }
      const [any] = context.client.informer('PersistentVolume').keys();
      return any ? { kind: 'again', afterMs: MEASURE_MS } : { kind: 'done' };
    },
  });
  return () => full;
}

/**
 * The volumes that are full or almost full. The result has no byte counts, so that the Node is
 * written only when a volume crosses a limit.
 */
export function fullAmong(volumes: readonly PersistentVolumeDetails[]): FullVolume[] {
  return volumes.flatMap(({ name, disk }) => {
    if (!disk) return [];
    const { usedBytes, availableBytes, inodes, inodesFree } = disk;
    const hasRoom = availableBytes >= ROOM_BYTES_MIN && inodesFree > 0;
    const used = Math.max(usedBytes / (usedBytes + availableBytes), 1 - inodesFree / inodes);
    return !hasRoom || used * 100 > ALMOST_FULL_PERCENT ? { name, hasRoom } : [];
  });
}
