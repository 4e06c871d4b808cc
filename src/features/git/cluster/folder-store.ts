/**
 * Stores the folders that were read from commits in Secrets in the GitRepository's namespace, so
 * that a new leader can apply them without reaching the git server.
 */

import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { deleteIfPresent } from '../../../../agents/common/writes.ts';
import type { Client, ObjectKey } from '../../../client/types.ts';
import type { SecretWords } from '../../../extension/secrecy/secret-words.ts';
import { parseJson } from '../../../lib/exact-json.ts';
import { type BundleSpec, canonicalText, digestOfText } from '../../fleet/index.ts';
import { GIT_REPOSITORIES, type GitRepository } from '../kinds/git-repository.ts';

/** One folder of a commit. */
export type Folder = {
  readonly path: string;
  /** The name of the folder's Bundle, and by default of its chart's release. */
  readonly name: string;
  readonly spec: BundleSpec;
  readonly warnings: readonly string[];
  /** The decrypted words that must be redacted from messages about the folder. Default: none. */
  readonly secretWords?: SecretWords;
};

export type StoredFolder = Folder & { readonly digest: string };
export type PackedFolder = { readonly digest: string; readonly bytes: Buffer };

/** The size limit of a folder as JSON: its content, values, other settings and secret words. */
const FOLDER_BYTES_MAX = 3 * 1024 * 1024;
const NAME_DIGITS = 32;
const DATA_KEY = 'folder.json.gz';

/** Equal folders have equal digests. */
export async function packFolder(folder: Folder): Promise<PackedFolder> {
  const json = canonicalText(folder);
  return { digest: digestOfText(json), bytes: await promisify(gzip)(json) };
}

/** True for the key of a Secret that holds one of the repository's folders. */
export function isFolderOf({ metadata }: GitRepository, key: ObjectKey): boolean {
  return key.namespace === metadata.namespace && key.name.startsWith(prefixOf(metadata));
}

/** The stored folders of one GitRepository. Their Secrets are deleted with the GitRepository. */
export class FolderStore {
  readonly #client: Client;
  readonly #repository: GitRepository;

  constructor(client: Client, repository: GitRepository) {
    this.#client = client;
    this.#repository = repository;
  }

  /** False if the Secret of any of these folders is missing. */
  has(digests: readonly string[]): boolean {
    return digests.every((digest) => this.#client.informer('Secret').get(this.#keyOf(digest)));
  }

  /** Returns undefined if the Secret of any of these folders is missing or damaged. */
  async read(digests: readonly string[]): Promise<StoredFolder[] | undefined> {
    const folders: StoredFolder[] = [];
    for (const digest of digests) {
      const json = await this.#jsonOf(digest);
      if (json === undefined) return undefined;
      folders.push({ ...(parseJson(json) as Folder), digest });
    }
    return folders;
  }

  /** Stores a folder. Rejects with the API's error, for example if a quota is exceeded. */
  async put({ digest, bytes }: PackedFolder): Promise<void> {
    if ((await this.#jsonOf(digest)) !== undefined) return;
    const key = this.#keyOf(digest);
    const { apiVersion, kind } = GIT_REPOSITORIES;
    const { name, uid = '' } = this.#repository.metadata;
    await deleteIfPresent(this.#client, 'Secret', { metadata: key });
    await this.#client.create('Secret', {
      metadata: { ...key, ownerReferences: [{ apiVersion, kind, name, uid }] },
      type: 'skein.io/git-folder',
      immutable: true,
      data: { [DATA_KEY]: bytes.toString('base64') },
    });
  }

  /** Deletes the Secrets of all folders except those with these digests. */
  async sweep(digests: readonly string[]): Promise<void> {
    const { namespace = '' } = this.#repository.metadata;
    const needed = new Set(digests.map((digest) => this.#keyOf(digest).name));
    for (const key of this.#client.informer('Secret').keys(namespace))
      if (isFolderOf(this.#repository, key) && !needed.has(key.name))
        await deleteIfPresent(this.#client, 'Secret', { metadata: { namespace, name: key.name } });
  }

  /**
   * Returns a folder's JSON if it matches the digest. The check matters, because users who lack the
   * rights of the repository's account may be able to write Secrets in this namespace.
   */
  async #jsonOf(digest: string): Promise<string | undefined> {
    const base64 = this.#client.informer('Secret').get(this.#keyOf(digest))?.data?.[DATA_KEY];
    if (base64 === undefined) return undefined;
    const json = await promisify(gunzip)(Buffer.from(base64, 'base64'), {
      maxOutputLength: FOLDER_BYTES_MAX,
    }).then(String, () => '');
    return digestOfText(json) === digest ? json : undefined;
  }

  #keyOf(digest: string): { namespace: string; name: string } {
    const { metadata } = this.#repository;
    const name = `${prefixOf(metadata)}${digest.slice(-NAME_DIGITS)}`;
    return { namespace: metadata.namespace ?? '', name };
  }
}

/**
 * The names of the Secrets contain the uid. A new GitRepository of the same name therefore shares
 * no Secret with its predecessor, whose Secrets the garbage collector deletes.
 */
const prefixOf = ({ uid = '' }: GitRepository['metadata']): string => `skein-git.${uid}.`;
