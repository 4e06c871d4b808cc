/** A node's side of reboots, on a machine that is only an object. */

import t from 'tap';
import {
  type Machine,
  Rebooter,
} from '../../../../../src/features/maintenance/node/reboots/rebooter.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

t.test('rebooter: a system that is shutting down has not refused', async (t) => {
  let reboots = 0;
  const machine: Machine = {
    bootId: async () => 'first',
    asksForReboot: async () => true,
    async prepare() {
      if (reboots > 0) throw new Error('systemd does not answer');
      return async () => void reboots++;
    },
  };
  const rebooter = new Rebooter({ machine, clock: new VirtualClock(), log: silentLogger });
  const order = () => rebooter.obey({ endBoot: 'first' });
  await order();
  t.strictSame(await order(), { bootId: 'first', isRequired: true });
  t.equal(reboots, 1);
});
