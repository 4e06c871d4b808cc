/** The shop's images, made from this machine's Debian packages, since a lab has no registry. */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive, type ImageSpec } from '../../src/lab/image-archive.ts';
import { programFiles } from '../e2e/support/node-image.ts';

const VERSION = Math.max(...(await readdir('/usr/lib/postgresql')).map(Number));
const PROGRAMS = ['bin/postgres', 'bin/initdb', 'lib/plpgsql.so', 'lib/dict_snowball.so'];

/** The same on this machine and in the image. */
export const POSTGRESQL_HOME = `/usr/lib/postgresql/${VERSION}`;

const WEB_SERVER = `#!/bin/sh
trap 'exit 0' TERM
httpd -f -p 8080 -h /www &
wait
`;

/** Returns a docker-archive with `postgresql:1`, and `shop:1`: a CGI server, psql and sqlite3. */
export async function buildShopImages(): Promise<Buffer> {
  const busybox = await readBusybox();
  const shop = busyboxImage('shop:1', busybox, { script: WEB_SERVER });
  const clients = { 'bin/psql': `${POSTGRESQL_HOME}/bin/psql`, 'bin/sqlite3': '/usr/bin/sqlite3' };
  const page = { path: 'www/index.html', content: 'The shop is open.\n' };
  return buildImageArchive([
    { ...shop, files: [...shop.files, page, ...(await programFiles(clients))] },
    await withPostgresql(busyboxImage('postgresql:1', busybox)),
  ]);
}

/** Adds Debian's PostgreSQL server to an image. */
export async function withPostgresql(base: ImageSpec): Promise<ImageSpec> {
  const programs = PROGRAMS.map((file) => `${POSTGRESQL_HOME}/${file}`);
  const files = await programFiles(Object.fromEntries(programs.map((one) => [one.slice(1), one])));
  const shared = await readdir(`/usr/share/postgresql/${VERSION}`, {
    recursive: true,
    withFileTypes: true,
  });
  const paths = shared.filter((one) => one.isFile()).map((one) => join(one.parentPath, one.name));
  for (const path of [...paths, '/usr/share/zoneinfo/UTC']) {
    files.push({ path: path.slice(1), content: await readFile(path) });
  }
  const links = ['postgres', 'initdb'].map((name) => ({
    path: `bin/${name}`,
    target: `${POSTGRESQL_HOME}/bin/${name}`,
  }));
  return { ...base, files: [...base.files, ...files], links: [...(base.links ?? []), ...links] };
}
