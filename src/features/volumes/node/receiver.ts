/** The daemon that writes what the primary sends into this node's copy. It serves one link of one session. */

import { randomInt } from 'node:crypto';
import { existsSync } from 'node:fs';
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { removeTree } from '../../../lib/linux/remove-tree.ts';
import { RECEIVER_PORTS } from '../../../resources/storage/replicated/limits.ts';
import {
  EXPORT_USES,
  exportName,
  fileNode,
  nbdExport,
  nbdServer,
  SCRUB_EXPORT,
  sized,
} from './block-graph.ts';
import { IMAGE, inodeOf, prepareImage } from './copy-files.ts';
import { exportOf, type Scan, type ScrubScan, writeDigests } from './digests.ts';
import { newKeyPair, writeCredentials } from './keys.ts';
import { setNoDelay } from './process-sockets.ts';
import { Saved, type VolumePaths } from './run-files.ts';
import type { ReceiverState, Step } from './steps.ts';
import { makeRunDirectory, qemuVersion, StorageDaemon } from './storage-daemon.ts';
import { trialEnded } from './trial-mount.ts';
import { settleImage } from './write-through.ts';

export type ReceiverOptions = Extract<Step, { kind: 'start-receiver' }> & {
  readonly address: string;
  readonly sizeBytes: number;
  /** Told if the receiver works, but may delay its replies. Default: the start rejects. */
  readonly onSlowReplies?: (error: unknown) => void;
};

type ReceiverRecord = Omit<ReceiverState, 'isRunning'>;

/** The record of a receiver whose start was interrupted. No real link has the number 0. */
const UNFINISHED: ReceiverRecord = {
  link: 0,
  primaryKey: '',
  receiver: { key: '', address: '', port: 0, sizeBytes: 0 },
};

export class ReceiverDaemon {
  readonly #paths: VolumePaths;
  readonly #directory: string;
  readonly #daemon: StorageDaemon;

  constructor(paths: VolumePaths) {
    this.#paths = paths;
    this.#directory = join(paths.run, 'receiver');
    this.#daemon = new StorageDaemon(paths, this.#directory, 'receiver');
  }

  /** The receiver's state. Undefined only if no receiver process can still be running. */
  observe(): ReceiverState | undefined {
    const isRunning = this.#daemon.isAlive();
    if (!isRunning && !existsSync(this.#directory)) return undefined;
    return { ...this.#saved().value, isRunning };
  }

  /** Starts the receiver on a random port. Rejects if that port is taken; `stop` then cleans up. */
  async start(options: ReceiverOptions, signal: AbortSignal): Promise<void> {
    const { link, primaryKey, address, sizeBytes, withDigests } = options;
    const directory = this.#directory;
    const keys = newKeyPair();
    const port = randomInt(RECEIVER_PORTS.first, RECEIVER_PORTS.last + 1);
    const image = join(this.#paths.copy, IMAGE);
    await trialEnded(image);
    const before = await stat(image);
    await settleImage(image);
    await makeRunDirectory(this.#paths, directory);
    await writeCredentials(join(directory, `link-${link}`), keys, primaryKey);
    await this.#daemon.start(nbdServer(link, { type: 'inet', host: address, port: String(port) }));
    await this.#replyAtOnce().catch(options.onSlowReplies);
    if (withDigests) await this.#offerDigests({ image, sizeBytes, directory, signal });
    // If another program is still writing the image, for example to restore an older version, it
    // would overwrite what the catch-up repairs.
    if ((await stat(image)).mtimeMs !== before.mtimeMs) {
      throw new Error(`another program writes to ${image}: end it, or let it finish`);
    }
    await this.#export(sizeBytes);
    this.#saved().update({
      link,
      primaryKey,
      inode: inodeOf(before),
      receiver: { key: keys.key, address, port, sizeBytes },
    });
  }

  /** Exports the image at its new size. The exports with the old size remain. */
  async grow(sizeBytes: number): Promise<void> {
    await this.#export(sizeBytes);
    const saved = this.#saved();
    saved.update({ receiver: { ...saved.value.receiver, sizeBytes } });
  }

  /**
   * Computes the digests of the copy while writes continue, and exports them in place of the
   * digests of any earlier scrub.
   */
  async digest(scrub: ScrubScan, signal: AbortSignal): Promise<void> {
    const daemon = this.#daemon;
    for (const { id } of await daemon.execute<{ id: string }[]>('query-block-exports')) {
      if (!id.startsWith(SCRUB_EXPORT)) continue;
      await daemon.execute('block-export-del', { id, mode: 'hard' });
      await daemon.execute('blockdev-del', { 'node-name': id });
    }
    const { sizeBytes } = this.#saved().value.receiver;
    const image = join(this.#paths.copy, IMAGE);
    await this.#offerDigests({ image, sizeBytes, directory: this.#directory, signal, scrub });
  }

  /** Kills the receiver. Once this resolves, the session that wrote to it is fenced. */
  async stop(): Promise<void> {
    await this.#daemon.kill();
    await removeTree(this.#directory);
  }

  /** Leaves the daemon running. */
  handOver(): void {
    this.#daemon.handOver();
  }

  /**
   * QEMU 7.2 holds a reply back until TCP has acknowledged the previous one. A burst of parallel
   * writes would then wait 40 ms for the primary's delayed acknowledgement.
   */
  async #replyAtOnce(): Promise<void> {
    const pid = this.#daemon.pid();
    if (pid !== undefined && (await qemuVersion()) < 8) setNoDelay(pid);
  }

  async #offerDigests(scan: Scan): Promise<void> {
    const [name, file] = [exportOf(scan), await writeDigests(scan)];
    const node = { driver: 'file', 'node-name': name, filename: `/run/${file}`, 'read-only': true };
    // Unlink the file at once. The daemon keeps it open, so its tmpfs memory is freed when the
    // block node is deleted.
    await this.#daemon
      .execute('blockdev-add', node)
      .finally(() => rm(join(scan.directory, file), { force: true }));
    await this.#daemon.execute('block-export-add', nbdExport(name, name, { writable: false }));
  }

  async #export(sizeBytes: number): Promise<void> {
    const daemon = this.#daemon;
    const file = fileNode(IMAGE, await prepareImage(join(this.#paths.copy, IMAGE)));
    const present = await daemon.execute<{ id: string }[]>('query-block-exports');
    for (const use of EXPORT_USES) {
      const name = exportName(use, sizeBytes);
      if (present.some(({ id }) => id === name)) continue;
      const node = `image-${randomInt(2 ** 40)}`;
      // Put a `raw` node between the export and the file. On an export directly on a file, QEMU 7.2
      // flushes before it has counted the write. It then considers the file clean and skips the
      // flush, at the first write and at concurrent writes.
      await daemon.execute('blockdev-add', sized(node, file, sizeBytes));
      // `catch-up` writes through too: its data was acknowledged long ago, so no flush will follow.
      const writethrough = use !== 'live';
      await daemon.execute('block-export-add', nbdExport(name, node, { writethrough }));
    }
  }

  #saved(): Saved<ReceiverRecord> {
    return new Saved(join(this.#directory, 'receiver.json'), UNFINISHED);
  }
}
