/** The Manifest object of a file, and the choice among the nodes' copies. */

import { hash } from 'node:crypto';
import type { Informer } from '../../../src/client/types.ts';
import type { Manifest, ManifestCopy, ManifestStatus } from '../../../src/resources/manifest.ts';
import { KUSTOMIZATION } from '../../common/manifests/read/file-names.ts';
import type { FolderFile } from './folder-file.ts';

/**
 * Marks the Manifest of a kustomization that another kustomization has used. The annotation is
 * never removed, so that a base is not applied by itself when its overlay is deleted or misspells
 * the base's path.
 */
export const PART_OF = 'skein.io/part-of';

/**
 * Marks the Manifest of a kustomization whose files are not applied one by one. A Manifest from
 * Skein 0.3 gets the annotation only with its first successful build: the node may have no program
 * to build it, and the objects of the single files must be kept until then.
 */
export const KUSTOMIZED = 'skein.io/kustomized';

const PLAIN_NAME = /^[a-z0-9]+([.-][a-z0-9]+)*$/;
const NAME_CHARACTERS_MAX = 200;

/** The file's path if that is a valid name; otherwise a similar name with a hash. */
export function manifestName(path: string): string {
  if (path.length <= NAME_CHARACTERS_MAX && PLAIN_NAME.test(path)) return path;
  const words =
    path
      .toLowerCase()
      .slice(-NAME_CHARACTERS_MAX)
      .match(/[a-z0-9]+/g) ?? [];
  return [...words, hash('sha256', path).slice(0, 8)].join('-');
}

/**
 * Chooses the copy to apply: the content that was modified last, on a ready node if one has it. An
 * older content is never used just because the node with the newest is down. Undefined if there is
 * no copy, or if any copy is skipped.
 */
export function chooseCopy(
  copies: readonly ManifestCopy[],
  isReady: (node: string) => boolean,
): ManifestCopy | undefined {
  if (copies.length === 0 || copies.some(({ skipped }) => skipped)) return undefined;
  const newest = copies.reduce((best, copy) => (copy.modified > best.modified ? copy : best));
  const equal = copies.filter(({ checksum }) => checksum === newest.checksum);
  return equal.find(({ node }) => isReady(node)) ?? equal[0];
}

/** True if a kustomization has taken the file over; see KUSTOMIZED. */
export function isKustomized({ inputOf = [] }: FolderFile, manifests: Informer<Manifest>): boolean {
  return inputOf.some((path) => {
    const owner = manifests.get({ name: manifestName(path) });
    return !owner || owner.metadata.annotations?.[KUSTOMIZED] || owner.status.objects.length > 0;
  });
}

/** The status of a file that has no copy to apply. `all` are the cluster's Manifests. */
export function inactiveStatus(
  { metadata, status }: Manifest,
  all: readonly Manifest[],
): ManifestStatus {
  const skipping = status.copies.filter(({ skipped }) => skipped).map(({ node }) => node);
  if (skipping.length > 0) {
    const user = metadata.annotations?.[PART_OF];
    const message = user
      ? `a part of ${user}; if that no longer uses it, delete this Manifest to apply it`
      : `.skip file on ${skipping.join(', ')}`;
    return { ...status, node: '', state: 'Skipped', message };
  }
  const heirs = all.filter(
    ({ status: { file, state } }) =>
      file !== status.file && state === 'Applied' && KUSTOMIZATION.test(file),
  );
  const inherited = new Set(heirs.flatMap((heir) => heir.status.objects));
  const objects = status.objects.filter((key) => !inherited.has(key));
  const message =
    'no node has this file any more, or it is now part of a kustomization; its objects stay';
  return { ...status, objects, node: '', state: 'Removed', message };
}
