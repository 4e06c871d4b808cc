/** Finds the mounts of this node's volumes. */

import { realpath } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { pointsWithin, readMounts } from '../../../src/lib/linux/mounts.ts';
import { ifMissing } from '../../../src/lib/missing-files.ts';

export type VolumePath = { readonly name: string; readonly path: string };

/**
 * Subdirectories of the volumes directory that hold the images of volumes. They are not volumes
 * themselves.
 */
export const IMAGE_DIRECTORIES: readonly string[] = ['sized', 'replicated'];
/**
 * The name of the subdirectory that holds deleted local volumes, inside the directory that the
 * volumes were in.
 */
export const DELETED_DIRECTORY = 'deleted';

/** The mount points of the volumes that have an image. It touches none of them. */
export async function mountedImages(volumesDir: string): Promise<VolumePath[]> {
  const mounts = await readMounts();
  const found: VolumePath[] = [];
  for (const directory of IMAGE_DIRECTORIES.map((name) => join(volumesDir, name))) {
    // Each may be a link to another disk, and the kernel lists real paths.
    const real = await realpath(directory).catch(ifMissing(directory));
    for (const path of pointsWithin(mounts, real)) {
      const name = /^([^/]+)\/mount$/.exec(relative(real, path))?.[1];
      if (name !== undefined) found.push({ name, path });
    }
  }
  return found;
}
