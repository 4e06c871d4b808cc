import t from 'tap';
import type { DeleteOptions } from '../../../src/api/types.ts';
import { REQUEST } from '../http/samples.ts';
import { configMap, failing, type Harness, NOW_ISO, names, parse, pod, setUp } from './harness.ts';

async function scheduledPod(harness: Harness, name: string, seconds = 30) {
  const { create, verbs, context, target } = harness;
  const spec = { terminationGracePeriodSeconds: seconds };
  await create('pods', 'default', pod(name, { spec }));
  const binding = { metadata: { name }, target: { kind: 'Node', name: 'n1' } };
  await verbs.create(context(), target('pods', 'default', name, 'binding'), binding);
}

function removal(harness: Harness, resource: string, name: string, options: DeleteOptions = {}) {
  const { verbs, context, target } = harness;
  const namespace = resource === 'namespaces' ? undefined : 'default';
  return verbs.delete(context(), target(resource, namespace, name), options);
}

t.test('delete: an object without finalizers is removed at once, with Success', async (t) => {
  const harness = await setUp();
  const made = await harness.create('configmaps', 'default', configMap('a'));
  const status = parse(await removal(harness, 'configmaps', 'a'));
  t.match(status, {
    kind: 'Status',
    status: 'Success',
    details: { name: 'a', kind: 'configmaps', uid: made.metadata.uid },
  });
  t.match(await failing(harness.get('configmaps', 'default', 'a')), { code: 404 });
  t.match(await failing(removal(harness, 'configmaps', 'a')), { code: 404, reason: 'NotFound' });
});

t.test(
  'delete: a service account is returned unchanged, a pod with deletionTimestamp',
  async (t) => {
    const harness = await setUp();
    await harness.create('serviceaccounts', 'default', { metadata: { name: 'a' } });
    const account = parse(await removal(harness, 'serviceaccounts', 'a'));
    t.equal(account.kind, 'ServiceAccount');
    t.notOk(account.metadata.deletionTimestamp);
    await harness.create('pods', 'default', pod('a'));
    const gone = parse(await removal(harness, 'pods', 'a', { gracePeriodSeconds: 0 }));
    t.equal(gone.metadata.deletionTimestamp, NOW_ISO);
  },
);

t.test('delete: a failed precondition is a Conflict and deletes nothing', async (t) => {
  const harness = await setUp();
  const { metadata } = await harness.create('configmaps', 'default', configMap('a'));
  const preconditions = [{ uid: 'other' }, { resourceVersion: '1' }];
  for (const one of preconditions) {
    const status = await failing(removal(harness, 'configmaps', 'a', { preconditions: one }));
    t.match(status, {
      code: 409,
      reason: 'Conflict',
      message: /in the precondition .* does not match/,
    });
  }
  const { uid, resourceVersion } = metadata;
  await removal(harness, 'configmaps', 'a', { preconditions: { uid, resourceVersion } });
});

t.test('delete: a scheduled pod gets its grace period', async (t) => {
  const harness = await setUp();
  await scheduledPod(harness, 'a', 30);
  const answer = parse(await removal(harness, 'pods', 'a'));
  t.equal(answer.kind, 'Pod');
  t.equal(answer.metadata.deletionTimestamp, '2020-01-01T00:00:30Z');
  t.equal(answer.metadata.deletionGracePeriodSeconds, 30);
  t.ok(await harness.get('pods', 'default', 'a'));
});

t.test('delete: a second delete may shorten the grace period, not lengthen it', async (t) => {
  const harness = await setUp();
  await scheduledPod(harness, 'a', 30);
  await removal(harness, 'pods', 'a');
  const longer = parse(await removal(harness, 'pods', 'a', { gracePeriodSeconds: 60 }));
  t.equal(longer.metadata.deletionGracePeriodSeconds, 30);
  const shorter = parse(await removal(harness, 'pods', 'a', { gracePeriodSeconds: 5 }));
  t.equal(shorter.metadata.deletionGracePeriodSeconds, 5);
  t.equal(shorter.metadata.deletionTimestamp, '2020-01-01T00:00:05Z');
  await removal(harness, 'pods', 'a', { gracePeriodSeconds: 0 });
  t.match(await failing(harness.get('pods', 'default', 'a')), { code: 404 });
});

t.test('delete: an unscheduled pod, or one with grace 0, is removed at once', async (t) => {
  const harness = await setUp();
  await harness.create('pods', 'default', pod('a'));
  await removal(harness, 'pods', 'a');
  t.match(await failing(harness.get('pods', 'default', 'a')), { code: 404 });
  await scheduledPod(harness, 'b');
  await removal(harness, 'pods', 'b', { gracePeriodSeconds: 0 });
  t.match(await failing(harness.get('pods', 'default', 'b')), { code: 404 });
});

t.test('delete: finalizers keep the object, with deletionTimestamp', async (t) => {
  const harness = await setUp();
  const body = configMap('a', {}, { finalizers: ['x.io/wait'] });
  await harness.create('configmaps', 'default', body);
  const answer = parse(await removal(harness, 'configmaps', 'a'));
  t.equal(answer.metadata.deletionTimestamp, NOW_ISO);
  t.equal(answer.metadata.deletionGracePeriodSeconds, 0);
  const before = harness.store.revision();
  await removal(harness, 'configmaps', 'a');
  t.equal(harness.store.revision(), before, 'a second delete changes nothing');
});

t.test('delete: finalizers carry the propagation policy', async (t) => {
  const harness = await setUp();
  const cases = [
    [{ propagationPolicy: 'Foreground' }, ['foregroundDeletion']],
    [{ propagationPolicy: 'Orphan' }, ['orphan']],
    [{ orphanDependents: true }, ['orphan']],
  ] as const;
  for (const [index, [options, finalizers]] of cases.entries()) {
    await harness.create('configmaps', 'default', configMap(`a${index}`));
    const answer = parse(await removal(harness, 'configmaps', `a${index}`, options));
    t.strictSame(answer.metadata.finalizers, finalizers);
    t.ok(answer.metadata.deletionTimestamp);
  }
  await harness.create('configmaps', 'default', configMap('b'));
  await removal(harness, 'configmaps', 'b', { propagationPolicy: 'Background' });
  t.match(await failing(harness.get('configmaps', 'default', 'b')), { code: 404 });
});

t.test('delete: the default propagation policy depends on kind and version', async (t) => {
  const harness = await setUp();
  const labels = { app: 'a' };
  const template = { metadata: { labels }, spec: { containers: [{ name: 'c', image: 'i' }] } };
  const once = { spec: { ...template.spec, restartPolicy: 'Never' } };
  const selector = { matchLabels: labels };
  const cron = { schedule: '0 0 * * *', jobTemplate: { spec: { template: once } } };
  const table: readonly [kept: string[], deleted: string[], spec: object][] = [
    [['replicationcontrollers'], [], { template }],
    [['batch/v1/jobs'], [], { template: once }],
    [['batch/v1beta1/cronjobs'], ['batch/v1/cronjobs'], cron],
    [
      ['extensions/v1beta1/deployments', 'apps/v1beta1/deployments', 'apps/v1beta2/deployments'],
      ['apps/v1/deployments'],
      { selector, template },
    ],
    [
      ['extensions/v1beta1/replicasets', 'apps/v1beta2/replicasets'],
      ['apps/v1/replicasets'],
      { selector, template },
    ],
    [
      ['extensions/v1beta1/daemonsets', 'apps/v1beta2/daemonsets'],
      ['apps/v1/daemonsets'],
      { selector, template },
    ],
    [
      ['apps/v1beta1/statefulsets', 'apps/v1beta2/statefulsets'],
      ['apps/v1/statefulsets'],
      { selector, template, serviceName: 'a' },
    ],
  ];
  for (const [kept, deleted, spec] of table) {
    for (const resource of [...kept, ...deleted]) {
      await harness.create(resource, 'default', { metadata: { name: 'a' }, spec });
      const { metadata } = parse(await removal(harness, resource, 'a'));
      const orphans = metadata?.finalizers?.includes('orphan') === true;
      t.equal(orphans, kept.includes(resource), resource);
      if (!orphans) continue;
      const living = await harness.get(resource, 'default', 'a');
      await harness.update(resource, { ...living, metadata: { ...metadata, finalizers: [] } });
    }
  }
});

t.test('delete: contradictory options are Invalid', async (t) => {
  const harness = await setUp();
  await harness.create('configmaps', 'default', configMap('a'));
  const options = { propagationPolicy: 'Orphan', orphanDependents: true } as const;
  t.match(await failing(removal(harness, 'configmaps', 'a', options)), { code: 422 });
});

t.test('delete: a namespace becomes Terminating and is removed when finalized', async (t) => {
  const harness = await setUp();
  const { create, get, verbs, context, target } = harness;
  await create('namespaces', undefined, { metadata: { name: 'going' } });
  const marked = parse(await removal(harness, 'namespaces', 'going'));
  t.equal(marked.status.phase, 'Terminating');
  t.strictSame(marked.spec.finalizers, ['kubernetes']);
  const body = { ...marked, spec: { finalizers: [] } };
  await verbs.update(context(), target('namespaces', undefined, 'going', 'finalize'), body);
  t.match(await failing(get('namespaces', undefined, 'going')), { code: 404 });
});

t.test('finalize: a namespace accepts further finalizers, and releases them', async (t) => {
  const { create, get, verbs, context, target } = await setUp();
  const made = await create('namespaces', undefined, { metadata: { name: 'held' } });
  const where = target('namespaces', undefined, 'held', 'finalize');
  for (const finalizers of [['kubernetes', 'example.com/held'], ['kubernetes']]) {
    const { resourceVersion: _old, ...metadata } = made.metadata;
    await verbs.update(context(), where, { ...made, metadata, spec: { finalizers } });
    t.strictSame((await get('namespaces', undefined, 'held')).spec.finalizers, finalizers);
  }
});

t.test(
  'delete: a write to approval that drops the last finalizer removes the object',
  async (t) => {
    const { create, get, verbs, context, target } = await setUp();
    const resource = 'certificates.k8s.io/certificatesigningrequests';
    const request = Buffer.from(REQUEST).toString('base64');
    const spec = { request, signerName: 'example.com/a', usages: ['client auth'] };
    const metadata = { name: 'held', finalizers: ['example.com/held'] };
    await create(resource, undefined, { metadata, spec });
    await verbs.delete(context(), target(resource, undefined, 'held'), {});
    const approval = target(resource, undefined, 'held', 'approval');
    await verbs.update(context(), approval, { metadata, spec });
    t.ok((await get(resource, undefined, 'held')).metadata.deletionTimestamp);
    await verbs.update(context(), approval, { metadata: { name: 'held' }, spec });
    t.match(await failing(get(resource, undefined, 'held')), { code: 404 });
  },
);

t.test('delete: system namespaces cannot be deleted', async (t) => {
  const harness = await setUp();
  const status = await failing(removal(harness, 'namespaces', 'default'));
  t.match(status, { code: 403, reason: 'Forbidden', message: /this namespace may not be deleted/ });
});

t.test('delete collection: only selected objects are deleted', async (t) => {
  const { create, verbs, context, target } = await setUp();
  for (let n = 0; n < 40; n++) {
    const labels = { half: n % 2 === 0 ? 'even' : 'odd' };
    await create('configmaps', 'default', configMap(`c${n}`, {}, { labels }));
  }
  const where = target('configmaps', 'default');
  const gone = await verbs.deleteCollection(context(), where, {}, { labelSelector: 'half=even' });
  t.equal(gone.items.length, 20);
  const rest = names(await verbs.list(context(), where));
  t.equal(rest.length, 20);
  t.ok(rest.every((name) => Number(name.slice(1)) % 2 === 1));
});

t.test('delete collection: only in the given namespace', async (t) => {
  const { create, verbs, context, target } = await setUp();
  await create('namespaces', undefined, { metadata: { name: 'other' } });
  const range = { metadata: { name: 'a', labels: { team: 'x' } }, spec: { limits: [] } };
  await create('limitranges', 'default', range);
  await create('limitranges', 'other', range);
  const selected = { labelSelector: 'team=x' };
  const everywhere = async () =>
    (await verbs.list(context(), target('limitranges'), selected)).items;
  t.equal((await everywhere()).length, 2);
  await verbs.deleteCollection(context(), target('limitranges', 'other'), {}, selected);
  t.match(await everywhere(), [{ object: { metadata: { namespace: 'default' } } }]);
});
