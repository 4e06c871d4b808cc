/** Finds the files and the mounts of this node's volumes. */

import { lstat, realpath } from 'node:fs/promises';
import { join, relative } from 'node:path';
import type { VolumeRef } from '../../../src/contracts/volume-ref.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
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
const NAME = /^(pvc|snapshot)-[0-9a-f-]{1,64}$/;

/**
 * Returns the directory that pods see as the volume. Pods control everything below it, including
 * symlinks, but cannot replace the directory itself. Rejects with runtime-failed if it is missing,
 * as it is while the volume's image is not mounted. A controller can keep the image mounted with
 * `src/extension/volume-hold.ts`.
 */
export async function volumeDirectory(
  volumesDir: string,
  { kind, name }: VolumeRef,
): Promise<string> {
  if (!NAME.test(name)) throw new SkeinError('config-invalid', `${name} is no volume of Skein`);
  const images = join(volumesDir, kind === 'sized' ? 'sized' : 'replicated');
  const path = kind === 'directory' ? join(volumesDir, name) : join(images, name, 'mount', 'data');
  if ((await lstat(path).catch(ifMissing(undefined)))?.isDirectory()) return path;
  throw new SkeinError('runtime-failed', `volume ${name} is missing or not mounted at ${path}`);
}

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
