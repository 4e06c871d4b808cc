import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t from 'tap';
import { readHostLog } from '../../src/host/host-logs.ts';

t.test('host logs: files in the directory can be read, and no others', async (t) => {
  const outside = await mkdtemp(`${tmpdir()}/skein-host-logs-`);
  t.teardown(() => rm(outside, { recursive: true }));
  const root = `${outside}/log`;
  await mkdir(`${root}/pods`, { recursive: true });
  await writeFile(`${outside}/secret`, 'no');
  await writeFile(`${root}/syslog`, 'line\n'.repeat(100_000));
  await symlink(`${outside}/secret`, `${root}/pods/link`);
  await symlink(`${root}/syslog`, `${root}/current`);
  const read = (path: string, offset = 0) => readHostLog(root, path, offset);
  t.same(await read(''), { kind: 'directory', names: ['current', 'pods/', 'syslog'] });
  for (const path of ['pods/link', '../secret', '/../secret', 'pods/../../secret', 'none', 'a\0']) {
    t.same(await read(path), { kind: 'absent' }, JSON.stringify(path));
  }
  let size = 0;
  for (;;) {
    const part = await read('current', size);
    if (part.kind !== 'file' || part.bytes.length === 0) break;
    t.ok(part.bytes.length <= 256 * 1024);
    size += part.bytes.length;
  }
  t.equal(size, 500_000, 'in pieces, whole');
});
