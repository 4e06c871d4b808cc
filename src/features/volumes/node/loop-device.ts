/**
 * A loop device on a file that the session's daemon serves through FUSE. It works on every kernel,
 * and passes one request at a time.
 */

import { readdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { runScript } from '../../../../agents/node/common/disk-script.ts';
import { emptyNode, fuseExport, topNode } from './block-graph.ts';
import {
  type Activity,
  type BlockDevice,
  type DeviceStart,
  detach,
  RELEASE_MS_MAX,
  readCounters,
  readText,
} from './device.ts';
import { FUSE_DESCRIPTOR, qemuVersion } from './storage-daemon.ts';

const RELEASE_POLL_MS = 50;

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

export class LoopDevice implements BlockDevice {
  /** The FUSE file. Its path is unique to the session, and so identifies the loop device. */
  readonly #file: string;
  #name: string | undefined;

  constructor(file: string) {
    this.#file = file;
  }

  async start({ daemon, options, empty, sizeBytes, writesThrough }: DeviceStart): Promise<void> {
    await daemon.start(
      [
        ['blockdev', emptyNode(empty, sizeBytes, writesThrough)],
        ['blockdev', topNode(empty)],
        ...options,
        ...fuseExport(FUSE_DESCRIPTOR, await qemuVersion()),
      ],
      { fuseFile: this.#file },
    );
    // The flushes must end first. QEMU 7.2 flushes when `prepare` closes the file after its
    // fallocate, which would use up the one refusal.
    if (writesThrough) await runScript('set up FUSE', END_FLUSHES_SCRIPT, [this.#file]);
    await this.prepare();
  }

  /** Runs PREPARE_SCRIPT. Call it only while the daemon serves its `emptyNode`. */
  prepare(): Promise<void> {
    return runScript('set up FUSE', PREPARE_SCRIPT, [this.#file]);
  }

  name(): string | undefined {
    const isOurs = (name: string | undefined) =>
      readText(`/sys/block/${name}/loop/backing_file`) === this.#file;
    if (!isOurs(this.#name)) this.#name = readdirSync('/sys/block').find(isOurs);
    return this.#name;
  }

  /** The FUSE file has the size of the graph by itself, and the mount makes its loop device. */
  async expose(): Promise<string> {
    return this.#file;
  }

  /** Requests in flight are taken from FUSE, because older kernels omit a loop device's flushes. */
  activity(): Activity {
    const { reads, writes } = readCounters(this.name());
    const inFlight = Number(readText(`${this.#file}.waiting`));
    return { inFlight, completed: reads + writes, writes };
  }

  /** FUSE counts flushes like other requests. */
  watchFlushes(): void {}

  /** A FUSE connection ends only with its daemon. */
  isCutOff(): boolean {
    return false;
  }

  async isConnected(): Promise<boolean> {
    return true;
  }

  async release(signal: AbortSignal): Promise<void> {
    for (let ms = 0; this.name() !== undefined; ms += RELEASE_POLL_MS) {
      if (ms >= RELEASE_MS_MAX) throw new Error('a process still uses the file system');
      await delay(RELEASE_POLL_MS, undefined, { signal });
    }
    await runScript('flush', 'file_call fsync "$1"', [this.#file]);
  }

  /** FUSE fails the requests of a daemon that has ended. */
  async guard(): Promise<void> {}

  async remove(): Promise<void> {
    await detach(this.#file);
    await detach(`${this.#file}.control`);
  }
}
