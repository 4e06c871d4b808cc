/** Field by field as Go's types and the defaults of older versions have it. */

import t from 'tap';
import { certificateRequest } from '../../support/certificate-request.ts';
import { failing, type Loose, parse, pod, setUp } from './harness.ts';

t.test('create: lists and maps without members are left out, objects are not', async (t) => {
  const api = await setUp();
  const metadata = { name: 'a', labels: {}, annotations: {}, finalizers: [], ownerReferences: [] };
  const map = await api.create('configmaps', 'default', { metadata, data: {}, binaryData: {} });
  t.strictSame(Object.keys(map).sort(), ['apiVersion', 'kind', 'metadata']);
  for (const key of ['labels', 'annotations', 'finalizers', 'ownerReferences']) {
    t.notOk(key in map.metadata, key);
  }
  const container = {
    name: 'main',
    image: 'i',
    env: [],
    command: [],
    resources: { limits: {} },
    securityContext: { capabilities: { add: [] } },
  };
  const volumes = [{ name: 'v', emptyDir: {} }];
  const spec = { containers: [container], volumes, nodeSelector: {}, imagePullSecrets: [] };
  const made = (await api.create('pods', 'default', pod('a', { spec }))).spec;
  t.notOk('nodeSelector' in made || 'imagePullSecrets' in made);
  const [shown] = made.containers;
  t.notOk('env' in shown || 'command' in shown);
  t.strictSame([shown.resources, shown.securityContext], [{}, { capabilities: {} }]);
  t.strictSame(made.volumes, [{ name: 'v', emptyDir: {} }]);
  const role = await api.create('rbac.authorization.k8s.io/clusterroles', undefined, {
    metadata: { name: 'none' },
    rules: [],
  });
  t.strictSame(role.rules, [], 'what is required stays');
});

t.test('create: the largest int64 is written so that Go can read it', async (t) => {
  const api = await setUp();
  const containers = [{ name: 'main', image: 'i' }];
  const longest = JSON.parse('9223372036854775807');
  const spec = { containers, terminationGracePeriodSeconds: longest };
  const made = await api.create('pods', 'default', pod('a', { spec }));
  const written = BigInt(JSON.stringify(made.spec.terminationGracePeriodSeconds));
  t.ok(written < 2n ** 63n && written > 2n ** 62n, String(written));
  const beyond = { containers, terminationGracePeriodSeconds: 1e19 };
  const refused = await failing(api.create('pods', 'default', pod('b', { spec: beyond })));
  t.match(refused, { code: 400, message: /cannot unmarshal number 10000000000000000000 into Go/ });
});

const CRDS = 'apiextensions.k8s.io/v1beta1/customresourcedefinitions';

function definition(group: string, more: object): Loose {
  const names = { plural: 'things', singular: 'thing', kind: 'Thing', listKind: 'ThingList' };
  return {
    metadata: { name: `things.${group}` },
    spec: { group, names, scope: 'Cluster', version: 'v1', ...more },
  };
}

t.test('definitions of v1beta1: webhooks are sent its reviews by default', async (t) => {
  const api = await setUp();
  const webhookClientConfig = { url: 'https://example.com/convert' };
  const preserveUnknownFields = false;
  const validation = { openAPIV3Schema: { type: 'object' } };
  const conversion = { strategy: 'Webhook', webhookClientConfig };
  const body = definition('example.com', { conversion, preserveUnknownFields, validation });
  const made = await api.create(CRDS, undefined, body);
  t.strictSame(made.spec.conversion.conversionReviewVersions, ['v1beta1']);
});

t.test(
  'definitions of v1beta1: groups of the project need no approval, nor do they later',
  async (t) => {
    const api = await setUp();
    const validation = { openAPIV3Schema: { type: 'object' } };
    const body = definition('x.k8s.io', { preserveUnknownFields: false, validation });
    const made = await api.create(CRDS, undefined, body);
    const today = CRDS.replace('v1beta1', 'v1');
    const present = await api.get(today, undefined, made.metadata.name);
    present.spec.names.shortNames = ['th'];
    const changed = await api.update(today, present);
    t.strictSame(changed.spec.names.shortNames, ['th']);
    const annotations = { 'api-approved.kubernetes.io': 'because' };
    const metadata = { ...changed.metadata, annotations };
    const refused = await failing(api.update(today, { ...changed, metadata }));
    t.match(refused, { code: 422, message: /with either a URL or a reason starting with/ });
  },
);

t.test('signing requests of v1beta1: the signer follows from what is asked for', async (t) => {
  const api = await setUp();
  const node = { name: 'system:node:n1', groups: ['system:nodes'] };
  const serving = [{ type: 'dns', value: 'n1' }] as const;
  const both = ['digital signature', 'key encipherment'];
  const table = [
    ['client', await certificateRequest(node), 'client auth', 'kube-apiserver-client-kubelet'],
    ['server', await certificateRequest(node, [...serving]), 'server auth', 'kubelet-serving'],
    ['jane', await certificateRequest({ name: 'jane' }), 'client auth', 'legacy-unknown'],
  ] as const;
  for (const [name, request, usage, signer] of table) {
    const resource = 'certificates.k8s.io/v1beta1/certificatesigningrequests';
    const spec = { request, usages: [...both, usage] };
    const made = await api.create(resource, undefined, { metadata: { name }, spec });
    t.equal(made.spec.signerName, `kubernetes.io/${signer}`);
  }
});

t.test('create: times that earlier releases stored are corrected, with a warning', async (t) => {
  const api = await setUp();
  const cases = [
    ['2021-02-30T00:00:00.000001Z', '2021-03-02T00:00:00.000001Z'],
    ['2020-01-02t24:00:00.000000Z', '2020-01-03T00:00:00.000000Z'],
    ['', undefined],
  ] as const;
  const leases = api.target('coordination.k8s.io/leases', 'default');
  const create = (renewTime: string, context = api.context({ dryRun: true })) =>
    api.verbs.create(context, leases, { metadata: { name: 'a' }, spec: { renewTime } });
  for (const [given, stored] of cases) {
    const context = api.context({ dryRun: true });
    t.equal(parse(await create(given, context)).spec.renewTime, stored);
    t.strictSame(context.warnings, [
      `spec.renewTime: "${given}" is not a valid time; read as ${stored ?? 'not set'}`,
    ]);
  }
  const beyond = await failing(create('9999-12-31T23:59:59.000000-01:00'));
  t.match(beyond.message, /year out of range$/, 'no client in Go could read the year 10000');
});

t.test('apply: a wrong type is refused in the part that is not written, too', async (t) => {
  const api = await setUp();
  const body = { ...pod('a'), apiVersion: 'v1', kind: 'Pod', status: { phase: 1 } };
  const context = api.context({ fieldManager: 'one' });
  const apply = (isManifest: boolean) =>
    api.verbs.patch(context, api.target('pods', 'default', 'a'), {
      type: 'apply',
      body,
      isManifest,
    });
  t.match(await failing(apply(false)), { code: 400, message: /\.status\.phase: json: cannot/ });
  t.equal((await apply(true)).code, 201, "but not in one of Skein's own manifests");
});
