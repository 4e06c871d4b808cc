/**
 * Groups the objects of one source into applications. Kubernetes has no such kind, so every common
 * way of telling applications apart counts, and an object may be in several groups. Pure.
 */

import { posix } from 'node:path';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { ManifestObject } from './documents.ts';

/** A manifest, and where it was found. */
export type Located = ManifestObject & {
  /**
   * Set for a manifest from a git repository: the folder of the commit that is read as one unit,
   * such as a chart, a kustomization or a folder of plain manifests (see read/survey.ts).
   */
  readonly folder?: string;
  /** The path of the manifest's file within `folder`, or else within its source. */
  readonly file?: string;
};

const LABELS = ['app.kubernetes.io/part-of', 'app.kubernetes.io/instance'];
const FOLDER = 'folder ';

/** Returns the names of the object's groups: its folders, its namespace and its labels. */
export function applicationsOf(
  { metadata: { namespace, labels } }: Pick<KubeObject, 'metadata'>,
  { folder, file }: Pick<Located, 'folder' | 'file'> = {},
): string[] {
  const names = LABELS.flatMap((label) => (labels?.[label] ? `${label}=${labels[label]}` : []));
  if (namespace) names.push(`namespace ${namespace}`);
  if (folder !== undefined) names.push(FOLDER + folder);
  if (file !== undefined) names.push(`directory ${posix.join(folder ?? '', posix.dirname(file))}`);
  return names;
}

/** True for the name of a group that is a folder of a commit. */
export const isFolder = (name: string): boolean => name.startsWith(FOLDER);
