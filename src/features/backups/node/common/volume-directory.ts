/** Finds the files of one of this node's volumes. */

import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import type { VolumeRef } from '../../../../contracts/volume-ref.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { ifMissing } from '../../../../lib/missing-files.ts';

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
