import t from 'tap';
import type { TokenRequest } from '../../../src/api/types.ts';
import { failing, type Harness, parse, pod, setUp } from './harness.ts';

async function withDeployment(harness: Harness) {
  const labels = { app: 'web' };
  const spec = { containers: [{ name: 'main', image: 'x' }] };
  return harness.create('apps/deployments', 'default', {
    metadata: { name: 'web' },
    spec: {
      replicas: 2,
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  });
}

function bind(harness: Harness, name: string, node: string, metadata = {}) {
  const { verbs, context, target } = harness;
  const body = { metadata: { name, ...metadata }, target: { kind: 'Node', name: node } };
  return verbs.create(context(), target('pods', 'default', name, 'binding'), body);
}

t.test('scale: has replicas and selector, and changes replicas', async (t) => {
  const harness = await setUp();
  const made = await withDeployment(harness);
  const { verbs, context, target, get } = harness;
  const where = target('apps/deployments', 'default', 'web', 'scale');
  const scale = parse(await verbs.get(context(), where));
  t.match(scale, {
    kind: 'Scale',
    apiVersion: 'autoscaling/v1',
    metadata: { name: 'web', namespace: 'default', uid: made.metadata.uid },
    spec: { replicas: 2 },
    status: { selector: 'app=web' },
  });
  scale.spec.replicas = 5;
  t.equal(parse(await verbs.update(context(), where, scale)).spec.replicas, 5);
  const after = await get('apps/deployments', 'default', 'web');
  t.equal(after.spec.replicas, 5);
  t.equal(after.metadata.generation, 2);
  t.match(await failing(verbs.update(context(), where, scale)), { code: 409, reason: 'Conflict' });
});

t.test('scale: the kind and version in a strategic merge patch are ignored', async (t) => {
  const harness = await setUp();
  await withDeployment(harness);
  const { verbs, context, target } = harness;
  const where = target('apps/deployments', 'default', 'web', 'scale');
  // As Ansible's k8s_scale sends it.
  const body = { kind: 'Deployment', metadata: { name: 'web' }, spec: { replicas: 4 } };
  t.has(parse(await verbs.patch(context(), where, { type: 'strategic', body })), {
    kind: 'Scale',
    spec: { replicas: 4 },
  });
  t.has(await failing(verbs.patch(context(), where, { type: 'merge', body })), { code: 422 });
  const other = { apiVersion: 'v1', kind: 'Scale', spec: { replicas: 5 } };
  const main = target('apps/deployments', 'default', 'web');
  t.has(parse(await verbs.patch(context(), main, { type: 'strategic', body: other })), {
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    spec: { replicas: 5 },
  });
});

t.test('scale: a merge patch sets replicas; a negative number is Invalid', async (t) => {
  const harness = await setUp();
  await withDeployment(harness);
  const { verbs, context, target, get } = harness;
  const where = target('apps/deployments', 'default', 'web', 'scale');
  await verbs.patch(context(), where, { type: 'merge', body: { spec: { replicas: 0 } } });
  t.equal((await get('apps/deployments', 'default', 'web')).spec.replicas, 0);
  const negative = { type: 'merge', body: { spec: { replicas: -1 } } } as const;
  t.match(await failing(verbs.patch(context(), where, negative)), { code: 422 });
});

t.test('binding: assigns a pod once', async (t) => {
  const harness = await setUp();
  await harness.create('pods', 'default', pod('a'));
  const answer = await bind(harness, 'a', 'n1', { annotations: { why: 'room' } });
  t.equal(answer.code, 201);
  t.match(parse(answer), { kind: 'Status', status: 'Success' });
  const bound = await harness.get('pods', 'default', 'a');
  t.equal(bound.spec.nodeName, 'n1');
  t.equal(bound.metadata.annotations.why, 'room');
  t.match(bound.status.conditions, [{ type: 'PodScheduled', status: 'True' }]);
  t.match(await failing(bind(harness, 'a', 'n2')), {
    code: 409,
    message:
      'Operation cannot be fulfilled on pods/binding "a": pod a is already assigned to node "n1"',
  });
});

t.test('binding: a pod gets the zone and region of its node, and no other label', async (t) => {
  const harness = await setUp();
  const topology = { 'topology.kubernetes.io/zone': 'z1', 'topology.kubernetes.io/region': 'r1' };
  const labels = { ...topology, secret: 'yes' };
  await harness.create('nodes', undefined, { metadata: { name: 'n1', labels } });
  const metadata = { labels: { app: 'web' } };
  await harness.create('pods', 'default', pod('bound', { metadata }));
  await harness.create('pods', 'default', pod('placed', { metadata, spec: { nodeName: 'n1' } }));
  t.match(await failing(bind(harness, 'bound', 'n1', { labels: { 'a b': '' } })), { code: 400 });
  await bind(harness, 'bound', 'n1');
  for (const name of ['bound', 'placed']) {
    const made = await harness.get('pods', 'default', name);
    t.same(made.metadata.labels, { app: 'web', ...topology }, name);
  }
  const own = { 'topology.kubernetes.io/zone': 'mine' };
  await harness.create('pods', 'default', pod('labelled', { metadata: { labels: own } }));
  await bind(harness, 'labelled', 'n1');
  const labelled = await harness.get('pods', 'default', 'labelled');
  t.same(labelled.metadata.labels, { ...topology, ...own }, 'a selector may depend on its own');
});

t.test('binding: of two concurrent ones one succeeds', async (t) => {
  const harness = await setUp();
  await harness.create('pods', 'default', pod('a'));
  const outcomes = await Promise.allSettled(
    ['n1', 'n2', 'n3'].map((node) => bind(harness, 'a', node)),
  );
  t.equal(outcomes.filter(({ status }) => status === 'fulfilled').length, 1);
});

t.test(
  'binding: a missing pod is NotFound, another uid is Conflict, a missing target is a bad request',
  async (t) => {
    const harness = await setUp();
    t.match(await failing(bind(harness, 'a', 'n1')), { code: 404 });
    await harness.create('pods', 'default', pod('a'));
    t.match(await failing(bind(harness, 'a', 'n1', { uid: 'x' })), { code: 409 });
    t.match(await failing(bind(harness, 'a', '')), { code: 400 });
  },
);

t.test('eviction: deletes the pod with its grace period', async (t) => {
  const harness = await setUp();
  const { create, get, verbs, context, target } = harness;
  await create('pods', 'default', pod('a'));
  await bind(harness, 'a', 'n1');
  const where = target('pods', 'default', 'a', 'eviction');
  const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'a' } };
  t.equal((await verbs.create(context(), where, body)).code, 201);
  t.ok((await get('pods', 'default', 'a')).metadata.deletionTimestamp);
});

t.test('token: is issued for the account, its uid and the requested audience', async (t) => {
  const asked: TokenRequest[] = [];
  const tokens = {
    issue: async (request: TokenRequest) => {
      asked.push(request);
      return { token: 'secret', expirationTimestamp: '2020-01-01T01:00:00Z', audiences: ['api'] };
    },
  };
  const harness = await setUp({}, { tokens });
  const { verbs, context, target, get, create } = harness;
  const account = await get('serviceaccounts', 'default', 'default');
  const { metadata } = await create('pods', 'default', pod('a'));
  const where = target('serviceaccounts', 'default', 'default', 'token');
  const boundObjectRef = { kind: 'Pod', apiVersion: 'v1', name: 'a', uid: metadata.uid };
  const spec = { audiences: ['vault'], expirationSeconds: 600, boundObjectRef };
  const answer = parse(await verbs.create(context(), where, { spec }));
  t.match(answer, { kind: 'TokenRequest', status: { token: 'secret' } });
  t.strictSame(asked, [
    {
      namespace: 'default',
      serviceAccount: 'default',
      serviceAccountUid: account.metadata.uid,
      audiences: ['vault'],
      expirationSeconds: 600,
      boundObject: { kind: 'Pod', name: 'a', uid: metadata.uid },
    },
  ]);
  const short = verbs.create(context(), where, { spec: { expirationSeconds: 5 } });
  t.match(await failing(short), { code: 422 });
  const ofAnother = verbs.create(context(), where, { metadata: { uid: 'other' }, spec });
  t.match(await failing(ofAnother), { code: 409, message: /UID of the service account/ });
});

t.test('subresources: an unsupported one is MethodNotAllowed', async (t) => {
  const { verbs, context, target, create } = await setUp();
  await create('pods', 'default', pod('a'));
  const where = target('pods', 'default', 'a', 'scale');
  t.match(await failing(verbs.get(context(), where)), { code: 405 });
  t.match(await failing(verbs.patch(context(), where, { type: 'merge', body: {} })), { code: 405 });
});

t.test('ephemeral containers: can be added to a running pod, not changed', async (t) => {
  const harness = await setUp();
  const { verbs, context, target, get, update } = harness;
  await harness.create('pods', 'default', pod('a'));
  const where = target('pods', 'default', 'a', 'ephemeralcontainers');
  const debuggers = (...images: string[]) => ({
    type: 'strategic' as const,
    body: {
      spec: { ephemeralContainers: images.map((image) => ({ name: image.slice(0, 3), image })) },
      // Only the one part is written here.
      metadata: { labels: { sneaked: 'in' } },
    },
  });
  const answer = parse(await verbs.patch(context(), where, debuggers('box:1')));
  t.match(answer.spec.ephemeralContainers, [
    { name: 'box', image: 'box:1', imagePullPolicy: 'IfNotPresent' },
  ]);
  t.equal(answer.metadata.labels?.sneaked, undefined);
  await verbs.patch(context(), where, debuggers('gdb:1'));
  const after = await get('pods', 'default', 'a');
  t.equal(after.spec.ephemeralContainers.length, 2);

  const refused = async (containers: object[]) => {
    const body = { ...after, spec: { ...after.spec, ephemeralContainers: containers } };
    return failing(update('pods', structuredClone(body), 'ephemeralcontainers'));
  };
  const [first, second] = after.spec.ephemeralContainers;
  t.match(await refused([first]), {
    code: 422,
    message: /existing ephemeral .* may not be removed/,
  });
  t.match(await refused([first, { ...second, image: 'gdb:2' }]), {
    message: /existing ephemeral .* may not be changed/,
  });
  t.match(
    await refused([first, second, { name: 'x', image: 'x', ports: [{ containerPort: 1 }] }]),
    {
      message: /ports: Forbidden: cannot be set for an Ephemeral Container/,
    },
  );
  after.spec.ephemeralContainers.push({ name: 'late', image: 'x' });
  t.match(await failing(update('pods', after)), { code: 422 }, 'not through the pod itself');
});

t.test('resize: changes the resources of containers, and nothing else', async (t) => {
  const harness = await setUp();
  const { verbs, context, target } = harness;
  const resources = { requests: { cpu: '100m' }, limits: { cpu: '1', memory: '1Gi' } };
  const made = pod('a');
  Object.assign(made.spec.containers[0] ?? {}, { resources });
  await harness.create('pods', 'default', made);
  const where = target('pods', 'default', 'a', 'resize');
  const name = made.spec.containers[0]?.name;
  const resize = (changed: object, more: object = {}) => {
    const body = { spec: { containers: [{ name, resources: changed, ...more }] } };
    return verbs.patch(context(), where, { type: 'strategic', body });
  };
  const answer = parse(await resize({ limits: { cpu: '2' } }, { image: 'sneaked:1' }));
  t.match(answer.spec.containers[0], {
    resources: { requests: { cpu: '100m' }, limits: { cpu: '2', memory: '1Gi' } },
  });
  t.not(answer.spec.containers[0].image, 'sneaked:1');
  t.equal(answer.metadata.generation, 2);
  t.match(await failing(resize({ limits: { memory: null } })), {
    code: 422,
    message: /spec.containers\[0\].resources.limits: Forbidden: resource limits cannot be removed/,
  });
  t.match(await failing(resize({ limits: { 'ephemeral-storage': '1Gi' } })), {
    message: /only cpu and memory resources are mutable/,
  });
  const renaming = [{ op: 'replace', path: '/spec/containers/0/name', value: 'z' }] as const;
  const renamed = verbs.patch(context(), where, { type: 'json', body: renaming });
  t.match(await failing(renamed), {
    message:
      /spec.containers\[0\].name: Forbidden: containers may not be renamed or reordered on resize/,
  });
  await harness.create('resourcequotas', 'default', {
    metadata: { name: 'team' },
    spec: { hard: { 'limits.cpu': '3' } },
  });
  const quota = await harness.get('resourcequotas', 'default', 'team');
  quota.status = { hard: { 'limits.cpu': '3' }, used: { 'limits.cpu': '2' } };
  await harness.update('resourcequotas', quota, 'status');
  t.match(await failing(resize({ limits: { cpu: '4' } })), { message: /exceeded quota: team/ });
  await resize({ limits: { cpu: '3' } });
  const { status } = await harness.get('resourcequotas', 'default', 'team');
  t.equal(status.used['limits.cpu'], '3', 'what a pod gets more is charged');
  const guaranteed = { requests: { cpu: '3', memory: '1Gi' } };
  t.match(await failing(resize(guaranteed)), { message: /Pod QOS Class may not change/ });
});
