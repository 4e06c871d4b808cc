import { readdir } from 'node:fs/promises';
import t from 'tap';
import { measureConsensus } from '../../../../scripts/benchmarks/consensus/compare.ts';
import { consensusSection } from '../../../../scripts/benchmarks/consensus/table.ts';
import { labDown } from '../../../../src/lab/index.ts';
import { listLabs } from '../../../../src/lab/state.ts';

t.setTimeout(240_000);

t.test(
  'bench: a short run measures etcd and Skein in every case, and leaves nothing',
  async (t) => {
    t.teardown(() => labDown('benchquick', () => {}));
    const lines: string[] = [];
    const figures = await measureConsensus({ quick: true, report: (line) => lines.push(line) });
    for (const product of ['etcd', 'Skein'] as const) {
      const { loads, failoverMs, restartSeconds } = figures.products[product];
      const calls = product === 'etcd' ? ['get', 'put'] : ['get', 'lease-get', 'put'];
      const cases = calls.flatMap((call) => [`${call} 1`, `${call} 16`]);
      t.strictSame(Object.keys(loads).sort(), cases, product);
      for (const [name, { perSecond, p50Ms, p99Ms, diskBytes }] of Object.entries(loads)) {
        t.ok(perSecond > 0 && p50Ms > 0 && p99Ms >= p50Ms, `${product}, ${name}: ${perSecond}/s`);
        if (name.startsWith('put'))
          t.notOk(diskBytes < 3 * 256, `${product}, ${name}: ${diskBytes} B`);
      }
      t.equal(failoverMs.length, 1);
      t.ok(restartSeconds > 0);
    }
    t.match(consensusSection(figures), /\| put, 16 clients +\| \d+\/s .* x \(p99 /);
    t.match(lines.join('\n'), /fdatasync takes \d/);
    t.notOk((await listLabs()).includes('benchquick'));
    const namespaces = await readdir('/run/netns');
    t.strictSame(
      namespaces.filter((name) => name.includes('benchquick')),
      [],
    );
  },
);
