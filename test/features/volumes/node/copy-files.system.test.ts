/** The files of a copy on a disk that loses power. */

import { readdir, writeFile } from 'node:fs/promises';
import t from 'tap';
import { CopyFiles } from '../../../../src/features/volumes/node/copy-files.ts';
import { crashDataDisk, ensureDataDisk, releaseDataDisk } from '../../../../src/lab/data-disk.ts';
import { scratch } from '../../../support/data-dir.ts';

t.setTimeout(0);

t.test('replicated volumes: a power cut does not bring a removed copy back', async (t) => {
  t.setTimeout(0);
  const host = { dir: await scratch(t) };
  t.teardown(() => releaseDataDisk(host));
  await ensureDataDisk(host, 320);
  const root = `${host.dir}/root/var/lib/skein/replicated`;
  const files = new CopyFiles(`${root}/data`, { freeBytes: async () => Infinity, changed() {} });
  await files.create({ volumeUid: 'uid', cluster: 'here', sizeBytes: 4096 }, async (image) => {
    await writeFile(image, 'rows');
    return new Date(0).toISOString();
  });
  await crashDataDisk(host);
  t.match(await files.observe(), { volumeUid: 'uid' });

  await files.remove();
  await crashDataDisk(host);
  t.strictSame(await readdir(root), []);
});
