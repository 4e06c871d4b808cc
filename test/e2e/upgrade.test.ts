/** A rolling upgrade from release 0.3.0 to this package, and one node's way back (docs/operate/upgrades.md). */

import { setTimeout as sleep } from 'node:timers/promises';
import t from 'tap';
import { waitFor } from './support/cluster.ts';
import { installRelease } from './support/releases.ts';
import { beginUpgrade, installCheckout } from './upgrade/rolling-upgrade.ts';

/** Longer than it takes to mark a silent node NotReady. */
const VERDICT_MS = 6_000;

t.setTimeout(0);
const [OLD, NEW] = await Promise.all([installRelease('0.3.0'), installCheckout()]);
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

t.test('upgrade: no node is NotReady when the level is raised', { timeout: 0 }, async (t) => {
  const transitions = () =>
    upgrade.k.run(
      'get nodes -o jsonpath={.items[*].status.conditions[?(@.type=="Ready")].lastTransitionTime}',
    );
  const before = await transitions();
  const isRaised = async () => (await upgrade.cluster.status('node3'))?.level === NEW.level;
  await waitFor('the next feature level', isRaised, 90_000);
  await sleep(VERDICT_MS);
  await upgrade.nothingIsLost(t);
  t.equal(await transitions(), before);
});

t.test(
  'upgrade: a new pod finds the old Service by name',
  { timeout: 0 },
  upgrade.newPodFindsService,
);
