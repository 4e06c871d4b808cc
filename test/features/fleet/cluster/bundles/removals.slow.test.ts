/** Large removals and renamed Bundles at a site. */

import t from 'tap';
import { SITE_BUNDLES } from '../../../../../src/features/fleet/kinds/site-bundle.ts';
import { CONFIRM_REMOVAL } from '../../../../../src/resources/common/removal.ts';
import { map, startBundles, workload } from './support.ts';

t.setTimeout(0);

t.test(
  'bundles: a revision that drops most objects waits for the hub or the site to confirm',
  async (t) => {
    const site = await startBundles(t);
    await site.publish(map('a') + map('b') + map('c'));
    await site.reaches('Ready');
    const cut = await site.publish(map('a', 'two'));
    const { removalToken = '', message } = (await site.reaches('RemovalHeld')) ?? {};
    t.match(message, 'configmaps shop/b, configmaps shop/c;');
    t.match(site.stored()?.status?.conditions, [{ status: 'False' }]);
    await site.fleet.changeLeader('north');
    await site.fleet.pass(200_000);
    t.strictSame(site.maps(), { a: 'one', b: 'one', c: 'one' });
    const confirmations = [removalToken];
    site.assign({ ...cut, confirmations });
    await site.reaches('Ready');
    t.strictSame(site.maps(), { a: 'two' });

    await site.publish(map('d'), { confirmations });
    const annotations = { [CONFIRM_REMOVAL]: (await site.reaches('RemovalHeld'))?.removalToken };
    await site.patch(SITE_BUNDLES.name, 'shop', { metadata: { annotations } });
    await site.reaches('Ready');
    t.strictSame(site.maps(), { d: 'one' });
  },
);

t.test('bundles: an undo is not held at a site that has had only the bad revision', async (t) => {
  const site = await startBundles(t);
  await site.publish(workload('broken'));
  await site.reaches('Progressing');
  await site.publish(map('a'), { isUndo: true });
  await site.reaches('Ready');
  t.strictSame(site.north.list('Deployment'), []);
});

for (const isAtOnce of [false, true]) {
  t.test(
    `bundles: a rename in ${isAtOnce ? 'one step' : 'two steps'} recreates nothing`,
    async (t) => {
      const site = await startBundles(t);
      const uid = async () =>
        (await site.client.get('ConfigMap', { namespace: 'shop', name: 'a' })).metadata.uid;
      await site.publish(map('a') + map('dropped'));
      await site.reaches('Ready');
      const before = await uid();
      if (isAtOnce) site.fleet.cut('north');
      await site.publish(map('a'), { name: 'store' });
      if (!isAtOnce) await site.reaches('Failed', 'store');
      site.remove();
      if (isAtOnce) site.fleet.heal('north');
      await site.reaches('Ready', 'store');
      t.strictSame([site.maps(), await uid()], [{ a: 'one' }, before]);
    },
  );
}
