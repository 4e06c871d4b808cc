/** From pages to values, on virtual time. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { combine } from '../../../src/api/custom-metrics/measurement.ts';
import { Sampler } from '../../../src/api/custom-metrics/sampler.ts';
import type { Selector } from '../../../src/resources/common/labels.ts';
import type { Pod } from '../../../src/resources/generated/kinds.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const podOf = (uid: string, namespace = 'a'): Pod => ({
  metadata: { name: uid, uid, namespace },
  spec: { containers: [] },
});
const code = (value: string): Selector => [{ key: 'code', operator: '=', values: [value] }];

/** A pod whose page is a function of the seconds since the start. */
function podWith(page: (seconds: number) => string) {
  const clock = new VirtualClock();
  const startMs = clock.monotonicMs();
  const scrapes: number[] = [];
  const sampler = new Sampler({
    clock,
    async scrape(_pod, read) {
      const seconds = (clock.monotonicMs() - startMs) / 1000;
      scrapes.push(seconds);
      for (const line of page(seconds).split('\n')) read(line);
    },
  });
  const valueAt = async (seconds: number, metric: string, selector: Selector = []) => {
    clock.advance(startMs + seconds * 1000 - clock.monotonicMs());
    const pending = sampler.sample(podOf('one'), { metric, selector });
    await nextTurn();
    clock.advance(2000);
    const sample = await pending;
    return sample.kind === 'measured' ? combine(metric, [sample.measurement]) : sample.kind;
  };
  return { scrapes, valueAt };
}

t.test('custom metrics: a name gives a gauge, a rate or a quantile', async (t) => {
  const page = (s: number) => `
queue{code="200",text="a \\"} 9, b",} 3 1700000000000
queue {code="500"} 4e0\r
queue{code="1"} NaN
queue{code="2" 5
queue_other 100
# TYPE open_total gauge
open_total 6
# TYPE unused_total counter
# TYPE hits counter
hits ${s}
calls_total{code="200"} ${1000 + 10 * s}
calls_total{code="500"} ${2 * s}
time_bucket{le="1"} ${5000 + 50 * s}
time_bucket{le="3"} ${5000 + 90 * s}
time_bucket{le="+Inf"} ${5000 + 100 * s}
time_count ${5000 + 100 * s}
idle_bucket{le="1"} 0
idle_bucket{le="+Inf"} 7
falling_total ${9 - s}
${Array.from({ length: 101 }, (_, le) => `wide_bucket{le="${le}"} 1`).join('\n')}`;
  const rows: readonly [string, number | string, Selector?][] = [
    ['queue', 7],
    ['queue', 3, code('200')],
    ['queue', 0, code('404')],
    ['open_total', 6],
    ['hits', 1],
    ['calls', 12],
    ['calls_total', 12],
    ['calls_per_second', 2, code('500')],
    ['unused_per_second', 0],
    ['time_p25', 0.5],
    ['time_p70', 2],
    ['time_p999', 3],
    ['time_per_second', 100],
    ['idle_p99', 0],
    ['que', 'absent'],
    ['falling', 'failed'],
    ['wide_p50', 'failed'],
  ];
  for (const [metric, expected, selector] of rows) {
    t.equal(await podWith(page).valueAt(0, metric, selector), expected, metric);
  }
});

t.test('custom metrics: the window slides, and begins anew after a restart', async (t) => {
  const { valueAt, scrapes } = podWith((s) => `calls_total ${s < 50 ? Math.min(s, 15) * 10 : s}`);
  const values = [];
  for (const seconds of [0, 4, 15, 30, 45, 60]) values.push(await valueAt(seconds, 'calls'));
  t.strictSame(values, [10, 10, 10, 5, 0, 1]);
  t.strictSame(scrapes, [0, 2, 15, 30, 45, 60, 62]);
});

t.test('custom metrics: hanging pods delay only their own namespace', async (t) => {
  const clock = new VirtualClock();
  let hanging = 0;
  const sampler = new Sampler({
    clock,
    scrape: async ({ metadata }, read) =>
      metadata.namespace === 'b' ? read('up 1') : new Promise(() => hanging++),
  });
  const name = { metric: 'up', selector: [] };
  const slow = Array.from({ length: 50 }, (_, n) => sampler.sample(podOf(`${n}`), name));
  t.match(await sampler.sample(podOf('quick', 'b'), name), { kind: 'measured' });
  t.equal(hanging, 8);
  clock.advance(12_000);
  t.ok((await Promise.all(slow)).every(({ kind }) => kind === 'failed'));
});
