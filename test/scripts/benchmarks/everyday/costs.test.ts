import t from 'tap';
import { costOf, everydayRows } from '../../../../scripts/benchmarks/everyday/costs.ts';

t.test('bench everyday: a task is not charged for what the idle product uses', async (t) => {
  const idle = { wallMs: 10_000, cpuMs: 500 };
  t.equal(costOf({ wallMs: 4000, cpuMs: 1200 }, idle, 10), 100);
  t.equal(costOf({ wallMs: 4000, cpuMs: 190 }, idle, 10), 0, 'noise makes no cost negative');
});

t.test('bench everyday: the busier follower is compared with its leader', async (t) => {
  const costs = { what: 'a CRD', kubernetes: 400, alone: 20, leader: 30, followers: [3, 6] };
  t.strictSame(
    everydayRows([costs]).map((row) => Object.values(row)),
    [
      ['a CRD, one node', '20.0 ms (0.05 x)', 'Kubernetes: 400.0 ms', '0.10 x'],
      ['a CRD, a follower of three', '6.0 ms (0.20 x)', 'its leader: 30.0 ms', '0.20 x'],
    ],
  );
});
