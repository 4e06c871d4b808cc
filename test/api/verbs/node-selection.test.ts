/** Lists and watches of pods by `spec.nodeName`: their results, and how much they read. */

import t, { type Test } from 'tap';
import type { WatchHandle, WatchOptions } from '../../../src/api/types.ts';
import type { Store } from '../../../src/store/types.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { pod, setUp } from './harness.ts';

const CONTAINERS = [{ name: 'c', image: 'i' }];

async function open(t: Test, history: { historyEventsMax?: number } = {}) {
  const inner = createLocalStore(history);
  const read = { events: 0, objects: 0 };
  const store: Store = new Proxy(inner, {
    get:
      (_, name: keyof Store) =>
      (...args: unknown[]) => {
        const result = Reflect.apply(inner[name], inner, args);
        if (name === 'eventsSince') read.events += result.events?.length ?? 0;
        if (name === 'list' || name === 'view') read.objects += result.items?.length ?? result.size;
        return result;
      },
  });
  const harness = await setUp({}, { store });
  const { verbs, context, target } = harness;
  const add = (name: string, nodeName?: string, labels = {}) =>
    harness.create('pods', 'default', {
      ...pod(name, { spec: { nodeName, containers: CONTAINERS } }),
      metadata: { name, labels },
    });
  const watch = async (node: string, options: WatchOptions = {}) => {
    const fieldSelector = `spec.nodeName=${node}`;
    const handle = await verbs.watch(context(), target('pods'), { fieldSelector, ...options });
    t.teardown(() => handle.close());
    return handle;
  };
  const settle = async () => {
    for (let turn = 0; turn < 10; turn++) {
      harness.clock.advance(1);
      await new Promise(setImmediate);
    }
  };
  return { ...harness, read, add, watch, settle };
}

/** Reads in the background; returns the events so far, as `ADDED a`. */
function follow(handle: WatchHandle): string[] {
  const seen: string[] = [];
  void (async () => {
    for await (const events of handle) {
      for (const one of events)
        seen.push(`${one.type} ${'item' in one ? one.item.key.split('/').at(-1) : ''}`);
    }
  })();
  return seen;
}

t.test('pods by node: a write is read by the watch of its node only', async (t) => {
  const { read, add, watch, settle } = await open(t);
  const seen: string[][] = [];
  for (let at = 0; at < 100; at++) seen.push(follow(await watch(`n${at}`)));
  await settle();
  for (let at = 0; at < 200; at++) await add(`p${at}`, `n${at % 100}`);
  await settle();
  t.same(
    seen,
    seen.map((_, at) => [`ADDED p${at}`, `ADDED p${at + 100}`]),
  );
  t.equal(read.events, 200);
});

t.test('pods by node: a watch sees binding and deletion, and resumes', async (t) => {
  const { verbs, context, target, store, add, watch, settle } = await open(t);
  await add('old', 'a');
  await add('decoy', 'b', { nodeName: 'a' });
  const resourceVersion = String(store.revision());
  const seen = follow(await watch('a'));
  await add('late');
  const binding = { metadata: { name: 'late' }, target: { name: 'a' } };
  await verbs.create(context(), target('pods', 'default', 'late', 'binding'), binding);
  const resumed = follow(await watch('a', { resourceVersion }));
  for (const name of ['decoy', 'old']) {
    await verbs.delete(context(), target('pods', 'default', name), { gracePeriodSeconds: 0 });
  }
  await settle();
  t.same(seen, ['ADDED old', 'ADDED late', 'DELETED old']);
  t.same(resumed, seen.slice(1));
});

t.test('pods by node: a reader that falls behind gets every event once, or 410', async (t) => {
  const { add, watch, settle } = await open(t, { historyEventsMax: 550 });
  const [slow, lost, quiet] = [await watch('a'), await watch('a'), follow(await watch('b'))];
  const names = Array.from({ length: 520 }, (_, at) => `p${at}`);
  for (const name of names) await add(name, 'a');
  const seen = follow(slow);
  await settle();
  t.same(
    seen,
    names.map((name) => `ADDED ${name}`),
  );
  for (let at = 0; at < 50; at++) await add(`other${at}`, 'c');
  await add('own', 'b');
  const ended = follow(lost);
  await settle();
  t.same([ended, quiet], [['ERROR '], ['ADDED own']]);
});

t.test("pods by node: a list reads that node's pods, in the order of any list", async (t) => {
  const { verbs, context, target, read, add } = await open(t);
  const list = async (options = {}, namespace?: string) => {
    const all = { fieldSelector: 'spec.nodeName=a', ...options };
    const { items, continueToken } = await verbs.list(context(), target('pods', namespace), all);
    return { names: items.map(({ key }) => key.split('/').at(-1)), continueToken };
  };
  await add('z', 'a');
  t.same((await list()).names, ['z']);
  for (const name of ['y', 'x']) await add(name, 'a');
  await add('decoy', 'b', { nodeName: 'a' });
  read.objects = 0;
  t.same(await list({ limit: 500 }), { names: ['x', 'y', 'z'], continueToken: undefined });
  t.same((await list({}, 'other')).names, []);
  t.equal(read.objects, 0);
  const { names, continueToken } = await list({ limit: 2 });
  t.same([names, (await list({ limit: 2, continueToken })).names], [['x', 'y'], ['z']]);
});
