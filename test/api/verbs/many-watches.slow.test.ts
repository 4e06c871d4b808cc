/** Ten thousand watches on one node: their events, and their cost with and without readers. */

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import t from 'tap';
import { FrameCache } from '../../../src/api/http/frame-cache.ts';
import { ProtobufObjects } from '../../../src/api/http/protobuf-objects.ts';
import { SendBacklog } from '../../../src/api/http/send-backlog.ts';
import { FrameEncoder, type WatchView } from '../../../src/api/http/watch-stream.ts';
import type { WatchHandle } from '../../../src/api/types.ts';
import { WakeQueue } from '../../../src/api/verbs/wake-queue.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { configMap, type Harness, setUp } from './harness.ts';

const WATCHES = 10_000;
const MIB = 1024 ** 2;

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;
function heapBytes(): number {
  collect();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return heapUsed + arrayBuffers;
}

async function openAll(harness: Harness, watches = WATCHES): Promise<WatchHandle[]> {
  const { verbs, context, target, store } = harness;
  const where = target('configmaps', 'default');
  const options = { resourceVersion: String(store.revision()), allowWatchBookmarks: true };
  return Promise.all(Array.from({ length: watches }, () => verbs.watch(context(), where, options)));
}

/** The view of JSON watches of ConfigMaps; `onEncode` is called for each encoded object. */
function viewOf({ target, verbs, clock }: Harness, onEncode = () => {}): WatchView {
  return {
    target: target('configmaps', 'default'),
    representation: { format: 'json', shape: 'Object', metaVersion: 'v1' },
    include: 'Metadata',
    verbs: {
      bytesOf: (...args) => {
        onEncode();
        return verbs.bytesOf(...args);
      },
    },
    clock,
    frames: new FrameCache(),
    protobuf: new ProtobufObjects(verbs),
    backlog: new SendBacklog(clock),
  };
}

t.test('many watches: all get every event, encoded once', async (t) => {
  const harness = await setUp();
  const { clock } = harness;
  const before = heapBytes();
  const handles = await openAll(harness);
  let encoded = 0;
  const view = viewOf(harness, () => encoded++);
  let frames = 0;
  let readersInTurn = 0;
  let mostInTurn = 0;
  const count = () => {
    if (readersInTurn++ === 0) {
      setImmediate(() => {
        readersInTurn = 0;
      });
    }
    mostInTurn = Math.max(mostInTurn, readersInTurn);
  };
  const readers = handles.map(async (handle) => {
    const encoder = new FrameEncoder(view);
    for await (const events of handle) {
      count();
      for (const chunk of encoder.encode(events)) frames += chunk.includes('"ADDED"') ? 1 : 0;
    }
  });
  await new Promise<void>((resolve) => setImmediate(resolve));
  const each = (heapBytes() - before) / WATCHES;
  t.ok(each < 6_000, `${Math.round(each)} bytes for each watch`);
  t.equal(harness.store.usage().watches, WATCHES);
  for (let round = 1; round <= 3; round++) {
    await harness.create('configmaps', 'default', configMap(`c${round}`));
    while (frames < round * WATCHES) {
      clock.advance(1);
      await new Promise<void>((resolve) => setImmediate(resolve));
    }
  }
  t.equal(frames, 3 * WATCHES);
  t.equal(encoded, 3, 'each event was encoded once');
  t.ok(mostInTurn <= 128, `others get their turn: ${mostInTurn} readers at once`);
  for (const handle of handles) handle.close();
  await Promise.all(readers);
  t.equal(harness.store.usage().watches, 0);
  t.equal(clock.msToNext(), undefined, 'no timer is left behind');
});

t.test('many watches: unread ones hold no events', async (t) => {
  const harness = await setUp();
  const handles = await openAll(harness);
  const text = 'x'.repeat(10_000);
  const before = heapBytes();
  for (let n = 0; n < 500; n++) {
    await harness.create('configmaps', 'default', configMap(`c${n}`, { text }));
  }
  const grown = heapBytes() - before;
  t.ok(grown < 40 * MIB, `${(grown / MIB).toFixed(1)} MiB for 500 objects of 10 kB, and no more`);
  const [first, second] = handles;
  let seen = 0;
  for await (const batch of first ?? []) {
    seen += batch.length;
    if (seen >= 500) break;
  }
  t.equal(seen, 500, 'and still can be read');
  second?.close();
  for (const handle of handles) handle.close();
  t.equal(harness.store.usage().watches, 0);
});

t.test('many watches: the first readers wake at once, the others in later turns', async (t) => {
  const turns: (() => void)[] = [];
  const soon = (action: () => void) => void turns.push(action);
  const after = () => {
    throw new Error('a single change is told without a pause');
  };
  const queue = new WakeQueue({ soon, after, monotonicMs: () => 0 });
  const woken: number[] = [];
  for (let n = 0; n < 200; n++) queue.wake(() => woken.push(n));
  t.equal(woken.length, 64);
  turns.shift()?.();
  t.equal(woken.length, 128);
  queue.wake(() => woken.push(200));
  t.equal(woken.length, 128, 'who comes later does not overtake');
  while (turns.length > 0) turns.shift()?.();
  t.strictSame(
    woken,
    Array.from({ length: 201 }, (_, n) => n),
  );
});

t.test('many watches: frequent changes are delivered in batches', async (t) => {
  // Delivery takes time as well.
  for (const costMs of [0.01, 0.04]) {
    const clock = new VirtualClock();
    let workMs = 0;
    const monotonicMs = () => clock.monotonicMs() + workMs;
    const queue = new WakeQueue({
      monotonicMs,
      after: (delayMs, action) => clock.after(delayMs, action),
      soon: (action) => void clock.after(0, action),
    });
    const asleep = new Set(Array.from({ length: 1_000 }, (_, watcher) => watcher));
    let woken = 0;
    let worstMs = 0;
    // 200 changes a second for ten seconds, each for every watcher that is not waiting already.
    for (let change = 0; change < 2_000; change++) {
      const changedAtMs = monotonicMs();
      for (const watcher of [...asleep]) {
        asleep.delete(watcher);
        queue.wake(() => {
          woken++;
          workMs += costMs;
          asleep.add(watcher);
          worstMs = Math.max(worstMs, monotonicMs() - changedAtMs);
        });
      }
      clock.advance(5);
    }
    const share = workMs / monotonicMs();
    t.ok(
      share > 0.55 && share < 0.75,
      `${costMs} ms each: ${woken} wakes take ${share} of the time`,
    );
    t.ok(worstMs <= 3_000 * costMs, `nobody waits longer than ${worstMs} ms`);
  }
});

t.test('many watches: those that wake together share one buffer', async (t) => {
  const harness = await setUp();
  const handles = await openAll(harness, 3);
  const view = viewOf(harness);
  const told = async (handle: WatchHandle | undefined): Promise<Buffer> => {
    for await (const events of handle ?? []) {
      const [chunk, ...more] = new FrameEncoder(view).encode(events);
      t.strictSame(more, []);
      return chunk ?? Buffer.alloc(0);
    }
    throw new Error('a watch ended early');
  };
  await harness.create('configmaps', 'default', configMap('one'));
  await harness.create('configmaps', 'default', configMap('two'));
  const [first, second] = [await told(handles[0]), await told(handles[1])];
  t.match(first.toString(), /ADDED.*"one".*ADDED.*"two"/s);
  t.equal(first, second, 'the very same');
  await harness.create('configmaps', 'default', configMap('three'));
  const third = await told(handles[2]);
  t.match(third.toString(), /"one".*"two".*"three"/s, 'who comes later is told more');
});
