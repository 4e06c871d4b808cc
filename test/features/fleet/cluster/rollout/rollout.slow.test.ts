import t from 'tap';
import type { SiteContext } from '../../../../../src/features/fleet/cluster/common/context.ts';
import { fetchContent } from '../../../../../src/features/fleet/cluster/common/revision-fetch.ts';
import { BUNDLES } from '../../../../../src/features/fleet/kinds/bundle.ts';
import { BUNDLE_REVISIONS } from '../../../../../src/features/fleet/kinds/bundle-revision.ts';
import { SITE_BUNDLES } from '../../../../../src/features/fleet/kinds/site-bundle.ts';
import { grant } from '../bundles/support.ts';
import { SHOP, startRollouts } from './support.ts';

t.setTimeout(0);
const region = (name: string) => ({ selector: { matchLabels: { region: name } } });

t.test('rollout: values roll out and are undone, with a new leader after every step', async (t) => {
  const { fleet, client, create, change, bundle, until, images, harmed, revisions } =
    await startRollouts(t, ['a', 'b', 'c']);
  const step = () => {
    const { metadata, status } = bundle() ?? {};
    return JSON.stringify([metadata?.finalizers, status?.round, status?.wave, revisions().length]);
  };
  const stumble = async (isDone: () => boolean) => {
    while (!isDone()) {
      const before = step();
      await fleet.changeLeader('hub');
      await until(() => step() !== before || isDone());
    }
  };
  await create({ valuesByLabel: [{ ...region('c'), values: { image: 'own' } }] });
  await stumble(() => bundle()?.status?.phase === 'Complete');
  t.equal(images(), 'v1 v1 own');
  await change({ values: { image: 'broken' } });
  await stumble(() => bundle()?.status?.phase === 'Undone' && bundle()?.status?.progress === '3/3');
  t.same([images(), harmed.size], ['v1 v1 own', 1]);
  t.match(bundle()?.status?.conditions, [
    { status: 'False', message: /failed at site [ab]: .*web.*; accept that [^;]*--retry"$/ },
  ]);
  await client.delete(BUNDLES.name, SHOP);
  await stumble(() => images() === '- - -');
  t.match(
    revisions()
      .map(({ spec }) => spec.settings)
      .join(),
    /^{"removedInRound":\d+}$/,
  );
});

t.test(
  'rollout: offline and held sites are pending, and one without rights fails alone',
  async (t) => {
    const { fleet, create, change, reaches, bundle, images } = await startRollouts(t, [
      'a',
      'b',
      'c',
      'd',
    ]);
    const hold = (hold: boolean) =>
      fleet
        .cluster('b')
        .client.patch(SITE_BUNDLES.name, SHOP, { type: 'merge', body: { spec: { hold } } });
    await create();
    await reaches('Complete', '4/4');
    fleet.cut('a');
    await hold(true);
    await grant(fleet.cluster('c').client, ['configmaps']);
    await change({ values: { image: 'v2' }, rollout: { waves: [region('c')] } });
    t.match(await reaches('SitesFailed', '1/4'), /At c: .*forbidden/);
    t.match(bundle()?.status?.sites, { pending: 2, failed: 1 });
    fleet.heal('a');
    await hold(false);
    await reaches('SitesFailed', '3/4');
    t.equal(images(), 'v2 v2 v1 v2');
    await grant(fleet.cluster('c').client);
    await change({ attempt: 1 });
    await reaches('Complete', '4/4');
    await fleet.pass(60_000);
    const before = bundle()?.metadata.resourceVersion;
    fleet.cut('a');
    await fleet.changeLeader('hub');
    await fleet.pass(300_000);
    t.equal(bundle()?.metadata.resourceVersion, before, 'a settled Bundle is not written');
  },
);

t.test('rollout: only selected sites have a Bundle, or can read it', async (t) => {
  const {
    fleet,
    client,
    contexts,
    confirm,
    create,
    change,
    label,
    reaches,
    until,
    bundle,
    images,
    revisions,
  } = await startRollouts(t, ['a', 'b']);
  await create(region('a'));
  await reaches('Complete', '1/1');
  const download = { bundle: 'shop', digest: revisions()[0]?.spec.digest ?? '', pieces: [] };
  const other = contexts.get('b') as SiteContext;
  await Promise.all([
    t.rejects(fetchContent(other, download, other.signal), /no such revision/),
    fleet.pass(1000),
  ]);
  await confirm('always');
  await label('b', 'a');
  await label('a', 'none');
  await until(() => images() === '- v1');
  await label('a', 'a');
  await reaches('Complete', '2/2');

  fleet.cut('b');
  await client.delete(BUNDLES.name, SHOP);
  await until(() => bundle() === undefined && images() === '- v1');
  await fleet.changeLeader('hub');
  fleet.heal('b');
  await until(() => images() === '- -');
  await label('b', 'b');
  await create(region('a'));
  await reaches('Complete', '1/1');
  await change({ selector: { matchLabels: null }, paused: true });
  await reaches('Paused', '1/2');
  await fleet.changeLeader('hub');
  await fleet.pass(60_000);
  t.equal(images(), 'v1 -', 'a wider selector waits for its wave');
  await change({ paused: false });
  await reaches('Complete', '2/2');
  t.equal(revisions().length, 1);
});

t.test('rollout: replicas move from a lost site, but not after the hub was away', async (t) => {
  const { fleet, create, reaches, until, replicas } = await startRollouts(t, ['a', 'b', 'c']);
  const weights = [{ ...region('a'), weight: 2 }];
  await create({
    divide: { workloads: [{ name: 'web', replicas: 4 }], weights, moveAfterSeconds: 200 },
  });
  await reaches('Complete', '3/3');
  for (const name of ['a', 'b', 'c']) fleet.cut(name);
  await fleet.pass(600_000);
  for (const name of ['b', 'c']) fleet.heal(name);
  await fleet.pass(190_000);
  t.equal(replicas(), '2 1 1');
  await until(() => replicas() === '2 2 2');
  await fleet.changeLeader('hub');
  await fleet.pass(100_000);
  t.equal(replicas(), '2 2 2', 'a new leader does not move them back');
  fleet.heal('a');
  await until(() => replicas() === '2 1 1');
});

t.test('rollout: a bad spec is refused or reported, and the history stays bounded', async (t) => {
  const { client, create, change, reaches, until, images, revisions, bundle } = await startRollouts(
    t,
    ['a'],
  );
  for (const wave of [{}, { sites: 0 }, { sites: '101%' }, { sites: 'ten' }])
    await t.rejects(create({ rollout: { waves: [wave] } }), /spec.rollout.waves\[0\]/);
  await t.rejects(create({ selector: undefined }), /spec.selector: Required/);
  await t.rejects(create({}, { name: 'a.b' }), /at most 53/);
  await create();
  for (let version = 1; version <= 7; version++) {
    await change({ values: { image: `v${version}` } });
    await reaches('Complete', '1/1');
  }
  await until(() => revisions().length === 5);
  await client.delete(BUNDLE_REVISIONS.name, { name: bundle()?.status?.revision ?? '' });
  await until(() => revisions().length === 5);
  await change(region('no such'));
  t.match(await reaches('InvalidSpec', '1/1'), /selector.matchLabels/);
  t.equal(images(), 'v7');
});

t.test(
  'rollout: a slip is held with its sites and objects, until its command is run',
  async (t) => {
    const { fleet, create, change, label, confirm, reaches, until, images, bundle } =
      await startRollouts(t, ['a', 'b']);
    const uids = () =>
      ['a', 'b'].map((name) => fleet.cluster(name).list('Deployment')[0]?.metadata.uid);
    await label('b', 'a');
    await create(region('a'));
    await reaches('Complete', '2/2');
    const before = uids();
    await label('b', 'typo');
    t.match(await reaches('RemovalHeld', '1/1'), /the site b, which would remove Deployment web/);
    await fleet.changeLeader('hub');
    await fleet.pass(60_000);
    await label('b', 'a');
    await reaches('Complete', '2/2');
    await change(region('typo'));
    const message = await reaches('RemovalHeld', '0/0');
    await fleet.pass(60_000);
    t.strictSame(uids(), before);
    const [, token = ''] = /annotate --overwrite bundle\/shop \S+=(\w+)$/.exec(message ?? '') ?? [];
    await confirm(token);
    await until(() => images() === '- v1');
    await fleet.changeLeader('hub');
    await fleet.pass(4000);
    t.equal(images(), '- v1', 'the first wave soaks');
    await until(() => images() === '- -' && bundle()?.status?.withdrawal === undefined);
    await reaches('NoSites', '0/0');
    t.equal(bundle()?.status?.conditions?.[0]?.status, 'Unknown');
  },
);

for (const [when, overlapMs] of [
  ['at once', 0],
  ['later', 60_000],
] as const) {
  t.test(
    `rollout: a renamed Bundle recreates nothing if the old one is deleted ${when}`,
    async (t) => {
      const names = ['a', 'b', 'c', 'd', 'e'];
      const { fleet, client, create, reaches, until } = await startRollouts(t, names);
      const uids = () =>
        names.map((name) => fleet.cluster(name).list('Deployment')[0]?.metadata.uid);
      await create({}, { name: 'former' });
      await until(() => uids().every(Boolean));
      const before = uids();
      fleet.cut('e');
      await create();
      await fleet.pass(overlapMs);
      await client.delete(BUNDLES.name, { name: 'former' });
      await fleet.pass(10_000);
      fleet.heal('e');
      await reaches('Complete', '5/5');
      t.strictSame(uids(), before);
    },
  );
}

t.test('rollout: a removal that a site holds is confirmed at the hub, for all', async (t) => {
  const { create, change, confirm, reaches, until, images } = await startRollouts(t, ['a', 'b']);
  await create();
  await reaches('Complete', '2/2');
  const text = '{ apiVersion: v1, kind: ConfigMap, metadata: { name: other } }';
  await change({ content: { files: [{ name: 'web.yaml', text }] } });
  const message = (await reaches('RemovalHeld', '0/2')) ?? '';
  t.match(message, /the site [ab]: .*web; correct [^;]* bundle\/shop \S+=r\w+$/);
  t.equal(images(), 'v1 v1');
  await confirm(message.replace(/.*=/, ''));
  await reaches('Complete', '2/2');
  await until(() => images() === '- -');
});
