import t from 'tap';
import { parseMounts, pointsWithin } from '../../../src/lib/linux/mounts.ts';

const MOUNTINFO = `22 1 0:20 / / rw - ext4 /dev/vda rw
30 22 0:30 / /var/lib/skein rw - tmpfs tmpfs rw
31 30 0:31 / /var/lib/skein/pods/u1/volumes/a rw shared:4 - tmpfs tmpfs rw
32 31 0:32 / /var/lib/skein/pods/u1/volumes/a/b rw shared:5 master:1 - tmpfs tmpfs rw
33 22 0:33 / /var/lib/skein-other/x rw - tmpfs tmpfs rw
34 30 0:34 /x /var/lib/skein/with\\040space rw - nfs4 server:/with\\040space/x rw,addr=10.0.0.1
`;

t.test('mounts: mount points at and below a directory, deepest first', async (t) => {
  const mounts = parseMounts(MOUNTINFO);
  t.strictSame(pointsWithin(mounts, '/var/lib/skein'), [
    '/var/lib/skein/pods/u1/volumes/a/b',
    '/var/lib/skein/pods/u1/volumes/a',
    '/var/lib/skein/with space',
    '/var/lib/skein',
  ]);
  t.strictSame(pointsWithin([], '/var/lib/skein'), []);
});

t.test('mounts: each with its type and its source', async (t) => {
  const mounts = parseMounts(MOUNTINFO);
  t.strictSame(mounts[0], { point: '/', device: '0:20', type: 'ext4', source: '/dev/vda' });
  t.strictSame(mounts[3]?.type, 'tmpfs', 'whatever number of fields comes before');
  t.match(mounts.at(-1), { type: 'nfs4', source: 'server:/with space/x' });
});
