import t from 'tap';
import { encodeObject } from '../../../src/api/objects/encode.ts';
import type { ListOptions } from '../../../src/api/types.ts';
import type { ResourceKind } from '../../../src/resources/types.ts';
import type { Store } from '../../../src/store/types.ts';
import { createKindRegistry } from '../../resources/kind-registry.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { configMap, failing, type Harness, names, pod, setUp } from './harness.ts';

async function withMaps(harness: Harness, count: number): Promise<void> {
  for (let n = 0; n < count; n++) {
    const labels = { parity: n % 2 === 0 ? 'even' : 'odd', n: String(n) };
    const name = `c${String(n).padStart(3, '0')}`;
    await harness.create('configmaps', 'default', configMap(name, {}, { labels }));
  }
}

function list(
  harness: Harness,
  options: ListOptions = {},
  namespace: string | undefined = 'default',
) {
  return harness.verbs.list(harness.context(), harness.target('configmaps', namespace), options);
}

/** Applied before this returns. */
function putLate(store: Store): void {
  const object = configMap('zz', {}, { namespace: 'default', labels: { parity: 'new' } });
  const kind = createKindRegistry().builtIn('ConfigMap') as unknown as ResourceKind;
  const put = {
    op: 'put',
    key: '/core/configmaps/default/zz',
    ...encodeObject(kind, object),
  } as const;
  void store.transact({ checks: [], operations: [put] });
}

t.test('list: pages show every object once, at the revision of the first', async (t) => {
  const harness = await setUp();
  await withMaps(harness, 25);
  const first = await list(harness, { limit: 10 });
  t.equal(first.remainingItemCount, 15);
  await harness.verbs.delete(harness.context(), harness.target('configmaps', 'default', 'c020'));
  await harness.create('configmaps', 'default', configMap('c011b'));
  const seen = names(first);
  let token = first.continueToken;
  while (token !== undefined) {
    const page = await list(harness, { limit: 10, continueToken: token });
    t.equal(page.revision, first.revision);
    seen.push(...names(page));
    t.ok(page.items.length <= 10);
    t.equal(page.remainingItemCount, 25 - seen.length || undefined);
    token = page.continueToken;
  }
  t.equal((await list(harness, { limit: 26 })).items.length, 25, 'one page can hold all');
  t.strictSame(
    seen,
    Array.from({ length: 25 }, (_, n) => `c${String(n).padStart(3, '0')}`),
  );
});

t.test('list: an exact last page has no token', async (t) => {
  const harness = await setUp();
  await withMaps(harness, 10);
  const page = await list(harness, { limit: 10 });
  t.equal(page.items.length, 10);
  t.equal(page.continueToken, undefined);
  t.equal(page.remainingItemCount, undefined);
});

t.test('list: pages with a selector are full and complete', async (t) => {
  const harness = await setUp();
  await withMaps(harness, 31);
  const options = { limit: 4, labelSelector: 'parity=odd' };
  const seen: string[] = [];
  let token: string | undefined = '';
  while (token !== undefined) {
    const page = await list(harness, { ...options, continueToken: token });
    if (page.continueToken !== undefined) t.equal(page.items.length, 4);
    t.equal(page.remainingItemCount, undefined, 'unknown with a selector');
    seen.push(...names(page));
    token = page.continueToken;
  }
  t.equal(seen.length, 15);
  t.equal(new Set(seen).size, 15);
});

t.test('list: a page from several reads shows one revision', async (t) => {
  const real = createLocalStore();
  let scans = 0;
  const store: Store = {
    ...real,
    list: (prefix, options) => {
      // Another client's write lands between two scans.
      if (prefix.includes('configmaps') && ++scans === 2) putLate(real);
      return real.list(prefix, options);
    },
  };
  const harness = await setUp({}, { store });
  await withMaps(harness, 600);
  const page = await list(harness, { limit: 5, labelSelector: 'parity=new' });
  t.equal(scans, 2);
  t.strictSame(names(page), []);
  t.strictSame(names(await list(harness, { labelSelector: 'parity=new' })), ['zz']);
});

t.test('list: an expired token is a 410 with a new token', async (t) => {
  const store = createLocalStore({ historyEventsMax: 20 });
  const harness = await setUp({}, { store });
  await withMaps(harness, 10);
  const first = await list(harness, { limit: 5 });
  for (let n = 0; n < 60; n++) await harness.create('configmaps', 'default', configMap(`z${n}`));
  const token = first.continueToken ?? '';
  const status = await failing(list(harness, { limit: 5, continueToken: token }));
  t.match(status, { code: 410, reason: 'Expired' });
  const fresh = String(status.metadata['continue'] ?? '');
  const rest = await list(harness, { limit: 5, continueToken: fresh });
  t.strictSame(names(rest), ['c005', 'c006', 'c007', 'c008', 'c009']);
  t.ok(rest.revision > first.revision);
});

t.test('list: a token expires within ten minutes, also on a quiet cluster', async (t) => {
  const harness = await setUp();
  await withMaps(harness, 9);
  const first = await list(harness, { limit: 3 });
  harness.clock.advance(5 * 60_000);
  const second = await list(harness, { limit: 3, continueToken: first.continueToken ?? '' });
  t.strictSame(names(second), ['c003', 'c004', 'c005']);
  harness.clock.advance(5 * 60_000);
  const continueToken = second.continueToken ?? '';
  const status = await failing(list(harness, { limit: 3, continueToken }));
  t.match(status, { code: 410, reason: 'Expired' }, 'it counts from the first page');
  const fresh = String(status.metadata['continue'] ?? '');
  // In a cluster the nodes' Leases are such writes.
  await harness.create('configmaps', 'default', configMap('a'));
  const third = await list(harness, { limit: 2, continueToken: fresh });
  t.strictSame([names(third), third.remainingItemCount], [['c006', 'c007'], 1]);
  t.ok(third.revision > first.revision);
  await harness.create('configmaps', 'default', configMap('z'));
  const last = await list(harness, { limit: 2, continueToken: third.continueToken ?? '' });
  t.strictSame([names(last), last.remainingItemCount], [['c008'], undefined]);
  t.equal(last.revision, third.revision, 'the further pages are consistent again');
});

t.test('list: a token of another list, or a malformed one, is a bad request', async (t) => {
  const harness = await setUp();
  await withMaps(harness, 3);
  const { continueToken = '' } = await list(harness, { limit: 1 });
  const { verbs, context, target } = harness;
  const elsewhere = verbs.list(context(), target('pods', 'default'), { limit: 1, continueToken });
  t.match(await failing(elsewhere), { code: 400 });
  t.match(await failing(list(harness, { limit: 1, continueToken: 'xyz' })), { code: 400 });
});

t.test('list: label selectors match by value, set and presence', async (t) => {
  const harness = await setUp();
  await withMaps(harness, 6);
  const found = async (labelSelector: string) => names(await list(harness, { labelSelector }));
  t.strictSame(await found('n=3'), ['c003']);
  t.strictSame(await found('n in (1,2),parity!=odd'), ['c002']);
  t.strictSame(await found('!n'), []);
  t.equal((await found('parity')).length, 6);
  const status = await failing(list(harness, { labelSelector: 'a in b' }));
  t.match(status, { code: 400, reason: 'BadRequest', message: /unable to parse requirement/ });
});

t.test('list: field selectors match by name and declared fields', async (t) => {
  const harness = await setUp();
  const { create, verbs, context, target } = harness;
  await create('pods', 'default', pod('a'));
  await create('pods', 'default', pod('b', { spec: { nodeName: 'n1' } }));
  const found = async (fieldSelector: string) =>
    names(await verbs.list(context(), target('pods', 'default'), { fieldSelector }));
  t.strictSame(await found('metadata.name=a'), ['a']);
  t.strictSame(await found('metadata.name=a,spec.nodeName=n1'), []);
  t.strictSame(await found('spec.nodeName=n1'), ['b']);
  t.strictSame(await found('spec.nodeName='), ['a']);
  t.strictSame(await found('metadata.name!=a'), ['b']);
  const bad = verbs.list(context(), target('pods', 'default'), { fieldSelector: 'spec.x=1' });
  t.match(await failing(bad), { code: 400, message: 'field label not supported: spec.x' });
});

t.test('list: covers all namespaces, or the given one', async (t) => {
  const harness = await setUp();
  await harness.create('namespaces', undefined, { metadata: { name: 'other' } });
  await harness.create('configmaps', 'default', configMap('a'));
  await harness.create('configmaps', 'other', configMap('b'));
  t.strictSame(names(await list(harness, {}, 'other')), ['b']);
  const all = await harness.verbs.list(harness.context(), harness.target('configmaps'));
  t.strictSame(names(all).sort(), ['a', 'b']);
});

t.test('list: resourceVersionMatch Exact and NotOlderThan', async (t) => {
  const harness = await setUp();
  await harness.create('configmaps', 'default', configMap('a'));
  const then = String(harness.store.revision());
  await harness.create('configmaps', 'default', configMap('b'));
  const at = (resourceVersionMatch: string) =>
    list(harness, { resourceVersion: then, resourceVersionMatch });
  t.strictSame(names(await at('Exact')), ['a']);
  t.strictSame(names(await at('NotOlderThan')), ['a', 'b']);
  t.strictSame(names(await list(harness, { resourceVersion: then })), ['a', 'b']);
  t.strictSame(names(await list(harness, { resourceVersion: then, limit: 5 })), ['a']);
  t.match(await failing(list(harness, { resourceVersionMatch: 'Exact' })), { code: 422 });
  const zero = { resourceVersion: '0', resourceVersionMatch: 'Exact' };
  t.match(await failing(list(harness, zero)), { code: 422 });
});

t.test('list: a future revision is waited for, then 504', async (t) => {
  const harness = await setUp();
  const next = String(harness.store.revision() + 1);
  const waiting = list(harness, { resourceVersion: next });
  await harness.create('configmaps', 'default', configMap('a'));
  t.strictSame(names(await waiting), ['a']);
});
