import { execFileSync } from 'node:child_process';
import { readdir } from 'node:fs/promises';
import t from 'tap';
import { findEtcd } from '../../../../scripts/benchmarks/common/etcd.ts';
import { measureConsensus } from '../../../../scripts/benchmarks/consensus/compare.ts';
import { PRODUCTS } from '../../../../scripts/benchmarks/consensus/peers.ts';
import { FULL, type Plan, SLOW_SYNC_MS } from '../../../../scripts/benchmarks/consensus/plan.ts';
import { consensusSection } from '../../../../scripts/benchmarks/consensus/table.ts';
import { labDown } from '../../../../src/lab/index.ts';
import { listLabs } from '../../../../src/lab/state.ts';

t.setTimeout(240_000);

const SHORTEST: Plan = {
  ...FULL,
  clients: [1, 16],
  rounds: 1,
  warmUpSeconds: 0.1,
  seconds: 0.3,
  kills: 1,
  logBytes: 2 ** 22,
};

/** The nice values of the threads on the lab's first host. */
function niceValues(): number[] {
  const [, netns = ''] = /^(\S*benchquick\S*node1)\b/m.exec(run('ip', ['netns', 'list'])) ?? [];
  const pids = run('ip', ['netns', 'pids', netns]).trim().replaceAll('\n', ',');
  return run('ps', ['-L', '-o', 'ni=', '-p', pids]).trim().split('\n').map(Number);
}

const run = (program: string, args: string[]) => execFileSync(program, args, { encoding: 'utf8' });

t.test(
  'bench: a short run measures etcd and Skein alike in every case, and leaves nothing',
  async (t) => {
    t.teardown(() => labDown('benchquick', () => {}));
    let nice: number[] | undefined;
    const figures = await measureConsensus(SHORTEST, {
      name: 'benchquick',
      etcd: await findEtcd(),
      report: () => {
        nice ??= niceValues();
      },
    });
    t.equal(new Set(nice).size, 1, 'all threads of both products have one priority');
    t.strictSame(
      figures.comparisons.map(({ setup, call, clients }) => `${setup} ${call} ${clients}`),
      ['default put', 'default get', 'slow-disk put', 'lease get'].flatMap((load) => [
        `${load} 1`,
        `${load} 16`,
      ]),
    );
    for (const product of PRODUCTS) {
      for (const { setup, call, clients, turns } of figures.comparisons) {
        const what = `${product}, ${setup} ${call} ${clients}`;
        const [turn] = turns[product];
        t.ok(turn && turn.perSecond > 0 && turn.cpuMs > 0, what);
        if (setup !== 'slow-disk' || turn === undefined) continue;
        t.ok(
          turn.perSecond <= (clients * 1000) / SLOW_SYNC_MS,
          `${what}: each put waits for a sync`,
        );
        t.ok(turn.diskBytes >= 256, `${what}: the puts reach the slow disk`);
      }
      t.equal(figures.failoverMs[product].length, 1);
      t.equal(figures.restartSeconds[product].length, 1);
    }
    t.match(consensusSection(figures), /\| put, syncs of 5 ms, 16 clients +\| \d+\/s /);
    t.notMatch(run('findmnt', ['--raw']), 'skein-slow-disk');
    t.notOk((await listLabs()).includes('benchquick'));
    const namespaces = await readdir('/run/netns');
    t.strictSame(
      namespaces.filter((name) => name.includes('benchquick')),
      [],
    );
  },
);
