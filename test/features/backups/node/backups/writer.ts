/** One replica with a real restic, a real state, and the volume of the claim `shop/data`. */

import assert from 'node:assert';
import { createReadStream } from 'node:fs';
import { mkdir, open, readdir } from 'node:fs/promises';
import type { Test } from 'tap';
import { AbandonedLocks } from '../../../../../src/features/backups/node/backups/abandoned-locks.ts';
import { archiveVolume } from '../../../../../src/features/backups/node/backups/open-volume.ts';
import type { ClusterState } from '../../../../../src/features/backups/node/backups/ports.ts';
import { performInRepository } from '../../../../../src/features/backups/node/backups/repository-tasks.ts';
import type {
  RepositoryTask,
  VolumeSource,
} from '../../../../../src/features/backups/protocol/backup-orders.ts';
import { parseAccess } from '../../../../../src/features/backups/restic/access.ts';
import { Restic } from '../../../../../src/features/backups/restic/restic.ts';
import { readNamespace } from '../../../../../src/features/backups/state/read-namespace.ts';
import { openRunState } from '../../../../../src/features/backups/state/run-state.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { backup, PASSPHRASE, source } from '../../../../support/backup-source.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

type Pack = { readonly id: string; readonly blobs: { id: string; offset: number }[] };

export const { signal } = new AbortController();
export const VOLUME = { kind: 'directory', name: 'pvc-1' } as const;

export const shell = (directory: string, script: string): Promise<string> =>
  runCommand('env', [`--chdir=${directory}`, 'sh', '-ec', script]);

export class Writer {
  readonly root: string;
  readonly url: string;
  readonly files: string;
  password = PASSPHRASE;
  freeBytes = Infinity;
  /** Called after the first bytes of an archive from another node. */
  onArchive: () => unknown = () => {};
  readonly #state: ClusterState;

  /** `script` fills the volume. */
  static async start(t: Test, script: string): Promise<Writer> {
    const state = await backup(t, source(), { passphrase: PASSPHRASE });
    const writer = new Writer(await scratch(t), state);
    for (const path of [writer.url, writer.files]) await mkdir(path);
    await shell(writer.files, script);
    await writer.command('init');
    return writer;
  }

  constructor(root: string, statePath: string) {
    this.root = root;
    this.url = `${root}/repository`;
    this.files = `${root}/${VOLUME.name}`;
    this.#state = {
      read: () => createReadStream(statePath),
      keyOf: async (file, passphrase) => (await openRunState(file, [passphrase])).passphrase,
      verify: async (file, passphrases) =>
        void (await readNamespace(file, { passphrases, namespace: 'default' })),
    };
  }

  get access() {
    return parseAccess(this.url, { RESTIC_PASSWORD: this.password });
  }

  get restic(): Restic {
    return new Restic(this.access, { scratchDir: `${this.root}/scratch` });
  }

  async perform(name: string, work: object) {
    const disk = {
      volumesDir: this.root,
      freeBytes: async () => this.freeBytes,
      containersOf: async () => [],
    };
    const { onArchive } = this;
    const ports = {
      ...disk,
      nodeName: 'here',
      directory: `${this.root}/backups`,
      locks: new AbandonedLocks(new VirtualClock()),
      state: this.#state,
      signal,
      async *archiveFrom(_node: string, wanted: VolumeSource) {
        const archive = archiveVolume(disk, wanted, signal);
        yield (await archive.next()).value;
        await onArchive();
        yield* archive;
      },
    };
    const run = { site: 'here', schedule: 'nightly', run: name };
    const task = { run, access: this.access, limitKiBps: 0, ...work };
    const report = await performInRepository(ports as never, task as RepositoryTask);
    assert(report.kind === 'done');
    return report;
  }

  saveVolume(name: string, more: object = {}) {
    return this.perform(name, {
      action: 'Volume',
      claim: 'shop/data',
      volume: VOLUME,
      from: 'here',
      ...more,
    });
  }

  /** Writes a whole run, and resolves with the part of its volume. */
  async saveRun(name: string) {
    const { saved: state } = await this.perform(name, { action: 'State' });
    const { saved } = await this.saveVolume(name);
    assert(saved);
    const volumes = [
      { ...saved, namespace: 'shop', claim: 'data', format: saved.root ? 'files' : 'tar' },
    ];
    await this.perform(name, {
      action: 'Index',
      parts: { state, volumes, images: [], failed: [] },
    });
    return saved;
  }

  /** Runs restic as an operator does. */
  command(...args: string[]): Promise<string> {
    const env = { PATH: process.env['PATH'], RESTIC_PASSWORD: this.password };
    return runCommand(
      'env',
      [`--chdir=${this.root}`, 'restic', '-q', '--no-cache', '-r', this.url, ...args],
      {
        env,
        deadlineMs: 300_000,
      },
    );
  }

  /** Inverts a byte of the blob that lists a folder of a snapshot. Resolves with its pack. */
  async damageFolder(snapshot: string, folder: string): Promise<string> {
    const cat = async (...what: string[]) =>
      JSON.parse(await this.command('cat', '--no-lock', ...what));
    const { nodes } = await cat('blob', (await cat('snapshot', snapshot)).tree);
    const { subtree } = nodes.find(({ name }: { name: string }) => name === folder);
    for (const index of await readdir(`${this.url}/index`)) {
      for (const { id, blobs } of (await cat('index', index)).packs as Pack[]) {
        const blob = blobs.find((one) => one.id === subtree);
        if (blob === undefined) continue;
        await invertByte(`${this.url}/data/${id.slice(0, 2)}/${id}`, blob.offset + 20);
        return id;
      }
    }
    assert.fail(`no pack has ${folder}`);
  }
}

export async function invertByte(path: string, position = 20): Promise<void> {
  const file = await open(path, 'r+');
  const { buffer } = await file.read(Buffer.alloc(1), 0, 1, position);
  await file.write(Buffer.of(~buffer.readUInt8()), 0, 1, position).finally(() => file.close());
}
