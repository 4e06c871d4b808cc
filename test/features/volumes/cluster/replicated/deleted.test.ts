import t, { type Test } from 'tap';
import { undelete } from '../../../../../agents/cluster/persistent-volumes/undelete.ts';
import { LOCAL_VOLUMES } from '../../../../../agents/common/local-volume-report.ts';
import { GIVEN_UP } from '../../../../../src/resources/storage/deleted-volumes.ts';
import { REPLICATED_VOLUMES } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { RESTORING } from '../../../../../src/resources/storage/restored-claims.ts';
import { Site } from './site.ts';

const POD = { apiVersion: 'v1', kind: 'Pod', name: 'db', uid: '1', controller: true };

/** A site whose claim db-data has been deleted, after its class. */
async function afterDeletion(
  t: Test,
  { keepDeletedFor = '1m', upgraded = ['a', 'b'], isEphemeral = false } = {},
): Promise<Site> {
  const site = await Site.start(t, undefined, { parameters: { keepDeletedFor } });
  const annotations = { [LOCAL_VOLUMES]: '{"deleted":[],"problems":[]}' };
  for (const name of upgraded) await site.patch('Node', name, { metadata: { annotations } });
  await site.addClaim('db-data');
  if (isEphemeral)
    await site.patch('PersistentVolumeClaim', 'db-data', { metadata: { ownerReferences: [POD] } });
  await site.until(() => site.isBound('db-data'));
  await site.delete('StorageClass', 'replicated');
  await site.delete('PersistentVolumeClaim', 'db-data');
  await site.pass(2000);
  t.same(site.cluster.list('PersistentVolume'), []);
  return site;
}

async function skip(site: Site, ms: number): Promise<void> {
  site.cluster.clock.advance(ms);
  await site.pass(1000);
}

for (const options of [{ keepDeletedFor: '0s' }, { upgraded: ['a'] }, { isEphemeral: true }]) {
  t.test(`deleted volumes: nothing is kept with ${JSON.stringify(options)}`, async (t) => {
    t.same((await afterDeletion(t, options)).volumes(), []);
  });
}

t.test('deleted volumes: one is closed, gets no new copy, and goes after its time', async (t) => {
  const site = await afterDeletion(t);
  await site.patch('Node', 'a', { spec: { unschedulable: true } });
  await skip(site, 50_000);
  const { primary, copies } = site.volume('db-data')?.status ?? {};
  t.same([primary, copies?.map(({ node }) => node)], [undefined, ['a', 'b']]);
  await skip(site, 10_000);
  t.same(site.volumes(), []);
});

t.test('deleted volumes: one that is in doubt does not expire', async (t) => {
  const site = await afterDeletion(t);
  await site.patch(REPLICATED_VOLUMES, site.volumeName('db-data'), {
    status: { cluster: 'former' },
  });
  await skip(site, 70_000);
  t.equal(site.volumes().length, 1);
});

t.test('deleted volumes: one goes when its last copy is given up', async (t) => {
  const site = await afterDeletion(t);
  for (const [node, left] of [
    ['a', 1],
    ['b', 0],
  ] as const) {
    const copies = site
      .volume('db-data')
      ?.status?.copies.map((copy) => (copy.node === node ? { ...copy, problem: GIVEN_UP } : copy));
    await site.patch(REPLICATED_VOLUMES, site.volumeName('db-data'), { status: { copies } });
    await site.pass(1000);
    t.equal(site.volumes().length, left);
  }
});

t.test(
  'deleted volumes: only the claim that the administrator names gets it, for good',
  async (t) => {
    const site = await afterDeletion(t);
    const volume = site.volumeName('db-data');
    await site.addClaim('other', { volumeName: volume });
    await site.addClaim('db-data', { volumeName: volume });
    await site.pass(1000);
    await t.rejects(undelete(site.cluster, { volume: 'default/none' }), /skein volume deleted/);
    await t.rejects(undelete(site.cluster, { volume, to: 'heir' }), /names no claim/);
    await t.rejects(undelete(site.cluster, { volume, to: 'gone/heir' }), /create namespace gone/);
    t.match(await undelete(site.cluster, { volume, replaces: 'another-uid' }), { kind: 'taken' });
    await site.patch('PersistentVolumeClaim', 'db-data', {
      metadata: { annotations: { [RESTORING]: 'monday' } },
    });
    await t.rejects(undelete(site.cluster, { volume }), /waits for the Restore monday/);
    const outcome = undelete(site.cluster, { volume, to: 'default/heir' });
    await site.pass(3000);
    t.match(await outcome, { kind: 'bound' });
    await skip(site, 70_000);
    t.same(
      ['other', 'db-data', 'heir'].map((name) => site.isBound(name)),
      [false, false, true],
    );
    const { annotations = {}, deletionTimestamp } = site.volumes()[0]?.metadata ?? {};
    t.same([site.volumes().length, annotations, deletionTimestamp], [1, {}, undefined]);
    t.equal(site.volumes()[0]?.spec.owner.name, 'heir');
  },
);
