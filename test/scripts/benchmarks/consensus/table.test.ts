import t from 'tap';
import { withResults } from '../../../../scripts/benchmarks/common/page.ts';
import type { ConsensusFigures } from '../../../../scripts/benchmarks/consensus/compare.ts';
import type { LoadFigures } from '../../../../scripts/benchmarks/consensus/load.ts';
import { consensusSection } from '../../../../scripts/benchmarks/consensus/table.ts';

function loads(rates: readonly number[], cpuMs = 1, diskBytes = 1024): LoadFigures[] {
  return rates.map((perSecond) => ({ perSecond, p99Ms: 5, cpuMs, diskBytes }));
}

const figures: ConsensusFigures = {
  etcdVersion: '3.5.30',
  hardware: {
    cores: '2 cores (a machine)',
    syncMs: { p50: 0.1, p99: 0.4 },
    roundTripMs: { p50: 0.05, p99: 0.1 },
  },
  slowSyncs: { fdatasyncMs: 5.2, dsyncMs: 5.3 },
  comparisons: [
    {
      setup: 'default',
      call: 'put',
      clients: 128,
      turns: { etcd: loads([1000, 2000, 4000], 2, 3072), Skein: loads([9000, 3000, 2000]) },
    },
    {
      setup: 'slow-disk',
      call: 'put',
      clients: 1,
      turns: { etcd: loads([100]), Skein: loads([90]) },
    },
    { setup: 'lease', call: 'get', clients: 16, turns: { etcd: loads([60]), Skein: loads([180]) } },
  ],
  failoverMs: { etcd: [3000, 1000, 2000], Skein: [100, 900, 300] },
  logBytes: 2 ** 30,
  restartSeconds: { etcd: [4], Skein: [2] },
};

const section = consensusSection(figures);
const lines = section.replaceAll(/ +/g, ' ').split('\n');
const row = (what: string) => lines.find((line) => line.startsWith(`| ${what}`));

t.test('bench: a load has the medians of both products, their ratios and the goal', async (t) => {
  t.match(row('put, 128'), '| 2000/s (p99 5.0 ms; CPU 2.00 ms) | 3000/s (p99 5.0 ms; CPU 1.00 ms)');
  t.match(row('put, 128'), '| 1.50 x (0.50 to 9.00) | 0.50 x | 1.20 x |');
  t.match(row('put, syncs of 5 ms, 1 client |'), '| 0.90 x | 1.00 x | none |');
  t.match(row('linearizable get, Skein with `--reads lease`, 16'), '| 3.00 x | 1.00 x | 1.50 x |');
  t.match(row('sent to the disk for a put, 128'), '| 3.0 KiB | 0.33 x');
  t.match(row('restart with 1024 MiB'), '| 4.0 s | 0.50 x');
  t.match(section, '2 cores (a machine).\nOne fdatasync takes 0.10 ms (p99 0.40 ms)');
  t.match(section, '5.20 ms with fdatasync, and 5.30 ms with O_DSYNC');
});

t.test("bench: Skein's pause after the leader's death is given only as a ratio", async (t) => {
  t.match(row('SIGKILL'), 'put | median 2000 ms, worst 3000 ms of 3 | 0.15 x |');
});

t.test('bench: neither table is saved with its goals', async (t) => {
  t.notMatch(withResults('# B\n', 'One', { part: 'consensus', text: section }), 'goal');
});
