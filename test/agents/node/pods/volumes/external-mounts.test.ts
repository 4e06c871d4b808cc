/** Detection of paths on mounts that can hang. */

import { mkdir, realpath, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import {
  backendOf,
  externalMounts,
} from '../../../../../agents/node/pods/volumes/external-mounts.ts';
import { directory } from '../support/volumes.ts';

const mount = (point: string, type: string, source: string, device = `0:${point}`) => ({
  point,
  device,
  type,
  source,
});

t.test('external mounts: exclude virtual file systems and the node’s disks', async (t) => {
  const external = [
    mount('/mnt/files', 'nfs4', 'files:/a'),
    mount('/mnt/usb', 'ext4', '/dev/sdb1', '8:17'),
    mount('/srv/with', 'fuse.sshfs', 'me@files:/home'),
  ];
  const near = [
    mount('/', 'overlay', 'overlay'),
    mount('/run', 'tmpfs', 'tmpfs'),
    mount('/sys/fs/cgroup', 'cgroup2', 'cgroup2'),
    mount('/var/lib', 'ext4', '/dev/sda2', '8:2'),
    mount('/var/lib/skein/pods/mounts/sub-paths/u/c/0', 'ext4', '/dev/sda2', '8:2'),
  ];
  t.strictSame(externalMounts([...near, ...external], '/var/lib/skein'), external);
  const onShare = externalMounts([...near, ...external], '/mnt/files/skein');
  t.strictSame(
    onShare.map(({ point }) => point),
    ['/var/lib', '/var/lib/skein/pods/mounts/sub-paths/u/c/0', '/mnt/usb', '/srv/with'],
  );
});

t.test('external mounts: are found at a path, above it and behind symlinks', async (t) => {
  const home = await realpath(await directory());
  await mkdir(join(home, 'near'));
  await symlink(join(home, 'far/deep'), join(home, 'near/absolute'));
  await symlink('../far', join(home, 'near/relative'));
  await symlink('around', join(home, 'near/around'));
  const external = [mount(join(home, 'far'), 'nfs4', '10.0.0.1:/srv')];
  const backend = (path: string) => backendOf(join(home, path), external);
  for (const path of ['far', 'far/a/b', 'near/absolute/c', 'near/relative', 'near/relative/a']) {
    t.equal(await backend(path), '10.0.0.1', path);
  }
  for (const path of ['', 'near', 'farther', 'near/missing/far', 'near/around/x']) {
    t.equal(await backend(path), undefined, path);
  }
  t.equal(await backendOf(`${home}/near/../far`, external), '10.0.0.1', 'a path with dots');
});

t.test('external mounts: shares of one server have one backend', async (t) => {
  const keepers = [
    ['nfs', 'files:/a', 'files'],
    ['nfs4', '[fd00::1]:/b', '[fd00::1]'],
    ['cifs', '//files/share', 'files'],
    ['ceph', '10.0.0.1:6789,10.0.0.2:6789:/', '10.0.0.1:6789,10.0.0.2:6789'],
    ['fuse.sshfs', 'me@files:/home', 'me@files'],
    ['autofs', 'systemd-1', 'systemd-1'],
    ['ext4', '/dev/sdb1', '/dev/sdb1'],
  ] as const;
  for (const [type, source, backend] of keepers) {
    t.equal(await backendOf('/mnt/x', [mount('/mnt', type, source)]), backend, type);
  }
});
