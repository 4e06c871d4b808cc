/** Makes a Bundle's spec of each folder below a GitRepository's paths. */

import { hash } from 'node:crypto';
import { posix } from 'node:path';
import type { Part } from '../../../../../agents/common/manifests/read/survey.ts';
import { redactorOf } from '../../../../extension/secrecy/redactor.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import {
  BUNDLE_NAME_CHARACTERS_MAX,
  completeSpec,
  type FileTree,
  findBundleFolders,
  readBundle,
  requestOf,
} from '../../../fleet/index.ts';
import { CheckoutError } from '../../checkout/checkout-error.ts';
import type { CommitTree } from '../../checkout/types.ts';
import { FOLDERS_MAX, type GitRepository, WARNINGS_MAX } from '../../kinds/git-repository.ts';
import { type Folder, type PackedFolder, packFolder } from '../folder-store.ts';

/** The size limit of all folders together, compressed. Every replica keeps them in its store. */
const STORED_BYTES_MAX = 8 * 1024 * 1024;
const NAME_HASH_DIGITS = 8;
/** Settings of `fleet.yaml` that have an effect only when the folder is rolled out to sites. */
const SITE_SETTINGS = ['selector', 'rollout', 'dependsOn', 'labels', 'paused'] as const;

/**
 * Reads all folders, and fails as a whole if one fails. Rejects with a CheckoutError, or with the
 * reason of `signal`.
 */
export async function readCommit(
  repository: GitRepository,
  tree: CommitTree,
  signal: AbortSignal,
): Promise<PackedFolder[]> {
  const watched = new WatchedTree(tree);
  const pathsByName = new Map<string, string>();
  const packed: PackedFolder[] = [];
  try {
    for (const path of await findFolders(repository, tree)) {
      const folder = await readFolder(repository, { tree: watched, path }, signal);
      const secretWords = tree.takeSecretWords();
      const rival = pathsByName.get(folder.name);
      if (rival !== undefined)
        throw invalid(
          `${rival} and ${path} are both named ${folder.name}`,
          'set another name in the fleet.yaml of one of these folders',
        );
      pathsByName.set(folder.name, path);
      packed.push(await packFolder(secretWords.length > 0 ? { ...folder, secretWords } : folder));
      if (packed.reduce((sum, { bytes }) => sum + bytes.length, 0) > STORED_BYTES_MAX)
        throw tooLarge(`${STORED_BYTES_MAX} bytes after compression`);
    }
    return packed;
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof CheckoutError) throw error;
    const redact = redactorOf(tree.takeSecretWords());
    throw watched.lastError ?? invalid(redact(messageOf(error)), 'push a corrected commit');
  }
}

/**
 * The default name of a folder's Bundle. As in Rancher Fleet, it is made of the GitRepository's
 * name and the path.
 */
export function folderName(repository: string, path: string): string {
  const whole = `${repository}/${path}`;
  const name = (whole.toLowerCase().match(/[a-z0-9]+/g) ?? []).join('-');
  if (name.length <= BUNDLE_NAME_CHARACTERS_MAX) return name;
  const start = name.slice(0, BUNDLE_NAME_CHARACTERS_MAX - NAME_HASH_DIGITS - 1);
  return `${start}-${hash('sha256', whole).slice(0, NAME_HASH_DIGITS)}`;
}

async function findFolders({ spec }: GitRepository, tree: CommitTree): Promise<Set<string>> {
  const folders = new Set<string>();
  for (const written of spec.paths) {
    const path = posix.relative('/', posix.resolve('/', written)) || '.';
    const kind = tree.kindOf(path);
    if (kind !== 'folder')
      throw invalid(
        kind === 'file' ? `${path} is a file` : `it has no folder ${path}`,
        'name a folder of the commit in spec.paths',
      );
    for (const folder of await findBundleFolders(tree, path)) folders.add(folder);
    if (folders.size > FOLDERS_MAX) throw tooLarge(`${FOLDERS_MAX} folders`);
  }
  return folders;
}

async function readFolder(
  { metadata, spec: { bundles, targetNamespace } }: GitRepository,
  { tree, path }: { readonly tree: FileTree; readonly path: string },
  signal: AbortSignal,
): Promise<Folder> {
  const { name, settings, content, warnings } = await readBundle(tree, path, {
    defaultName: folderName(metadata.name, path),
    defaultNamespace: bundles ? undefined : metadata.namespace,
    namespace: targetNamespace,
    choosesSites: bundles?.selector !== undefined,
    signal,
  });
  const selector = bundles?.selector ?? settings.selector;
  if (bundles && selector === undefined)
    throw invalid(
      `nothing selects the sites of ${path}`,
      'set spec.bundles.selector, or selector in its fleet.yaml',
    );
  try {
    const spec = completeSpec({ ...settings, selector: selector ?? {}, content });
    await requestOf(name, spec);
    // The file has selectors in `dependsOn`, although the spec has a field for them.
    const written = { ...settings, ...(settings.dependsOnSelectors && { dependsOn: [] }) };
    const unused = bundles ? [] : SITE_SETTINGS.filter((field) => field in written);
    const ignored = unused.map((field) => `${path}: ${field} is ignored without spec.bundles`);
    return { path, name, spec, warnings: [...ignored, ...warnings].slice(0, WARNINGS_MAX) };
  } catch (cause) {
    throw new SkeinError('config-invalid', `${path}: ${messageOf(cause)}`, { cause });
  }
}

const invalid = (problem: string, remedy: string): CheckoutError =>
  new CheckoutError('InvalidContent', problem, remedy);

const tooLarge = (limit: string): CheckoutError =>
  new CheckoutError(
    'TooLarge',
    `its paths have more than ${limit}`,
    'divide them among several GitRepositories',
  );

/**
 * Remembers the CheckoutError of the tree's last call. Only the text of an error survives the
 * reader's thread, but the caller needs to know whether it is retryable.
 */
class WatchedTree implements FileTree {
  /** Set if the last call has failed. */
  lastError: CheckoutError | undefined;
  readonly #tree: CommitTree;

  constructor(tree: CommitTree) {
    this.#tree = tree;
  }

  list(folder: string): ReturnType<CommitTree['list']> {
    return this.#watch(this.#tree.list(folder));
  }

  read(file: string): Promise<Buffer> {
    return this.#watch(this.#tree.read(file));
  }

  kustomize(folder: string): Promise<Buffer> {
    return this.#watch(this.#tree.kustomize(folder));
  }

  isFluxPath(folder: string): Promise<boolean> {
    return this.#watch(this.#tree.isFluxPath(folder));
  }

  otherToolsOf(part: Part): ReturnType<CommitTree['otherToolsOf']> {
    return this.#watch(this.#tree.otherToolsOf(part));
  }

  async #watch<T>(call: Promise<T>): Promise<T> {
    this.lastError = undefined;
    try {
      return await call;
    } catch (error) {
      if (error instanceof CheckoutError) this.lastError = error;
      throw error;
    }
  }
}
