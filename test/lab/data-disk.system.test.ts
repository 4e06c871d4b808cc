import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, statfs, writeFile } from 'node:fs/promises';
import t from 'tap';
import {
  crashDataDisk,
  ensureDataDisk,
  fillDataDisk,
  releaseDataDisk,
  unfillDataDisk,
} from '../../src/lab/data-disk.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { scratch } from '../support/data-dir.ts';

t.setTimeout(0);

t.test(
  'lab: a data disk loses what was not synced, fills up, and leaves no loop device',
  async (t) => {
    t.setTimeout(0);
    const host = { dir: await scratch(t) };
    const file = `${host.dir}/root/var/lib/skein/file`;
    t.teardown(() => releaseDataDisk(host));
    await ensureDataDisk(host, 320);
    await ensureDataDisk(host, 320);
    const neighbour = spawn('unshare', ['--mount', 'sh', '-c', 'echo; exec cat']);
    t.teardown(() => neighbour.kill());
    await once(neighbour.stdout, 'data');

    await writeFile(file, 'synced', { flush: true });
    const { blocks, bsize } = await statfs(file);
    t.ok(blocks * bsize <= 320 * 2 ** 20, 'it is a file system of its own');
    await writeFile(file, 'cached', { flag: 'r+' });
    await crashDataDisk(host);
    t.equal(await readFile(file, 'utf8'), 'synced');

    const grow = () => writeFile(file, Buffer.alloc(2 ** 20), { flag: 'a' });
    await fillDataDisk(host);
    await t.rejects(grow(), { code: 'ENOSPC' });
    await unfillDataDisk(host);
    await t.resolves(grow());

    await releaseDataDisk(host);
    t.notMatch(await runCommand('losetup', ['--all']), host.dir);
  },
);
