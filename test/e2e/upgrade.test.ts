/** A rolling upgrade from the last release to this package, and one node's way back (docs/operate/upgrades.md). */

import t from 'tap';
import { installRelease } from './support/releases.ts';
import { beginUpgrade, installCheckout } from './upgrade/rolling-upgrade.ts';

t.setTimeout(0);
const [OLD, NEW] = await Promise.all([installRelease('0.3.0'), installCheckout()]);
const upgrade = await beginUpgrade(t, 'upgrade', OLD);

t.test('upgrade: all nodes go forward, and adopt their pods', { timeout: 0 }, async (t) => {
  await upgrade.rollOut(t, NEW);
  await upgrade.nothingIsLost(t);
});

t.test('upgrade: at the same feature level a node can go back', { timeout: 0 }, async (t) => {
  await upgrade.restartAs(t, 'node2', OLD);
  await upgrade.nothingIsLost(t);
});

t.test(
  'upgrade: a new pod finds the old Service by name',
  { timeout: 0 },
  upgrade.newPodFindsService,
);
