import fc from 'fast-check';
import t from 'tap';
import type { EventText } from '../../../../../agents/node/pods/common/events.ts';
import { ImageCollector } from '../../../../../agents/node/pods/images/collector.ts';
import {
  bytesToFree,
  COLLECTION_DEFAULTS,
  type CollectionPolicy,
  collectionLevel,
  removalOrder,
} from '../../../../../agents/node/pods/images/gc-policy.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { until } from '../../../../support/until.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { MemoryImages } from '../memory-images.ts';

const never = new AbortController().signal;
const MB = 1_000_000;

/** A disk of 100 MB on which images, and nothing else, take room. */
class Machine {
  readonly clock = new VirtualClock();
  readonly store = new MemoryImages();
  readonly events: string[] = [];
  wanted: string[] | undefined = [];
  pinned = '';
  spare: string[] = [];
  otherBytes = 0;
  /** The part of `otherBytes` that kept logs take. */
  logBytes = 0;
  capacityBytes = 100 * MB;
  readonly collector: ImageCollector;

  constructor(policy: Partial<CollectionPolicy> = {}) {
    const { store, clock } = this;
    const deps = {
      store,
      clock,
      log: silentLogger,
      wanted: () => this.wanted,
      spare: async () => this.spare,
      pins: {
        read:
          async () =>
          ({ tags }: { tags: readonly string[] }) =>
            tags.includes(this.pinned),
      },
      removeOldContainers: async () => {},
      giveUpLogs: async (wanted: number) => {
        const bytes = Math.min(wanted, this.logBytes);
        this.logBytes -= bytes;
        this.otherBytes -= bytes;
        return bytes;
      },
      recordEvent: ({ reason, message }: EventText) =>
        void this.events.push(`${reason}: ${message}`),
      disk: async (signal: AbortSignal) => {
        const images = await store.list(signal);
        const usedBytes = images.reduce((sum, { sizeBytes }) => sum + sizeBytes, this.otherBytes);
        const { capacityBytes } = this;
        return { capacityBytes, availableBytes: capacityBytes - usedBytes };
      },
    };
    this.collector = new ImageCollector(deps, policy);
  }

  /** Adds images of 10 MB each, and has them seen. */
  async with(...names: string[]): Promise<void> {
    for (const name of names) {
      this.store.add(name, { sizeBytes: 10 * MB });
      await this.collector.collect(never).catch(() => {});
      this.clock.advance(1);
    }
  }

  async names(): Promise<string[]> {
    return (await this.store.list(never)).flatMap(({ tags }) => tags);
  }
}

t.test('images: what is to be freed follows from two thresholds', async (t) => {
  const free = (availableBytes: number) =>
    bytesToFree({ capacityBytes: 1000, availableBytes }, COLLECTION_DEFAULTS);
  t.equal(free(500), 0);
  t.equal(free(160), 0);
  t.equal(free(150), 50);
  const off = { ...COLLECTION_DEFAULTS, highThresholdPercent: 100 };
  t.equal(bytesToFree({ capacityBytes: 1000, availableBytes: 0 }, off), 0, '100 turns it off');
  t.equal(free(0), 200);
});

t.test('images: the order is by last use, then age, and the young are not in it', async (t) => {
  const image = fc.record({
    id: fc.string({ minLength: 1 }),
    sizeBytes: fc.nat(),
    firstSeenMs: fc.nat(1000),
    usedMs: fc.nat(1000),
  });
  const property = fc.property(fc.array(image), (images) => {
    const order = removalOrder(images, { nowMs: 1000, ageMsMin: 300 });
    const old = images.filter(({ firstSeenMs }) => firstSeenMs <= 700);
    if (order.length !== old.length) return false;
    return order.every((next, at) => {
      const before = order[at - 1];
      if (before === undefined || before.usedMs < next.usedMs) return true;
      return before.usedMs === next.usedMs && before.firstSeenMs <= next.firstSeenMs;
    });
  });
  t.doesNotThrow(() => fc.assert(property));
});

t.test('images: a full disk is freed of the longest unused, down to the low mark', async (t) => {
  const machine = new Machine();
  machine.store.used.add(machine.store.add('used-lately:1', { sizeBytes: 10 * MB }));
  await machine.with('named:1', 'idle:1', 'idle:2', 'idle:3');
  machine.store.used.clear();
  machine.store.used.add(machine.store.add('in-use:1', { sizeBytes: 10 * MB }));
  machine.wanted = ['docker.io/library/named:1'];
  machine.clock.advance(120_000);
  machine.otherBytes = 39 * MB; // 99 MB in use: 19 are too much.
  const freed = await machine.collector.collect(never);
  t.same(freed, { bytes: 20 * MB, images: 2 });
  t.same(await machine.names(), ['used-lately:1', 'named:1', 'idle:3', 'in-use:1']);
  t.same(machine.events, []);
});

t.test('images: one that came just now stays, and the node says what is missing', async (t) => {
  const machine = new Machine();
  machine.otherBytes = 80 * MB;
  await machine.with('young:1');
  t.same(await machine.names(), ['young:1']);
  t.same(machine.events, [
    'FreeDiskSpaceFailed: Failed to garbage collect required amount of images. Attempted to free 10000000 bytes, but only found 0 bytes eligible to free.',
  ]);
});

t.test('images: one that nothing has used for too long goes, whatever room there is', async (t) => {
  const machine = new Machine({ unusedMsMax: 3_600_000 });
  machine.store.used.add(machine.store.add('used-lately:1', { sizeBytes: 10 * MB }));
  await machine.with('named:1', 'idle:1');
  machine.wanted = ['named:1'];
  machine.clock.advance(1_800_000);
  await machine.collector.collect(never);
  machine.store.used.clear();
  machine.clock.advance(1_800_000 - 10);
  t.same(await machine.collector.collect(never), { bytes: 0, images: 0 });
  machine.clock.advance(20);
  t.same(await machine.collector.collect(never), { bytes: 10 * MB, images: 1 });
  t.same(await machine.names(), ['used-lately:1', 'named:1']);
});

t.test('images: pressure takes all that nothing needs, whatever the disk says', async (t) => {
  const machine = new Machine();
  await machine.with('idle:1', 'named:1', 'idle:2');
  machine.clock.advance(120_000);
  machine.wanted = ['named:1'];
  const [one, other] = await Promise.all([
    machine.collector.collectNow(never),
    machine.collector.collectNow(never),
  ]);
  t.same([one.images, other.images], [2, 0], 'two that ask at once do not count the same');
  t.same(await machine.names(), ['named:1']);
});

t.test('images: nothing goes before the pods of the node are known', async (t) => {
  const machine = new Machine();
  await machine.with('idle:1');
  machine.clock.advance(120_000);
  machine.wanted = undefined;
  t.same(await machine.collector.collectNow(never), { bytes: 0, images: 0 });
  t.same(await machine.names(), ['idle:1']);
});

t.test('images: a second failure in a row is told, the first is not', async (t) => {
  const machine = new Machine();
  machine.capacityBytes = 0;
  const stop = new AbortController();
  const running = machine.collector.run(stop.signal);
  const settle = () => until(() => machine.clock.msToNext() === 300_000, 'the round has ended');
  const failures = () => machine.events.filter((text) => text.startsWith('ImageGCFailed')).length;
  await settle();
  t.equal(failures(), 0);
  machine.clock.advance(300_000);
  await settle();
  t.equal(failures(), 1);
  stop.abort();
  await running;
});

t.test(
  'images: one that is pinned, in use, or taken into use meanwhile frees nothing',
  async (t) => {
    const machine = new Machine({ ageMsMin: 0 });
    const { store } = machine;
    await machine.with('pinned:1', 'used:1', 'raced:1', 'idle:1');
    const [, used, raced] = (await store.list(never)).map(({ id }) => id);
    const remove = store.remove.bind(store);
    machine.pinned = 'pinned:1';
    store.inUse = async () => new Set([used ?? '']);
    store.remove = async (id, ...rest) => (id === raced ? 'in-use' : remove(id, ...rest));
    t.strictSame(await machine.collector.collectNow(never), { bytes: 10 * MB, images: 1 });
    t.strictSame(await machine.names(), ['pinned:1', 'used:1', 'raced:1']);
  },
);

t.test('images: kept logs go before an image, and only then', async (t) => {
  const machine = new Machine({ ageMsMin: 0 });
  await machine.with('a:1');
  Object.assign(machine, { otherBytes: 80 * MB, logBytes: 15 * MB, wanted: ['a:1'] });
  await t.rejects(machine.collector.collect(never));
  t.equal(machine.logBytes, 15 * MB, 'no image could have gone');
  machine.wanted = [];
  await machine.collector.collect(never);
  t.same([machine.logBytes, await machine.names()], [5 * MB, ['a:1']]);
});

t.test(
  'images: a spare image does not age, and is the last to go when the disk fills',
  async (t) => {
    const machine = new Machine({ unusedMsMax: 600_000 });
    machine.spare = ['docker.io/library/spare:1'];
    await machine.with('spare:1', 'old:1');
    machine.clock.advance(700_000);
    await machine.with('new:1');
    t.strictSame(await machine.names(), ['spare:1', 'new:1']);
    machine.clock.advance(200_000);
    machine.otherBytes = 66 * MB;
    await machine.collector.collect(never);
    t.strictSame(await machine.names(), ['spare:1']);
    await machine.collector.collectNow(never);
    t.strictSame(await machine.names(), [], 'disk pressure wins');
  },
);

t.test('images: nothing is collected above the level that a spare image must leave', async (t) => {
  const property = fc.property(fc.integer({ min: 1, max: 100 }), (highThresholdPercent) => {
    const policy = { ...COLLECTION_DEFAULTS, highThresholdPercent, lowThresholdPercent: 0 };
    const availableBytes = collectionLevel(policy, MB);
    return bytesToFree({ capacityBytes: MB, availableBytes }, policy) === 0;
  });
  t.doesNotThrow(() => fc.assert(property));
});
