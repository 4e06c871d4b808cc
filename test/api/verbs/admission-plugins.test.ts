import t from 'tap';
import { createPermissions } from '../../../src/api/auth/authorization-modes.ts';
import { createLocalStore } from '../../support/local-store.ts';
import {
  configMap,
  failing,
  type Harness,
  type Loose,
  parse,
  pod,
  service,
  setUp,
} from './harness.ts';

const annotated = (name: string, annotations: object) => ({ metadata: { name, annotations } });

/** Stores an object whose kind may not be served. */
async function store(api: Harness, key: string, object: object): Promise<void> {
  const value = Buffer.from(JSON.stringify(object));
  await api.store.transact({
    checks: [],
    operations: [{ op: 'put', key, value, revisionOffset: -1 }],
  });
}

t.test('runtime class: a pod gets its overhead, node selector and tolerations', async (t) => {
  const api = await setUp();
  const tolerations = [{ key: 'sandboxed', operator: 'Exists' }];
  await store(api, '/node.k8s.io/runtimeclasses//kata', {
    metadata: { name: 'kata' },
    overhead: { podFixed: { cpu: '250m' } },
    scheduling: { nodeSelector: { kvm: 'yes' }, tolerations },
  });
  const { spec } = await api.create(
    'pods',
    'default',
    pod('a', { spec: { runtimeClassName: 'kata' } }),
  );
  t.match(spec, { overhead: { cpu: '250m' }, nodeSelector: { kvm: 'yes' } });
  t.strictSame(spec.tolerations.slice(-1), tolerations);
  const elsewhere = { runtimeClassName: 'kata', nodeSelector: { kvm: 'no' } };
  t.match(await failing(api.create('pods', 'default', pod('b', { spec: elsewhere }))), {
    message:
      'pods "b" is forbidden: conflict: runtimeClass.scheduling.nodeSelector[kvm] = yes; pod.spec.nodeSelector[kvm] = no',
  });
});

t.test('runtime class: a missing one, and overhead without one, are Forbidden', async (t) => {
  const { create } = await setUp();
  const refused = (spec: object) => failing(create('pods', 'default', pod('a', { spec })));
  t.match(await refused({ runtimeClassName: 'none' }), {
    code: 403,
    message: 'pods "a" is forbidden: pod rejected: RuntimeClass "none" not found',
  });
  t.match(
    (await refused({ overhead: { cpu: '1' } })).message,
    /without corresponding RuntimeClass/,
  );
});

t.test('claims: the default storage class is the newest', async (t) => {
  const { create, clock } = await setUp();
  const claim = (name: string, spec = {}): Loose => ({
    metadata: { name },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } }, ...spec },
  });
  const classOf = async (body: Loose) =>
    (await create('persistentvolumeclaims', 'default', body)).spec.storageClassName;
  t.equal(await classOf(claim('a')), undefined);
  const isDefault = { 'storageclass.kubernetes.io/is-default-class': 'true' };
  for (const name of ['old', 'new']) {
    const made = { ...annotated(name, isDefault), provisioner: 'x' };
    await create('storage.k8s.io/storageclasses', undefined, made);
    clock.advance(1_000);
  }
  t.equal(await classOf(claim('b')), 'new');
  t.equal(await classOf(claim('c', { storageClassName: '' })), '');
});

t.test('claims: only a bound one of an expandable class may be expanded', async (t) => {
  const api = await setUp();
  const { create, update } = api;
  await create('storage.k8s.io/storageclasses', undefined, {
    metadata: { name: 'firm' },
    provisioner: 'x',
  });
  const made = await create('persistentvolumeclaims', 'default', {
    metadata: { name: 'a' },
    spec: {
      accessModes: ['ReadWriteOnce'],
      storageClassName: 'firm',
      volumeName: 'v',
      resources: { requests: { storage: '1Gi' } },
    },
  });
  t.strictSame(made.metadata.finalizers, ['kubernetes.io/pvc-protection']);
  const grown = (from: Loose) => {
    const { resourceVersion: _old, ...metadata } = from.metadata;
    const resources = { requests: { storage: '2Gi' } };
    return { ...from, metadata, spec: { ...from.spec, resources } };
  };
  const bound = { phase: 'Bound', capacity: { storage: '1Gi' } };
  const claim = await update('persistentvolumeclaims', { ...made, status: bound }, 'status');
  t.match(await failing(update('persistentvolumeclaims', grown(claim))), {
    code: 403,
    message: /only dynamically provisioned pvc can be resized/,
  });
  const firm = await api.get('storage.k8s.io/storageclasses', undefined, 'firm');
  await update('storage.k8s.io/storageclasses', { ...firm, allowVolumeExpansion: true });
  t.equal(
    (await update('persistentvolumeclaims', grown(claim))).spec.resources.requests.storage,
    '2Gi',
  );
});

t.test('nodes: a new one is tainted not-ready', async (t) => {
  const { create } = await setUp();
  const { spec } = await create('nodes', undefined, { metadata: { name: 'n' } });
  t.strictSame(spec.taints, [{ key: 'node.kubernetes.io/not-ready', effect: 'NoSchedule' }]);
});

t.test('optional plugins: have no effect unless enabled', async (t) => {
  const container = {
    name: 'main',
    image: 'x:1',
    resources: { limits: { 'example.com/device': '1' } },
  };
  const spec = { containers: [container] };
  const enableAdmissionPlugins = [
    'AlwaysPullImages',
    'ExtendedResourceToleration',
    'PodNodeSelector',
    'DenyServiceExternalIPs',
  ];
  const results = [];
  for (const options of [{}, { enableAdmissionPlugins }]) {
    const api = await setUp(options);
    const body = {
      metadata: { annotations: { 'scheduler.alpha.kubernetes.io/node-selector': 'team=a' } },
    };
    const namespace = api.target('namespaces', undefined, 'default');
    await api.verbs.patch(api.context(), namespace, { type: 'merge', body });
    const made = (await api.create('pods', 'default', pod('a', { spec }))).spec;
    const external = service('s', { externalIPs: ['198.51.100.1'] });
    results.push({
      pull: made.containers[0].imagePullPolicy,
      tolerated: made.tolerations.some(({ key }: Loose) => key === 'example.com/device'),
      selector: made.nodeSelector,
      external: await api.create('services', 'default', external).then(
        () => 'made',
        (error) => error.status.message,
      ),
    });
  }
  t.strictSame(results, [
    { pull: 'IfNotPresent', tolerated: false, selector: undefined, external: 'made' },
    {
      pull: 'Always',
      tolerated: true,
      selector: { team: 'a' },
      external: 'services "s" is forbidden: Use of external IPs is denied by admission control',
    },
  ]);
});

t.test(
  'owner references: with the plugin, adding an owner needs permission to delete the object',
  async (t) => {
    const local = createLocalStore();
    const permissions = createPermissions(local, ['AlwaysDeny']);
    const enableAdmissionPlugins = ['OwnerReferencesPermissionEnforcement'];
    const { verbs, context, target } = await setUp(
      { enableAdmissionPlugins },
      { store: local, permissions },
    );
    const somebody = context({ user: { name: 'eve', groups: [] } });
    const owner = { apiVersion: 'v1', kind: 'Pod', name: 'p', uid: 'u' };
    const owned = configMap('a', {}, { ownerReferences: [owner] });
    const where = target('configmaps', 'default');
    await t.resolves(verbs.create(somebody, where, owned), 'a creator chooses the owners');
    await verbs.create(somebody, where, configMap('b'));
    const adopt = (by = somebody) =>
      verbs.update(by, { ...where, name: 'b' }, configMap('b', {}, { ownerReferences: [owner] }));
    const refusal = { code: 403, message: /cannot set an ownerRef on a resource you can't delete/ };
    t.match(await failing(adopt()), refusal);
    await t.resolves(adopt(context()));
    const made = await verbs.create(context(), target('services', 'default'), service('a'));
    const body = parse(made);
    body.metadata.ownerReferences = [owner];
    const status = target('services', 'default', 'a', 'status');
    t.match(await failing(verbs.update(somebody, status, body)), refusal, 'through the status');
  },
);

t.test('OwnerReferencesPermissionEnforcement: an owner may be a custom resource', async (t) => {
  const api = await setUp({ enableAdmissionPlugins: ['OwnerReferencesPermissionEnforcement'] });
  const versions = [
    { name: 'v1', served: true, storage: true, schema: { openAPIV3Schema: { type: 'object' } } },
  ];
  await api.create('apiextensions.k8s.io/customresourcedefinitions', undefined, {
    metadata: { name: 'notes.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Cluster',
      names: { kind: 'Note', plural: 'notes' },
      versions,
    },
  });
  const ownedBy = (kind: string) => {
    const owner = {
      apiVersion: 'example.com/v1',
      kind,
      name: 'a',
      uid: 'u',
      blockOwnerDeletion: true,
    };
    return api.create(
      'configmaps',
      'default',
      configMap(kind.toLowerCase(), {}, { ownerReferences: [owner] }),
    );
  };
  t.equal((await ownedBy('Note')).metadata.name, 'note');
  t.match(await failing(ownedBy('Pod')), { code: 403, message: /cannot find RESTMapping/ });
});

t.test('AlwaysPullImages: applies to image volumes too', async (t) => {
  const api = await setUp({ enableAdmissionPlugins: ['AlwaysPullImages'] });
  const volumes = [{ name: 'model', image: { reference: 'model:1', pullPolicy: 'Never' } }];
  const spec = { containers: [{ name: 'main', image: 'app:1' }], volumes };
  t.match(await api.create('pods', 'default', pod('a', { spec })), {
    spec: { volumes: [{ image: { pullPolicy: 'Always' } }] },
  });
});
