/**
 * A device of the kernel's NBD client, connected to the session's daemon by a Unix socket. It passes
 * requests in parallel. README.md says what that requires.
 */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { DISK_DEADLINE_MS, runScript } from '../../../../agents/node/common/disk-script.ts';
import { runCommand } from '../../../lib/linux/command.ts';
import { searchPath } from '../../../lib/linux/find-program.ts';
import { emptyNode, nbdExport, SIZE_BYTES_MAX, topNode } from './block-graph.ts';
import { SERVER_SOCKET } from './block-jobs.ts';
import {
  type Activity,
  type BlockDevice,
  type DeviceStart,
  RELEASE_MS_MAX,
  readCounters,
  readText,
} from './device.ts';
import { Disconnector } from './disconnector.ts';
import { FlushProbe } from './flush-probe.ts';
import { socketsOf } from './process-sockets.ts';
import { Saved, type VolumePaths } from './run-files.ts';
import type { StorageDaemon } from './storage-daemon.ts';
import { orderWrites } from './write-order.ts';

export type NbdOwner = {
  readonly paths: VolumePaths;
  /** The session's run directory. */
  readonly directory: string;
  readonly daemon: StorageDaemon;
  /** Unique to the session. The kernel keeps it, so it identifies the device after a restart. */
  readonly backend: string;
  /** The size of the session's graph. */
  readonly sizeBytes: () => number;
};

const MAIN = fileURLToPath(new URL('./nbd-main.ts', import.meta.url));
const EXPORT = 'device';

/**
 * Arguments: the device's name, and the mode of its cache.
 * - With an I/O scheduler, older kernels may change the tag of a request whose sending a signal has
 *   interrupted. They then take the reply for an error, and drop the connection.
 * - The daemon holds two buffers for each of 16 requests. With the kernel's default of up to 4 MiB
 *   a request, writing back pages to free memory would itself take 128 MiB.
 * - An earlier user's setting `write through` outlasts its connection, and suppresses all flushes.
 */
const QUEUE_SCRIPT = `
set -e
[ -b /dev/$1 ] || { echo "/dev/$1 is missing" >&2; exit 1; }
cd /sys/block/$1/queue
echo none > scheduler
echo 256 > max_sectors_kb
[ "$2" = 'write through' ] && exit
echo "$2" > write_cache
grep -qxF "$2" write_cache || { echo "the kernel would send $1 no flushes" >&2; exit 1; }`;

const READ_SCRIPT = 'dd if="$1" of=/dev/null bs=4096 count=1 iflag=direct status=none';

/**
 * A device that writes through sends no flush, so its fsync succeeds even without a connection. A
 * broken connection is never replaced, so the read proves that no earlier request was lost.
 */
const FLUSH_SCRIPT = `file_call fsync "$1" && ${READ_SCRIPT}`;

export class NbdDevice implements BlockDevice {
  readonly #owner: NbdOwner;
  readonly #disconnector: Disconnector;
  /** `socket` is the daemon's end of the kernel's connection, such as `socket:[4711]`. */
  readonly #saved: Saved<{ readonly socket?: string }>;
  readonly #probe = new FlushProbe(() => this.#flushCheaply());
  #name: string | undefined;

  constructor(owner: NbdOwner) {
    this.#owner = owner;
    this.#disconnector = new Disconnector(owner.paths, owner.directory);
    this.#saved = new Saved(join(owner.directory, 'nbd.json'), {});
  }

  /**
   * The device stays empty until `expose`. So nothing can read the block node without data, and
   * leave its zeros in the device's page cache.
   */
  async start({ options, empty, writesThrough }: DeviceStart): Promise<void> {
    const { daemon, directory, backend } = this.#owner;
    const { messageFile } = this.#disconnector;
    await this.#disconnector.prepare(backend);
    // An export cannot be resized, so it has the largest size. The device's size limits requests.
    await daemon.start(
      [['blockdev', emptyNode(empty, SIZE_BYTES_MAX)], ['blockdev', topNode(empty)], ...options],
      { lockFile: messageFile },
    );
    await daemon.execute('block-export-add', nbdExport(EXPORT, await orderWrites(daemon)));
    await this.#disconnector.start();
    const before = this.#sockets();
    const mode = writesThrough ? 'writes-through' : 'flushes';
    await this.#run('connect', [join(directory, SERVER_SOCKET), EXPORT, mode, messageFile]);
    const [socket, ...more] = this.#sockets().difference(before);
    if (socket === undefined || more.length > 0) {
      throw new Error("cannot tell which of the daemon's sockets leads to the NBD device");
    }
    this.#saved.update({ socket });
    const cache = writesThrough ? 'write through' : 'write back';
    await runScript('set up NBD', QUEUE_SCRIPT, [`nbd${this.#index()}`, cache]);
  }

  name(): string | undefined {
    const isOurs = (name: string | undefined) =>
      readText(`/sys/block/${name}/backend`) === this.#owner.backend;
    if (!isOurs(this.#name)) this.#name = readdirSync('/sys/block').find(isOurs);
    return this.#name;
  }

  async expose(): Promise<string> {
    await this.#run('resize', [this.#index(), String(this.#owner.sizeBytes())]);
    return `/dev/${this.name()}`;
  }

  /**
   * Reads are served by the local disk, and go on while a link holds up the writes. So they do not
   * count as progress while a write or the probe's flush is in flight.
   */
  activity(): Activity {
    const name = this.name();
    const { reads, writes, sectorsWritten } = readCounters(name);
    const [reading = 0, writing = 0] = readText(`/sys/block/${name}/inflight`)
      .split(/\s+/)
      .map(Number);
    const waiting = writing + Number(this.#probe.isInFlight);
    return {
      inFlight: reading + waiting,
      completed: waiting > 0 ? writes : reads + writes,
      // If the probe's flush counted as a write, each generation would cause the next.
      writes: sectorsWritten,
    };
  }

  watchFlushes(): void {
    const name = this.name();
    if (readText(`/sys/block/${name}/queue/write_cache`) !== 'write back') return;
    this.#probe.maybeStart(readCounters(name).sectorsWritten);
  }

  isCutOff(): boolean {
    const { socket } = this.#saved.value;
    return socket !== undefined && !this.#sockets().has(socket);
  }

  isConnected(): Promise<boolean> {
    const read = runScript('read the device', READ_SCRIPT, [`/dev/${this.name()}`]);
    return read.then(() => true).catch(() => false);
  }

  async release(signal: AbortSignal): Promise<void> {
    await this.#run('release', [this.#index(), String(RELEASE_MS_MAX)], signal);
    await runScript('flush', FLUSH_SCRIPT, [`/dev/nbd${this.#index()}`]);
  }

  guard(): Promise<void> {
    return this.#disconnector.revive();
  }

  remove(): Promise<void> {
    return this.#disconnector.finish();
  }

  /** No data depends on this fsync, so it need not start Node.js, as `fileCall` does. */
  #flushCheaply(): Promise<unknown> {
    const options = { env: { PATH: searchPath() }, deadlineMs: DISK_DEADLINE_MS };
    return runCommand('busybox', ['sync', `/dev/${this.name()}`], options);
  }

  #sockets(): ReadonlySet<string> {
    return new Set(socketsOf(this.#owner.daemon.pid()).values());
  }

  #index(): string {
    const name = this.name();
    if (name === undefined) throw new Error('the NBD device has been disconnected');
    return name.slice('nbd'.length);
  }

  async #run(task: string, args: readonly string[], signal?: AbortSignal): Promise<void> {
    const all = [MAIN, task, this.#owner.backend, ...args];
    // The environment is empty, since NODE_OPTIONS and the like are meant for the Skein process.
    const options = { env: {}, deadlineMs: DISK_DEADLINE_MS, ownGroup: true };
    await runCommand(process.execPath, all, { ...options, ...(signal && { signal }) }).catch(
      (cause: Error) => {
        const complaint = cause.message.split(`${all.join(' ')}: `).at(-1);
        throw new Error(`cannot ${task} the NBD device: ${complaint}`, { cause });
      },
    );
  }
}
