/** Names, figures and files of control groups, as the kernel and Docker are told them. */

import t from 'tap';
import type { Container, Pod } from '../../../../../agents/common/kinds.ts';
import { filesOf, weightOf } from '../../../../../agents/node/pods/cgroups/files.ts';
import {
  type GroupLimits,
  podGroupLimits,
  widest,
} from '../../../../../agents/node/pods/cgroups/limits.ts';
import {
  changeArguments,
  sliceProperties,
  startArguments,
} from '../../../../../agents/node/pods/cgroups/systemd.ts';
import {
  classGroup,
  groupPath,
  parentName,
  podGroup,
  rootGroup,
} from '../../../../../agents/node/pods/cgroups/tree.ts';

const UID = '8a61ce2a-1f0b';
const OPTIONS = { podPidsMax: 0, hugePageSizes: [] };

const container = (
  requests: Record<string, string>,
  limits: Record<string, string>,
  more: Partial<Container> = {},
): Container => ({ name: 'c', resources: { requests, limits }, ...more });

const pod = (spec: Partial<Pod['spec']>): Pod => ({
  metadata: { name: 'p', uid: UID },
  spec: { containers: [], ...spec },
});

t.test('cgroups: each class of pods has its place, by the names of a kubelet', async (t) => {
  const names = (root: string) =>
    (['Guaranteed', 'Burstable', 'BestEffort'] as const).map((qos) =>
      podGroup(rootGroup(root), qos, UID),
    );
  t.same(
    names('/').map((group) => parentName(group, 'cgroupfs')),
    [`/kubepods/pod${UID}`, `/kubepods/burstable/pod${UID}`, `/kubepods/besteffort/pod${UID}`],
  );
  t.same(
    names('/').map((group) => parentName(group, 'systemd')),
    [
      'kubepods-pod8a61ce2a_1f0b.slice',
      'kubepods-burstable-pod8a61ce2a_1f0b.slice',
      'kubepods-besteffort-pod8a61ce2a_1f0b.slice',
    ],
  );
  const burstable = classGroup(rootGroup('/lab-1/'), 'Burstable');
  t.equal(groupPath(burstable, 'cgroupfs'), 'lab-1/kubepods/burstable');
  t.equal(
    groupPath(burstable, 'systemd'),
    'lab_1.slice/lab_1-kubepods.slice/lab_1-kubepods-burstable.slice',
  );
});

const POD_LIMITS: readonly (readonly [string, Pod, GroupLimits])[] = [
  [
    'nothing asked for: the least weight and no limit',
    pod({ containers: [container({}, {})] }),
    { cpuShares: 2, cpuQuotaUs: 0, memoryBytes: 0, pidsMax: 0 },
  ],
  [
    'containers add up',
    pod({
      containers: [
        container({ cpu: '250m' }, { cpu: '500m', memory: '64Mi' }),
        container({ cpu: '1' }, { cpu: '1', memory: '64Mi' }),
      ],
    }),
    { cpuShares: 1280, cpuQuotaUs: 150_000, memoryBytes: 2 ** 27, pidsMax: 0 },
  ],
  [
    'one container without a limit: the pod has none',
    pod({
      containers: [
        container({ cpu: '100m' }, { cpu: '500m', memory: '64Mi' }),
        container({}, { memory: '64Mi' }),
      ],
    }),
    { cpuShares: 102, cpuQuotaUs: 0, memoryBytes: 2 ** 27, pidsMax: 0 },
  ],
  [
    'the same for memory',
    pod({ containers: [container({}, { memory: '64Mi' }), container({}, { cpu: '1' })] }),
    { cpuShares: 2, cpuQuotaUs: 0, memoryBytes: 0, pidsMax: 0 },
  ],
  [
    'an init container that is larger than all others counts, and so does overhead',
    pod({
      initContainers: [container({ cpu: '2' }, { cpu: '2', memory: '1Gi' })],
      containers: [container({ cpu: '1' }, { cpu: '1', memory: '64Mi' })],
      overhead: { memory: '1Gi' },
    }),
    { cpuShares: 2048, cpuQuotaUs: 200_000, memoryBytes: 2 ** 31, pidsMax: 0 },
  ],
  [
    'what a pod is given as a whole, its containers share',
    pod({
      containers: [container({ cpu: '1' }, {}), container({}, {})],
      resources: { requests: { cpu: '2' }, limits: { cpu: '3', memory: '64Mi' } },
    }),
    { cpuShares: 2048, cpuQuotaUs: 300_000, memoryBytes: 2 ** 26, pidsMax: 0 },
  ],
];

t.test('cgroups: a pod may use what its containers may together', async (t) => {
  for (const [what, of, wanted] of POD_LIMITS) {
    t.same(podGroupLimits(of, OPTIONS), { ...wanted, noSwap: true }, what);
  }
  const pages = pod({ containers: [container({}, { 'hugepages-2Mi': '4Mi' })] });
  const options = { podPidsMax: 100, hugePageSizes: ['2Mi', '1Gi'] };
  t.match(podGroupLimits(pages, options), {
    pidsMax: 100,
    hugePages: { '2Mi': 4 * 2 ** 20, '1Gi': 0 },
  });
});

t.test('cgroups: while limits change, no container is outside those of its pod', async (t) => {
  const small = { cpuShares: 100, cpuQuotaUs: 10_000, memoryBytes: 0, pidsMax: 0 };
  const large = { cpuShares: 200, cpuQuotaUs: 5_000, memoryBytes: 5, pidsMax: 0 };
  const both = { cpuShares: 200, cpuQuotaUs: 10_000, memoryBytes: 0, pidsMax: 0 };
  t.same(widest(small, large), both);
  t.same(widest(large, small), both);
});

const ALL: GroupLimits = {
  cpuShares: 1024,
  cpuQuotaUs: 50_000,
  memoryBytes: 4096,
  pidsMax: 10,
  noSwap: true,
  hugePages: { '2Mi': 0 },
};
const NONE: GroupLimits = { cpuQuotaUs: 0, memoryBytes: 0, pidsMax: 0 };

t.test('cgroups: limits become the files of either version', async (t) => {
  const written = (limits: GroupLimits, version: 1 | 2) =>
    filesOf(limits, version).map(({ file, value }) => `${file}=${value}`);
  t.same(written(ALL, 1), [
    'cpu.shares=1024',
    'cpu.cfs_period_us=100000',
    'cpu.cfs_quota_us=50000',
    'memory.limit_in_bytes=4096',
    'pids.max=10',
    'memory.swappiness=0',
    'hugetlb.2MB.limit_in_bytes=0',
  ]);
  t.same(written(ALL, 2), [
    'cpu.weight=39',
    'cpu.max=50000 100000',
    'memory.max=4096',
    'pids.max=10',
    'memory.swap.max=0',
    'hugetlb.2MB.max=0',
  ]);
  t.same(written(NONE, 1).slice(1), [
    'cpu.cfs_quota_us=-1',
    'memory.limit_in_bytes=-1',
    'pids.max=max',
  ]);
  t.same(written(NONE, 2), ['cpu.max=max 100000', 'memory.max=max', 'pids.max=max']);
  t.same(written({}, 1), []);
  t.same([2, 1024, 262_144, 1, 10 ** 6].map(weightOf), [1, 39, 10_000, 1, 10_000]);
});

t.test('cgroups: where systemd owns them, limits are properties of slices', async (t) => {
  t.same(sliceProperties(ALL, 2), [
    ['CPUWeight', 't', '39'],
    ['CPUQuotaPerSecUSec', 't', '500000'],
    ['MemoryMax', 't', '4096'],
    ['TasksMax', 't', '10'],
    ['MemorySwapMax', 't', '0'],
  ]);
  t.same(
    sliceProperties({ ...NONE, cpuShares: 2 }, 1).map(([name, , value]) => [name, value]),
    [
      ['CPUShares', '2'],
      ['CPUQuotaPerSecUSec', '18446744073709551615'],
      ['MemoryLimit', '18446744073709551615'],
      ['TasksMax', '18446744073709551615'],
    ],
  );
  const one = sliceProperties({ memoryBytes: 4096 }, 2);
  t.match(
    startArguments('a.slice', one).join(' '),
    /StartTransientUnit .* a\.slice replace 6 .* 0$/,
  );
  t.match(
    changeArguments('a.slice', one).join(' '),
    /SetUnitProperties sba\(sv\) a\.slice true 1 MemoryMax t 4096$/,
  );
});
