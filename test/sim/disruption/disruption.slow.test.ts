/** Upgrades, reboots and NodeChaos at once, on every kind of cluster. */

import t from 'tap';
import { runDisruptions } from './disruption-run.ts';

const SEEDS = 24;
const WAITS = [
  'NodeChaos NodeBusy',
  'NodeChaos Quorum',
  'NodeChaos LastCopy',
  'Upgrade NodeBusy',
  'Upgrade NodeRebooting',
];

t.test(`sim: disruptions at once keep their laws and finish under ${SEEDS} seeds`, async (t) => {
  const seen = new Set<string>();
  for (let seed = 1; seed <= SEEDS; seed++) {
    const { failure, waits } = await runDisruptions(seed);
    t.equal(failure, undefined, `seed ${seed}`);
    for (const wait of waits) seen.add(wait);
  }
  t.same(
    WAITS.filter((wait) => !seen.has(wait)),
    [],
    'the holders have met in every way',
  );
});

t.test('sim: runs of disruptions are deterministic', async (t) => {
  t.strictSame(await runDisruptions(3), await runDisruptions(3));
});
