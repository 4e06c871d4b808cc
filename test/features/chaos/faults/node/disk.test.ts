import t from 'tap';
import { writeCounter } from '../../../../../src/features/chaos/faults/node/disk.ts';

t.test('slow-disk: only the writes of a cgroup at its limit count as slowed', async (t) => {
  let reading = { atMs: 0, writes: [1000, 0] };
  const count = writeCounter(100, () => reading);
  for (const [name, atMs, writes, diskWritesSeen, diskWritesSlowed] of [
    ['one write just after the start', 1, [1001, 0], 1, 0],
    ['only the sum of two cgroups is at the limit', 500, [1030, 30], 60, 0],
    ['a reading is late', 2500, [1080, 30], 110, 0],
    ['one cgroup is at the limit', 3000, [1128, 32], 160, 48],
    ['it is gone', 3500, [0, 32], 160, 48],
  ] as const) {
    reading = { atMs, writes: [...writes] };
    t.strictSame(count(), { diskWritesSeen, diskWritesSlowed }, name);
  }
});
