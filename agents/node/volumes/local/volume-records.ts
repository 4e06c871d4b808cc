/**
 * Keeps a record of each PersistentVolume on the disk until this node reclaims the volume. Data
 * that has a record and no PersistentVolume is an orphan: the cluster has lost the object, for
 * example in a restore from a backup.
 */

import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { basename } from 'node:path';
import { messageOf } from '../../../../src/lib/errors.ts';
import { exists, ifMissing } from '../../../../src/lib/missing-files.ts';
import { syncDirectory, writePrivateFile } from '../../../../src/lib/private-file.ts';
import { parseDeletion, recordOf } from '../../../../src/resources/storage/deleted-volumes.ts';
import type { PersistentVolume } from '../../../common/kinds.ts';
import {
  type DeletedLocalVolume,
  RECORDS_DIRECTORY,
  recordPathOf,
} from '../../../common/local-volume-report.ts';
import { getIfPresent } from '../../../common/writes.ts';
import type { NodeAgentContext } from '../../common/node-agent.ts';
import type { VolumeDisk } from '../../common/volume-disk.ts';
import { isEmpty } from './deleted-volumes.ts';
import { isOwnName } from './provisioning.ts';

type Deps = NodeAgentContext & { readonly disk: VolumeDisk };

/** The caller runs one method at a time for a name. None touches a volume's data. */
export class VolumeRecords {
  readonly #deps: Deps;
  readonly #root: string;
  readonly #directory: string;
  readonly #orphans = new Map<string, DeletedLocalVolume>();

  constructor(deps: Deps, root: string) {
    this.#deps = deps;
    this.#root = root;
    this.#directory = `${root}/${RECORDS_DIRECTORY}`;
  }

  orphans(): readonly DeletedLocalVolume[] {
    return [...this.#orphans.values()];
  }

  /**
   * The volumes that need a `check`: the known orphans, and those with a record but no
   * PersistentVolume.
   */
  async suspects(): Promise<readonly string[]> {
    const volumes = this.#deps.client.informer('PersistentVolume');
    const files = await readdir(this.#directory).catch(ifMissing([]));
    const names = files.map((file) => basename(file, '.json')).filter(isOwnName);
    return [...names.filter((name) => !volumes.get({ name })), ...this.#orphans.keys()];
  }

  /**
   * Writes the record if it has changed. A failure, as on a full disk, is only logged: the volume
   * works without a record.
   */
  async maybeSave(volume: PersistentVolume): Promise<void> {
    const { name } = volume.metadata;
    const { local, persistentVolumeReclaimPolicy: policy } = volume.spec;
    const text = JSON.stringify({ ...recordOf(volume), local, isRetained: policy === 'Retain' });
    try {
      if (text !== (await this.#read(name))) await this.#write(name, text);
    } catch (error) {
      this.#deps.log.warn({ volume: name, error: messageOf(error) }, 'cannot record the volume');
    }
  }

  /**
   * Removes the record. Call it before the PersistentVolume is deleted, so that retained data is
   * never mistaken for an orphan.
   */
  async remove(name: string): Promise<void> {
    const path = recordPathOf(this.#root, name);
    if (!(await exists(path))) return;
    await rm(path);
    await syncDirectory(this.#directory);
  }

  /** Decides again whether `name` is an orphan. Finding a new orphan needs a quorum. */
  async check(name: string): Promise<void> {
    const orphan = await this.#findOrphan(name);
    if (this.#orphans.has(name) === (orphan !== undefined)) return;
    if (orphan) this.#orphans.set(name, orphan);
    else this.#orphans.delete(name);
    this.#deps.disk.changed();
  }

  async #findOrphan(name: string): Promise<DeletedLocalVolume | undefined> {
    const { client, clock } = this.#deps;
    if (client.informer('PersistentVolume').get({ name })) return undefined;
    const record = parseDeletion(await this.#read(name));
    if (record === undefined) return undefined;
    if ((await isEmpty(`${this.#root}/${name}`)) && (await isEmpty(`${this.#root}/sized/${name}`)))
      return undefined;
    if (this.#orphans.has(name)) return this.#orphans.get(name);
    const volume = await getIfPresent(client, 'PersistentVolume', { name });
    if (volume) return undefined;
    const deletedAt = new Date(clock.nowMs()).toISOString();
    return { local: undefined, ...record, name, deletedAt, orphanedIn: this.#root };
  }

  async #write(name: string, text: string): Promise<void> {
    await mkdir(this.#directory, { recursive: true, mode: 0o700 });
    await writePrivateFile(recordPathOf(this.#root, name), text);
  }

  #read(name: string): Promise<string | undefined> {
    return readFile(recordPathOf(this.#root, name), 'utf8').catch(ifMissing(undefined));
  }
}
