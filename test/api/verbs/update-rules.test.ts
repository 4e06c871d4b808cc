/** Rules of admission and of the kinds that apply to updates and subresources. */
import t from 'tap';
import { createVerbs } from '../../../src/api/verbs/index.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { DECLARED_FEATURES } from '../../../src/resources/core/declared-features.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { configMap, failing, type Harness, type Loose, pod, setUp } from './harness.ts';

const CLASSES = 'scheduling.k8s.io/priorityclasses';

async function quota(api: Harness, spec: Loose, used: object): Promise<void> {
  const made = await api.create('resourcequotas', 'default', { metadata: { name: 'q' }, spec });
  await api.update('resourcequotas', { ...made, status: { hard: spec.hard, used } }, 'status');
}

/** Binds a policy that denies every such write of a ConfigMap. */
async function deny(api: Harness, operation: string): Promise<void> {
  const group = 'admissionregistration.k8s.io';
  const rule = { apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'] };
  await api.create(`${group}/validatingadmissionpolicies`, undefined, {
    metadata: { name: 'p' },
    spec: {
      matchConstraints: { resourceRules: [{ ...rule, operations: [operation] }] },
      validations: [{ expression: 'object.metadata.name == "free"', message: 'not this one' }],
    },
  });
  await api.create(`${group}/validatingadmissionpolicybindings`, undefined, {
    metadata: { name: 'p' },
    spec: { policyName: 'p', validationActions: ['Deny'] },
  });
}

/** A deleted ConfigMap, as the update that removes its last finalizer. */
async function finalized(api: Harness, name: string): Promise<Loose> {
  await api.create('configmaps', 'default', configMap(name, {}, { finalizers: ['a.test/hold'] }));
  await api.verbs.delete(api.context(), api.target('configmaps', 'default', name));
  const held = await api.get('configmaps', 'default', name);
  return { ...held, metadata: { ...held.metadata, finalizers: [] } };
}

t.test('quota: a pod that gets a deadline is charged to the scope Terminating', async (t) => {
  const api = await setUp();
  await quota(api, { hard: { pods: '1' }, scopes: ['Terminating'] }, { pods: '0' });
  const limit = (one: Loose, activeDeadlineSeconds: number) =>
    api.update('pods', { ...one, spec: { ...one.spec, activeDeadlineSeconds } });
  const first = await limit(await api.create('pods', 'default', pod('a')), 90);
  t.strictSame((await api.get('resourcequotas', 'default', 'q')).status.used, { pods: '1' });
  const second = await api.create('pods', 'default', pod('b'));
  await t.rejects(limit(second, 90), /exceeded quota: q, requested: pods=1/);
  await t.resolves(limit(first, 60), 'a pod within the scope is not charged again');
});

t.test("quota: storage that a claim's status allocates is charged", async (t) => {
  const api = await setUp();
  await quota(api, { hard: { 'requests.storage': '2Gi' } }, { 'requests.storage': '0' });
  const claim = await api.create('persistentvolumeclaims', 'default', {
    metadata: { name: 'a' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  });
  claim.status.allocatedResources = { storage: '3Gi' };
  await t.rejects(api.update('persistentvolumeclaims', claim, 'status'), /exceeded quota/);
});

t.test('policies: the removal of the last finalizer is an update', async (t) => {
  const api = await setUp();
  await deny(api, 'UPDATE');
  await t.rejects(api.update('configmaps', await finalized(api, 'a')), /not this one/);
  await api.update('configmaps', await finalized(api, 'free'));
  t.match(await failing(api.get('configmaps', 'default', 'free')), { code: 404 });
});

t.test('policies: a mutation decides whether the last finalizer goes', async (t) => {
  const api = await setUp();
  const group = 'admissionregistration.k8s.io';
  const rule = { apiGroups: [''], apiVersions: ['v1'], resources: ['configmaps'] };
  const value = 'object.metadata.name == "kept" ? ["a.test/hold"] : []';
  const expression = `[JSONPatch{op: "add", path: "/metadata/finalizers", value: ${value}}]`;
  await api.create(`${group}/mutatingadmissionpolicies`, undefined, {
    metadata: { name: 'p' },
    spec: {
      matchConstraints: { resourceRules: [{ ...rule, operations: ['UPDATE'] }] },
      reinvocationPolicy: 'Never',
      mutations: [{ patchType: 'JSONPatch', jsonPatch: { expression } }],
    },
  });
  await api.create(`${group}/mutatingadmissionpolicybindings`, undefined, {
    metadata: { name: 'p' },
    spec: { policyName: 'p' },
  });
  await api.update('configmaps', await finalized(api, 'kept'));
  t.same((await api.get('configmaps', 'default', 'kept')).metadata.finalizers, ['a.test/hold']);
  await finalized(api, 'gone');
  await api.update('configmaps', await api.get('configmaps', 'default', 'gone'));
  t.match(await failing(api.get('configmaps', 'default', 'gone')), { code: 404 });
});

t.test('policies: a create is judged before its resourceVersion is refused', async (t) => {
  const api = await setUp();
  await deny(api, 'CREATE');
  const create = (name: string) =>
    api.create('configmaps', 'default', configMap(name, {}, { resourceVersion: '7' }));
  await t.rejects(create('a'), /not this one/);
  await t.rejects(create('free'), /resourceVersion should not be set/);
});

t.test('priority: only one class is the default', async (t) => {
  const { create, update } = await setUp();
  const make = (name: string, globalDefault: boolean) =>
    create(CLASSES, undefined, { metadata: { name }, value: 1, globalDefault });
  const first = await make('a', true);
  const taken = /PriorityClass a is already marked as default/;
  await t.rejects(make('b', true), taken);
  await t.rejects(update(CLASSES, { ...(await make('b', false)), globalDefault: true }), taken);
  await t.resolves(update(CLASSES, { ...first, description: 'still the default' }));
});

t.test('priority: an update that omits the computed fields keeps them', async (t) => {
  const { create, update } = await setUp();
  await create(CLASSES, undefined, { metadata: { name: 'high' }, value: 7 });
  const made = await create('pods', 'default', pod('a', { spec: { priorityClassName: 'high' } }));
  const { priority: _priority, preemptionPolicy: _policy, ...spec } = made.spec;
  t.strictSame((await update('pods', { ...made, spec })).spec, made.spec);
});

t.test('AlwaysPullImages: an older pod cannot switch to a cached image', async (t) => {
  const before = await setUp();
  const containers = [{ name: 'main', image: 'busybox:1' }];
  const made = await before.create('pods', 'default', pod('a', { spec: { containers } }));
  const verbs = createVerbs(
    {
      kinds: allKinds,
      store: before.store,
      clock: before.clock,
      random: seededRandom(1),
      logger: silentLogger,
    },
    { enableAdmissionPlugins: ['AlwaysPullImages'] },
  );
  const update = (body: Loose) =>
    verbs.update(before.context(), before.target('pods', 'default', 'a'), structuredClone(body));
  await t.resolves(update(made));
  made.spec.containers[0].image = 'private:1';
  await t.rejects(update(made), /imagePullPolicy: "IfNotPresent" -> "Always"/);
});

t.test('resize: requests must fit the node, and init containers need its feature', async (t) => {
  const api = await setUp();
  const created = await api.create('nodes', undefined, { metadata: { name: 'n' } });
  const allocatable = { cpu: '2', memory: '1Gi' };
  const node = await api.update('nodes', { ...created, status: { allocatable } }, 'status');
  const container = (name: string) => ({ name, image: 'a', resources: { requests: { cpu: '1' } } });
  const spec = { nodeName: 'n', containers: [container('a')], initContainers: [container('b')] };
  await api.create('pods', 'default', pod('a', { spec }));
  const resize = async (list: string, cpu: string) => {
    const wanted = await api.get('pods', 'default', 'a');
    wanted.spec[list][0].resources.requests.cpu = cpu;
    return api.update('pods', wanted, 'resize');
  };
  t.match(await failing(resize('containers', '2001m')), {
    code: 403,
    message: /enough allocatable resources: cpu, requested: 2001, allocatable: 2000$/,
    details: { causes: [{ reason: 'NodeCapacity' }] },
  });
  await t.resolves(resize('containers', '2'));
  await t.rejects(resize('initContainers', '2'), /InPlacePodVerticalScalingInitContainers/);
  const status = { allocatable, declaredFeatures: DECLARED_FEATURES };
  await api.update('nodes', { ...node, status }, 'status');
  const resized = await resize('initContainers', '2');
  t.equal(resized.spec.initContainers[0].resources.requests.cpu, '2');
});

t.test('binding: honours a resourceVersion, and ends the nomination', async (t) => {
  const { create, get, update, verbs, context, target } = await setUp();
  const made = await create('pods', 'default', pod('a'));
  const nominate = (one: Loose) =>
    update('pods', { ...one, status: { ...one.status, nominatedNodeName: 'n' } }, 'status');
  const nominated = await nominate(made);
  const bind = ({ metadata: { name, resourceVersion } }: Loose) =>
    verbs.create(context(), target('pods', 'default', 'a', 'binding'), {
      metadata: { name, resourceVersion },
      target: { name: 'n' },
    });
  t.match(await failing(bind(made)), { code: 409 });
  await bind(nominated);
  const bound = await get('pods', 'default', 'a');
  t.equal(bound.status.nominatedNodeName, undefined);
  await t.rejects(nominate(bound), /may not be set on pods that are already bound/);
});

t.test('pod status: what a status update may not undo', async (t) => {
  const { create, update } = await setUp();
  const made = await create('pods', 'default', pod('a', { spec: { restartPolicy: 'OnFailure' } }));
  const report = (status: object, annotations?: object) => {
    const metadata = { ...made.metadata, resourceVersion: '', annotations };
    return update('pods', { ...made, metadata, status }, 'status');
  };
  await report({ observedGeneration: 1 });
  t.equal((await report({ phase: 'Running' })).status.observedGeneration, 1);
  const enter = (state: object) => report({ containerStatuses: [{ name: 'main', state }] });
  await enter({ terminated: { exitCode: 1 } });
  await t.resolves(enter({ running: {} }));
  await enter({ terminated: { exitCode: 0 } });
  await t.rejects(enter({ running: {} }), /may not be transitioned to non-terminated state/);
  await t.rejects(report({ resourceClaimStatuses: [{ name: 'x' }] }), /spec.resourceClaims/);
  const profile = { 'container.apparmor.security.beta.kubernetes.io/main': 'localhost/lax' };
  await t.rejects(report({}, profile), /may not add AppArmor annotations/);
});

t.test('ExtendedResourceToleration: an update that omits the toleration keeps it', async (t) => {
  const api = await setUp({ enableAdmissionPlugins: ['ExtendedResourceToleration'] });
  const containers = [{ name: 'a', image: 'a', resources: { limits: { 'a.test/gpu': '1' } } }];
  const made = await api.create('pods', 'default', pod('a', { spec: { containers } }));
  const updated = await api.update('pods', { ...made, spec: { ...made.spec, tolerations: [] } });
  t.strictSame(updated.spec.tolerations, made.spec.tolerations);
});
