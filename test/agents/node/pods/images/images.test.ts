import t from 'tap';
import {
  type EnsureOptions,
  Images,
  type ImagesOptions,
  imageIdOf,
} from '../../../../../agents/node/pods/images/images.ts';
import type { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import type {
  FetchOptions,
  FetchOutcome,
  PeerImages,
} from '../../../../../agents/node/pods/images/peer-images.ts';
import type {
  ImageInfo,
  PullOutcome,
  RegistryAuth,
} from '../../../../../agents/node/pods/ports.ts';
import { ARCHITECTURE } from '../../../../support/layered-image.ts';
import { OTHER_ARCHITECTURE as OTHER } from '../../../../support/platform-archives.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { pod } from '../support/records.ts';

const HEX = 'a'.repeat(64);
const UNREACHABLE: PullOutcome = { kind: 'unreachable', message: 'dial tcp: no route to host' };
const REFUSED: PullOutcome = { kind: 'refused', message: 'manifest unknown' };

/** A node whose registry and neighbours answer what a test says. */
class World {
  readonly clock = new VirtualClock();
  readonly here = new Map<string, ImageInfo>();
  /** Names that the registry was asked for. */
  readonly asked: string[] = [];
  readonly asleep: (() => void)[] = [];
  registry: PullOutcome = { kind: 'pulled' };
  /** The architecture of what arrives. */
  pulls: string = ARCHITECTURE;
  /** Pulls wait until `wake`. */
  isSlow = false;
  auths: readonly RegistryAuth[] = [];
  neighbours: (options: FetchOptions) => FetchOutcome = () => ({ kind: 'none' });
  readonly images: Images;

  constructor(options: ImagesOptions = {}) {
    const runtime = {
      name: 'docker' as const,
      info: () => Promise.reject(new Error('only a node with a proxy asks')),
      image: async (name: string) => this.here.get(name),
      pull: async (name: string): Promise<PullOutcome> => {
        this.asked.push(name);
        if (this.isSlow) await new Promise<void>((resolve) => this.asleep.push(resolve));
        if (this.registry.kind === 'pulled') this.add(name);
        return this.registry;
      },
    };
    const keyring = { keysFor: async () => ({ auths: this.auths, missing: [] }) };
    const nodes = {
      standingOf: async () => 'usable',
      markUsed: async () => {},
      fetch: async (name: string, how: FetchOptions) => {
        const fetched = this.neighbours(how);
        if (fetched.kind === 'fetched') this.add(name.replace('@sha256:', ':sha256-'));
        return fetched;
      },
    };
    this.images = new Images(
      {
        runtime,
        clock: this.clock,
        keyring: keyring as unknown as Keyring,
        nodes: nodes as unknown as PeerImages,
      },
      options,
    );
  }

  add(name: string, architecture = this.pulls): void {
    const image = { id: `sha256:${HEX}`, sizeBytes: 5, user: '', digests: [], architecture };
    this.here.set(name, image);
  }

  ensure(image: string, policy?: string, more: Partial<EnsureOptions> = {}) {
    const how = {
      onPull: () => {},
      onProgress: () => {},
      onMissingSecrets: () => {},
      signal: new AbortController().signal,
      ...more,
    };
    return this.images.ensure(pod(), { image, policy }, how);
  }
}

const settle = () => new Promise((resolve) => setImmediate(resolve));
const from = (node: string): FetchOutcome => ({ kind: 'fetched', id: 'x', from: node });

t.test(
  'images: what is done follows from policy, presence and what the registry says',
  async (t) => {
    type Case = [
      policy: string,
      isHere: boolean,
      registry: PullOutcome,
      kind: string,
      pulls: number,
    ];
    const pulled: PullOutcome = { kind: 'pulled' };
    const cases: Case[] = [
      ['IfNotPresent', true, pulled, 'present', 0],
      ['IfNotPresent', false, pulled, 'pulled', 1],
      ['IfNotPresent', false, REFUSED, 'failed', 1],
      ['IfNotPresent', false, UNREACHABLE, 'failed', 1],
      ['Always', true, pulled, 'pulled', 1],
      ['Always', true, REFUSED, 'failed', 1],
      ['Always', true, UNREACHABLE, 'fallback', 1],
      ['Always', false, UNREACHABLE, 'failed', 1],
      ['Never', true, pulled, 'present', 0],
      ['Never', false, pulled, 'never', 0],
      ['', true, pulled, 'present', 0],
    ];
    for (const [policy, isHere, registry, kind, pulls] of cases) {
      const world = new World();
      world.registry = registry;
      if (isHere) world.add('app:1');
      const what = `${policy}, ${isHere ? 'here' : 'absent'}, ${registry.kind}`;
      t.equal((await world.ensure('app:1', policy)).kind, kind, what);
      t.equal(world.asked.length, pulls, what);
    }
    const strict = new World({ imagePullFallback: 'never' });
    strict.registry = UNREACHABLE;
    strict.add('app:1');
    strict.neighbours = () => from('node-b');
    t.equal((await strict.ensure('app:1', 'Always')).kind, 'failed', 'as upstream, when told to');
  },
);

t.test('images: a text that is no name is refused before anybody is asked', async (t) => {
  const world = new World();
  for (const name of ['App:1', 'app:', 'a b']) {
    t.equal((await world.ensure(name)).kind, 'invalid-name', name);
  }
  t.same(world.asked, []);
});

t.test(
  'images: other nodes come first for what was made by hand, else when no registry answers',
  async (t) => {
    const world = new World();
    world.neighbours = ({ which }) => (which === 'sideloaded' ? from('node-b') : { kind: 'none' });
    t.match(await world.ensure('own:1'), { kind: 'pulled', from: 'node-b' });
    t.same(world.asked, []);
    world.neighbours = ({ which }) => (which === 'any' ? from('node-c') : { kind: 'none' });
    t.match(await world.ensure('app:1'), { kind: 'pulled', from: undefined });
    world.registry = REFUSED;
    t.match(await world.ensure('secret:1'), { kind: 'failed' }, 'a no of the registry is obeyed');
    world.registry = UNREACHABLE;
    t.match(await world.ensure('app:2'), { kind: 'pulled', from: 'node-c' });
    world.neighbours = () => ({ kind: 'failed', message: 'the link is cut' });
    t.match(await world.ensure('app:3'), { kind: 'failed', message: /no route.*the link is cut/ });
  },
);

t.test('images: a digest is enough, whatever the image is called here', async (t) => {
  const world = new World();
  world.neighbours = () => from('node-b');
  const name = `app@sha256:${HEX}`;
  t.match(await world.ensure(name), { image: { reference: `app:sha256-${HEX}` } });
  t.match(await world.ensure(name), { kind: 'present' });
});

t.test('images: a silent registry is asked once a minute', async (t) => {
  const world = new World();
  world.registry = UNREACHABLE;
  for (const name of ['r.example/a:1', 'r.example/b:1', 'other.example/c:1'])
    await world.ensure(name);
  t.same(world.asked, ['r.example/a:1', 'other.example/c:1']);
  world.clock.advance(60_000);
  await world.ensure('r.example/b:1');
  t.equal(world.asked.length, 3);
});

t.test('images: a pull that breaks off says nothing of other images', async (t) => {
  const world = new World();
  world.registry = { kind: 'unreachable', message: 'no progress', answered: true };
  t.match(await world.ensure('r.example/a:1'), { kind: 'failed' });
  world.registry = { kind: 'pulled' };
  t.match(await world.ensure('r.example/b:1'), { kind: 'pulled' });
});

t.test(
  'images: after an outage nobody waits long for a registry, and it is found again',
  async (t) => {
    const world = new World();
    const image = 'r.example/a:1';
    world.add(image);
    world.registry = UNREACHABLE;
    t.match(await world.ensure(image, 'Always'), { kind: 'fallback' });
    world.clock.advance(60_000);
    world.registry = { kind: 'pulled' };
    world.isSlow = true;
    const waiting = world.ensure(image, 'Always');
    await settle();
    world.clock.advance(5_000);
    t.match(await waiting, { kind: 'fallback' }, 'the image that is there');
    const next = world.ensure(image, 'Always');
    await settle();
    t.equal(world.asked.length, 2, 'the pull goes on');
    for (const wake of world.asleep) wake();
    t.match(await next, { kind: 'pulled' });
    const later = world.ensure(image, 'Always');
    await settle();
    world.clock.advance(30_000);
    for (const wake of world.asleep) wake();
    t.match(await later, { kind: 'pulled' }, 'it is trusted again');
  },
);

t.test('images: pods that want the same pull it once, and no single one may end it', async (t) => {
  const world = new World();
  world.isSlow = true;
  const leaving = new AbortController();
  const first = world.ensure('app:1', 'Always', { signal: leaving.signal });
  const second = world.ensure('app:1', 'Always');
  await settle();
  leaving.abort();
  await t.rejects(first, { code: 'aborted' });
  world.auths = [{ username: 'me', password: 'pw' }];
  const stranger = world.ensure('app:1', 'Always');
  await settle();
  t.equal(world.asked.length, 2, 'who has other keys shows them himself');
  for (const wake of world.asleep) wake();
  t.match([(await second).kind, (await stranger).kind], ['pulled', 'pulled']);
});

t.test(
  'images: no more pulls at once than told, and waiting is told apart from pulling',
  async (t) => {
    const world = new World({ pullsMax: 1 });
    world.isSlow = true;
    const both = [world.ensure('a:1'), world.ensure('b:1')];
    await settle();
    t.same(world.asked, ['a:1']);
    world.clock.advance(1_000);
    world.asleep.shift()?.();
    await both[0];
    await settle();
    world.clock.advance(500);
    world.asleep.shift()?.();
    t.match(await both[1], { kind: 'pulled', tookMs: 500, waitedMs: 1_500 });
  },
);

t.test('images: the status names where an image was pulled from, or what it is', async (t) => {
  const image = { id: 'sha256:1', sizeBytes: 1, user: '', digests: ['app@sha256:2'] };
  t.equal(imageIdOf(image, 'docker'), 'docker-pullable://app@sha256:2');
  t.equal(imageIdOf({ ...image, digests: [] }, 'docker'), 'docker://sha256:1');
  t.equal(imageIdOf(image, 'containerd'), 'app@sha256:2');
  t.equal(imageIdOf({ ...image, digests: [] }, 'containerd'), 'sha256:1');
});

t.test('images: a container does not wait for a hanging pull of a loaded image', async (t) => {
  const world = new World();
  world.isSlow = true;
  const pulling = Promise.withResolvers<void>();
  const outcome = world.ensure('app:1', 'IfNotPresent', { onPull: pulling.resolve });
  await pulling.promise;
  world.images.arrived(['app:1']); // On another node.
  world.add('app:1');
  world.images.arrived(['docker.io/library/app:1']);
  t.has(await outcome, { kind: 'present' });
});

t.test("images: another architecture's is the last resort, and may be mounted", async (t) => {
  const message = `is built for ${OTHER}, and this node is ${ARCHITECTURE}`;
  const world = new World();
  world.add('app:1', OTHER);
  t.match(await world.ensure('app:1', 'Never'), { kind: 'foreign', message });
  world.registry = REFUSED;
  t.match(await world.ensure('app:1', 'IfNotPresent'), { kind: 'foreign', message });
  t.match(await world.ensure('app:1', 'Always'), { kind: 'failed', message: 'manifest unknown' });
  world.registry = UNREACHABLE;
  t.match(await world.ensure('app:1', 'Always'), { kind: 'foreign', message });
  const volumes = [{ name: 'model', image: { reference: 'app:1' } }];
  const mounting = { ...pod(), spec: { containers: [], volumes } };
  const { signal } = new AbortController();
  const how = { onPull() {}, onProgress() {}, onMissingSecrets() {}, signal };
  const wanted = { image: 'app:1', policy: 'Never' };
  t.match(await world.images.ensure(mounting, wanted, how), { kind: 'present' });
  const reference = `app:1--linux-${ARCHITECTURE}`;
  world.add(reference);
  t.match(await world.ensure('app:1', 'Never'), { kind: 'present', image: { reference } });

  const online = new World();
  online.pulls = OTHER;
  t.match(await online.ensure('app:1'), { kind: 'foreign', message }, 'the registry has no other');
  online.pulls = ARCHITECTURE;
  t.match(await online.ensure('app:1'), { kind: 'pulled', image: { architecture: ARCHITECTURE } });
  online.registry = REFUSED;
  online.neighbours = () => ({ kind: 'foreign', message });
  t.match(await online.ensure('app:2'), { message: `${message}; manifest unknown` });
});
