/** Which clients find the API versions that Kubernetes has removed. */

import t from 'tap';
import { headersToSite } from '../../../src/api/sites/headers.ts';
import { WITH_REMOVED_VERSIONS } from '../../../src/contracts/discovery.ts';
import { givenNames, writeApiNames } from '../../../src/membership/api-names.ts';
import {
  readRemovedVersions,
  UNLISTED_FROM_START_KEY,
} from '../../../src/membership/removed-versions.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { startServer } from '../http/harness.ts';
import { type Loose, setUp } from '../verbs/harness.ts';

const AGGREGATED = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';
const ARGO = { 'user-agent': 'argocd-application-controller/v0.0.0 (linux/amd64)' };

t.test('removed versions are listed only to the programs that apply manifests', async (t) => {
  let listsAll = false;
  const { ask } = await startServer(t, { listsRemovedVersions: () => listsAll });
  const listed = async (headers: Record<string, string>): Promise<string[]> => {
    const { groups } = (await ask('/apis', { headers })).body;
    const names = groups.flatMap(({ versions }: Loose) =>
      versions.map(({ groupVersion }: Loose) => groupVersion),
    );
    const { items } = (await ask('/apis', { headers: { ...headers, accept: AGGREGATED } })).body;
    const aggregated = items.flatMap(({ metadata, versions }: Loose) =>
      versions.map(({ version }: Loose) => `${metadata.name}/${version}`),
    );
    t.strictSame(aggregated, names, 'both formats agree');
    return names;
  };
  const current = await listed(ARGO);
  t.notMatch(current.join(), /alpha|beta/);
  t.match(current.join(), /apps\/v1,.*autoscaling\/v2,autoscaling\/v1,.*policy\/v1,/);
  const all = await listed({ 'user-agent': 'kubectl/v1.37.0 (linux/amd64)' });
  t.match(all.join(), /authorization.k8s.io\/v1beta1.*policy\/v1beta1.*extensions\/v1beta1/);
  for (const name of ['Helm/3.19.0', 'helm3/v0.0.0', 'kubectl.exe/v1.37.0', 'skein-import'])
    t.strictSame(await listed({ 'user-agent': name }), all, name);
  for (const [name, sent] of Object.entries({
    'a renamed kubectl': { 'user-agent': 'k/v1', 'kubectl-command': 'kubectl apply' },
    'the console': { accept: `${AGGREGATED};${WITH_REMOVED_VERSIONS}` },
  })) {
    const relayed = headersToSite({ ...sent, 'x-forwarded-for': '127.0.0.1' });
    const headers = { accept: AGGREGATED, ...relayed } as Record<string, string>;
    const { items } = (await ask('/apis', { headers })).body;
    const isListed = items.some(({ metadata }: Loose) => metadata.name === 'extensions');
    t.ok(isListed, `${name}, also through a hub`);
  }
  for (const name of ['helm-controller/v0.0.0', 'kubectl-tree/v0.0.0'])
    t.strictSame(await listed({ 'user-agent': name }), current, name);

  const get = (path: string) => ask(path, { headers: ARGO });
  t.equal((await get('/apis/apps')).body.versions.length, 1);
  t.notMatch((await get('/')).body.paths.join(), /beta/);
  for (const path of ['extensions', 'extensions/v1beta1', 'extensions/v1beta1/deployments'])
    t.equal((await get(`/apis/${path}`)).code, 200, `${path} still answers`);

  const names = { kind: 'Thing', plural: 'things' };
  const schema = { openAPIV3Schema: { type: 'object' } };
  const versions = [{ name: 'v1alpha1', served: true, storage: true, schema }];
  const annotations = { 'api-approved.kubernetes.io': 'unapproved' };
  const body = {
    metadata: { name: 'things.networking.k8s.io', annotations },
    spec: { group: 'networking.k8s.io', scope: 'Cluster', names, versions },
  };
  await ask('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', { method: 'POST', body });
  t.match((await listed(ARGO)).join(), 'networking.k8s.io/v1alpha1', 'a custom version is listed');

  listsAll = true;
  t.match((await listed(ARGO)).join(), 'extensions/v1beta1', 'the setting lists them to all');
});

t.test('an upgraded cluster keeps its list until the setting decides', async (t) => {
  const [{ store: upgraded }, { store: created }] = [await setUp(), await setUp()];
  const value = Buffer.from('{}');
  const put = { op: 'put', key: UNLISTED_FROM_START_KEY, value, revisionOffset: -1 } as const;
  await created.transact({ checks: [], operations: [put] });
  const afterStart = async (flags: Record<string, string>) => {
    for (const store of [upgraded, created])
      await writeApiNames(store, givenNames(resolveConfig({ flags, environment: {} }).config));
    return [upgraded, created].map(readRemovedVersions);
  };
  t.strictSame(await afterStart({ clusterName: 'shop' }), ['inherited', 'unlisted']);
  t.strictSame(await afterStart({ listRemovedVersions: 'true' }), ['listed', 'listed']);
  t.strictSame(await afterStart({}), ['listed', 'listed'], 'a node without it changes nothing');
  t.strictSame(await afterStart({ listRemovedVersions: 'false' }), ['unlisted', 'unlisted']);
});

t.test('a PodSecurityPolicy is stored with a warning', async (t) => {
  const { ask } = await startServer(t);
  const spec = { hostPorts: [{ min: 0, max: 80 }], runAsUser: { rule: 'RunAsAny' } };
  const path = '/apis/policy/v1beta1/podsecuritypolicies';
  const body = { metadata: { name: 'chart' }, spec };
  const { code, headers } = await ask(path, { method: 'POST', body });
  t.equal(code, 201);
  t.match(headers.warning, /stored but not enforced/);
  t.strictSame((await ask(`${path}/chart`)).body.spec, spec);
});
