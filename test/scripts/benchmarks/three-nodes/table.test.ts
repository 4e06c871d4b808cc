import t from 'tap';
import {
  LOADS,
  type Load,
  type Turn,
  threeNodesTable,
  WARM_UP,
} from '../../../../scripts/benchmarks/three-nodes/table.ts';

function round(load: Load, theirs: number, ours: number): Turn[] {
  return [
    { product: 'Skein', load, perSecond: ours, p99Ms: 9, cpuMs: 6 },
    { product: 'Kubernetes', load, perSecond: theirs, p99Ms: 8, cpuMs: 4 },
  ];
}

t.test('bench: each measured load of three nodes has a row with its own turns', async (t) => {
  const turns = [
    ...round(LOADS.freshFollower, 200, 100),
    ...round(WARM_UP, 1, 1),
    ...round(LOADS.busy, 1000, 2500),
    ...round(LOADS.freshFollower, 400, 150),
    ...round(LOADS.freshFollower, 300, 300),
  ];
  const [, , fresh, busy, ...rest] = threeNodesTable(turns).replaceAll(/ +/g, ' ').split('\n');
  t.match(fresh, 'follower | 300/s (p99 8.0 ms; CPU 4.00 ms) | 150/s (p99 9.0 ms; CPU 6.00 ms) |');
  t.match(fresh, '| 0.50 x (0.38 to 1.00) | 1.50 x | 1.00 x |');
  t.match(busy, /^\| 48 in flight.*\| 2\.50 x \| 1\.50 x \| 3\.00 x \|$/);
  t.strictSame(rest, [], 'neither the warm-up nor a load without turns has a row');
});
