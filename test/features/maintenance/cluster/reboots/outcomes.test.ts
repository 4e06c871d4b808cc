/** What the controller records of a reboot that does not go as planned. */

import t from 'tap';
import { rebootResultOf } from '../../../../../src/features/maintenance/cluster/reboots/reboot-result.ts';
import { POLICIES, Site } from './site.ts';

t.test(
  'reboots: a node that has its order is Rebooted although its policy is deleted',
  async (t) => {
    const site = await Site.start(t);
    await site.addPolicy();
    await site.until(/^True Rebooting/);
    await site.cluster.client.delete(POLICIES, { name: 'all' });
    await site.pass(3);
    t.same(site.cordoned(), []);
    await site.pass(12);
    const results = site.cluster.list('Node').flatMap((node) => rebootResultOf(node)?.reason ?? []);
    t.same([site.reboots, results, site.cordoned()], [['n2: n2'], ['Rebooted'], []]);
  },
);

t.test('reboots: the status names the budget that blocks a drain', async (t) => {
  const site = await Site.start(t);
  await site.addGuardedPod('n2');
  await site.addPolicy();
  await site.until(/^True Draining/);
  t.match(site.verdict(), 'PodDisruptionBudget default/db');
  site.cluster.clock.advance(30_000);
  await site.until(/^False DrainTimedOut/);
  t.match(site.verdict(), 'PodDisruptionBudget default/db');
});
