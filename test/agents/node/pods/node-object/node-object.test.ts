/** The Node's capacity and allocatable. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { hardDefaults } from '../../../../../agents/node/pods/eviction/thresholds.ts';
import {
  allocatableOf,
  capacityOf,
  nodeGroupLimits,
  runtimeReserveBytes,
} from '../../../../../agents/node/pods/node-object/allocatable.ts';
import type { NodeFacts } from '../../../../../agents/node/pods/node-object/facts.ts';
import {
  type NodeObservation,
  nodeStatus,
  nodeStatusPatch,
} from '../../../../../agents/node/pods/node-object/node-object.ts';
import { slotsFor } from '../../../../../agents/node/pods/node-object/resources.ts';
import { Slots } from '../../../../../src/lib/slots.ts';
import { writeAmounts } from '../../../../../src/resources/common/amounts.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

const GIB = 2 ** 30;
const FACTS: NodeFacts = {
  cpus: 4,
  memoryBytes: 8 * GIB,
  diskBytes: 100 * GIB,
  hugePages: { '2Mi': GIB },
  pidsMax: 32_768,
  oomScoreMin: 0,
  machineId: 'm',
  bootId: 'b',
  systemUuid: 'u',
  kernelVersion: '6.1.0',
  osImage: 'Debian',
  architecture: 'amd64',
  appArmor: false,
};
const RESERVED = {
  kubeReserved: { cpu: '500m', memory: '1Gi', pid: '768' },
  systemReserved: { memory: '512Mi' },
  eviction: { memory: '512Mi', 'ephemeral-storage': '10Gi' },
};
const IDENTITY = { nodeName: 'n', hostIPs: ['192.0.2.1'], version: 'v1', reserved: RESERVED };
const SIGHT: NodeObservation = {
  facts: FACTS,
  runtimeVersion: 'docker://1',
  images: [],
  pressures: [],
};

t.test('node: allocatable is capacity minus reservations and huge pages', async (t) => {
  t.same(writeAmounts(allocatableOf(capacityOf(FACTS), RESERVED)), {
    cpu: '3500m',
    memory: '5Gi',
    pods: '110',
    'ephemeral-storage': '90Gi',
    'hugepages-1Gi': '0',
    'hugepages-2Mi': '1Gi',
  });
  const greedy = { ...RESERVED, kubeReserved: { memory: '1Ti' } };
  t.equal(writeAmounts(allocatableOf(capacityOf(FACTS), greedy))['memory'], '0');
  t.same(nodeGroupLimits(FACTS, RESERVED), {
    cpuShares: 3584,
    memoryBytes: 5.5 * GIB,
    pidsMax: 32_000,
  });
});

t.test('node: the reserve for the runtime follows the pods that a node can hold', async (t) => {
  const MIB = GIB / 1024;
  const beside = (memory: string) => ({
    kubeReserved: { memory: '200Mi' },
    systemReserved: { memory },
  });
  t.equal(runtimeReserveBytes(1024 * MIB, beside('500Mi')) / MIB, 81, 'a quarter of the rest');
  for (const [memoryMib, podsMax, expectedMib] of [
    [256, 110, 0],
    [480, 110, 45],
    [1024, 110, 180],
    [2048, 110, 432],
    [2048, 10, 90],
    [8192, 110, 990],
    [65_536, 110, 990],
    [65_536, 250, 2250],
  ] as const) {
    const mib = runtimeReserveBytes(memoryMib * MIB, beside('100Mi'), podsMax) / MIB;
    t.equal(mib, expectedMib, `${memoryMib} MiB, at most ${podsMax} pods`);
  }
});

t.test('node: the reserve for the runtime lowers allocatable, not the limit of pods', async (t) => {
  const reserved = { ...RESERVED, runtimeBytes: GIB };
  t.equal(writeAmounts(allocatableOf(capacityOf(FACTS), reserved))['memory'], '4Gi');
  t.strictSame(nodeGroupLimits(FACTS, reserved), nodeGroupLimits(FACTS, RESERVED));
});

t.test('node: a small machine starts fewer containers at once, and evicts later', async (t) => {
  const sizes = [200, 490, 950, 2048, 65_536].map((mib) => (mib * GIB) / 1024);
  t.strictSame(
    sizes.map((bytes) => slotsFor(bytes).slotsMax),
    [1, 1, 3, 8, 8],
  );
  const levels = sizes.map((bytes) => hardDefaults(bytes)[0]?.replace('memory.available<', ''));
  t.strictSame(levels, ['10%', '10%', '10%', '100Mi', '100Mi']);
});

t.test('node: slow starts on a small machine do not let more run at once', async (t) => {
  const begunAfter = async (memoryBytes: number, elapsedMs: number) => {
    const clock = new VirtualClock();
    const slots = new Slots(clock, slotsFor(memoryBytes));
    let begun = 0;
    const hang = () => new Promise<never>(() => begun++);
    for (let i = 0; i < 20; i++) void slots.run(hang, new AbortController().signal);
    await nextTurn();
    clock.advance(elapsedMs);
    await nextTurn();
    return begun;
  };
  t.equal(await begunAfter(GIB / 4, 79_999), 1);
  t.equal(await begunAfter(GIB / 4, 80_000), 2, 'a hung start still gives way');
  t.equal(await begunAfter(GIB, 19_999), 4);
  t.equal(await begunAfter(GIB, 20_000), 8);
  t.equal(await begunAfter(8 * GIB, 9_999), 8);
  t.equal(await begunAfter(8 * GIB, 10_000), 16);
});

t.test('node: extended resources are kept and become allocatable', async (t) => {
  const nowMs = Date.parse('2030-01-01T00:00:00Z');
  const first = nodeStatus(IDENTITY, SIGHT, { previous: undefined, nowMs });
  const current = { ...first, capacity: { ...first.capacity, 'example.com/dongle': '3' } };
  const desired = nodeStatus(IDENTITY, SIGHT, { current, previous: current, nowMs });
  t.match(nodeStatusPatch(current, desired), {
    status: { allocatable: { 'example.com/dongle': '3', memory: '5Gi' } },
  });
  t.equal(nodeStatusPatch({ ...current, allocatable: desired.allocatable }, desired), undefined);

  const taken = { ...first, allocatable: desired.allocatable };
  const without = nodeStatus(IDENTITY, SIGHT, { current: taken, previous: taken, nowMs });
  const patch = nodeStatusPatch(taken, without) as { status: { allocatable: object } };
  t.strictSame(patch.status.allocatable, { ...first.allocatable, 'example.com/dongle': null });
});

t.test('node: the status has runtime handlers, features and swap', async (t) => {
  const runtime = { handlers: ['', 'runsc'], recursiveReadOnly: [''] };
  const context = { previous: undefined, nowMs: 0 };
  const facts = { ...FACTS, swapBytes: GIB };
  const status = nodeStatus(IDENTITY, { ...SIGHT, facts, runtime }, context);
  t.strictSame(status.runtimeHandlers, [
    { name: '', features: { recursiveReadOnlyMounts: true, userNamespaces: false } },
    { name: 'runsc', features: { recursiveReadOnlyMounts: false, userNamespaces: false } },
  ]);
  t.strictSame(status.features, { supplementalGroupsPolicy: true });
  t.strictSame(status.nodeInfo?.swap, { capacity: GIB });
  const unnamed = status.runtimeHandlers?.map(({ name, features }) =>
    name ? { name, features } : { features },
  );
  const stored = { ...status, runtimeHandlers: unnamed } as typeof status;
  t.equal(nodeStatusPatch(stored, status), undefined, 'as release 0.5.0 stores it');
  const without = nodeStatus(IDENTITY, { ...SIGHT, runtime }, context);
  const nodeInfo = { ...without.nodeInfo, swap: null };
  t.strictSame(nodeStatusPatch(status, without), { status: { nodeInfo } });
});

t.test('node: a needed image is listed, however small it is', async (t) => {
  const images = Array.from({ length: 60 }, (_, at) => ({
    id: `sha256:${at}`,
    names: [...'abcdefg'].map((tag) => `app${at}:${tag}`),
    sizeBytes: 100 - at,
  }));
  const sight = { ...SIGHT, images, neededImages: ['docker.io/library/app58:g'] };
  const listed = nodeStatus(IDENTITY, sight, { previous: undefined, nowMs: 0 }).images;
  t.equal(listed?.length, 51);
  t.equal(listed?.at(-1)?.names?.at(-1), 'app58:g');
});
