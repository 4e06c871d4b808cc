/** Rings, rates, and the sampling of a machine's files. */

import { tmpdir } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { LABEL, TYPE_SANDBOX } from '../../../agents/node/pods/common/labels.ts';
import type { ContainerInspection } from '../../../agents/node/pods/ports.ts';
import { CounterReader } from '../../../src/diagnostics/history/counter-reader.ts';
import {
  type HistoryQuestion,
  NodeHistory,
} from '../../../src/diagnostics/history/node-history.ts';
import { Ring } from '../../../src/diagnostics/history/ring.ts';
import { startSampler } from '../../../src/diagnostics/history/sampler.ts';
import { type Counters, POD_METRICS, Track } from '../../../src/diagnostics/history/track.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const STEP = 15_000;
const ALL_PODS: HistoryQuestion = {
  kind: 'Pod',
  namespace: '',
  name: '',
  top: 'memory',
  range: '1h',
};
const reading = (sources: Record<string, Counters>) => new Map(Object.entries(sources));
const podUsing = (name: string, memory?: number, uid = name) => ({
  uid,
  name,
  namespace: 'default',
  reading: reading(memory === undefined ? {} : { main: { memory } }),
});

t.test('history: a slot holds the mean, and a gap shows nothing of the previous lap', async (t) => {
  const ring = new Ring({ stepMs: 10, slots: 4 }, 1);
  for (const [atMs, value] of [
    [0, 1],
    [10, 2],
    [13, Number.NaN],
    [15, 4],
    [20, 0],
    [30, 6],
  ] as const)
    ring.add(atMs, [value]);
  t.strictSame(ring.read(30, 0), [1, 3, 0, 6]);
  t.strictSame(ring.read(50, 0), [0, 6, null, null]);
  ring.add(60, [7]);
  t.strictSame(ring.read(60, 0), [6, null, null, 7]);
  ring.add(1e12, [8]);
  t.strictSame(ring.read(1e12, 0), [null, null, null, 8]);
});

t.test('history: a reset, a new container and a pause give gaps, not spikes', async (t) => {
  const track = new Track(POD_METRICS);
  const steps: [number, Record<string, Counters>][] = [
    [0, { a: { cpu: 100, memory: 1 } }],
    [1, { a: { cpu: 115, memory: 2 } }],
    [2, { a: { cpu: 3, memory: 3 } }],
    [3, { a: { cpu: 6, memory: 4 }, b: { cpu: 500, memory: 1 } }],
    [4, { a: { cpu: 9, memory: 5 }, b: { cpu: 503, memory: 1 } }],
    [5, { b: { cpu: 506, memory: 1 } }],
    [9, { b: { cpu: 900, memory: 9 } }],
  ];
  for (const [step, sources] of steps) track.record(step * STEP, reading(sources));
  const { cpu, memory, sent } = track.read(9 * STEP, '1h');
  t.strictSame(cpu?.slice(-10), [null, 1, null, null, 0.4, 0.2, null, null, null, null]);
  t.strictSame(memory?.slice(-10), [1, 2, 3, 5, 6, 1, null, null, null, 9]);
  t.strictSame(new Set(sent), new Set([null]));
  t.strictSame(track.read(9 * STEP, '6h').memory?.slice(-3), [null, 3, 9]);
});

t.test('history: removed pods are dropped, and a name means its newest pod', async (t) => {
  const history = new NodeHistory('a');
  const names = () => history.answer(STEP, ALL_PODS).map(({ subject }) => subject.name);
  history.recordPods(0, [podUsing('gone', 9), podUsing('job', 2), podUsing('db', 5, 'old')]);
  t.strictSame(names(), ['gone', 'db', 'job']);
  history.recordPods(STEP, [
    podUsing('job'),
    podUsing('db', 1, 'new'),
    podUsing('db', undefined, 'old'),
  ]);
  t.strictSame(names(), ['db', 'job', 'db']);
  t.strictSame(history.answer(STEP, { ...ALL_PODS, name: 'db' })[0]?.values.memory?.slice(-2), [
    null,
    1,
  ]);
  t.strictSame(history.answer(STEP, { ...ALL_PODS, namespace: 'other' }), []);
});

t.test('history: 110 pods and any number of ended ones take under 1.5 MiB of rings', async (t) => {
  const history = new NodeHistory('a');
  const named = (prefix: string, length: number) => Array.from({ length }, (_, n) => prefix + n);
  const before = process.memoryUsage().arrayBuffers;
  const [pods, jobs] = [named('pod', 110), named('job', 25)];
  history.recordPods(
    0,
    [...jobs, ...pods].map((name) => podUsing(name, 1)),
  );
  t.ok(process.memoryUsage().arrayBuffers - before < 1.5 * 2 ** 20);
  history.recordPods(STEP, [
    ...jobs.map((name) => podUsing(name)),
    ...pods.map((name) => podUsing(name, 1)),
  ]);
  t.equal(jobs.flatMap((name) => history.answer(STEP, { ...ALL_PODS, name })).length, 20);
});

t.test('history: the sampler reads the kernel, and outlasts a runtime that is down', async (t) => {
  const clock = new VirtualClock();
  const seconds = () => Math.floor(clock.monotonicMs() / 1000);
  const link = (name: string) =>
    `${name}: ${seconds() * 10} 0 0 0 0 0 0 0 ${seconds() * 20} 0 0 0\n`;
  const disk = (name: string) => ` 8 0 ${name} 0 0 ${seconds()} 0 0 0 ${seconds() * 2} 0\n`;
  const files = (): Record<string, string> => ({
    '/proc/stat': `cpu  ${seconds() * 200} 0 0 999 0 0 0\n`,
    '/proc/meminfo': 'MemTotal: 8 kB\nMemAvailable: 6 kB\n',
    '/proc/net/dev': ['lo', 'eth0', 'eth0.7', 'veth1', 'docker0'].map(link).join(''),
    '/proc/diskstats': ['sda', 'sda1', 'dm-0'].map(disk).join(''),
    '/proc/-1/net/dev': link('eth0'),
    '/proc/-1/cgroup': '0::/main\n',
    '/sys/fs/cgroup/main/cpu.stat': `usage_usec ${seconds() * 250_000}\n`,
    '/sys/fs/cgroup/main/memory.current': '900\n',
    '/sys/fs/cgroup/main/memory.stat': 'inactive_file 100\n',
    '/sys/fs/cgroup/main/io.stat': `8:0 rbytes=${seconds() * 3} wbytes=${seconds() * 4}\n`,
  });
  const pod = { [LABEL.podUid]: 'u', [LABEL.podName]: 'web', [LABEL.podNamespace]: 'default' };
  const running = { state: 'running', createdAtMs: 0 } as const;
  const runtime = {
    async list() {
      if (seconds() === 45) throw new Error('down');
      return [
        { ...running, id: 'sandbox', labels: { ...pod, [LABEL.type]: TYPE_SANDBOX } },
        { ...running, id: 'main', labels: { ...pod, [LABEL.container]: 'main' } },
      ];
    },
    inspect: async () => ({ pid: -1 }) as ContainerInspection,
  };
  const history = new NodeHistory('a');
  const reader = new CounterReader({ runtime, clock, read: (path) => files()[path] ?? '' });
  t.teardown(
    startSampler(
      { reader, history, clock, log: silentLogger },
      { nodeName: 'a', directory: tmpdir() },
    ),
  );
  for (let round = 0; round < 4; round++) {
    clock.advance(clock.msToNext() ?? 0);
    while (clock.msToNext() !== STEP) await nextTurn();
  }
  const valuesOf = (kind: 'Node' | 'Pod') =>
    history.answer(4 * STEP, { ...ALL_PODS, kind })[0]?.values ?? {};
  const latest = (kind: 'Node' | 'Pod') =>
    POD_METRICS.map((metric) => valuesOf(kind)[metric]?.at(-1));
  t.strictSame(latest('Node'), [2, 2048, 10, 20, 512, 1024]);
  t.strictSame(latest('Pod'), [0.25, 800, 10, 20, 3, 4]);
  t.ok(Number(valuesOf('Node').diskUsed?.at(-1)) > 0);
  t.strictSame(valuesOf('Pod').memory?.slice(-4), [800, 800, null, 800]);
  t.strictSame(valuesOf('Node').cpu?.slice(-4), [null, 2, 2, 2]);
});
