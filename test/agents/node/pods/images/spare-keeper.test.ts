/** A node keeps images for the pods of another node. */

import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { Images } from '../../../../../agents/node/pods/images/images.ts';
import type { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import { SpareKeeper } from '../../../../../agents/node/pods/images/spare-keeper.ts';
import type { ImageUser } from '../../../../../agents/node/pods/images/spare-records.ts';
import type { PullOutcome, RegistryAuth } from '../../../../../agents/node/pods/ports.ts';
import type { SpareImage } from '../../../../../src/contracts/spare-images.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { until } from '../../../../support/dockerd.ts';
import { OTHER_ARCHITECTURE } from '../../../../support/platform-archives.ts';
import { pod } from '../support/records.ts';
import { Cluster, type Node } from './peer-cluster.ts';

const never = new AbortController().signal;
const PRIVATE = 'registry.test/app:1';
const digest = `sha256:${'a'.repeat(64)}`;
const PULLED = { digests: [`registry.test/app@${digest}`] };
const OWNER = { namespace: 'shop', pullSecrets: ['pull'] };
const STRANGER = { namespace: 'other', pullSecrets: ['pull'] };

const order = (name: string, more: Partial<SpareImage> = {}): SpareImage => ({
  name,
  version: '1',
  isOnlyMounted: false,
  ...OWNER,
  usedOn: 'a',
  senders: ['a', 'c'],
  sizeBytes: 0,
  ...more,
});

/** The pod agent of a node. Its registry knows only the credentials of OWNER. */
function agentOn({ store, images: peers }: Node) {
  const world = {
    pulls: 0,
    isOffline: false,
    availableBytes: 1e9,
    capacityBytes: 1e9,
    ofPods: [] as string[],
    hanging: [] as AbortSignal[],
    /** Pulls end only after this. */
    downloaded: Promise.resolve(),
  };
  const runtime = {
    name: 'docker' as const,
    image: async (name: string) => {
      const found = await store.find(name, never);
      return found && { ...found, user: '' };
    },
    pull: async (
      name: string,
      auth: RegistryAuth | undefined,
      signal: AbortSignal,
    ): Promise<PullOutcome> => {
      world.pulls++;
      if (name.startsWith('slow.test/')) {
        world.hanging.push(signal);
        await once(signal, 'abort');
        signal.throwIfAborted();
      }
      await world.downloaded;
      if (world.isOffline) return { kind: 'unreachable', message: 'no route' };
      if (auth?.username !== 'shop/pull') return { kind: 'refused', message: 'unauthorized' };
      const contents = [name.includes('@') ? 'of the digest' : 'of the tag'];
      store.add(name, { ...PULLED, contents, ...(name.includes('@') && { tags: [] }) });
      return { kind: 'pulled' };
    },
    info: () => Promise.reject(new Error('only a node with a proxy asks')),
  };
  const keysFor = async ({ namespace, pullSecrets }: ImageUser) => ({
    auths: pullSecrets.map((name) => ({ username: `${namespace}/${name}`, password: 'secret' })),
    missing: [],
  });
  const keyring = { keysFor } as unknown as Keyring;
  const images = new Images({ runtime, keyring, nodes: peers, clock: systemClock });
  const keeper = new SpareKeeper({
    peers,
    store,
    images,
    disk: async () => ({
      capacityBytes: world.capacityBytes,
      availableBytes: world.availableBytes,
    }),
    reservedBytes: () => 1_000,
    ofPods: () => world.ofPods,
    onKept() {},
    // A turn lasts 50 ms.
    clock: { ...systemClock, after: (_ms, work) => systemClock.after(50, work) },
    log: silentLogger,
    signal: never,
  });
  return {
    world,
    /** Resolves with the final state of the last image. */
    async keep(...list: SpareImage[]) {
      let state: string | undefined;
      await until('the fetch', 10_000, async () => {
        state = (await keeper.keep(list, never)).at(-1);
        return state !== 'fetching';
      });
      return state;
    },
    /** Resolves with the kind of the outcome for a pod. */
    async start(image: string, { namespace, pullSecrets }: ImageUser, policy = 'IfNotPresent') {
      const imagePullSecrets = pullSecrets.map((name) => ({ name }));
      const how = { onPull() {}, onProgress() {}, onMissingSecrets() {}, signal: never };
      const one = pod({ imagePullSecrets }, { namespace });
      return (await images.ensure(one, { image, policy }, how)).kind;
    },
  };
}

function start(t: Test) {
  const cluster = new Cluster(t);
  const [a, b, c] = [cluster.add('a'), cluster.add('b'), cluster.add('c')];
  return { cluster, a, b, c, agent: agentOn(b) };
}

async function load({ store, images }: Node, contents: string): Promise<string> {
  const id = store.add('app:1', { contents: [contents] });
  await images.loaded(['app:1'], never);
  return id;
}

const idOn = async ({ store }: Node, name: string) => (await store.find(name, never))?.id;
const hasPin = async ({ store, images }: Node) =>
  (await store.list(never)).some(await images.pins.read());

t.test('spare images: the copy of a loaded image is pinned only once a pod uses it', async (t) => {
  const { a, b, c, agent } = start(t);
  await load(a, 'one');
  t.equal(await agent.keep(order('app:1')), 'kept');
  t.equal(await hasPin(b), false);
  a.isAway = true;
  t.equal(await agentOn(c).start('app:1', STRANGER), 'pulled', 'a third node gets it from here');
  t.equal(await hasPin(c), true);
  t.equal(await agent.start('app:1', STRANGER, 'Never'), 'present');
  t.equal(await hasPin(b), true);
});

t.test('spare images: a pod does not get an old copy of a tag that was loaded again', async (t) => {
  const { a, b, agent } = start(t);
  await load(a, 'one');
  await agent.keep(order('app:1'));
  const two = await load(a, 'two');
  await agent.keep(order('app:1', { version: '2' }));
  t.equal(await idOn(b, 'app:1'), two, 'the copy follows the pods');
  const three = await load(a, 'three');
  await agent.start('app:1', OWNER);
  t.equal(await idOn(b, 'app:1'), three);
});

t.test('spare images: an image that is pinned or used here keeps its name', async (t) => {
  const { a, b, c, agent } = start(t);
  const used = b.store.add('app:1', { contents: ['used'] });
  agent.world.ofPods = ['app:1'];
  const pinned = await load(c, 'pinned');
  await load(a, 'newest');
  t.equal(await agent.keep(order('app:1')), 'kept');
  t.equal(await agentOn(c).keep(order('app:1')), 'kept');
  t.strictSame([await idOn(b, 'app:1'), await idOn(c, 'app:1')], [used, pinned]);
});

t.test("spare images: only pods with the credentials use a private image's copy", async (t) => {
  const { cluster, a, agent } = start(t);
  const id = a.store.add(PRIVATE, PULLED);
  t.equal(await agent.keep(order(PRIVATE)), 'kept');
  const restarted = agentOn(cluster.add('b'));
  for (const name of [PRIVATE, id]) t.equal(await restarted.start(name, STRANGER), 'failed');
  t.equal(await restarted.start(PRIVATE, STRANGER, 'Never'), 'never');
  t.equal(await restarted.start(PRIVATE, { ...OWNER, pullSecrets: [] }), 'failed');
  restarted.world.pulls = 0;
  t.equal(await restarted.start(PRIVATE, OWNER), 'present');
  t.equal(restarted.world.pulls, 0);
});

t.test('spare images: a pod that only names a private image gains no right to it', async (t) => {
  const { a, b, c, agent } = start(t);
  a.store.add(PRIVATE, PULLED);
  await agent.keep(order(PRIVATE));
  const claimed = { ...STRANGER, digest, senders: ['a', 'b', 'c'] };
  t.equal(await agent.keep(order(PRIVATE, { ...claimed, usedOn: 'c' })), 'refused');
  t.equal(await agent.start(PRIVATE, STRANGER), 'failed');
  const third = agentOn(c);
  t.equal(
    await third.keep(order(PRIVATE, { ...claimed, usedOn: 'b' })),
    'refused',
    'b has a spare',
  );
  t.equal(await agent.keep(order(PRIVATE, STRANGER)), 'kept', 'but its pod on a has the image');
  t.equal(await agent.start(PRIVATE, STRANGER), 'present');
  t.equal(b.store.saves.size, 0);
});

t.test('spare images: without a sender the copy is pulled, and guarded', async (t) => {
  const { a, agent } = start(t);
  a.store.add(PRIVATE, { ...PULLED, architecture: OTHER_ARCHITECTURE });
  t.equal(await agent.keep(order(PRIVATE)), 'refused');
  t.equal(await agent.keep(order(PRIVATE, { digest })), 'kept');
  t.equal(await agent.start(PRIVATE, STRANGER), 'failed');
  t.equal(await agent.start(PRIVATE, OWNER, 'Never'), 'present');
});

t.test('spare images: with Always, the copy is used when no registry answers', async (t) => {
  const { a, agent } = start(t);
  a.store.add(PRIVATE, PULLED);
  await agent.keep(order(PRIVATE));
  a.isAway = true;
  agent.world.isOffline = true;
  t.equal(await agent.start(PRIVATE, OWNER, 'Always'), 'fallback');
});

t.test('spare images: a copy needs a sender, and room above the reserve', async (t) => {
  const { a, b, agent } = start(t);
  const id = await load(a, 'x'.repeat(100));
  t.equal(await agent.keep(order('app:1', { senders: ['c'] })), 'refused');
  agent.world.availableBytes = 1_300;
  t.equal(await agent.keep(order('app:1')), 'refused');
  t.strictSame(a.served, []);
  agent.world.availableBytes = 1_301;
  t.equal(await agent.keep(order('app:1')), 'kept');
  await b.store.remove(id, never);
  t.equal(await agent.keep(order('app:1')), 'lost');
  t.equal(await agent.keep(order('app:1')), 'kept');
  t.equal(
    await idOn(b, 'app:1'),
    id,
    'a copy that was removed is fetched again when the leader asks again',
  );
});

t.test('spare images: the copy is the image of the digest, wherever the tag is now', async (t) => {
  const { a, b, c, agent } = start(t);
  a.store.add(PRIVATE, {
    contents: ['newer'],
    digests: [`registry.test/app@sha256:${'b'.repeat(64)}`],
  });
  const id = c.store.add('expected:1', { contents: ['of the digest'] });
  t.equal(await agent.keep(order(PRIVATE, { digest })), 'kept');
  t.equal(await idOn(b, PRIVATE), id);
});

t.test('spare images: no registry is asked for a loaded image', async (t) => {
  const { a, agent } = start(t);
  await load(a, 'one');
  t.equal(await agent.keep(order('app:1', { digest, senders: [] })), 'refused');
  t.equal(agent.world.pulls, 0);
});

t.test('spare images: a slow pull holds up no other, and ends when it is dropped', async (t) => {
  const { a, agent } = start(t);
  await load(a, 'one');
  const slow = order('slow.test/app:1', { digest, ...STRANGER });
  t.equal(await agent.keep(slow, order(PRIVATE, { digest })), 'kept', "another namespace's pull");
  t.equal(await agent.keep(slow, order('app:1', STRANGER)), 'kept', 'a copy from a peer');
  const aborted = () => agent.world.hanging.map((signal) => signal.aborted);
  t.strictSame(aborted(), [false]);
  await agent.keep(order(PRIVATE, { digest }));
  t.strictSame(aborted(), [true]);
});

t.test('spare images: a copy may take any share of a disk that has room', async (t) => {
  const { a, agent } = start(t);
  a.store.add('large:1', { contents: ['x'.repeat(2_000)] });
  Object.assign(agent.world, { capacityBytes: 10_000, availableBytes: 8_000 });
  t.equal(await agent.keep(order('large:1')), 'kept');
});

t.test("spare images: an image that is named by its configuration's id stays kept", async (t) => {
  const { b, agent } = start(t);
  const configId = b.store.add('app:1');
  const stored = await b.store.list(never);
  b.store.list = async () => stored.map((image) => ({ ...image, id: digest }));
  t.equal(await agent.keep(order(configId)), 'kept');
  t.equal(await agent.keep(order(configId)), 'kept');
});

t.test('spare images: an image that is loaded here during the copy keeps its name', async (t) => {
  const { a, b, agent } = start(t);
  await load(a, 'old');
  const save = a.store.save.bind(a.store);
  let loaded: string | undefined;
  a.store.save = async (id, signal) => {
    loaded = await load(b, 'new');
    return save(id, signal);
  };
  t.equal(await agent.keep(order('app:1')), 'kept');
  t.strictSame([await idOn(b, 'app:1'), await hasPin(b)], [loaded, true]);
});

t.test('spare images: the first use pins the name that the pod has', async (t) => {
  const { a, b, agent } = start(t);
  const old = await load(a, 'old');
  await a.store.rename(old, ['app:old'], never);
  await agent.keep(order('app:1'), order('app:old'));
  await load(b, 'new');
  t.equal(await agent.start('app:old', OWNER), 'present');
  t.strictSame((await b.store.list(never)).map(await b.images.pins.read()), [true, true]);
});

t.test('spare images: an image that a pod of this node is pulling is not copied too', async (t) => {
  const { a, agent } = start(t);
  a.store.add(PRIVATE, { ...PULLED, contents: ['of the tag'] });
  const download = Promise.withResolvers<void>();
  Object.assign(agent.world, { downloaded: download.promise, ofPods: [PRIVATE] });
  const started = agent.start(PRIVATE, OWNER);
  await until('the pull', 10_000, async () => agent.world.pulls > 0);
  const kept = agent.keep(order(PRIVATE));
  await sleep(500);
  download.resolve();
  t.strictSame([await started, await kept, a.served], ['pulled', 'kept', []]);
});

t.test('spare images: with Never, a pod starts from the copy and fetches no other', async (t) => {
  const { a, b, agent } = start(t);
  const one = await load(a, 'one');
  await agent.keep(order('app:1'));
  await load(a, 'two');
  t.equal(await agent.start('app:1', OWNER, 'Never'), 'present');
  t.equal(await idOn(b, 'app:1'), one);
});
