/** A rolling upgrade from a release of a lower feature level, back, and forward again (docs/operate/upgrades.md). */

import t from 'tap';
import { waitFor } from './support/cluster.ts';
import { installRelease } from './support/releases.ts';
import { beginUpgrade, installCheckout } from './upgrade/rolling-upgrade.ts';

t.setTimeout(0);
const [OLD, NEW] = await Promise.all([installRelease('0.2.0'), installCheckout()]);
const upgrade = await beginUpgrade(t, 'level-up', OLD);
const { cluster, k, rollOut, nothingIsLost } = upgrade;

t.test(
  'upgrade: all nodes go forward and back before the level is raised',
  { timeout: 0 },
  async (t) => {
    await rollOut(t, NEW, OLD);
    t.equal((await cluster.report('node1')).level, OLD.level);
    t.equal(await k.run('get crd -o name'), '', 'no definition was installed that it cannot serve');
    await nothingIsLost(t);
  },
);

t.test('upgrade: the level is raised when all nodes stay upgraded', { timeout: 0 }, async (t) => {
  await rollOut(t, NEW);
  const isRaised = async () => (await cluster.status('node3'))?.level === NEW.level;
  await waitFor('the next feature level', isRaised, 90_000);
  await waitFor('the Gateway API', () => k.run('get gatewayclass skein'));
  await nothingIsLost(t);
});

t.test('upgrade: the old release is then refused, and harms nothing', { timeout: 0 }, async (t) => {
  await cluster.stopHost('node3');
  const { code, stderr } = await cluster.tryOnHost('node3', [OLD.program, 'up']);
  t.not(code, 0);
  t.match(stderr, `feature level ${NEW.level}`);
  await upgrade.restartAs(t, 'node3', NEW);
  await nothingIsLost(t);
});

t.test(
  'upgrade: a new pod finds the old Service by name',
  { timeout: 0 },
  upgrade.newPodFindsService,
);
