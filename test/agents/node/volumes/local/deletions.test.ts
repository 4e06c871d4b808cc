/** When a node deletes the data of a local volume: real files, and an API that differs from the cache. */

import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { PersistentVolume } from '../../../../../agents/common/kinds.ts';
import { createVolumesAgent } from '../../../../../agents/node/volumes/local/local-provisioner.ts';
import { SizedVolumes } from '../../../../../agents/node/volumes/local/sized-volumes.ts';
import { VolumeDirectories } from '../../../../../agents/node/volumes/local/volume-directories.ts';
import { VolumeImages } from '../../../../../agents/node/volumes/local/volume-images.ts';
import { alreadyExists, notFound } from '../../../../../src/api/status.ts';
import type { ObjectKey } from '../../../../../src/client/types.ts';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import { KEEP_ANNOTATION } from '../../../../../src/resources/core/volumes/retention.ts';
import {
  affinityTo,
  LOCAL_PROVISIONER,
  PROVISIONED_BY,
  STORAGE_PROVISIONER,
} from '../../../../../src/resources/core/volumes/storage.ts';
import { UNDELETED_FOR } from '../../../../../src/resources/storage/deleted-volumes.ts';
import type { KubeObject } from '../../../../../src/resources/types.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { testdir } from '../../../../support/testdir.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import {
  claim,
  referenceTo,
  storageClass,
  volume,
} from '../../../cluster/persistent-volumes/objects.ts';
import { agentDeps } from '../../common/agent-deps.ts';
import { untilOnDisk } from '../../common/housekeeping.ts';

const { signal } = new AbortController();
const disk = { freeBytes: async () => 0, changed() {} };
const RETAIN = { persistentVolumeReclaimPolicy: 'Retain' } as const;

const released = (uid: string, more: Parameters<typeof volume>[1] = {}) =>
  volume(`pvc-${uid}`, {
    phase: 'Released',
    annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER },
    nodeAffinity: affinityTo('n1'),
    persistentVolumeReclaimPolicy: 'Delete',
    claimRef: referenceTo('unreadable', uid),
    ...more,
  });
const offerTo = (name: string, uid = `uid-${name}`) => ({ claimRef: referenceTo(name, uid) });
const deleted = (one: PersistentVolume) => ({
  ...one,
  metadata: { ...one.metadata, deletionTimestamp: 'now' },
});

/** Reads and deletions of `objects` by name. A read of the name `unreadable` fails. */
function apiWith(objects: readonly KubeObject[], unreadable = 'unreadable') {
  const stored = new Map(objects.map((one) => [one.metadata.name, one]));
  return {
    stored,
    async get(plural: string, { name }: ObjectKey) {
      if (name === unreadable) throw new Error('no quorum');
      return stored.get(name) ?? Promise.reject(notFound({ group: '', plural }, name));
    },
    delete: async (_kind: string, { name }: ObjectKey) => stored.delete(name),
  };
}

t.test(
  'local volumes: data is deleted only if the API confirms that nobody wants it',
  async (t) => {
    const kept = [
      released('1', { phase: 'Bound' }),
      released('2', RETAIN),
      deleted(released('3', RETAIN)),
      released('4', offerTo('waiting')),
      released('5', offerTo('bound')),
      released('6', offerTo('unreadable')),
    ];
    const spent = [
      released('a'),
      released('b', offerTo('gone')),
      released('c', offerTo('waiting', 'former')),
      released('d', offerTo('bound')),
      deleted(released('e', offerTo('waiting'))),
      released('f', {
        ...offerTo('unreadable'),
        annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER, [UNDELETED_FOR]: 'uid-unreadable' },
      }),
    ];
    const api = apiWith([
      ...kept,
      ...spent,
      claim('waiting'),
      claim('bound', { volumeName: 'pvc-5' }),
    ]);
    const uids = [...'0123456abcdef'];
    const root = testdir(t, Object.fromEntries(uids.map((uid) => [`pvc-${uid}`, { rows: '' }])));
    const left = () =>
      readdirSync(root)
        .filter((name) => name.startsWith('pvc-'))
        .sort()
        .join('')
        .replaceAll('pvc-', '');
    const cache = new FakeInformers();
    for (const uid of uids) cache.put('PersistentVolume', released(uid));
    const node = { client: cache.clientWith(api), clock: new VirtualClock() };
    const agent = createVolumesAgent({ ...agentDeps(t, node, 'n1'), disk }, root);
    await agent.start();
    await untilOnDisk(node, 'the deletions', () => !/[a-f]/.test(left()));
    t.equal(left(), '0123456');

    api.stored.delete('waiting');
    node.clock.advance(60_000);
    await untilOnDisk(node, 'the end of the offer', () => !api.stored.has('pvc-4'));
    t.equal(left(), '012356');
    t.ok(api.stored.has('pvc-1') && api.stored.has('pvc-2'), 'their objects stay too');
    await agent.stop();
  },
);

t.test(
  'local volumes: an image follows the reclaim policy, also while it looks pending',
  async (t) => {
    const files = () => ({ 'volume.json': JSON.stringify({ pendingFor: { name: 'data' } }) });
    const root = testdir(t, { later: { 'pvc-1': files(), 'pvc-2': files() } });
    const local = { path: '', fsType: 'ext4' };
    const volumes = [deleted(released('1', { local, ...RETAIN })), released('2', { local })];
    const [cache, api] = [new FakeInformers(), apiWith(volumes)];
    const node = { client: cache.clientWith(api), clock: new VirtualClock() };
    const agent = createVolumesAgent({ ...agentDeps(t, node, 'n1'), disk }, root);
    await agent.start();
    // The start would have mounted them.
    renameSync(`${root}/later`, `${root}/sized`);
    for (const one of volumes) cache.put('PersistentVolume', one);
    const images = new VolumeImages(disk, `${root}/sized`);
    await untilOnDisk(
      node,
      'both are reclaimed',
      async () => !api.stored.has('pvc-2') && !(await images.recordOf('pvc-1'))?.pendingFor,
    );
    t.strictSame(await images.names(), ['pvc-1']);
    await agent.stop();
  },
);

t.test(
  'local volumes: an image is discarded only if it never had a volume and gets none',
  async (t) => {
    const annotations = { [STORAGE_PROVISIONER]: LOCAL_PROVISIONER };
    const waiting = (uid: string, node: string) => claim('data', { uid, node, annotations });
    const pending = { pendingFor: { namespace: 'default', name: 'data' } };
    const elsewhere = released('1', { nodeAffinity: affinityTo('n2') });
    const cases: Record<
      string,
      [outcome: string, record: object, api: object, claim?: KubeObject]
    > = {
      'its volume was retained and deleted': ['kept', {}, apiWith([])],
      'it has its volume': ['kept', pending, apiWith([released('1')])],
      'the API does not answer': ['no quorum', pending, apiWith([], 'pvc-1')],
      'its claim waits': ['pending', pending, apiWith([]), waiting('1', 'n1')],
      'its claim has moved': ['gone', pending, apiWith([]), waiting('1', 'n2')],
      'its claim was replaced': ['gone', pending, apiWith([]), waiting('2', 'n1')],
      'another node has made the volume': ['gone', pending, apiWith([elsewhere])],
    };
    for (const [name, [expected, record, api, itsClaim]] of Object.entries(cases)) {
      const root = testdir(t, { 'pvc-1': { 'volume.json': JSON.stringify(record) } });
      const cache = new FakeInformers();
      if (itsClaim) cache.put('PersistentVolumeClaim', itsClaim);
      const started = Promise.withResolvers<{
        reconcile(name: string, signal: AbortSignal): Promise<unknown>;
      }>();
      const deps = {
        client: cache.clientWith(api),
        nodeName: 'n1',
        disk,
        mutex: new KeyedMutex(),
        reconcile: started.resolve,
      };
      const { images } = new SizedVolumes(deps as never, root);
      const outcome = await (await started.promise).reconcile('pvc-1', signal).then(
        async () => {
          if (readdirSync(root).length === 0) return 'gone';
          return (await images.recordOf('pvc-1'))?.pendingFor ? 'pending' : 'kept';
        },
        (error: Error) => error.message,
      );
      t.equal(outcome, expected, name);
    }
  },
);

t.test("local volumes: a new directory goes only if the volume is another node's", async (t) => {
  const annotations = { [STORAGE_PROVISIONER]: LOCAL_PROVISIONER };
  const waiting = claim('data', { uid: '1', node: 'n1', storageClassName: 'local', annotations });
  for (const [owner, left] of [
    ['n1', ['pvc-1']],
    ['n2', []],
  ] as const) {
    const root = testdir(t);
    const made = released('1', { phase: 'Pending', nodeAffinity: affinityTo(owner) });
    // The cache does not have the volume yet.
    const cache = new FakeInformers();
    cache.put('PersistentVolumeClaim', waiting);
    const client = cache.clientWith({
      ...apiWith([waiting, made, storageClass('local')]),
      create: (plural: string) =>
        Promise.reject(alreadyExists({ group: '', plural }, 'pvc-1', false)),
    });
    const node = { client, clock: new VirtualClock() };
    await createVolumesAgent({ ...agentDeps(t, node, 'n1'), disk }, root).start();
    await untilOnDisk(node, 'the end of the attempt', () =>
      /work_duration_seconds_count.*"local_volumes".* 1/.test(
        [...client.instruments.text()].join(''),
      ),
    );
    t.strictSame(readdirSync(root), left, owner);
  }
});

t.test('local volumes: no clean-up takes data, or what is no volume', async (t) => {
  const root = testdir(t, { 'pvc-1': { image: '' }, 'pvc-2': {}, 'pvc-3.partial': {}, photos: {} });
  const [directories, images] = [new VolumeDirectories(root), new VolumeImages(disk, root)];
  t.strictSame((await images.names()).toSorted(), ['pvc-1', 'pvc-2', 'pvc-3']);
  for (const name of await images.names()) await directories.discard(name);
  await images.remove('pvc-3', signal);
  t.equal(await images.create('pvc-1', { sizeBytes: 1, fsType: 'ext4' }, signal), undefined);
  for (const one of [directories, images])
    await t.rejects(one.remove('photos', signal), /named after/);
  t.strictSame(readdirSync(root).sort(), ['photos', 'pvc-1']);
  t.ok(existsSync(`${root}/pvc-1/image`));
});

/** A node that has reclaimed pvc-1 with the default retention, pvc-2 with none, and an empty pvc-3. */
async function afterDeletion(t: Test) {
  const root = testdir(t, { 'pvc-1': { rows: '1' }, 'pvc-2': { rows: '' }, 'pvc-3': {} });
  const annotations = { [PROVISIONED_BY]: LOCAL_PROVISIONER, [KEEP_ANNOTATION]: '0s' };
  const volumes = [released('1'), released('2', { annotations }), released('3')];
  const [cache, api] = [new FakeInformers(), apiWith(volumes)];
  for (const one of volumes) cache.put('PersistentVolume', one);
  const node = { client: cache.clientWith(api), clock: new VirtualClock() };
  const boot = async () => {
    const agent = createVolumesAgent({ ...agentDeps(t, node, 'n1'), disk }, root);
    await agent.start();
    await untilOnDisk(
      node,
      'it is kept',
      () => !api.stored.size && agent.current?.kept()[0]?.bytes,
    );
    return agent;
  };
  return { root, cache, api, node, boot, agent: await boot() };
}

t.test('local volumes: deleted data stays for a day of running, whatever the date', async (t) => {
  const { root, node, boot, agent } = await afterDeletion(t);
  const hoursLeft = ({ current }: typeof agent) =>
    Math.round((current?.report().deleted[0]?.remainingMs ?? 0) / 3_600_000);
  t.strictSame(readdirSync(`${root}/deleted`).sort(), ['pvc-1', 'pvc-1.json']);
  node.clock.advance(20 * 3_600_000);
  await untilOnDisk(node, 'the count', () => hoursLeft(agent) === 4);
  await agent.stop();
  node.clock.advance(1000 * 3_600_000);
  t.equal(hoursLeft(await boot()), 4);
  node.clock.advance(4 * 3_600_000);
  await untilOnDisk(node, 'its end', () => readdirSync(`${root}/deleted`).length === 0);
});

t.test('local volumes: data that has a volume again is not given up, and returns', async (t) => {
  const { root, node, cache, api, agent } = await afterDeletion(t);
  const again = released('1', { phase: 'Bound' });
  api.stored.set('pvc-1', again);
  cache.put('PersistentVolume', again);
  await agent.current?.kept()[0]?.giveUp();
  await untilOnDisk(node, 'its return', () => readdirSync(`${root}/deleted`).length === 0);
  t.ok(existsSync(`${root}/pvc-1/rows`));

  cache.put('PersistentVolume', released('2', { phase: 'Bound' }));
  const problem = () => agent.current?.report().problems[0];
  await untilOnDisk(node, 'the report', problem);
  t.match(problem(), { name: 'pvc-2', reason: 'VolumeDataMissing' });
  t.notOk(existsSync(`${root}/pvc-2`), 'no empty directory replaces a missing one');
});

t.test('local volumes: deleted data that was removed by hand is no longer offered', async (t) => {
  const { root, node, agent } = await afterDeletion(t);
  rmSync(`${root}/deleted/pvc-1`, { recursive: true });
  node.clock.advance(60_000);
  await untilOnDisk(node, 'its record goes', () => readdirSync(`${root}/deleted`).length === 0);
  t.strictSame(agent.current?.report().deleted, []);
});

t.test('local volumes: a late disk with only deleted data has it listed and expired', async (t) => {
  const { root, node, agent: first } = await afterDeletion(t);
  await first.stop();
  renameSync(`${root}/deleted`, `${root}/away`);
  const agent = createVolumesAgent({ ...agentDeps(t, node, 'n1'), disk }, root);
  await agent.start();
  const lateMs = node.clock.monotonicMs() + 5_000;
  await untilOnDisk(node, 'the start is over', () => node.clock.monotonicMs() > lateMs);
  renameSync(`${root}/away`, `${root}/deleted`);
  node.clock.advance(60_000);
  await untilOnDisk(node, 'it is listed', () => agent.current?.report().deleted.length);
  t.match(agent.current?.report().deleted, [{ name: 'pvc-1' }]);
  node.clock.advance(24 * 3_600_000);
  await untilOnDisk(node, 'its end', () => readdirSync(`${root}/deleted`).length === 0);
});

for (const folder of ['deleted', 'records']) {
  t.test(`local volumes: the stop of the agent waits for its work in ${folder}/`, async (t) => {
    const root = testdir(t, { [folder]: { 'pvc-1': {} } });
    // The agent's read of a pipe lasts until the writer closes it.
    const record = `${root}/${folder}/pvc-1.json`;
    execFileSync('mkfifo', [record]);
    const node = { client: new FakeInformers().clientWith(apiWith([])), clock: new VirtualClock() };
    const agent = createVolumesAgent({ ...agentDeps(t, node, 'n1'), disk }, root);
    await agent.start();
    const writer = await open(record, 'w');
    const stopped = agent.stop();
    t.equal(await Promise.race([stopped, nextTurn('waits')]), 'waits');
    await writer.close();
    await stopped;
  });
}
