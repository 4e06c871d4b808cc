/** Objects that a GitRepository has together with a file, a Bundle or another GitRepository. */

import t from 'tap';
import { SITE_BUNDLES } from '../../../../src/features/fleet/kinds/site-bundle.ts';
import { MANIFESTS } from '../../../../src/resources/manifest.ts';
import { map } from '../../fleet/cluster/bundles/support.ts';
import { startCluster } from './support.ts';

const STAYING = map('a') + map('b') + map('c');

t.setTimeout(0);

await t.test('git: what a file or a Bundle has is neither written nor pruned', async (t) => {
  const world = await startCluster(t);
  const { client, maps, reaches, push } = world;
  for (const kind of [MANIFESTS, SITE_BUNDLES]) await world.define(kind);
  await push({ 'all.yaml': STAYING, 'file.yaml': map('filed'), 'bundle.yaml': map('bundled') });
  await world.create();
  await reaches('Ready');

  // They have recorded their objects, and not written them yet: git's annotation is still there.
  const ofFile = { file: 'shop.yaml', state: 'Pending', node: 'n1', message: '', checksum: '' };
  await client.create(MANIFESTS.name, {
    apiVersion: 'skein.io/v1',
    kind: 'Manifest',
    metadata: { name: 'shop.yaml' },
    status: { ...ofFile, copies: [], objects: ['/core/configmaps/shop/filed'], obsolete: [] },
  } as never);
  const bundle = await client.create(SITE_BUNDLES.name, {
    apiVersion: 'skein.io/v1',
    kind: 'SiteBundle',
    metadata: { name: 'till' },
    spec: {},
  } as never);
  const body = { status: { objects: ['/core/configmaps/shop/bundled'] } };
  const patch = { type: 'merge', body } as const;
  await client.patch(SITE_BUNDLES.name, bundle.metadata, patch, { subresource: 'status' });
  const before = maps();

  const first = await push({ 'file.yaml': map('filed', 'two'), 'bundle.yaml': null });
  t.match(await reaches('NotApplicable', first), 'also in shop.yaml of the manifests folder');
  const second = await push({ 'file.yaml': null, 'bundle.yaml': map('bundled', 'two') });
  t.match(await reaches('NotApplicable', second), 'also in the Bundle till');
  await reaches('Ready', await push({ 'bundle.yaml': null }));
  t.same([maps(), world.get()?.status?.obsolete], [before, []]);
});

await t.test('git: an object is not pruned while its new owner cannot fetch', async (t) => {
  const world = await startCluster(t);
  const { cluster, reaches, push } = world;
  await push({ 'old/all.yaml': STAYING + map('moved') + map('gone'), 'new/all.yaml': map('d') });
  await world.create({ paths: ['old'] });
  await world.create({ paths: ['new'] }, 'heir');
  await reaches('Ready');
  await reaches('Ready', '', 'heir');
  const moved = () => cluster.list('ConfigMap').find(({ metadata }) => metadata.name === 'moved');
  const { uid } = moved()?.metadata ?? {};

  await world.change({ secretRef: { name: 'missing' } }, 'heir');
  await reaches('InvalidSecret', '', 'heir');
  const move = await push({ 'old/all.yaml': STAYING, 'new/more.yaml': map('moved') });
  await reaches('Ready', move);
  t.equal(moved()?.metadata.uid, uid);
  t.match(world.get()?.status?.warnings, [/pruning waits for the GitRepository heir/]);

  await world.change({ secretRef: null }, 'heir');
  await reaches('Ready', move, 'heir');
  world.skipInterval();
  await world.until(() => !world.maps()['gone'] && !world.get()?.status?.warnings?.length);
  t.match(moved()?.metadata, { uid, annotations: { 'skein.io/git-repository': 'shop/heir' } });
});
