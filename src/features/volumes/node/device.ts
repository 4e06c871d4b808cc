/**
 * The kernel's side of a session: a block device, and the file system that is mounted on it. Only
 * subprocesses access them, never the Skein process itself.
 */

import { readFileSync } from 'node:fs';
import { runScript, scriptOutput } from '../../../../agents/node/common/disk-script.ts';
import { growFileSystem, mountFileSystem } from '../../../../agents/node/volumes/file-system.ts';
import { readMounts } from '../../../lib/linux/mounts.ts';
import type {
  Generation,
  PlacedGeneration,
  VolumeSpec,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { type Owner, writeGeneration } from './generation-block.ts';
import type { DaemonOptions, StorageDaemon } from './storage-daemon.ts';

/** Counts of the device's I/O requests. */
export type Activity = {
  readonly inFlight: number;
  /** The requests in flight are stalled if this count does not change. */
  readonly completed: number;
  /** Changes with each completed write. */
  readonly writes: number;
};

export type DeviceStart = {
  readonly daemon: StorageDaemon;
  /** The daemon's options that do not depend on the kind of device. */
  readonly options: DaemonOptions;
  /** The name for the block node without data that the daemon serves at first. */
  readonly empty: string;
  readonly sizeBytes: number;
  readonly writesThrough: boolean;
};

/** How the kernel's requests reach the session's daemon: `loop-device.ts` or `nbd-device.ts`. */
export type BlockDevice = {
  /** Starts the daemon, and connects the kernel to it. */
  start(start: DeviceStart): Promise<void>;
  /** The kernel's name, such as loop3 or nbd0. Undefined while there is no device. */
  name(): string | undefined;
  /** Resolves with the file or device that has the volume's blocks, at the size of the graph. */
  expose(): Promise<string>;
  /** Never blocks. */
  activity(): Activity;
  /** Call it at intervals, or `activity` may miss a stalled flush. Never blocks. */
  watchFlushes(): void;
  /** True if the daemon has closed the kernel's connection, although it may be running. */
  isCutOff(): boolean;
  /** False if the kernel has given up its connection, which the daemon may not have noticed. */
  isConnected(): Promise<boolean>;
  /**
   * Resolves when the kernel has released the file system and everything is flushed. Rejects if a
   * request may have been lost, or if the file system is still in use after RELEASE_MS_MAX.
   */
  release(signal: AbortSignal): Promise<void>;
  /** Call it at intervals, also after the daemon's end, or requests may wait for the daemon forever. */
  guard(): Promise<void>;
  /** Removes what is left once the daemon has ended. All requests fail from then on. */
  remove(): Promise<void>;
};

export const RELEASE_MS_MAX = 20_000;

export class Device {
  readonly block: BlockDevice;
  readonly mountPoint: string;

  constructor(block: BlockDevice, mountPoint: string) {
    this.block = block;
    this.mountPoint = mountPoint;
  }

  /** Such as /dev/loop3 or /dev/nbd1000. */
  get path(): string {
    return `/dev/${this.block.name()}`;
  }

  async isMounted(): Promise<boolean> {
    const last = (await readMounts()).findLast(({ point }) => point === this.mountPoint);
    return last?.source === this.path;
  }

  activity(): Activity {
    return this.block.activity();
  }

  /** True if the file system is mounted, but has turned read-only or shut down after an error. */
  async hasFailed(): Promise<boolean> {
    if (!(await this.isMounted())) return false;
    const ext4Options = readText(`/proc/fs/ext4/${this.block.name()}/options`);
    if (ext4Options !== '') return /^(ro|emergency_ro|shutdown)$/m.test(ext4Options);
    // XFS shows a shutdown only by failing every call.
    const script = '[ -d "$1" ] && [ -w "$1" ] || echo failed';
    const output = await scriptOutput('check the file system', script, [this.mountPoint]);
    return output !== '' && (await this.isMounted());
  }

  writeGeneration(owner: Owner, generation: Generation): Promise<PlacedGeneration> {
    const place = { mountPoint: this.mountPoint, device: this.path };
    return writeGeneration({ ...owner, ...place }, generation);
  }

  async mount(spec: VolumeSpec, mayBeSmaller: boolean): Promise<void> {
    // The pod agent applies `ro` to the mounts of containers.
    const mountOptions = spec.mountOptions
      ?.flatMap((options) => options.split(','))
      .filter((option) => option !== 'ro');
    const place = { image: await this.block.expose(), mountPoint: this.mountPoint };
    await mountFileSystem({ ...spec, mountOptions, ...place }, { mayBeSmaller });
  }

  async grow({ fsType }: VolumeSpec, sizeBytes: number): Promise<void> {
    const image = await this.block.expose();
    await growFileSystem({ fsType, image, mountPoint: this.mountPoint }, sizeBytes);
  }

  /** Resolves and rejects as `BlockDevice.release` does. */
  async unmount(signal: AbortSignal): Promise<void> {
    await this.#detachFileSystem();
    await this.block.release(signal);
  }

  /** Removes the device and the mount of a daemon that has ended. */
  async remove(): Promise<void> {
    // The device goes first, because unmounting waits for its requests.
    await this.block.remove();
    await this.#detachFileSystem();
  }

  async #detachFileSystem(): Promise<void> {
    await detach(this.mountPoint);
    // Removing the mount point also unmounts it in other mount namespaces, as in a container that
    // mounts the host's root. It is created again at once, to keep its disk block for the next
    // mount.
    await runScript('unmount', 'rmdir "$1" && mkdir -m 700 "$1" || true', [this.mountPoint]);
  }
}

/** What a block device has completed. A flush counts as a write of no sectors. */
export function readCounters(
  name: string | undefined,
): Record<'reads' | 'writes' | 'sectorsWritten', number> {
  const [reads = 0, , , , writes = 0, , sectorsWritten = 0] = readText(`/sys/block/${name}/stat`)
    .split(/\s+/)
    .map(Number);
  return { reads, writes, sectorsWritten };
}

/** Unmounts `path` without accessing it. */
export async function detach(path: string): Promise<void> {
  for (const { point } of await readMounts()) {
    if (point === path) await runScript('unmount', 'umount -l -i --no-canonicalize "$1"', [path]);
  }
}

/** The text of a file of the kernel; empty if there is no such file. */
export function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch {
    return '';
  }
}
