/** Data without a PersistentVolume, from the real provisioner's files to `skein why` and back. */

import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { undelete } from '../../../../agents/cluster/persistent-volumes/undelete.ts';
import { LOCAL_VOLUMES, localVolumesOf } from '../../../../agents/common/local-volume-report.ts';
import { createVolumesAgent } from '../../../../agents/node/volumes/local/local-provisioner.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { ROOMY_DISK } from '../../../agents/cluster/persistent-volumes/local-nodes.ts';
import { agentDeps } from '../../../agents/node/common/agent-deps.ts';
import { untilOnDisk } from '../../../agents/node/common/housekeeping.ts';
import { testdir } from '../../../support/testdir.ts';
import { inDefault, Scene } from './harness.ts';
import { create, key } from './steps.ts';

/** Outlives the agents, which write until they are stopped. */
const ROOTS = testdir(t);
const CLAIM = 'PersistentVolumeClaim';
const NAME = 'data-db-0';
const SPEC = {
  accessModes: ['ReadWriteOnce'],
  storageClassName: 'local',
  resources: { requests: { storage: '1Gi' } },
};

/** One node with a claim whose volume `first` has data. */
async function start(t: Test, reclaimPolicy = 'Delete') {
  const root = mkdtempSync(`${ROOTS}/`);
  const scene = await Scene.start(t, {
    controllers: ['persistent-volumes', 'storage-protection'],
    nodes: ['a'],
  });
  const { client, cluster } = scene;
  const boot = () => createVolumesAgent({ ...agentDeps(t, cluster, 'a'), disk: ROOMY_DISK }, root);
  let agent = boot();
  await agent.start();
  const patch = (kind: KindName, name: string, metadata: object) =>
    client.patch(kind, kind === CLAIM ? key(name) : { name }, {
      type: 'merge',
      body: { metadata },
    });
  const claim = () => client.informer(CLAIM).get(key(NAME));
  const volume = (name: string) => client.informer('PersistentVolume').get({ name });
  const listed = () => agent.current?.report().deleted.map(({ name }) => name) ?? [];
  const until = (what: string, holds: () => unknown) =>
    untilOnDisk(cluster, what, async () => {
      const isDone = holds();
      await patch('Node', 'a', {
        annotations: { [LOCAL_VOLUMES]: JSON.stringify(agent.current?.report()) },
      });
      return isDone;
    });
  async function addClaim(): Promise<string> {
    await create(scene, CLAIM, NAME, { spec: SPEC });
    await until('the binding', () => claim()?.status?.phase === 'Bound');
    const name = claim()?.spec.volumeName ?? '';
    writeFileSync(`${root}/${name}/rows`, name);
    return name;
  }
  async function deleteClaim(): Promise<void> {
    await client.delete(CLAIM, key(NAME));
    await until('the end of the claim', () => !claim());
  }
  await create(scene, 'StorageClass', 'local', { provisioner: 'skein.io/local', reclaimPolicy });
  const first = await addClaim();
  return {
    scene,
    root,
    first,
    patch,
    claim,
    volume,
    listed,
    until,
    addClaim,
    deleteClaim,
    reasons: () => scene.problems().map(({ reason }) => reason),
    commands: () => scene.problems()[0]?.remedies.map(({ command }) => command) ?? [],
    expendable: () => agent.current?.kept(),
    async discard() {
      await deleteClaim();
      await until('it is kept', () => listed().includes(first) && !volume(first));
    },
    /** The objects vanish while the node is down. */
    async lose() {
      await until('the record', () => existsSync(`${root}/records/${first}.json`));
      await agent.stop();
      await deleteClaim();
      await client.delete('PersistentVolume', { name: first });
      await patch('PersistentVolume', first, { finalizers: null });
      agent = boot();
      await agent.start();
      await until('the report', () => listed().includes(first));
    },
    async replace(given: string) {
      let isOver = false;
      const outcome = undelete(cluster, { volume: given, replaces: claim()?.metadata.uid }).finally(
        () => {
          isOver = true;
        },
      );
      await Promise.allSettled([outcome, until('the undeletion', () => isOver)]);
      return outcome;
    },
  };
}

t.test(
  'why: a recreated claim warns until its data is back, which a repetition leaves there',
  async (t) => {
    const site = await start(t);
    await site.discard();
    t.same(site.reasons(), []);
    const second = await site.addClaim();
    t.same(site.reasons(), ['ClaimRecreated']);
    t.equal(site.commands()[0], `skein volume undelete ${site.first} --replace`);
    await site.replace(`default/${NAME}`);
    await site.until(
      'the second is kept',
      () => site.listed().includes(second) && !site.volume(second),
    );
    t.same(site.reasons(), []);
    await t.rejects(
      site.replace(`default/${NAME}`),
      /already has an earlier volume.* used from \d/,
    );
    t.equal(site.claim()?.spec.volumeName, site.first);
    t.match(await site.replace(second), { kind: 'bound' });
  },
);

t.test('why: a claim that was recreated on purpose is no problem', async (t) => {
  const { scene, ...site } = await start(t);
  await site.discard();
  await site.addClaim();
  const dismissal = site.commands()[1]?.split(' ').at(-1) ?? 'none=';
  for (const pair of [dismissal, 'skein.io/restored-by=1', 'helm.sh/hook=pre-upgrade']) {
    const [name = '', value] = pair.split('=');
    await site.patch(CLAIM, NAME, { annotations: { [name]: value } });
    t.same(site.reasons(), [], pair);
    await site.patch(CLAIM, NAME, { annotations: { [name]: null } });
  }
  const reason = () => scene.explain(inDefault(CLAIM, NAME))?.reason;
  scene.mayRead = ({ namespace }) => namespace === 'default';
  t.equal(reason(), 'VolumeHidden', 'a tenant learns nothing of former claims');
  scene.mayRead = () => true;
  const labels = { app: 'db' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'db', image: 'db' }] } };
  const volumeClaimTemplates = [{ metadata: { name: 'data' }, spec: SPEC }];
  await create(scene, 'StatefulSet', 'db', {
    spec: { selector: { matchLabels: labels }, template, volumeClaimTemplates },
  });
  t.equal(reason(), 'ClaimRecreated');
  const body = { spec: { persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } } };
  await scene.client.patch('StatefulSet', key('db'), { type: 'merge', body });
  t.equal(reason(), 'Bound');
});

t.test('why: a claim that names a kept volume is offered its undeletion', async (t) => {
  const site = await start(t);
  await site.discard();
  await create(site.scene, CLAIM, NAME, { spec: { ...SPEC, volumeName: site.first } });
  await site.patch(CLAIM, NAME, { annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } });
  await site.until('the loss', () => site.claim()?.status?.phase === 'Lost');
  t.equal(site.commands()[0], `skein volume undelete ${site.first} --replace`);
});

t.test('why: a deleted claim that is in use tells of its data, and of the way back', async (t) => {
  const { scene, first } = await start(t);
  const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: NAME } }];
  const containers = [{ name: 'db', image: 'db' }];
  await create(scene, 'Pod', 'db', { spec: { nodeName: 'a', containers, volumes } });
  await scene.client.delete(CLAIM, key(NAME));
  t.match(scene.explain(inDefault(CLAIM, NAME))?.remedies, [
    { text: /with its data/ },
    { command: `skein volume undelete ${first} --replace` },
  ]);
});

t.test('why: retained data is no orphan', async (t) => {
  const { scene, first, root, ...site } = await start(t, 'Retain');
  await scene.client.delete('PersistentVolume', { name: first });
  t.match(scene.explain(inDefault(CLAIM, NAME)), { severity: 'ok', cause: /is Terminating/ });
  await site.deleteClaim();
  await site.until('the end of the volume', () => !site.volume(first));
  t.same(
    [`${first}/rows`, `records/${first}.json`].map((file) => existsSync(`${root}/${file}`)),
    [true, false],
  );
});

t.test('why: an orphan is reported, is not given up, and returns with its policy', async (t) => {
  const { first, ...site } = await start(t, 'Retain');
  await site.lose();
  await site.addClaim();
  t.same([site.reasons(), site.expendable()], [['OrphanedVolumes', 'ClaimRecreated'], []]);
  await site.replace(`default/${NAME}`);
  t.same([site.claim()?.spec.volumeName, site.reasons()], [first, []]);
  t.equal(site.volume(first)?.spec.persistentVolumeReclaimPolicy, 'Retain');

  await site.lose();
  rmSync(site.commands()[1]?.replace('rm -- ', '') ?? '');
  site.scene.cluster.clock.advance(60_000);
  await site.until('it is forgotten', () => site.listed().length === 0);
  t.ok(existsSync(`${site.root}/${first}/rows`));
});

t.test('why: an orphan hides no cordon, and a malformed one gives no command', async (t) => {
  const { scene, ...site } = await start(t);
  await site.lose();
  t.match(scene.problems()[0]?.remedies[0]?.text, ' had on a from ');
  const cordon = (unschedulable: boolean) =>
    scene.client.patch('Node', { name: 'a' }, { type: 'merge', body: { spec: { unschedulable } } });
  await cordon(true);
  t.same(site.reasons(), ['Cordoned']);
  const [orphan] = localVolumesOf(await cordon(false))?.deleted ?? [];
  for (const orphanedIn of ['/two\nlines', { toString: 0 }]) {
    const report = JSON.stringify({ deleted: [{ ...orphan, orphanedIn }], problems: [] });
    await site.patch('Node', 'a', { annotations: { [LOCAL_VOLUMES]: report } });
    t.same(site.reasons(), []);
  }
});
