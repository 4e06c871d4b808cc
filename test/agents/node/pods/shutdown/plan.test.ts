import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import {
  allowanceOf,
  fateOf,
  groupByPriority,
} from '../../../../../agents/node/pods/shutdown/plan.ts';
import { pod } from '../support/records.ts';

const STATIC = { uid: 'a'.repeat(32) };

const ownedBy = (kind: string) => ({
  ownerReferences: [{ apiVersion: 'v1', kind, name: 'owner', uid: 'owner', controller: true }],
});
const withGrace = (seconds: number): Pod[] => [
  pod({ terminationGracePeriodSeconds: 1 }),
  pod({ terminationGracePeriodSeconds: seconds }),
];

t.test(
  'shutdown: pods stop by ascending priority, static pods with the critical ones',
  async (t) => {
    const groups = groupByPriority([
      pod({ priority: 2_000_001_000 }, { name: 'node-critical' }),
      pod({}, { name: 'static', ...STATIC }),
      pod({ priority: 1000 }, { name: 'high' }),
      pod({ priority: 2_000_000_000 }, { name: 'cluster-critical' }),
      pod({}, { name: 'plain' }),
      pod({ priority: 0 }, { name: 'zero' }),
      pod({ priority: -5 }, { name: 'low' }),
    ]);
    t.strictSame(
      groups.map((group) => group.map(({ metadata }) => metadata.name)),
      [['low'], ['plain', 'zero'], ['high'], ['static', 'cluster-critical'], ['node-critical']],
    );
  },
);

t.test('shutdown: a group gets what later ones do not ask for, and at least half', async (t) => {
  const rows: [string, number, number[], number, number, number][] = [
    ['alone', 60, [], 120_000, 117, 80_000],
    ['alone, and too long', 600, [], 120_000, 117, 120_000],
    ['before critical pods', 600, [30], 120_000, 84, 87_000],
    ['before groups that ask for everything', 600, [600, 30], 120_000, 57, 60_000],
    ['without time for a grace period', 30, [], 2_000, 0, 2_000],
    ['after the limit', 30, [30], -500, 0, 0],
  ];
  for (const [name, grace, later, leftMs, graceSecondsMax, waitMs] of rows) {
    const allowance = allowanceOf(withGrace(grace), later.map(withGrace), leftMs);
    t.strictSame(allowance, { graceSecondsMax, waitMs }, name);
  }
});

t.test('shutdown: a pod ends only if it cannot restart, or can be replaced', async (t) => {
  const rows: [string, Pod, withOthers: string, alone: string][] = [
    ['bare', pod(), 'stays', 'stays'],
    ['bare, OnFailure', pod({ restartPolicy: 'OnFailure' }), 'stays', 'stays'],
    ['bare, Never', pod({ restartPolicy: 'Never' }), 'ends', 'ends'],
    ['static', pod({ restartPolicy: 'Never' }, STATIC), 'stays', 'stays'],
    ['DaemonSet', pod({}, ownedBy('DaemonSet')), 'stays', 'stays'],
    ['ReplicaSet', pod({}, ownedBy('ReplicaSet')), 'ends', 'stays'],
    ['StatefulSet', pod({}, ownedBy('StatefulSet')), 'ends', 'stays'],
    ['Job, Never', pod({ restartPolicy: 'Never' }, ownedBy('Job')), 'ends', 'ends'],
    ['Job, OnFailure', pod({ restartPolicy: 'OnFailure' }, ownedBy('Job')), 'ends', 'ends'],
  ];
  for (const [name, one, ...fates] of rows) {
    t.strictSame([fateOf(one, { canMove: true }), fateOf(one, { canMove: false })], fates, name);
  }
});
