/** Installs Skein's Debian package in a guest. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buildImages } from '../../../scripts/lib/images.ts';
import { buildDeb } from '../../../scripts/lib/package/deb.ts';
import { withStage } from '../../../scripts/lib/package/stage.ts';
import { builtPackage } from '../../e2e/support/built-package.ts';
import type { Guest } from './guest.ts';
import { imageOf } from './images.ts';
import { runtimeOf } from './runtimes.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** Where a guest without Docker gets the test images, which only a running node can load. */
export const IMAGE_ARCHIVE = '/srv/images.tar';

/** Guests reach no mirror: the amd64 images have the dependencies in apt's cache. */
const AMD64 = {
  build: builtPackage,
  install: 'apt-get install -y --reinstall --no-install-recommends',
  images: () => buildImages(),
};
/** The arm64 image has them installed, and no apt. */
const ARM64 = {
  build: () => withStage(async (out) => readFile(await buildDeb(ROOT, out, 'arm64'))),
  install: 'dpkg --install --force-unsafe-io',
  images: async () => buildImages({ architecture: 'arm64', busybox: await readArm64Busybox() }),
};

/**
 * Installs `file`, by default the package of this checkout. Loads the test images into Docker, or
 * else writes them to `IMAGE_ARCHIVE`.
 */
export async function installSkein(guest: Guest, file?: string): Promise<void> {
  const { build, install, images } = (await guest.run('uname -m')) === 'aarch64' ? ARM64 : AMD64;
  const deb = await (file === undefined ? build() : readFile(file));
  await guest.run(
    `cat >/srv/skein.deb; DEBIAN_FRONTEND=noninteractive ${install} /srv/skein.deb`,
    deb,
  );
  const hasDocker = (await runtimeOf(guest)) === 'docker';
  await guest.run(hasDocker ? 'docker load' : `cat >${IMAGE_ARCHIVE}`, await images());
}

/** Returns the bytes of Debian's static busybox for arm64. */
export async function readArm64Busybox(): Promise<Uint8Array> {
  return readFile(`${await imageOf('arm64')}/busybox`);
}
