/** The mount points that a read-only volume offers to other volumes. */

import t from 'tap';
import { nestedMountPoints } from '../../../../../agents/node/pods/volumes/nested-mounts.ts';
import { pod } from '../support/records.ts';

const PAYLOAD = new Map([['keys/one', { data: new Uint8Array(), mode: 0o644 }]]);

function pointsOf(outer: readonly string[], inner: readonly string[]): string[] {
  const volumeMounts = [
    ...inner.map((mountPath) => ({ name: 'inner', mountPath })),
    ...outer.map((mountPath) => ({ name: 'outer', mountPath })),
  ];
  const of = pod({ containers: [{ name: 'main', volumeMounts }] });
  return nestedMountPoints(of, 'outer', PAYLOAD).sort();
}

t.test('nested mounts: only the outermost ones get a directory', async (t) => {
  const inner = ['/o/a/b', '/o/a-b', '/o/a', 'o/c//d/', '/o-x/e', '/o/keys/x', '/o/..data'];
  t.strictSame(pointsOf(['/o/'], inner), ['a', 'a-b', 'c/d']);
  t.strictSame(pointsOf(['/o', '/o/a'], ['/o/a/b']), ['a', 'b']);
  t.strictSame(pointsOf(['/'], ['/a']), ['a']);
});

t.test('nested mounts: thousands of mounts do not hold the event loop', async (t) => {
  const outer = Array.from({ length: 3_000 }, (_, index) => `/o/${index}`);
  const before = process.cpuUsage();
  t.equal(pointsOf(outer, ['/o/7/a']).length, 1);
  t.ok(process.cpuUsage(before).user < 500_000, 'in under 0.5 s of CPU');
});
