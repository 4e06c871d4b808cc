/** A GitRepository at a hub, whose sites really apply its Bundles. */

import t from 'tap';
import { BUNDLES } from '../../../../src/features/fleet/kinds/bundle.ts';
import { map, workload } from '../../fleet/cluster/bundles/support.ts';
import { startRollouts } from '../../fleet/cluster/rollout/support.ts';
import { follow } from './support.ts';

const SETTINGS = 'name: shop\nrollout: {soakSeconds: 1, deadlineSeconds: 12}\n';

t.setTimeout(0);

await t.test('git at a hub: each folder is a Bundle that follows its own changes', async (t) => {
  const rollouts = await startRollouts(t, ['north', 'south']);
  const { fleet, client, bundle, images } = rollouts;
  await client.create('Namespace', { metadata: { name: 'shop' } });
  const world = await follow(t, fleet.hub, (ms) => fleet.pass(ms));
  const { repository, reaches } = world;
  const generations = () =>
    Object.fromEntries(
      fleet.hub.list(BUNDLES.name).map(({ metadata }) => [metadata.name, metadata.generation]),
    );
  const first = await repository.commit({
    'apps/web/fleet.yaml': SETTINGS,
    'apps/web/web.yaml': workload('v1'),
    'apps/Sign/fleet.yaml': SETTINGS.replace('name: shop\n', ''),
    'apps/Sign/sign.yaml': map('sign'),
  });
  await world.create({ paths: ['apps'], bundles: {} });
  t.match(await reaches('InvalidContent'), 'nothing selects the sites of apps/Sign');
  await world.change({ bundles: { selector: {} } });
  t.match(await reaches('Forbidden'), /may not update bundles.*grant it create, update and delete/);
  await world.grantAll();
  t.match(await reaches('Ready', first), 'shop-apps-sign at 2/2 sites, shop at 2/2 sites');
  t.same([images(), fleet.hub.list('Deployment')], ['v1 v1', []]);
  await t.rejects(world.change({ bundles: null }), /bundles cannot be added or removed/);

  const bad = await repository.commit({ 'apps/web/web.yaml': workload('broken') });
  t.match(await reaches('Undone', bad), /Bundle shop: .*failed at site.*; revert the commit/);
  t.equal(rollouts.harmed.size, 1);
  const before = generations();
  t.same(before, { shop: 2, 'shop-apps-sign': 1 });
  world.lead();
  await reaches('Undone', await repository.commit({ 'README.md': 'Shop' }));
  t.same(generations(), before, 'neither a new leader nor another commit tries it again');

  await repository.git('revert', '--no-edit', bad);
  await reaches('Ready', await repository.git('rev-parse', 'HEAD'));
  t.equal(images(), 'v1 v1');

  await rollouts.change({ rollout: { soakSeconds: 2 } });
  t.match(await reaches('BundleEdited'), 'kubectl annotate bundle shop skein.io/git-folder-');
  const digests = () => bundle()?.metadata.annotations?.['skein.io/git-folder']?.split(' ') ?? [];
  const annotate = (value: string | null) => {
    const body = { metadata: { annotations: { 'skein.io/git-folder': value } } };
    return client.patch(BUNDLES.name, { name: 'shop' }, { type: 'merge', body });
  };
  // Release 0.5.0 wrote two digests.
  await annotate(digests().slice(0, 2).join(' '));
  const warned = await world.push({
    'flux.yaml': `{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: web}, spec: {path: apps/web, prune: false}}`,
  });
  await world.until(() => world.get()?.status?.applied?.commit === warned);
  await world.until(() => world.get()?.status?.warnings?.join().includes('prune: false'));
  t.equal(bundle()?.spec.rollout.soakSeconds, 2, 'a new warning reverts no change by hand');
  t.ok(
    world.get()?.status?.applied?.folders.includes(digests()[0] ?? ''),
    'nor would a leader of 0.5.0, which compares the first digest',
  );
  await annotate(null);
  await reaches('Ready');
  t.equal(bundle()?.spec.rollout.soakSeconds, 1);

  const wrong = await repository.commit({ 'apps/Sign': null, 'apps/web/web.yaml': map('other') });
  const held = await reaches('RemovalHeld', wrong);
  t.match(held, /delete bundles shop-apps-sign\. Bundle shop: This drops all that the Bundle has/);
  t.notMatch(held, /--name|\.;/, 'it has no advice for the command line');
  t.same([images(), Object.keys(generations()).length], ['v1 v1', 2]);
  await world.confirm(held);
  await reaches('Ready', wrong);
  await world.until(() => images() === '- -' && Object.keys(generations()).length === 1);
  t.pass('one confirmation serves the hub and the sites');

  const id = `sha256:${'a'.repeat(64)}`;
  const image = { id, tags: ['shop:2'], digests: [], pinned: true };
  world.loaded.push({ node: 'n1', images: [image as never] });
  await repository.commit({ 'apps/web/more.yaml': workload('"shop:2"') });
  await world.until(() => bundle()?.spec.content.images);
  t.same(bundle()?.spec.content.images, [{ name: 'shop:2', id }]);
});

await t.test(
  'git at a hub: one refused Bundle keeps the whole commit from being written',
  async (t) => {
    const { fleet, client, bundle, images } = await startRollouts(t, ['north']);
    await client.create('Namespace', { metadata: { name: 'shop' } });
    const world = await follow(t, fleet.hub, (ms) => fleet.pass(ms));
    const allow = (...verbs: string[]) =>
      world.patch('ClusterRole', 'git', { rules: [{ apiGroups: ['*'], resources: ['*'], verbs }] });
    await world.grantAll();
    const first = await world.push({ 'a/fleet.yaml': SETTINGS, 'a/web.yaml': workload('v1') });
    await world.create({ bundles: { selector: {} } });
    await world.reaches('Ready', first);

    await allow('list', 'update');
    const second = await world.push({
      'a/web.yaml': workload('v2'),
      'b/fleet.yaml': SETTINGS.replace('shop', 'sign'),
      'b/sign.yaml': map('sign'),
    });
    t.match(await world.reaches('ApplyFailed', second), /Bundle sign: .*cannot create/);
    t.same([bundle()?.metadata.generation, world.get()?.status?.applied?.commit], [1, first]);

    const kind = 'ValidatingWebhookConfiguration';
    const webhook = {
      name: 'down.example.com',
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
      clientConfig: { service: { namespace: 'shop', name: 'missing' } },
      rules: [
        { apiGroups: ['*'], apiVersions: ['*'], resources: ['bundles'], operations: ['CREATE'] },
      ],
    };
    await client.create(kind, { metadata: { name: 'down' }, webhooks: [webhook] } as never);
    await allow('list', 'update', 'create');
    await world.until(() => JSON.stringify(world.get()?.status).includes(webhook.name));
    t.equal(bundle()?.metadata.generation, 1, 'a webhook that is down is reported likewise');

    await client.delete(kind, { name: 'down' });
    await world.reaches('Ready', second);
    t.equal(images(), 'v2');
  },
);

await t.test(
  'git at a hub: a folder is written after those that it selects, and waits',
  async (t) => {
    const { fleet, client, images } = await startRollouts(t, ['north']);
    await client.create('Namespace', { metadata: { name: 'shop' } });
    const world = await follow(t, fleet.hub, (ms) => fleet.pass(ms));
    await world.grantAll();
    const base = SETTINGS.replace('shop', 'base');
    const first = await world.push({
      'a/fleet.yaml': `${SETTINGS}dependsOn: [{ selector: "tier=data,fleet.cattle.io/repo-name=shop" }]`,
      'a/web.yaml': workload('v1'),
      'b/fleet.yaml': `${base}labels: { tier: dtaa }`,
      'b/base.yaml': map('base'),
    });
    await world.create({ bundles: { selector: {} } });
    t.match(
      await world.reaches('DependencyMissing', first),
      /Bundle shop: .*tier=data, but the hub/,
    );
    t.equal(images(), '-');
    const second = await world.push({
      'a/web.yaml': workload('v2'),
      'b/fleet.yaml': `${base}labels: { tier: data }`,
    });
    t.match(await world.reaches('Ready', second), 'base at 1/1 sites, shop at 1/1 sites');
    t.equal(images(), 'v2');
  },
);
