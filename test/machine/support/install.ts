/** Installs Skein's Debian package in a guest. */

import { readFile } from 'node:fs/promises';
import { buildImages } from '../../../scripts/lib/images.ts';
import { builtPackage } from '../../e2e/support/built-package.ts';
import type { Guest } from './guest.ts';

/** Guests reach no mirror: the image has the dependencies in apt's cache. */
const INSTALL = 'apt-get install -y --reinstall --no-install-recommends /srv/skein.deb';

/** Installs `file`, by default the package of this checkout, and loads the test images. */
export async function installSkein(guest: Guest, file?: string): Promise<void> {
  const deb = await (file === undefined ? builtPackage() : readFile(file));
  await guest.run(`cat >/srv/skein.deb; DEBIAN_FRONTEND=noninteractive ${INSTALL}`, deb);
  await guest.run('docker load', await buildImages());
}
