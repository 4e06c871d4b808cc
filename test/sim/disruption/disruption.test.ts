/** A short simulation of upgrades, reboots and NodeChaos at once, as part of the gate. */

import t from 'tap';
import { runDisruptions } from './disruption-run.ts';

t.test('sim: disruptions at once keep their laws and finish', async (t) => {
  for (const seed of [1, 2])
    t.equal((await runDisruptions(seed)).failure, undefined, `seed ${seed}`);
});
