/** Snapshots together with the controller of replicated volumes. */

import t from 'tap';
import { createCustomResourcesController } from '../../../../../agents/cluster/custom-resources/custom-resources-controller.ts';
import { createSnapshotDefinitionsController } from '../../../../../src/features/volumes/cluster/snapshots/snapshot-definitions-controller.ts';
import { createVolumeSnapshotsController } from '../../../../../src/features/volumes/cluster/snapshots/volume-snapshots-controller.ts';
import {
  SNAPSHOT_API_VERSION,
  SNAPSHOT_CLASSES,
  SNAPSHOTS,
} from '../../../../../src/features/volumes/kinds/snapshot.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { SNAPSHOT_GROUP } from '../../../../../src/resources/storage/volume-snapshot.ts';
import { GI, Site } from '../replicated/site.ts';
import { ofClaim } from './support.ts';

t.test('snapshots: one that waits for room outlasts its claim, and is restored', async (t) => {
  const site = await Site.start(t, { a: 10, b: 10 });
  const { cluster, client } = site;
  const deps = { client, clock: cluster.clock, random: cluster.random, logger: silentLogger };
  for (const one of [
    createCustomResourcesController(deps),
    createSnapshotDefinitionsController(deps, {}),
    createVolumeSnapshotsController(deps),
  ])
    cluster.spawn(one.name, one, cluster.term);
  await site.addBoundClaim('data');
  await site.until(() => site.get(SNAPSHOT_CLASSES, 'replicated'));
  for (const name of ['a', 'b']) await site.setSpace(name, { freeBytes: 0 });

  const [kind, metadata] = ['VolumeSnapshot', { namespace: 'default', name: 'snap' }];
  await client.create(SNAPSHOTS, {
    apiVersion: SNAPSHOT_API_VERSION,
    kind,
    metadata,
    spec: ofClaim('data'),
  } as never);
  await site.addClaim('restored', { dataSource: { apiGroup: SNAPSHOT_GROUP, kind, name: 'snap' } });
  const status = () => client.informer(SNAPSHOTS).get(metadata)?.status;
  await site.until(() => status()?.error?.message?.includes('less than 1Gi'));
  await site.delete('PersistentVolumeClaim', 'data');
  await site.pass(2000);

  for (const name of ['a', 'b']) await site.setSpace(name, { freeBytes: 10 * GI });
  await site.until(() => site.isBound('restored'));
  t.match(status(), { readyToUse: true, restoreSize: '1Gi', error: undefined });
  t.equal(site.volume('restored')?.spec.source, site.volumeName('snap'));
  await site.delete(SNAPSHOTS, 'snap');
  await site.until(() => site.volumes().length === 1 && status() === undefined);
  t.ok(site.volume('restored'));
});
