/** What choosing a copy would lose, and which node a volume depends on. Node c is gone. */

import t from 'tap';
import type { Copy } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import {
  dependsOn,
  refuseChoice,
  reportVolume,
} from '../../../../src/resources/storage/replicated/report.ts';
import {
  usableCopies,
  volumeHealth,
} from '../../../../src/resources/storage/replicated/summary.ts';
import { behind, catchingUp, found, inSync, volumeWith } from '../../../support/stored-volumes.ts';

const isThere = (node: string) => node !== 'c';
const problem = 'its file is missing';

/** By the id of the running cluster: the copies, and the prospect of the first. */
const PROSPECTS: Record<string, [Copy[], RegExp][]> = {
  test: [
    [[behind('a'), inSync('b')], /^$/],
    [[behind('a'), inSync('c')], /^possible all writes since 2026/],
    [[behind('a', { progress: 0 }), inSync('c')], /^risky it is only partly caught up/],
    [[behind('a', { problem }), inSync('c')], /^risky .* its file is missing/],
    [[behind('a', { diskId: undefined }), inSync('c')], /^impossible/],
    [[inSync('c'), behind('a')], /^risky nothing.* its node is down/],
  ],
  restored: [
    [[inSync('a', found(5)), inSync('b', found(5))], /^possible no write that is known/],
    [[inSync('a', found(5)), inSync('b', found(6))], /^possible .* after epoch 5 on b/],
    [[inSync('a', found(5)), inSync('c')], /^possible whatever only c has/],
    [
      [inSync('a', found(7, false)), inSync('b', found(7))],
      /^risky it may be only partly caught up/,
    ],
    [[behind('a', { progress: 9, ...found(7) }), inSync('b', found(5))], /^possible no write/],
    [[behind('a', { link: 5, diskId: undefined, ...found(4) })], /^possible .* fell behind/],
    [[inSync('c'), inSync('a', found(5))], /^impossible .* join as c/],
    [[inSync('a', { link: 5, ...found(4) })], /^possible no write/],
  ],
};

t.test('volume report: it says what the choice of a copy loses', async (t) => {
  for (const [cluster, cases] of Object.entries(PROSPECTS)) {
    for (const [copies, expected] of cases) {
      const report = reportVolume(volumeWith(copies), { cluster, isNodeUp: isThere });
      t.match(Object.values(report.copies[0]?.prospect ?? {}).join(' '), expected);
    }
  }
});

t.test('volume report: a volume depends on the node of its last copy in sync', async (t) => {
  const needsA = (...volume: Parameters<typeof volumeWith>) =>
    dependsOn(volumeWith(...volume), 'a', { cluster: 'test', hasNode: isThere });
  t.ok(needsA([inSync('a'), behind('b')]));
  t.ok(needsA([inSync('a'), inSync('c')]), 'the other node was removed');
  t.ok(needsA([inSync('a'), inSync('b', { problem })]));
  t.ok(needsA([behind('a'), inSync('b')], { cluster: 'old' }), 'any copy may be the newest');
  t.notOk(needsA([inSync('a'), inSync('b')]));
  t.notOk(needsA([behind('a'), inSync('b')]));
  t.notOk(needsA([behind('a'), inSync('c')]), 'it lacks writes itself');
  t.notOk(needsA([inSync('a', { problem }), behind('b')]), 'it has no file');
  t.notOk(needsA([inSync('b')]), 'it has no copy');
  const deleted = {
    ...volumeWith([inSync('a')]),
    metadata: { name: 'v', deletionTimestamp: 'now' },
  };
  t.notOk(dependsOn(deleted, 'a', { cluster: 'test', hasNode: isThere }), 'the volume is deleted');
  t.notOk(needsA([inSync('a')], { isProvisioned: false }), 'nobody has used it');
});

t.test(
  'volume report: a copy is chosen only in need, and a risky one only with --force',
  async (t) => {
    const cases: [Copy[], plain: RegExp, forced?: RegExp][] = [
      [[inSync('c'), behind('a')], /^allowed/],
      [[inSync('c'), behind('a', { progress: 9 })], /risky choice/, /^allowed/],
      [[inSync('c'), behind('a', { diskId: undefined })], /cannot be chosen/],
      [[inSync('c'), behind('b')], /no copy on "a"; its copies are on c, b/],
      [[inSync('b'), behind('a')], /is Degraded, and needs no choice/],
    ];
    for (const [copies, plain, forced = plain] of cases) {
      const report = reportVolume(volumeWith(copies), { cluster: 'test', isNodeUp: isThere });
      t.match(refuseChoice(report, 'a', { force: false }) ?? 'allowed', plain);
      t.match(refuseChoice(report, 'a', { force: true }) ?? 'allowed', forced);
    }
  },
);

t.test('volume report: a failed copy is not healthy, and is opened only as the last', async (t) => {
  const failed = inSync('a', { failedAt: 'then' });
  for (const [{ status }, ...expected] of [
    [volumeWith([inSync('a'), inSync('b')]), 'Healthy', 'a', 'b'],
    [volumeWith([failed, inSync('b')]), 'Degraded', 'b'],
    [volumeWith([failed, inSync('b', { problem })]), 'Unavailable', 'a'],
    [{ status: undefined }, 'Provisioning'],
  ] as const) {
    const usable = usableCopies(status).map(({ node }) => node);
    t.strictSame([volumeHealth(status, { cluster: 'test' }), ...usable], expected);
  }
});

t.test('volume report: a copy is catching up only while a primary sends to it', async (t) => {
  const stateOf = (copy: Copy, node: string) => {
    const volume = volumeWith([copy, inSync(node)], { primary: { node } });
    return reportVolume(volume, { cluster: 'test', isNodeUp: isThere }).copies[0]?.state;
  };
  t.equal(stateOf(catchingUp('a', 0), 'b'), 'CatchingUp');
  t.equal(stateOf(catchingUp('a', 40), 'c'), 'OutOfDate', 'the primary is down');
  t.equal(stateOf({ ...catchingUp('a', 0), progress: undefined }, 'b'), 'OutOfDate', 'it is whole');
});
