/** What the controller records of a reboot that does not go as planned. */

import t from 'tap';
import { rebootResultOf } from '../../../../../src/features/maintenance/cluster/reboots/reboot-result.ts';
import { POLICIES, Site } from './site.ts';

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

t.test(
  'reboots: a policy that is deleted after the order says that the node still reboots',
  async (t) => {
    const site = await Site.start(t);
    await site.addPolicy();
    await site.until(/^True Rebooting/);
    await site.cluster.client.delete(POLICIES, { name: 'all' });
    await site.pass(3);
    const results = site.cluster.list('Node').flatMap((node) => rebootResultOf(node) ?? []);
    t.match(results, [{ reason: 'RebootCancelled', message: /it still reboots$/ }]);
    t.same([site.reboots, site.cordoned()], [['n2: n2'], []]);
  },
);
