import t from 'tap';
import { deviceNumber } from '../../../src/lib/linux/device-number.ts';
import { isOverloaded } from '../../../src/lib/linux/disk-load.ts';

const line = (device: string, writtenKib: number, busyMs: number, writes = 5) =>
  ` ${device.replace(':', '   ')} disk 1 2 3 4 ${writes} 6 ${2 * writtenKib} ${busyMs} 9 ${busyMs} 11 0 0 0 0\n`;
const before = line('179:0', 500, 500) + line('8:0', 500, 500);

t.test('disk load: an overloaded disk is always busy, and still writes', async (t) => {
  const after = (writtenKib: number, busyMs: number, writes = 100) => ({
    before,
    after: line('179:0', 500 + writtenKib, 500 + busyMs, 5 + writes) + line('8:0', 500, 500),
    elapsedMs: 10_000,
  });
  t.equal(isOverloaded(after(640, 9_000), '179:0'), true);
  t.equal(isOverloaded(after(600, 10_000), '179:0'), false, 'it hangs');
  t.equal(isOverloaded(after(100_000, 8_000), '179:0'), false, 'it has time left');
  t.equal(isOverloaded(after(640, 9_000, 200), '179:0'), false, 'its writes are quick');
  t.equal(isOverloaded(after(640, 9_000), '8:0'), false, 'the load is on another disk');
  t.equal(isOverloaded(after(640, 9_000), '0:35'), true, 'without a device, any disk counts');
  t.equal(isOverloaded({ before: '', after: '', elapsedMs: 1 }, undefined), false, 'no counters');
});

t.test('device number: a minor number above 255 is split in two parts', async (t) => {
  t.equal(deviceNumber(0xb302), '179:2');
  t.equal(deviceNumber(0x10_07_2c), '7:300');
});
