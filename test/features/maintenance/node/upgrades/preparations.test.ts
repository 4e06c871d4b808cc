import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { Refusal } from '../../../../../src/features/maintenance/node/upgrades/machine.ts';
import { Preparations } from '../../../../../src/features/maintenance/node/upgrades/preparations.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

t.test(
  'preparations: a source that has sent bytes is unavailable only after an hour',
  async (t) => {
    const clock = new VirtualClock();
    let tries = 0;
    const deps = { clock, random: seededRandom(1), log: silentLogger };
    const preparations = new Preparations(deps, async (_order, { tell }) => {
      if (++tries === 2) tell('1 MiB');
      throw new Refusal('PackageUnavailable', 'the link is down');
    });
    const order = { action: 'fetch', digest: 'a', from: [] } as const;
    for (const reason of [
      'PackageUnavailable',
      'TransferInterrupted',
      'TransferInterrupted',
      'PackageUnavailable',
    ]) {
      preparations.advance(order);
      await setImmediate();
      t.has(preparations.advance(order), { reason });
      await clock.advance(40 * 60_000);
    }
  },
);
