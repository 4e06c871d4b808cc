/** Each of the observer's five checks catches a fault that is planted at the real site. */

import t, { type Test } from 'tap';
import { backUp, rehearseRestore } from '../reference-site/backups.ts';
import { WORKER } from '../reference-site/machines.ts';
import { cutCustomersOff } from '../reference-site/networks.ts';
import type { Scene } from '../reference-site/scene.ts';
import { testAtSite } from '../reference-site/test-scene.ts';
import { waitFor } from './support/cluster.ts';

const OUTAGE_DEADLINE_MS = 180_000;

await testAtSite(t, 'e2e-checks', {
  'a mount that stays is not clean': leakMount,
  'an outage that Skein cannot see is neither back nor told': hideOutage,
  'a row that is gone is not kept, and a backup without it is not restorable': loseRow,
});

async function leakMount(t: Test, { site, observer }: Scene): Promise<void> {
  await site.kubectl('patch', '-n', 'shop', 'cronjob/report', '-p', '{"spec":{"suspend":true}}');
  await observer.clean();
  await site.cluster.onHost(WORKER, ['mount', '--mkdir', '-t', 'tmpfs', 'leak', '/run/leak']);
  await t.rejects(observer.clean({ patienceMs: 0 }), { check: 'clean', message: /mounts: from/ });
  await site.cluster.onHost(WORKER, ['umount', '/run/leak']);
  await t.resolves(observer.clean());
  await site.kubectl('patch', '-n', 'shop', 'cronjob/report', '-p', '{"spec":{"suspend":false}}');
}

async function hideOutage(t: Test, { site, observer }: Scene): Promise<void> {
  const reconnect = await cutCustomersOff(site);
  const unnamed = t.rejects(observer.toldOf(site.shopAddress), /does not tell of/);
  const unaided = { check: 'back', message: /orders: .*names no command/s };
  await t.rejects(observer.back({ unaidedMs: 15_000 }), unaided);
  const violation = async () => {
    try {
      return void observer.told();
    } catch (error) {
      return String(error);
    }
  };
  t.match(
    await waitFor('a minute of silence', violation, OUTAGE_DEADLINE_MS),
    /not told: skein status --check said nothing.*skein why said nothing.*alerts said nothing/s,
  );
  await unnamed;
  await reconnect();
  await t.resolves(observer.answers());
}

/** The row is back before the restore, so only the backup lacks it. */
async function loseRow(t: Test, scene: Scene): Promise<void> {
  const { site, observer } = scene;
  const psql = ['psql', '-h', 'database', '-U', 'shop', 'postgres', '-c'];
  const negateFirst = 'UPDATE orders SET id = -id WHERE id = (SELECT min(id) FROM orders)';
  const flip = () => site.kubectl('exec', '-n', 'shop', 'deploy/web', '--', ...psql, negateFirst);
  const message = /: 1 of \d+ acknowledged orders are missing: \d+$/;
  await flip();
  await t.rejects(observer.kept(), { check: 'kept', message });
  const backup = await backUp(scene);
  await flip();
  await t.resolves(observer.kept());
  await t.rejects(rehearseRestore(scene, backup), { check: 'restorable', message });
}
