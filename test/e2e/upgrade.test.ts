/** A rolling upgrade from the last release to this package, and one node's way back (docs/operate/upgrades.md). */

import t from 'tap';
import { installRelease, LAST_RELEASE } from './support/releases.ts';
import { beginUpgrade, installCheckout } from './upgrade/rolling-upgrade.ts';

t.setTimeout(0);
const [OLD, NEW] = await Promise.all([installRelease(LAST_RELEASE), installCheckout()]);
const upgrade = await beginUpgrade(t, 'upgrade', OLD);

t.test('upgrade: a node can go back while an old one remains', { timeout: 0 }, async (t) => {
  await upgrade.restartAs(t, 'node2', NEW);
  const run = (...command: string[]) => upgrade.cluster.onHost('node2', command);
  const snapshot = (await run(NEW.program, 'snapshot', 'save')).trim();
  await upgrade.restartAs(t, 'node2', OLD);
  const flags = [
    '--passphrase-file=/var/lib/skein/snapshot-passphrase',
    '--data-dir=/run/restored',
    `--advertise-address=${upgrade.cluster.address('node2')}`,
  ];
  t.match(await run(OLD.program, 'restore', snapshot, ...flags), /those of the old cluster/);
  await run('rm', '-r', '/run/restored', '/run/restored-machine');
  await upgrade.nothingIsLost(t);
});

t.test('upgrade: all nodes go forward, and adopt their pods', { timeout: 0 }, async (t) => {
  await upgrade.rollOut(t, NEW);
  await upgrade.nothingIsLost(t);
});

t.test(
  'upgrade: a new pod finds the old Service by name',
  { timeout: 0 },
  upgrade.newPodFindsService,
);
