import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { silentLogger } from '../../src/lib/logger.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { PURGE_RETRY, Purge } from '../../src/rotation/purge.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

t.test(
  'purge: it goes on until nothing older than the key is left, and misses no new key',
  async (t) => {
    const clock = new VirtualClock();
    const disk = { entry: 5, snapshot: 4, isNeeded: true, attempts: 0 };
    let changed = () => {};
    const encryption = {
      since: 4,
      onChange(listener: () => void) {
        changed = listener;
        return () => {};
      },
    };
    const consensus = {
      oldestStored: async () => disk,
      async discardOld(index: number) {
        disk.attempts++;
        if (!disk.isNeeded) Object.assign(disk, { entry: index + 1, snapshot: index });
      },
    };
    const purge = new Purge({
      consensus,
      encryption,
      clock,
      random: seededRandom(1),
      log: silentLogger,
    } as never);
    t.teardown(() => purge.stop());
    // The first run has found nothing by now, and has yet to end.
    await Promise.resolve();
    encryption.since = 5;
    changed();
    await setImmediate();
    t.match(await purge.left(), /log entries from position 5/);
    disk.entry = 6;
    t.match(await purge.left(), /a snapshot of position 4/);
    disk.isNeeded = false;
    for (const when of ['at the next attempt', 'later']) {
      clock.advance(PURGE_RETRY.maxMs);
      await setImmediate();
      t.strictSame([await purge.left(), disk.attempts], [undefined, 2], when);
    }
  },
);
