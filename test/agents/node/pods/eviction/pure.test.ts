/** When a node is short of something, who goes for it, and what is said. */

import t from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { LABEL, TYPE_CONTAINER } from '../../../../../agents/node/pods/common/labels.ts';
import { removeDeadContainers } from '../../../../../agents/node/pods/eviction/dead-containers.ts';
import { pressureRefusal } from '../../../../../agents/node/pods/eviction/eviction-manager.ts';
import {
  evictionMessage,
  storageExcess,
} from '../../../../../agents/node/pods/eviction/messages.ts';
import { memoryOf, processesOf } from '../../../../../agents/node/pods/eviction/observe.ts';
import {
  assess,
  isNear,
  isRelieved,
  NO_HISTORY,
  type Observation,
  type Observations,
} from '../../../../../agents/node/pods/eviction/pressure.ts';
import {
  type ContainerUse,
  type PodUse,
  rankPods,
} from '../../../../../agents/node/pods/eviction/rank.ts';
import {
  hardReservation,
  readThresholds,
  type Signal,
} from '../../../../../agents/node/pods/eviction/thresholds.ts';
import type { ContainerSummary } from '../../../../../agents/node/pods/ports.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const SETTINGS = { hard: [], soft: [], softGracePeriod: [], minimumReclaim: [] };

const seen = (signals: Partial<Record<Signal, Observation>>): Observations =>
  new Map(Object.entries(signals) as [Signal, Observation][]);
const memory = (available: number) =>
  seen({ 'memory.available': { available: available * MIB, capacity: GIB } });

type Asked = { requests?: Record<string, string>; limits?: Record<string, string> };

const pod = (name: string, resources: Asked = {}, spec: Partial<Pod['spec']> = {}): Pod => ({
  metadata: { name, uid: name },
  spec: { containers: [{ name: 'main', resources }], ...spec },
});

const use = (container: Partial<ContainerUse>, volumes: Record<string, number> = {}): PodUse => {
  const nothing = { bytes: 0, inodes: 0 };
  const main = { name: 'main', memoryBytes: 0, processes: 1, layer: nothing, logs: nothing };
  const sizes = Object.entries(volumes).map(
    ([name, bytes]) => [name, { bytes, inodes: 1 }] as const,
  );
  return { containers: [{ ...main, ...container }], volumes: new Map(sizes) };
};

t.test('eviction: thresholds are read as a kubelet reads them', async (t) => {
  const thresholds = readThresholds({
    hard: ['memory.available<100Mi', 'nodefs.available<10%'],
    soft: ['memory.available<5%'],
    softGracePeriod: ['memory.available=1m30s'],
    minimumReclaim: ['nodefs.available=1Gi'],
  });
  t.match(thresholds, [
    { signal: 'memory.available', level: { units: 100 * MIB }, graceMs: 0 },
    { signal: 'nodefs.available', level: { share: 0.1 }, reclaim: { units: GIB } },
    { signal: 'memory.available', level: { share: 0.05 }, graceMs: 90_000 },
    { signal: 'allocatableMemory.available', level: { units: 100 * MIB }, graceMs: 0 },
  ]);
  const capacity = { memoryBytes: 8 * GIB, diskBytes: 100 * GIB };
  t.same(hardReservation(thresholds, capacity), { memory: '100Mi', 'ephemeral-storage': '10Gi' });
  t.throws(() => readThresholds({ ...SETTINGS, soft: ['pid.available<100'] }), /grace period/);
  for (const period of ['5', '', 'm', '-1s', '1d']) {
    const softGracePeriod = [`memory.available=${period}`];
    t.throws(() => readThresholds({ ...SETTINGS, softGracePeriod }), /expected periods/, period);
  }
});

t.test(
  'eviction: pressure begins at once, stays until enough is free, and shows for longer',
  async (t) => {
    const thresholds = readThresholds({
      ...SETTINGS,
      hard: ['memory.available<100Mi'],
      minimumReclaim: ['memory.available=50Mi'],
    }).slice(0, 1);
    const times = { transitionMs: 60_000 };
    const well = assess(thresholds, memory(100), NO_HISTORY, { ...times, nowMs: 0 });
    t.same([well.pressures, well.due], [[], []]);
    const short = assess(thresholds, memory(99), well.history, { ...times, nowMs: 1000 });
    t.same([short.pressures, short.due.length], [['MemoryPressure'], 1]);
    const better = assess(thresholds, memory(149), short.history, { ...times, nowMs: 2000 });
    t.equal(better.due.length, 1, 'the minimum reclaim is not free yet');
    t.notOk(isRelieved(thresholds, memory(149)));
    const free = assess(thresholds, memory(150), better.history, { ...times, nowMs: 3000 });
    t.same([free.pressures, free.due], [['MemoryPressure'], []]);
    t.ok(isRelieved(thresholds, memory(150)));
    const again = assess(thresholds, memory(149), free.history, { ...times, nowMs: 4000 });
    t.equal(again.due.length, 0, 'it was resolved');
    const later = assess(thresholds, memory(500), free.history, { ...times, nowMs: 62_000 });
    t.same(later.pressures, []);
  },
);

t.test(
  'eviction: a soft threshold waits for its grace period, and begins anew after relief',
  async (t) => {
    const thresholds = readThresholds({
      ...SETTINGS,
      soft: ['memory.available<100Mi'],
      softGracePeriod: ['memory.available=10s'],
    });
    const times = { transitionMs: 0 };
    const look = (free: number, before = NO_HISTORY, nowMs = 0) =>
      assess(thresholds, memory(free), before, { ...times, nowMs });
    const first = look(50);
    t.same([first.pressures, first.due.length], [['MemoryPressure'], 0]);
    const second = look(50, first.history, 9_999);
    t.equal(second.due.length, 0);
    t.equal(look(50, second.history, 10_000).due.length, 1);
    const relieved = look(200, second.history, 10_000);
    t.same(relieved.pressures, []);
    t.equal(look(50, relieved.history, 11_000).due.length, 0);
  },
);

t.test('eviction: only memory that runs short is looked at more often', async (t) => {
  const thresholds = readThresholds({
    ...SETTINGS,
    hard: ['memory.available<100Mi', 'nodefs.available<10%'],
  });
  t.ok(isNear(thresholds, memory(199)));
  t.notOk(isNear(thresholds, memory(200)));
  const disk = { available: 11, capacity: 100 };
  t.notOk(isNear(thresholds, seen({ 'nodefs.available': disk })));
});

t.test('eviction: memory comes before disk, and what cannot be read meets nothing', async (t) => {
  const thresholds = readThresholds({
    ...SETTINGS,
    hard: ['nodefs.available<10%', 'pid.available<100', 'memory.available<100Mi'],
  });
  const none = { available: 0, capacity: 1000 };
  const all = seen({ 'nodefs.available': none, 'memory.available': none });
  const found = assess(thresholds, all, NO_HISTORY, { nowMs: 0, transitionMs: 0 });
  t.same(
    found.due.map(({ signal }) => signal),
    ['memory.available', 'nodefs.available'],
  );
  t.same(found.pressures, ['MemoryPressure', 'DiskPressure']);
});

t.test(
  'eviction: who uses more than was asked for goes first, then the less important',
  async (t) => {
    const asked = { requests: { memory: '100Mi', 'ephemeral-storage': '100Mi' } };
    const pods = [
      pod('modest', asked),
      pod('over-a-little', asked),
      pod('over-a-lot', asked),
      pod('important', {}, { priority: 10 }),
      pod('unknown'),
    ];
    const of = (mib: number) => {
      const disk = { bytes: mib * MIB, inodes: mib };
      return use({ memoryBytes: mib * MIB, processes: mib, layer: disk });
    };
    const uses = new Map([
      ['modest', of(90)],
      ['over-a-little', of(110)],
      ['over-a-lot', of(150)],
      ['important', of(500)],
    ]);
    const order = (starved: 'memory' | 'ephemeral-storage' | 'pids' | 'inodes') =>
      rankPods(pods, uses, { starved, parts: ['layer', 'logs', 'volumes'] }).map(
        ({ metadata }) => metadata.name,
      );
    const byNeed = ['unknown', 'over-a-lot', 'over-a-little', 'important', 'modest'];
    t.same(order('memory'), byNeed);
    t.same(order('ephemeral-storage'), byNeed);
    t.same(order('pids'), ['unknown', 'over-a-lot', 'over-a-little', 'modest', 'important']);
  },
);

t.test(
  'eviction: the message names what was short and who used more than was asked for',
  async (t) => {
    const [threshold] = readThresholds({ ...SETTINGS, hard: ['memory.available<100Mi'] });
    if (threshold === undefined) throw new Error('no threshold');
    const one = pod('one', { requests: { memory: '10Mi' } });
    const found = { observations: memory(40), use: use({ memoryBytes: 20 * MIB }) };
    t.equal(
      evictionMessage(threshold, one, found),
      'The node was low on resource: memory. Threshold quantity: 100Mi, available: 40Mi. Container main was using 20Mi, request is 10Mi, has larger consumption of memory. ',
    );
    t.notMatch(
      evictionMessage(threshold, one, { ...found, use: use({ memoryBytes: 5 * MIB }) }),
      /Container/,
    );
  },
);

t.test('eviction: a pod keeps to its limits of the disk, or goes', async (t) => {
  const emptyDir = { sizeLimit: '1Mi' };
  const volumes = [
    { name: 'scratch', emptyDir },
    { name: 'memory', emptyDir: { ...emptyDir, medium: 'Memory' } },
  ];
  const limited = pod('p', { limits: { 'ephemeral-storage': '2Mi' } }, { volumes });
  const layer = { bytes: 1.5 * MIB, inodes: 1 };
  const all = ['layer', 'logs', 'volumes'] as const;
  t.equal(storageExcess(limited, use({ layer }, { scratch: MIB / 2 }), all), undefined);
  t.equal(
    storageExcess(limited, use({}, { scratch: MIB + 1 }), all),
    'Usage of EmptyDir volume "scratch" exceeds the limit "1Mi". ',
  );
  t.equal(
    storageExcess(limited, use({ layer }, { scratch: MIB }), all),
    'Pod ephemeral local storage usage exceeds the total limit of containers 2Mi. ',
  );
  const two = pod(
    'p',
    {},
    {
      containers: [
        { name: 'main', resources: { limits: { 'ephemeral-storage': '1Mi' } } },
        { name: 'other', resources: { limits: { 'ephemeral-storage': '9Mi' } } },
      ],
    },
  );
  t.equal(
    storageExcess(two, use({ layer }), all),
    'Container main exceeded its local ephemeral storage limit "1Mi". ',
  );
  t.equal(storageExcess(two, use({ layer }), ['logs', 'volumes']), undefined, 'on another disk');
});

t.test('eviction: a node under pressure takes only pods that do not add to it', async (t) => {
  const asking = pod('a', { requests: { memory: '1Mi' } });
  const free = pod('f');
  const key = 'node.kubernetes.io/memory-pressure';
  const patient = pod('t', {}, { tolerations: [{ key, operator: 'Exists' }] });
  const critical = pod('c', {}, { priority: 2_000_000_000 });
  const taken = (pressures: Parameters<typeof pressureRefusal>[0]) =>
    [asking, free, patient, critical]
      .filter((one) => pressureRefusal(pressures, one) === undefined)
      .map(({ metadata }) => metadata.name)
      .join('');
  t.equal(taken([]), 'aftc');
  t.equal(taken(['MemoryPressure']), 'atc');
  t.equal(taken(['DiskPressure']), 'c');
  t.equal(taken(['MemoryPressure', 'DiskPressure']), 'c');
  t.same(pressureRefusal(['MemoryPressure'], free), {
    reason: 'Evicted',
    message: 'The node had condition: [MemoryPressure]. ',
  });
});

/** A run of the container `main` of the pod `uid`, as the runtime lists it. */
const run = (
  id: string,
  uid: string,
  restartCount: number,
  more: Partial<ContainerSummary> = {},
) => ({
  id,
  state: 'exited' as const,
  createdAtMs: 0,
  labels: {
    [LABEL.podUid]: uid,
    [LABEL.podName]: uid,
    [LABEL.podNamespace]: 'default',
    [LABEL.type]: TYPE_CONTAINER,
    [LABEL.container]: 'main',
    [LABEL.restartCount]: String(restartCount),
  },
  ...more,
});

async function removedOf(
  found: readonly ContainerSummary[],
  pods: readonly Pod[],
  endedByMs = Number.POSITIVE_INFINITY,
  clock = systemClock,
): Promise<string[]> {
  const removed: string[] = [];
  const runtime = { list: async () => found, remove: async (id: string) => void removed.push(id) };
  await removeDeadContainers(
    { runtime, clock, nodeName: 'node', log: silentLogger },
    (uid) => pods.find(({ metadata }) => metadata.uid === uid),
    { signal: new AbortController().signal, endedByMs },
  );
  return removed;
}

t.test('eviction: a full disk costs logs of what is over, never what tells of a run', async (t) => {
  const over = { ...pod('over'), status: { phase: 'Failed' } };
  const found = [
    run('done', 'over', 0),
    run('stopping', 'over', 1, { state: 'running' }),
    run('before', 'busy', 0),
    run('latest', 'busy', 1),
    run('runs', 'fresh', 1, { state: 'running' }),
    run('earlier', 'fresh', 0),
    run('foreign', 'elsewhere', 0),
  ];
  t.same(await removedOf(found, [over, pod('busy'), pod('fresh')]), ['done', 'before', 'earlier']);
});

t.test('eviction: a machine clock that is behind makes no dead container older', async (t) => {
  const [nowMs, behindMs] = [Date.UTC(2027, 0, 1), 86_400_000];
  const clock = { ...systemClock, nowMs: () => nowMs, correctionMs: () => behindMs };
  const createdAtMs = nowMs - behindMs - 1000;
  const found = [run('before', 'busy', 0), run('latest', 'busy', 1, { createdAtMs })];
  t.same(await removedOf(found, [pod('busy')], nowMs - 60_000, clock), []);
  t.same(await removedOf(found, [pod('busy')], nowMs, clock), ['before']);
});

t.test('eviction: logs of what is over go by their age, where the age is known', async (t) => {
  const ended = (uid: string, id: string, atMs: number): Pod => {
    const finishedAt = new Date(atMs).toISOString();
    const terminated = { exitCode: 0, containerID: `docker://${id}`, finishedAt };
    const facts = { image: '', imageID: '', ready: false, restartCount: 0 };
    const status = { ...facts, name: 'main', state: { terminated } };
    return { ...pod(uid), status: { phase: 'Succeeded', containerStatuses: [status] } };
  };
  const found = [
    run('old', 'old', 0),
    run('late', 'late', 0),
    run('unknown', 'unknown', 0),
    run('first', 'busy', 0),
    run('second', 'busy', 1, { createdAtMs: 4_000 }),
    run('third', 'busy', 2, { createdAtMs: 5_000 }),
  ];
  const unknown = { ...pod('unknown'), status: { phase: 'Failed' } };
  const pods = [ended('old', 'old', 5_000), ended('late', 'late', 6_000), unknown, pod('busy')];
  t.same(await removedOf(found, pods, 5_000), ['old', 'first', 'second']);
  t.same(await removedOf(found, pods, 4_000), []);
});

t.test('eviction: the kernel says what is free', async (t) => {
  const meminfo = 'MemTotal:       2048 kB\nMemFree:   5 kB\nMemAvailable:   1024 kB\n';
  t.same(memoryOf(meminfo), { available: MIB, capacity: 2 * MIB });
  t.same(processesOf('0.1 0.2 0.3 2/300 4711\n', 1000), { available: 700, capacity: 1000 });
  t.equal(processesOf('', 1000), undefined);
});
