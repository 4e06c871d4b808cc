/**
 * The kernel's side of a session: the FUSE file, its loop device, and the mount. Only subprocesses
 * access them, never the Skein process itself.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { runScript, scriptOutput } from '../../../../agents/node/common/disk-script.ts';
import { growFileSystem, mountFileSystem } from '../../../../agents/node/volumes/file-system.ts';
import { readMounts } from '../../../lib/linux/mounts.ts';
import type {
  Generation,
  PlacedGeneration,
  VolumeSpec,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { type Owner, writeGeneration } from './generation-block.ts';

/** Counts of the device's I/O requests: in flight, completed, and completed writes. */
export type Activity = {
  readonly inFlight: number;
  readonly completed: number;
  readonly writes: number;
};

const RELEASE_POLL_MS = 50;
const RELEASE_POLLS_MAX = 400;

/**
 * Works around two bugs in the FUSE export of QEMU 7.2, each of which corrupts data:
 * - The export reads the next request into the buffer of a write that is still running. So the
 *   script limits the kernel to one request at a time.
 * - The export ignores hole punching, which a loop device uses to zero blocks. So the script
 *   provokes one ENOSYS. The kernel then never sends fallocate again, and writes zeros instead.
 *
 * fusectl names a connection by its minor device number. In the number from stat(2), the bits of
 * the minor lie on both sides of the major.
 */
const PREPARE_SCRIPT = `
set -e
device=$(stat -c %d "$1")
connection=$(( (device & 0xff) | ((device >> 12) & 0xfff00) ))
mkdir "$1.control"
mount -t fusectl fusectl "$1.control"
ln -s "$1.control/$connection/waiting" "$1.waiting"
echo 1 > "$1.control/$connection/max_background"
if fallocate --punch-hole -l 4096 "$1" 2> /dev/null; then
  echo 'fallocate cannot be turned off' >&2
  exit 1
fi`;

/**
 * Provokes ENOSYS for one fsync. The kernel then sends no further fsync to the FUSE daemon, and
 * reports success for each. The script writes first, because QEMU flushes only after a write.
 */
const END_FLUSHES_SCRIPT =
  'dd if=/dev/zero of="$1" bs=4096 count=1 oflag=direct conv=notrunc,fsync';

export class Device {
  /** The FUSE file. Its path is unique to the session, and so identifies the loop device. */
  readonly file: string;
  readonly mountPoint: string;
  #loop: string | undefined;

  constructor(file: string, mountPoint: string) {
    this.file = file;
    this.mountPoint = mountPoint;
  }

  async isMounted(): Promise<boolean> {
    const last = (await readMounts()).findLast(({ point }) => point === this.mountPoint);
    return last?.source === `/dev/${this.#findLoop()}`;
  }

  /**
   * Reads the request counters without blocking. Requests in flight are taken from FUSE, because
   * older kernels omit flushes from the statistics of a loop device.
   */
  activity(): Activity {
    const fields = readText(`/sys/block/${this.#findLoop()}/stat`).split(/\s+/).map(Number);
    const [reads = 0, , , , writes = 0] = fields;
    return {
      inFlight: Number(readText(`${this.file}.waiting`)),
      completed: reads + writes,
      writes,
    };
  }

  /** True if the file system is mounted, but has turned read-only or shut down after an error. */
  async hasFailed(): Promise<boolean> {
    if (!(await this.isMounted())) return false;
    const ext4Options = readText(`/proc/fs/ext4/${this.#findLoop()}/options`);
    if (ext4Options !== '') return /^(ro|emergency_ro|shutdown)$/m.test(ext4Options);
    // XFS shows a shutdown only by failing every call.
    const script = '[ -d "$1" ] && [ -w "$1" ] || echo failed';
    const output = await scriptOutput('check the file system', script, [this.mountPoint]);
    return output !== '' && (await this.isMounted());
  }

  writeGeneration(owner: Owner, generation: Generation): Promise<PlacedGeneration> {
    const place = { mountPoint: this.mountPoint, device: `/dev/${this.#findLoop()}` };
    return writeGeneration({ ...owner, ...place }, generation);
  }

  /** Runs PREPARE_SCRIPT. Call it only while the daemon serves its `emptyNode`. */
  prepare(): Promise<void> {
    return runScript('set up FUSE', PREPARE_SCRIPT, [this.file]);
  }

  /**
   * Permanently stops the kernel from sending flushes to this device. Call it only while the daemon
   * serves an `emptyNode` that refuses one flush, and before `prepare`. QEMU 7.2 flushes when
   * `prepare` closes the file after its fallocate, which would use up the one refusal.
   */
  endFlushes(): Promise<void> {
    return runScript('set up FUSE', END_FLUSHES_SCRIPT, [this.file]);
  }

  async mount(spec: VolumeSpec, mayBeSmaller: boolean): Promise<void> {
    // The pod agent applies `ro` to the mounts of containers.
    const mountOptions = spec.mountOptions
      ?.flatMap((options) => options.split(','))
      .filter((option) => option !== 'ro');
    const fileSystem = { ...spec, mountOptions, image: this.file, mountPoint: this.mountPoint };
    await mountFileSystem(fileSystem, { mayBeSmaller });
  }

  grow({ fsType }: VolumeSpec, sizeBytes: number): Promise<void> {
    return growFileSystem({ fsType, image: this.file, mountPoint: this.mountPoint }, sizeBytes);
  }

  /**
   * Resolves when the kernel has released the file system and everything is flushed. Rejects if a
   * process keeps the file system in use.
   */
  async unmount(signal: AbortSignal): Promise<void> {
    await this.#detachFileSystem();
    for (let polls = 0; this.#findLoop() !== undefined; polls++) {
      if (polls === RELEASE_POLLS_MAX) throw new Error('a process still uses the file system');
      await delay(RELEASE_POLL_MS, undefined, { signal });
    }
    await runScript('flush', 'file_call fsync "$1"', [this.file]);
  }

  /** Removes the mounts of a daemon that has ended. */
  async remove(): Promise<void> {
    await this.#detachFileSystem();
    await detach(this.file);
    await detach(`${this.file}.control`);
  }

  async #detachFileSystem(): Promise<void> {
    await detach(this.mountPoint);
    // Removing the mount point also unmounts it in other mount namespaces, as in a container that
    // mounts the host's root. It is created again at once, to keep its disk block for the next
    // mount.
    await runScript('unmount', 'rmdir "$1" && mkdir -m 700 "$1" || true', [this.mountPoint]);
  }

  #findLoop(): string | undefined {
    const isOurs = (name: string | undefined) =>
      readText(`/sys/block/${name}/loop/backing_file`) === this.file;
    if (!isOurs(this.#loop)) this.#loop = readdirSync('/sys/block').find(isOurs);
    return this.#loop;
  }
}

async function detach(path: string): Promise<void> {
  for (const { point } of await readMounts()) {
    if (point === path) await runScript('unmount', 'umount -l -i --no-canonicalize "$1"', [path]);
  }
}

function readText(path: string): string {
  try {
    return readFileSync(path, 'utf8').trim();
  } catch {
    return '';
  }
}
