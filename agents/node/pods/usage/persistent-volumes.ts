/** Finds the PersistentVolumes on the node's disk. */

import { readdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import { RECORDS_DIRECTORY } from '../../../common/local-volume-report.ts';
import {
  DELETED_DIRECTORY,
  IMAGE_DIRECTORIES,
  mountedImages,
  type VolumePath,
} from '../../common/volume-directory.ts';

export type FoundVolumes = {
  /** Plain directories, whose usage must be measured by walking their files. */
  readonly directories: readonly VolumePath[];
  /** Replicated volumes, and local ones whose size is enforced. */
  readonly mounted: readonly VolumePath[];
};

/** Lists the volumes below `root` without accessing any mounted volume. */
export async function findVolumes(root: string | undefined): Promise<FoundVolumes> {
  const real = root && (await realpath(root).catch(() => undefined));
  if (!real) return { directories: [], mounted: [] };
  const mounted = await mountedImages(real).catch(() => []);
  const directories = (await readdir(real, { withFileTypes: true }).catch(() => []))
    .filter(
      (entry) =>
        entry.isDirectory() &&
        ![...IMAGE_DIRECTORIES, DELETED_DIRECTORY, RECORDS_DIRECTORY].includes(entry.name),
    )
    .map(({ name }) => ({ name, path: join(real, name) }));
  return { directories, mounted };
}
