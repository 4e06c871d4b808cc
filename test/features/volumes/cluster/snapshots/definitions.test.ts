import { createHash } from 'node:crypto';
import t, { type Test } from 'tap';
import { canonicalJson } from '../../../../../agents/common/writes.ts';
import {
  createSnapshotDefinitionsController,
  REVISION,
} from '../../../../../src/features/volumes/cluster/snapshots/snapshot-definitions-controller.ts';
import { SNAPSHOT_CLASSES, SNAPSHOTS } from '../../../../../src/features/volumes/kinds/snapshot.ts';
import {
  CLASS_KIND,
  CONTENT_KIND,
  SNAPSHOT_KIND,
} from '../../../../../src/features/volumes/kinds/snapshot-definitions.ts';
import { PREINSTALLED_LABEL } from '../../../../../src/resources/apiextensions/preinstalled.ts';
import type { CustomResourceDefinition } from '../../../../../src/resources/generated/kinds.ts';
import { REPLICATED_DRIVER } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { TestCluster } from '../../../../agents/cluster/support.ts';
import { snapshotDefinitions } from '../../../../support/csi/manifests.ts';
import { CLAIM_SPEC, ofClaim, snapshotCluster } from './support.ts';

const KIND = 'CustomResourceDefinition';
const DEFINITIONS = [CLASS_KIND, CONTENT_KIND, SNAPSHOT_KIND].map((kind) => kind.definition());

/** A cluster without volumes, whose class `replicated` has this provisioner. */
async function unusedCluster(t: Test, provisioner: string) {
  const cluster = await TestCluster.start({
    namespaces: ['default'],
    features: (deps) => [createSnapshotDefinitionsController(deps, {})],
  });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await client.create('StorageClass', { metadata: { name: 'replicated' }, provisioner });
  await cluster.lead('custom-resources', 'snapshot-definitions');
  return {
    client,
    async claim(name: string): Promise<void> {
      const spec = { ...CLAIM_SPEC, storageClassName: name };
      await client.create('PersistentVolumeClaim', {
        metadata: { namespace: 'default', name },
        spec,
      });
      await cluster.pass(10_000);
    },
    count: () => cluster.list(KIND).length,
    installed: () =>
      cluster.until('the class exists', () => cluster.list(SNAPSHOT_CLASSES).length > 0),
  };
}

t.test('snapshot definitions: a chart finds none before the first replicated claim', async (t) => {
  const c = await unusedCluster(t, REPLICATED_DRIVER);
  await c.claim('local');
  t.equal(c.count(), 0);
  await c.claim('replicated');
  await c.installed();
  t.equal(c.count(), 3);
});

t.test(
  "snapshot definitions: a user's class counts by its provisioner, not its name",
  async (t) => {
    const c = await unusedCluster(t, 'csi.example.com');
    await c.claim('replicated');
    t.equal(c.count(), 0);
    await c.client.create('StorageClass', {
      metadata: { name: 'own' },
      provisioner: REPLICATED_DRIVER,
    });
    await c.installed();
    t.equal(c.count(), 3);
  },
);

t.test('snapshot definitions: they are valid, and a change needs a new revision', async (t) => {
  const cluster = await TestCluster.start({ namespaces: [] });
  t.teardown(() => cluster.stop());
  await t.resolves(cluster.apply(structuredClone(DEFINITIONS)));
  const digest = createHash('sha256').update(canonicalJson(DEFINITIONS)).digest('hex');
  t.same([REVISION, digest.slice(0, 12)], [2, '7cc01cf60932']);
});

t.test('snapshot definitions: a snapshot has one source, which cannot change', async (t) => {
  const c = await snapshotCluster(t, []);
  for (const source of [{}, { persistentVolumeClaimName: 'a', volumeSnapshotContentName: 'b' }])
    await t.rejects(c.take('snap', { source }), /set either persistentVolumeClaimName or/);
  await c.take();
  const key = { namespace: 'default', name: 'snap' };
  await t.rejects(c.patch(SNAPSHOTS, key, { spec: ofClaim('b') }), /cannot be changed/);
});

t.test(
  "snapshot definitions: a user's create replaces them once, and snapshots go on",
  async (t) => {
    const c = await snapshotCluster(t);
    await c.take();
    for (const own of snapshotDefinitions() as CustomResourceDefinition[]) {
      const versions = own.spec.versions.map((one) => ({ ...one, name: 'v1alpha1' }));
      await t.rejects(
        c.client.create(KIND, { ...own, spec: { ...own.spec, versions } }),
        /already exists/,
      );
      await c.client.create(KIND, own);
      await c.settle();
      const { metadata, spec } = await c.client.get(KIND, own.metadata);
      t.same(
        [metadata.labels?.[PREINSTALLED_LABEL], spec.versions],
        [undefined, own.spec.versions],
      );
      await t.rejects(c.client.create(KIND, own), /already exists/);
    }
    await c.copy();
    t.ok(c.snapshot()?.status?.readyToUse);
  },
);
