import t from 'tap';
import { encodeObject } from '../../../src/api/objects/encode.ts';
import type { Store, StoredObject } from '../../../src/store/types.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { configMap, failing, parse, pod, setUp } from './harness.ts';

const MODIFIED =
  'the object has been modified; please apply your changes to the latest version and try again';

function deployment(name: string) {
  const labels = { app: name };
  const spec = { containers: [{ name: 'main', image: 'x' }] };
  return {
    metadata: { name },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  };
}

t.test('update: a stale resourceVersion is a Conflict with the upstream message', async (t) => {
  const { create, update } = await setUp();
  const first = await create('configmaps', 'default', configMap('a', { n: '1' }));
  await update('configmaps', { ...first, data: { n: '2' } });
  const status = await failing(update('configmaps', { ...first, data: { n: '3' } }));
  t.match(status, {
    code: 409,
    reason: 'Conflict',
    message: `Operation cannot be fulfilled on configmaps "a": ${MODIFIED}`,
    details: { name: 'a', kind: 'configmaps' },
  });
});

t.test('update: without a resourceVersion it is unconditional', async (t) => {
  const { create, update, get } = await setUp();
  await create('configmaps', 'default', configMap('a'));
  const bodies = Array.from({ length: 20 }, (_, n) => configMap('a', { n: String(n) }));
  await Promise.all(
    bodies.map((body) =>
      update('configmaps', { ...body, metadata: { name: 'a', namespace: 'default' } }),
    ),
  );
  t.match((await get('configmaps', 'default', 'a')).data, { n: /^\d+$/ });
});

t.test('update: without effect it creates no revision, whatever the order of keys', async (t) => {
  const { create, update, store } = await setUp();
  const made = await create('configmaps', 'default', configMap('a', { x: '1', y: '2' }));
  const before = store.revision();
  const same = await update('configmaps', { ...made, data: { y: '2', x: '1' } });
  t.equal(same.metadata.resourceVersion, made.metadata.resourceVersion);
  t.equal(store.revision(), before);
});

t.test('update: server-owned metadata is kept', async (t) => {
  const { create, update } = await setUp();
  const made = await create('configmaps', 'default', configMap('a'));
  const metadata = { name: 'a', namespace: 'default', creationTimestamp: '2001-01-01T00:00:00Z' };
  const updated = await update('configmaps', { metadata, data: { n: '1' } });
  t.equal(updated.metadata.uid, made.metadata.uid);
  t.equal(updated.metadata.creationTimestamp, made.metadata.creationTimestamp);
});

t.test('update: an immutable field of metadata is refused by name', async (t) => {
  const { create, update } = await setUp();
  const made = await create('configmaps', 'default', configMap('a'));
  made.metadata.deletionTimestamp = '2001-01-01T00:00:00Z';
  const status = await failing(update('configmaps', made));
  t.match(status, { code: 422, details: { causes: [{ field: 'metadata.deletionTimestamp' }] } });
});

t.test('update: another uid is a Conflict', async (t) => {
  const { create, update } = await setUp();
  const made = await create('configmaps', 'default', configMap('a'));
  made.metadata.uid = 'other';
  delete made.metadata.resourceVersion;
  const status = await failing(update('configmaps', made));
  t.match(status, { code: 409, reason: 'Conflict', message: /Precondition failed: UID/ });
});

t.test('update: a missing object is NotFound, or created if the kind allows it', async (t) => {
  const { update, get } = await setUp();
  const body = configMap('a', {}, { namespace: 'default' });
  t.match(await failing(update('configmaps', body)), { code: 404 });
  const lease = { metadata: { name: 'l', namespace: 'default' }, spec: { holderIdentity: 'me' } };
  await update('coordination.k8s.io/leases', lease);
  t.equal((await get('coordination.k8s.io/leases', 'default', 'l')).spec.holderIdentity, 'me');
});

t.test(
  'update: the main resource does not change status, status does not change the spec',
  async (t) => {
    const { create, update, get } = await setUp();
    const made = await create('apps/deployments', 'default', deployment('web'));
    const changed = { ...made, spec: { ...made.spec, replicas: 3 }, status: { replicas: 9 } };
    const main = await update('apps/deployments', changed);
    t.equal(main.spec.replicas, 3);
    t.not(main.status?.replicas, 9);
    const seen = { ...main, spec: { ...main.spec, replicas: 7 }, status: { replicas: 2 } };
    seen.metadata = { ...seen.metadata, annotations: { seen: 'yes' }, labels: { no: 'no' } };
    await update('apps/deployments', seen, 'status');
    const after = await get('apps/deployments', 'default', 'web');
    t.equal(after.spec.replicas, 3);
    t.equal(after.status.replicas, 2);
    t.strictSame(after.metadata.annotations, { seen: 'yes' });
    t.notOk(after.metadata.labels?.no);
  },
);

t.test('update: an empty status keeps fields that could not be recomputed', async (t) => {
  const { create, update } = await setUp();
  const made = await create('pods', 'default', pod('a'));
  const { status: _, ...silent } = made;
  t.strictSame((await update('pods', silent, 'status')).status, { qosClass: 'BestEffort' });
  const versions = ['v1', 'v2'].map((name) => ({
    name,
    served: true,
    storage: name === 'v2',
    schema: { openAPIV3Schema: { type: 'object' } },
  }));
  const names = { plural: 'walks', kind: 'Walk' };
  const definitions = 'apiextensions.k8s.io/customresourcedefinitions';
  const { status, ...definition } = await create(definitions, undefined, {
    metadata: { name: 'walks.example.com' },
    spec: { group: 'example.com', scope: 'Cluster', names, versions },
  });
  t.strictSame(status.storedVersions, ['v2']);
  let { metadata } = definition;
  const write = async (status: object, subresource?: string) => {
    const { name, resourceVersion } = metadata;
    const next = { ...definition, ...status, metadata: { name, resourceVersion } };
    const answer = await update(definitions, next, subresource);
    metadata = answer.metadata;
    return answer.status;
  };
  t.strictSame(await write({}), status);
  t.strictSame(await write({}, 'status'), status);
  const empty = { acceptedNames: { plural: '', kind: '' }, conditions: [], storedVersions: [] };
  const emptied = await write({ status: empty }, 'status');
  t.strictSame(emptied, status, 'as clients in Go leave things out');
  const other = { storedVersions: ['v1'], conditions: [{ type: 'Seen', status: 'True' }] };
  const written = await write({ status: other }, 'status');
  t.strictSame(written.storedVersions, ['v1', 'v2'], 'the storage version is in it');
  const types = written.conditions.map(({ type }: { type: string }) => type);
  t.strictSame(types, ['NamesAccepted', 'Established', 'Seen']);
});

t.test('update: some kinds require a resourceVersion', async (t) => {
  const { create, update } = await setUp();
  const leases = 'coordination.k8s.io/leases';
  const made = await create(leases, 'default', { metadata: { name: 'a' }, spec: {} });
  const { resourceVersion: _, ...metadata } = made.metadata;
  await t.rejects(update(leases, { ...made, metadata }), {
    message:
      'leases.coordination.k8s.io "a" is invalid: metadata.resourceVersion: Invalid value: 0: must be specified for an update',
  });
  t.equal((await update(leases, made)).metadata.name, 'a');
});

t.test('update: generation counts changes of the spec only', async (t) => {
  const { create, update } = await setUp();
  const made = await create('apps/deployments', 'default', deployment('web'));
  t.equal(made.metadata.generation, 1);
  const labelled = await update('apps/deployments', {
    ...made,
    metadata: { ...made.metadata, labels: { a: 'b' } },
  });
  t.equal(labelled.metadata.generation, 1);
  const scaled = await update('apps/deployments', {
    ...labelled,
    spec: { ...labelled.spec, replicas: 5 },
  });
  t.equal(scaled.metadata.generation, 2);
  const status = await update('apps/deployments', { ...scaled, status: { replicas: 5 } }, 'status');
  t.equal(status.metadata.generation, 2);
});

t.test('update: removing the last finalizer of a deleted object removes it', async (t) => {
  const { create, update, get, verbs, context, target } = await setUp();
  const body = configMap('a', {}, { finalizers: ['x.io/a', 'x.io/b'] });
  await create('configmaps', 'default', body);
  await verbs.delete(context(), target('configmaps', 'default', 'a'));
  const marked = await get('configmaps', 'default', 'a');
  t.ok(marked.metadata.deletionTimestamp);
  marked.metadata.finalizers = ['x.io/b'];
  const one = await update('configmaps', marked);
  const more = { ...one, metadata: { ...one.metadata, finalizers: ['x.io/b', 'x.io/c'] } };
  t.match(await failing(update('configmaps', more)), { code: 422 });
  delete one.metadata.finalizers;
  await update('configmaps', one);
  t.match(await failing(get('configmaps', 'default', 'a')), { code: 404 });
});

t.test('update: a pod keeps fields set by admission and defaulting', async (t) => {
  const { create, update } = await setUp();
  const made = await create('pods', 'default', pod('a'));
  const again = await update('pods', {
    ...made,
    metadata: { ...made.metadata, labels: { x: 'y' } },
  });
  t.strictSame(again.spec, made.spec);
  t.strictSame(again.status, made.status);
});

t.test('update: an event can be continued as a series, in both groups', async (t) => {
  const { create, get, update, verbs, context, target } = await setUp();
  const eventTime = '2020-01-01T00:00:00.000000Z';
  const events = 'events.k8s.io/v1/events';
  const made = await create(events, 'default', {
    metadata: { name: 'a' },
    eventTime,
    regarding: { kind: 'Pod', name: 'a', namespace: 'default' },
    reason: 'Tested',
    action: 'Test',
    note: 'as it was',
    type: 'Normal',
    reportingController: 'example.com/test',
    reportingInstance: 'one',
  });
  const series = (count: number) => ({ series: { count, lastObservedTime: eventTime } });
  await verbs.patch(context(), target(events, 'default', 'a'), { type: 'merge', body: series(2) });
  t.match(await get('events', 'default', 'a'), { message: 'as it was', ...series(2) });
  const { resourceVersion: _old, ...metadata } = made.metadata;
  await update(events, { ...made, metadata, ...series(100) });
  t.match(await get(events, 'default', 'a'), series(100));
  const body = { message: 'as it is' };
  await verbs.patch(context(), target('events', 'default', 'a'), { type: 'merge', body });
  t.match(await get(events, 'default', 'a'), { note: 'as it is', ...series(100) });
});

t.test('update: the response has the version of the request', async (t) => {
  const { create, verbs, context, target } = await setUp();
  await create('apps/deployments', 'default', deployment('web'));
  const where = target('extensions/v1beta1/deployments', 'default', 'web');
  const old = parse(await verbs.get(context(), where));
  t.equal(old.apiVersion, 'extensions/v1beta1');
  old.spec.replicas = 4;
  const updated = parse(await verbs.update(context(), where, old));
  t.equal(updated.apiVersion, 'extensions/v1beta1');
  t.equal(updated.spec.replicas, 4);
});

t.test('update: an invalid stored object can be updated, but not with new errors', async (t) => {
  const { create, get, update, store, target } = await setUp();
  await create('pods', 'default', pod('a', { metadata: { finalizers: ['example.com/x'] } }));
  const present = await get('pods', 'default', 'a');
  present.spec.hostname = 'Bad Name';
  const put = {
    op: 'put',
    key: '/core/pods/default/a',
    ...encodeObject(target('pods').kind, present),
  } as const;
  await store.transact({ checks: [], operations: [put] });
  const old = await get('pods', 'default', 'a');
  const worse = { ...old, metadata: { ...old.metadata, labels: { 'bad key': '' } } };
  const causes = (await failing(update('pods', worse))).details?.causes;
  t.strictSame(
    causes?.map(({ field }) => field),
    ['metadata.labels'],
  );
  const free = await update('pods', { ...old, metadata: { ...old.metadata, finalizers: [] } });
  t.notOk(free.metadata.finalizers);
});

t.test('update: immutability is checked against the newest state', async (t) => {
  const real = createLocalStore();
  let behind: StoredObject | undefined;
  const store: Store = {
    ...real,
    get: (key) => (behind?.key === key ? behind : real.get(key)),
    readBarrier: async () => {
      behind = undefined;
      return real.readBarrier();
    },
  };
  const { create, update, verbs, context, target } = await setUp({}, { store });
  const where = target('secrets', 'default', 'a');
  const secret = (type: string) => ({ metadata: { name: 'a', namespace: 'default' }, type });
  await create('secrets', 'default', secret('old'));
  const first = real.get('/core/secrets/default/a');
  t.ok(first);
  await verbs.delete(context(), where);
  await create('secrets', 'default', secret('new'));
  behind = first;
  t.equal((await update('secrets', secret('new'))).type, 'new');
});
