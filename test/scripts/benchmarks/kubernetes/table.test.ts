/** The table that sets Skein's API beside kube-apiserver. */

import t from 'tap';
import type { Turn } from '../../../../scripts/benchmarks/kubernetes/compare.ts';
import { kubernetesSection } from '../../../../scripts/benchmarks/kubernetes/table.ts';

const turn = (
  product: Turn['product'],
  first: boolean,
  perSecond: number,
  cpuMs: number,
): Turn => ({
  product,
  first,
  perSecond,
  cpuMs,
  verb: 'create',
  p99Ms: 10,
  way: 'one connection',
});

t.test('bench: medians of both servers, their ratio and the goal stand in a row', async (t) => {
  const turns = [
    turn('kube-apiserver', true, 500, 2),
    turn('Skein', true, 600, 1),
    ...[300, 500, 900].map((rate) => turn('kube-apiserver', false, rate, 2)),
    ...[100, 2000, 9000].map((rate) => turn('Skein', false, rate, 0.5)),
  ];
  const section = kubernetesSection(turns, 'kube-apiserver v1.34.3, etcd 3.4.23', '2 cores (one)');
  const rows = section.replaceAll(/ +/g, ' ').split('\n');
  const row = (what: string) => rows.find((line) => line.startsWith(`| ${what}`));
  t.match(row('create, first'), /500\/s .*CPU 2\.00 ms.* 600\/s .*\| 1\.20 x \| 0\.50 x \| none/);
  t.match(row('create, warm'), /500\/s .*\| 2000\/s .*\| 4\.00 x \(.*\) \| 0\.25 x \| 4\.00 x/);
  t.match(section, 'beside kube-apiserver v1.34.3, etcd 3.4.23');
  t.equal(row('get'), undefined, 'what was not measured has no row');
});
