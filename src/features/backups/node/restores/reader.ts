/** The part of restoring that needs the repository's password, and so runs only on replicas. */

import { randomUUID } from 'node:crypto';
import { isNotFound } from '../../../../client/errors.ts';
import type { Client } from '../../../../client/types.ts';
import type { Saved } from '../../../../extension/portable.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import { removeTree } from '../../../../lib/linux/remove-tree.ts';
import { awaitedRestore } from '../../../../resources/storage/restored-claims.ts';
import { repositoryOf } from '../../kinds/repository-of.ts';
import type { Restore, RestoreSpec } from '../../kinds/restore.ts';
import type { Fill, TaskResult } from '../../protocol/restore-orders.ts';
import { credentialsIn, parseAccess } from '../../restic/access.ts';
import { chooseRun } from '../../restic/choose-run.ts';
import { type ListedRun, listRuns, readIndex } from '../../restic/layout.ts';
import { contentsOf, passphrasesOf, readStream, readVolume } from '../../restic/read-part.ts';
import { Restic } from '../../restic/restic.ts';
import type { ImagePart, RepositoryAccess } from '../../restic/schemas.ts';
import { fillVolume, restoreVolume } from '../common/fill-volume.ts';
import { restoreObjects } from './restore-objects.ts';

export type ReaderComponents = {
  /**
   * An administrator's client, since a namespace may hold objects of any kind and grant any role.
   */
  readonly client: Client;
  /**
   * Reads the objects of one namespace from a state file in the format of `skein backup create`.
   */
  readonly readNamespace: (
    state: AsyncIterable<Uint8Array>,
    wanted: { readonly passphrases: readonly string[]; readonly namespace: string },
  ) => Promise<readonly Saved[]>;
  /** Loads the unnamed image of an archive, names it and pins it. */
  readonly loadImage: (
    archive: AsyncIterable<Uint8Array>,
    names: readonly string[],
    signal: AbortSignal,
  ) => Promise<void>;
};

type Session = {
  readonly restic: Restic;
  readonly access: RepositoryAccess;
  close(): Promise<void>;
};

/** `restic restore` shows no progress, so only a deadline ends one whose link has stalled. */
const RESTORE_DEADLINE = { baseMs: 3_600_000, bytesPerMs: 32, maxMs: 14 * 24 * 3_600_000 };

export class Reader {
  readonly #components: ReaderComponents;
  readonly #scratchDir: string;
  /**
   * One stream for each node at a time, so that a worker cannot make this replica run many restic
   * processes at once.
   */
  readonly #streams = new KeyedMutex();

  constructor(components: ReaderComponents, scratchDir: string) {
    this.#components = components;
    this.#scratchDir = scratchDir;
  }

  /**
   * The runs in the repository of `spec`, newest first. A run that a schedule lists in
   * `status.damagedRuns` is marked as incomplete.
   */
  async runs(spec: RestoreSpec, signal: AbortSignal): Promise<ListedRun[]> {
    const runs = await this.#with(spec, signal, ({ restic }) => listRuns(restic));
    const { items } = await this.#components.client.list('backupschedules.skein.io');
    const damaged = items.flatMap(({ status }) => status?.damagedRuns ?? []);
    return runs.map((run) => (damaged.includes(run.index) ? { ...run, isComplete: false } : run));
  }

  async chooseRun(name: string, signal: AbortSignal): Promise<TaskResult> {
    const { spec } = await this.#restore(name);
    const system = await this.#components.client.get('Namespace', { name: 'kube-system' });
    const wanted = { ...spec, site: system.metadata.uid };
    const { run, index, timeMs } = chooseRun(await this.runs(spec, signal), wanted);
    return { run: { name: run, index, time: isoSeconds(timeMs) } };
  }

  async restoreObjects(name: string, signal: AbortSignal): Promise<TaskResult> {
    const { client, readNamespace } = this.#components;
    const restore = await this.#restore(name);
    const { run, volumes } = restore.status ?? {};
    if (run === undefined || volumes !== undefined) throw outdated(name);
    return this.#with(restore.spec, signal, async ({ restic, access }) => {
      const index = await readIndex(restic, run.index);
      const read = (namespace: string) =>
        readNamespace(readStream(restic, index.state, 'state'), {
          passphrases: passphrasesOf(index, access),
          namespace,
        });
      return restoreObjects({ client, restore, index, read, signal });
    });
  }

  async loadImage(name: string, image: ImagePart, signal: AbortSignal): Promise<void> {
    await this.#with((await this.#restore(name)).spec, signal, ({ restic }) =>
      this.#components.loadImage(readStream(restic, image, 'image'), image.names, signal),
    );
  }

  /** Fills a volume of this node. */
  async fill(
    fill: Fill,
    { node, directory }: { readonly node: string; readonly directory: string },
    signal: AbortSignal,
  ): Promise<void> {
    const { spec, part } = await this.#allow(fill, node);
    const { bytes, entries, root } = part;
    if (root === undefined) {
      const archive = this.archive(fill, node, signal);
      await fillVolume(directory, { archive, saved: { entries } }, signal);
      return;
    }
    const { baseMs, bytesPerMs, maxMs } = RESTORE_DEADLINE;
    const late = AbortSignal.timeout(Math.min(maxMs, baseMs + Math.ceil(bytes / bytesPerMs)));
    await this.#with(spec, AbortSignal.any([signal, late]), async ({ restic }) => {
      const counted = { ...part, ...(await contentsOf(restic, part)) };
      // Check again: counting may have taken minutes, and the next call empties the volume.
      await this.#allow(fill, node);
      await restoreVolume(directory, counted, { restic, signal });
    }).catch((error: unknown) => {
      if (!late.aborted) throw error;
      throw new SkeinError('deadline-exceeded', `the link carries less than ${bytesPerMs} kB/s`);
    });
  }

  /** Yields the data that `node` is to fill a volume with, as a tar archive. */
  async *archive(fill: Fill, node: string, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const end = await this.#streams.take(node, signal);
    let session: Session | undefined;
    try {
      const { spec, part } = await this.#allow(fill, node);
      session = await this.#open(spec, signal);
      let isFirst = true;
      for await (const chunk of readVolume(session.restic, part)) {
        // Check again: the first chunk may have taken minutes, and the receiving node empties the
        // volume when it arrives.
        if (isFirst) await this.#allow(fill, node);
        isFirst = false;
        yield chunk;
      }
    } finally {
      end();
      await session?.close();
    }
  }

  /**
   * Rejects with not-admitted unless the Restore's status names this attempt and `node`, and the
   * claim still waits for the Restore.
   */
  async #allow(fill: Fill, node: string) {
    const { metadata, spec, status } = await this.#restore(fill.restore);
    if (metadata.uid !== fill.restoreUid) throw outdated(fill.restore);
    const entry = status?.volumes?.find(({ attempt }) => attempt?.volume === fill.volume.name);
    const isCurrent = entry?.attempt?.node === node && entry.attempt.number === fill.attempt;
    if (!isCurrent || entry.state !== 'Filling' || !entry.part) throw outdated(fill.restore);
    const key = { namespace: entry.namespace, name: entry.claim };
    const claim = await this.#components.client.get('PersistentVolumeClaim', key);
    if (awaitedRestore(claim) !== fill.restore) throw outdated(fill.restore);
    return { spec, part: entry.part };
  }

  #restore(name: string): Promise<Restore> {
    return this.#components.client.get('restores.skein.io', { name });
  }

  async #with<T>(
    spec: RestoreSpec,
    signal: AbortSignal,
    work: (session: Session) => Promise<T>,
  ): Promise<T> {
    const session = await this.#open(spec, signal);
    return work(session).finally(session.close);
  }

  async #open(spec: RestoreSpec, signal: AbortSignal): Promise<Session> {
    const { client } = this.#components;
    const { url, secretRef } = await repositoryOf(client, spec);
    const secret = await client.get('Secret', secretRef).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
      const text = `there is no Secret ${secretRef.namespace}/${secretRef.name}; create it with the repository's credentials`;
      throw new SkeinError('config-invalid', text);
    });
    const access = parseAccess(url, credentialsIn(secret.data));
    const scratchDir = `${this.#scratchDir}/${randomUUID()}`;
    const closed = new AbortController();
    const options = { scratchDir, cacheDir: `${scratchDir}/cache` };
    return {
      restic: new Restic(access, { ...options, signal: AbortSignal.any([signal, closed.signal]) }),
      access,
      async close() {
        closed.abort();
        await removeTree(scratchDir);
      },
    };
  }
}

const outdated = (restore: string): SkeinError =>
  new SkeinError('not-admitted', `Restore ${restore} does not ask this of the node`);
