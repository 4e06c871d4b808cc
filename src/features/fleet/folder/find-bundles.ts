/** Finds the folders below a path that are Bundles, as Rancher Fleet does. */

import { basename, dirname, join } from 'node:path';
import { decodeText } from '../../../lib/decode-text.ts';
import { beginsAsManifest, isKustomization, isManifest } from './check-manifests.ts';
import { type FileTree, listFiles, parseFile } from './file-tree.ts';
import { isSettingsFile } from './settings-file.ts';

/** Matches `apiVersion` or `kind` as a top-level field of a file. */
const OBJECT_FIELD = /^(\{ *)?"?(apiVersion|kind)"?:/m;

/**
 * Returns each folder that has a `fleet.yaml`, sorted. `root` itself is included if it has YAML
 * files outside those folders. It is also included if there is no such folder, so that an emptied
 * `root` is refused when it is read. Rejects with config-invalid.
 */
export async function findBundleFolders(tree: FileTree, root: string): Promise<string[]> {
  const files = await listFiles(tree, root, () => false);
  const folders = new Set<string>();
  for (const file of files)
    if (await isBundleFolder(tree, join(root, dirname(file)), [basename(file)]))
      folders.add(dirname(file));
  const isWithin = (path: string): boolean =>
    folders.has(path) || (path !== '.' && isWithin(dirname(path)));
  // JSON files do not count: next to Bundle folders they are usually the settings of some tool.
  const isOwn = (file: string) =>
    (isManifest(file) || isKustomization(file)) && !/\.json$/i.test(file) && !isWithin(file);
  if (folders.size === 0 || files.some(isOwn)) folders.add('.');
  return [...folders].sort().map((folder) => join(root, folder));
}

/**
 * True if one of `names`, the entries of `folder`, is a settings file. The content is checked too,
 * because a manifest or a chart's template may also be named `fleet.yaml`.
 */
export async function isBundleFolder(
  tree: FileTree,
  folder: string,
  names: readonly string[],
): Promise<boolean> {
  const name = names.find(isSettingsFile);
  if (name === undefined) return false;
  const text = await parseFile(tree, join(folder, name), decodeText);
  return !OBJECT_FIELD.test(text) && !beginsAsManifest(text);
}
