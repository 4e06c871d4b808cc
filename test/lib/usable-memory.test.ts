import { join } from 'node:path';
import t, { type Test } from 'tap';
import { readUsableMemory, scaledToMemory } from '../../src/lib/usable-memory.ts';
import { testdir } from '../support/testdir.ts';

const MACHINE_BYTES = 8_000;

function usableWith(t: Test, cgroup: string, groups: Parameters<Test['testdir']>[0]): number {
  const root = testdir(t, { self: { cgroup }, groups: groups ?? {} });
  const files = { process: join(root, 'self'), groups: join(root, 'groups') };
  return readUsableMemory({ machineBytes: MACHINE_BYTES, ...files });
}

const IN_SLICE = '0::/a.slice/skein.service\n';

for (const [name, cgroup, groups, bytes] of [
  ['without cgroups', '', {}, MACHINE_BYTES],
  [
    'a limit above the machine',
    IN_SLICE,
    { 'a.slice': { 'memory.max': '9000\n', 'skein.service': { 'memory.max': 'max\n' } } },
    MACHINE_BYTES,
  ],
  [
    "a parent's limit",
    IN_SLICE,
    { 'a.slice': { 'memory.max': '3000\n', 'skein.service': { 'memory.max': '5000\n' } } },
    3000,
  ],
  ['memory.high', IN_SLICE, { 'a.slice': { 'skein.service': { 'memory.high': '2000\n' } } }, 2000],
  ["a container's root", '0::/\n', { 'memory.max': '4000\n' }, 4000],
  [
    'cgroup v1 beside v2',
    '4:memory:/a/b\n0::/\n',
    { memory: { a: { 'memory.limit_in_bytes': '1000\n' } } },
    1000,
  ],
] as const) {
  t.test(`usable memory: ${name}`, async (t) => t.equal(usableWith(t, cgroup, groups), bytes));
}

t.test('usable memory: limits shrink in proportion below 4 GiB', async (t) => {
  const sizes = [490, 2048, 4096, 65_536].map((mib) => scaledToMemory(64, mib));
  t.strictSame(sizes, [8, 32, 64, 64]);
});
