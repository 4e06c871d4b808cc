import { networkInterfaces } from 'node:os';
import t from 'tap';
import { ProcessWatchdogs } from '../../../agents/node/pods/fencing/watchdog.ts';
import { hasFreeDescriptors, keepLastReadings } from '../../../src/lib/linux/descriptors.ts';
import { startProgram } from '../../../src/lib/linux/program.ts';
import { withFreeDescriptors } from '../../support/descriptors.ts';

t.test('descriptors: the free ones are counted, and stay free', async (t) => {
  const ask = async () => [6, 5, 5].map((count) => hasFreeDescriptors(count));
  t.same(await withFreeDescriptors(5, ask), [false, true, true]);
  t.equal(await withFreeDescriptors(0, async () => hasFreeDescriptors(1)), false);
});

t.test('descriptors: a program that gets only some of its pipes leaves none open', async (t) => {
  await withFreeDescriptors(5, async () => {
    t.throws(() => startProgram('true', []), { code: 'command-failed' });
    t.ok(hasFreeDescriptors(5));
  });
});

t.test('descriptors: without any, addresses and memory keep their last values', async (t) => {
  const read = async () => [networkInterfaces()['lo'], process.memoryUsage.rss()];
  await t.rejects(withFreeDescriptors(0, read), 'Node.js itself throws');
  keepLastReadings();
  const before = await read();
  t.strictSame(await withFreeDescriptors(0, read), before);
});

t.test('descriptors: without any, the clock of fencing leases is still read', async (t) => {
  const watchdogs = new ProcessWatchdogs({ root: '/nonexistent', cgroupRoot: '/' });
  const beforeMs = watchdogs.nowMs();
  t.ok(beforeMs > 0);
  t.ok((await withFreeDescriptors(0, async () => watchdogs.nowMs())) >= beforeMs);
});
