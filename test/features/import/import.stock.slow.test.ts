/**
 * The import from a real Kubernetes with k3s' usual objects, into Skein's API with its controllers.
 * The tests are one story. The import's user in the old cluster can only read.
 */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import t from 'tap';
import { type Cluster, openCluster } from '../../../src/features/import/clusters/cluster.ts';
import { applyPlan, reportPlan } from '../../../src/features/import/import-cluster.ts';
import type { Report } from '../../../src/features/import/report.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { stockProgram } from '../../support/stock-program.ts';
import { testdir } from '../../support/testdir.ts';
import { until } from '../../support/until.ts';
import { startSite } from '../charts/cluster/site.ts';
import { startKubernetes } from './old-cluster/kubernetes.ts';
import { dyingAfterWrite, remembering, startControllers } from './story.ts';

const MAIN = new URL('../../../src/cli/main.ts', import.meta.url).pathname;
const HELM = stockProgram('helm');
const CONTROLLERS = [
  'deployment',
  'statefulset',
  'garbage-collector',
  'service-account',
  'cronjob',
];
const SHOP = '/api/v1/namespaces/shop';
const APPS = '/apis/apps/v1/namespaces/shop';
const BILLING = '/apis/batch/v1/namespaces/shop/cronjobs/billing';
const ORDERS = '/apis/example.com/v1/namespaces/shop/databases/orders';
const WEBHOOK = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/policy';
const CHART = '/apis/helm.cattle.io/v1/namespaces/kube-system/helmcharts/blog';

const folder = testdir(t, {
  chart: {
    'Chart.yaml': '{apiVersion: v2, name: blog, version: 1.0.0}',
    'values.yaml': '{replicas: 2, title: first}',
    templates: {
      'blog.yaml': `
apiVersion: apps/v1
kind: Deployment
metadata: {name: "{{ .Release.Name }}"}
spec:
  replicas: {{ .Values.replicas }}
  selector: {matchLabels: {app: blog}}
  template:
    metadata: {labels: {app: blog, title: "{{ .Values.title }}"}}
    spec:
      containers: [{name: main, image: "blog:1"}]
      volumes: [{name: pictures, persistentVolumeClaim: {claimName: pictures}}]`,
    },
  },
});
const site = await startSite(t, HELM);
const skeinConfig = site.server.kubectlBase[1] ?? '';
const { admin, kubeconfigOf } = await startKubernetes(t, folder);
const reader = await kubeconfigOf('reader');
const open = async (title: string, kubeconfig: string) => {
  const cluster = await openCluster(title, { kubeconfig });
  t.teardown(cluster.close);
  return cluster;
};
const old = await open('the old cluster', admin);
const source = await open('the old cluster', reader);
const target = await open('Skein', skeinConfig);

const env = { ...process.env, HOME: folder };
const helm = (kubeconfig: string, line: string) =>
  runCommand(HELM, [`--kubeconfig=${kubeconfig}`, ...line.split(' ')], { env });
const shell = (line: string) => runCommand('sh', ['-ec', line], { env });
// biome-ignore lint/suspicious/noExplicitAny: tests look into arbitrary objects
const read = (cluster: Cluster, path: string) => cluster.find<any>(path);
const patch = (cluster: Cluster, path: string, body: object) =>
  cluster.send({ method: 'PATCH', path, body });
const create = (cluster: Cluster, path: string, body: object) =>
  cluster.send({ method: 'POST', path, body });
const replicasOf = async (...paths: string[]) =>
  Promise.all(paths.map(async (path) => (await read(target, `${APPS}/${path}`)).spec.replicas));
const entryOf = ({ objects }: Report, kind: string, name: string) =>
  objects.find((one) => one.kind === kind && one.name === name);
const { signal } = new AbortController();
const apply = (clusters = { source, target }) =>
  applyPlan({ ...clusters, image: undefined, signal, report() {}, backendWaitMs: 0 });
const skein = (...args: string[]) =>
  new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) => {
    execFile(process.execPath, [MAIN, 'import', ...args], { env }, (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    );
  });

await prepareSkein();
await fillOldCluster();

await t.test('import: the plan sorts the objects of k3s, and changes nothing', async (t) => {
  const { code, stdout } = await skein(`--kubeconfig=${reader}`, `--to-kubeconfig=${skeinConfig}`);
  t.equal(code, 0);
  t.match(stdout, /Replaced by Skein:\n(.*\n)* {2}Traefik, by the built-in Ingress/);
  t.match(
    stdout,
    /Could not be read.*\n.*\n {4}metrics\.k8s\.io\/v1beta1/,
    'a broken API is named',
  );
  t.notMatch(stdout, '--replicas=0', 'nothing is to be stopped before its count is recorded');
  const plan = await reportPlan({ source, target });
  const moving = plan.objects.filter(({ fate }) => fate === 'unchanged' || fate === 'changed');
  t.same(
    moving
      .filter(({ namespace }) => namespace !== 'shop')
      .map(({ kind, name }) => `${kind} ${name}`)
      .sort(),
    [
      'ClusterRole reader',
      'ClusterRoleBinding reader',
      'ConfigMap coredns-custom',
      'CustomResourceDefinition databases.example.com',
      'HelmChart blog',
      'IngressClass traefik',
      'Namespace kube-public',
      'Namespace shop',
      'PersistentVolume pictures',
      'StorageClass local-path',
      'ValidatingWebhookConfiguration policy',
    ],
    'nothing of k3s or Kubernetes moves',
  );
  t.match(entryOf(plan, 'Middleware', 'auth'), { fate: 'unsupported', reason: /Ingress/ });
  t.match(entryOf(plan, 'Job', 'migrate'), { fate: 'unchanged' });
  t.match(entryOf(plan, 'Ingress', 'web')?.warnings, [/503/], "the API's warnings are there");
  t.same(entryOf(plan, 'StatefulSet', 'orders')?.warnings, [], 'but none of a class that comes');
  t.match(entryOf(plan, 'Deployment', 'web')?.warnings, [/old nodes \(pi1\)/]);
  t.notMatch(JSON.stringify(plan), new RegExp(`planted|${btoa('planted').slice(0, 8)}`));
  t.equal(await read(target, SHOP), undefined);
});

await t.test('import: the two clusters must be another one and Skein', async (t) => {
  await t.rejects(apply({ source: target, target }), /the source is the target cluster itself/);
  await t.rejects(apply({ source: target, target: old }), /the target is not Skein/);
  const stranger = await open('the old cluster', await kubeconfigOf('stranger'));
  await t.rejects(apply({ source: stranger, target }), /the old cluster refuses: .*forbidden/);
  const missing = await skein(`--kubeconfig=${folder}/none`, `--to-kubeconfig=${skeinConfig}`);
  t.match(missing, {
    code: 1,
    stderr: /^skein: kubectl cannot be used for the old cluster: .*none/,
  });
});

await t.test('import: runs that die after each write add up to one whole run', async (t) => {
  const frozen = remembering(source);
  let deaths = 0;
  for (let isDone = false; !isDone; ) {
    isDone = await apply({ source: frozen, target: dyingAfterWrite(target) }).then(
      () => true,
      (error: Error) => (error.message === 'killed' ? !++deaths : Promise.reject(error)),
    );
    const sets = await target.list<{ spec: { replicas: number } }>(`${APPS}/statefulsets`);
    if (sets.some(({ spec }) => spec.replicas > 0)) t.fail('a writer has started');
  }
  t.ok(deaths > 50, `${deaths} deaths`);
  const report = await apply();
  t.same(
    report.objects
      .filter(({ outcome }) => outcome && outcome !== 'current')
      .map(({ name }) => name),
    ['policy'],
    'only the webhook is left to do',
  );
  t.equal(report.state, 'waiting');
});

await t.test('import: the copies keep what matters, and lose what was allocated', async (t) => {
  const web = await read(target, `${SHOP}/services/web`);
  t.match(web.spec, { ports: [{ nodePort: 30080 }], clusterIP: /^10\.96\./ });
  t.equal((await read(target, `${SHOP}/services/orders`)).spec.clusterIP, 'None');
  t.equal((await read(target, `${SHOP}/secrets/robot`)).data, undefined, 'no old token');
  const database = await read(target, ORDERS);
  t.same([database.spec.rows, database.status], [9007199254740993n, { isSeeded: true }]);
  const { metadata, data } = await read(target, `${SHOP}/secrets/password`);
  t.same(data, { password: btoa('planted-password') });
  t.match(metadata.ownerReferences, [{ uid: database.metadata.uid }], 'the owner has its new uid');
  t.match(await read(target, '/apis/storage.k8s.io/v1/storageclasses/local-path'), {
    provisioner: 'skein.io/local',
  });
  t.match(await read(target, '/api/v1/persistentvolumes/pictures'), {
    spec: { persistentVolumeReclaimPolicy: 'Retain' },
  });
  t.match(await read(target, `${SHOP}/serviceaccounts/default`), {
    imagePullSecrets: [{ name: 'registry' }],
  });
  t.match(await helm(skeinConfig, 'list -n shop'), /blog\s+shop\s+1\s.*deployed/);
});

await t.test('import: what could write to a claim or run twice stays stopped', async (t) => {
  t.same(
    await replicasOf(
      'statefulsets/orders',
      'deployments/operator',
      'deployments/blog',
      'deployments/web',
    ),
    [0, 0, 0, 0],
  );
  t.equal((await read(target, BILLING)).spec.suspend, true);
  t.ok((await read(target, `${SHOP}/pods/uploader`)).spec.schedulingGates);
  t.ok((await read(target, CHART)).metadata.annotations['helmcharts.helm.cattle.io/unmanaged']);
  const claims = await target.list(`${SHOP}/persistentvolumeclaims`);
  t.same(
    claims.map(({ metadata }) => metadata.annotations?.['skein.io/import-data']),
    Array(3).fill('copying'),
  );
  t.equal(await read(target, WEBHOOK), undefined);
});

await t.test('import: a run catches up, and touches nothing of others', async (t) => {
  const maps = `${SHOP}/configmaps`;
  const data = (value: string) => ({ data: { value, old: null } });
  const many = Array.from({ length: 260 }, (_, index) => `page-${index}`);
  for (const name of ['changed', 'edited', 'gone', 'taken', ...many])
    await create(old, maps, { metadata: { name }, data: { value: 'first', old: 'key' } });
  await create(target, maps, { metadata: { name: 'taken' }, data: { value: 'own' } });
  await apply();
  t.ok(await read(target, `${maps}/page-99`), 'the second page of a list is read');
  await patch(old, `${maps}/changed`, data('second'));
  await patch(old, `${maps}/edited`, data('second'));
  await patch(target, `${maps}/edited`, data('own'));
  await old.send({ method: 'DELETE', path: `${maps}/gone` });
  await patch(old, `${APPS}/deployments/web`, { spec: { replicas: 4 } });
  const report = await apply();
  const dataOf = async (name: string) => (await read(target, `${maps}/${name}`)).data;
  t.same(await Promise.all(['changed', 'edited', 'gone', 'taken'].map(dataOf)), [
    { value: 'second' },
    { value: 'own' },
    { value: 'first', old: 'key' },
    { value: 'own' },
  ]);
  t.match(entryOf(report, 'ConfigMap', 'edited')?.warnings, [/changed in both clusters/]);
  t.match(entryOf(report, 'ConfigMap', 'taken'), {
    fate: 'unsupported',
    reason: /not overwritten/,
  });
  t.same(
    report.vanished.map(({ name }) => name),
    ['gone'],
  );
});

await t.test('import: a node port that is taken fails the run, and is not replaced', async (t) => {
  const spec = { type: 'NodePort', ports: [{ port: 80, nodePort: 30081 }] };
  await create(old, `${SHOP}/services`, { metadata: { name: 'till' }, spec });
  await create(target, `${SHOP}/services`, { metadata: { name: 'squatter' }, spec });
  const { code, stdout } = await skein(
    `--kubeconfig=${reader}`,
    `--to-kubeconfig=${skeinConfig}`,
    '--apply',
  );
  t.equal(code, 1);
  t.match(stdout, /Refused by Skein:\n {2}Service shop\/till: .*already allocated/);
  t.notMatch(stdout, 'kubectl', 'nothing is to be stopped yet');
  await target.send({ method: 'DELETE', path: `${SHOP}/services/squatter` });
});

await t.test('import: after its commands, the workloads start as they ran before', async (t) => {
  const lastScheduleTime = '2024-02-29T00:00:00Z';
  const { stopCommands } = await apply();
  t.match(stopCommands[0], 'deployment/operator', 'the operator stops first');
  await patch(old, `${BILLING}/status`, { status: { lastScheduleTime } });
  await shell(stopCommands.join('\n').replaceAll(reader, admin));
  const report = await apply();
  t.same(
    report.claims.map(({ state }) => state),
    Array(3).fill('complete'),
  );
  t.same(
    await replicasOf(
      'statefulsets/orders',
      'deployments/operator',
      'deployments/blog',
      'deployments/web',
    ),
    [2, 1, 2, 4],
  );
  t.match(await read(target, `${APPS}/statefulsets/orders`), {
    spec: { persistentVolumeClaimRetentionPolicy: { whenScaled: 'Delete' } },
  });
  for (const cluster of [old, target])
    t.equal((await cluster.list(`${SHOP}/persistentvolumeclaims`)).length, 3, cluster.title);
  t.match(await read(target, BILLING), { spec: { suspend: false }, status: { lastScheduleTime } });
  t.equal((await read(target, `${SHOP}/pods/uploader`)).spec.schedulingGates, undefined);
  t.match(report, { state: 'waiting', stopCommands: { length: 0 } });
  t.match(entryOf(report, 'ValidatingWebhookConfiguration', 'policy')?.problem, 'shop/policy');
});

await t.test('import: a webhook follows its backend, and ends the import', async (t) => {
  await create(target, '/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices', {
    metadata: { name: 'policy', labels: { 'kubernetes.io/service-name': 'policy' } },
    addressType: 'IPv4',
    endpoints: [{ addresses: ['192.0.2.1'] }],
  });
  t.equal((await apply()).state, 'complete');
  t.ok(await read(target, WEBHOOK));
  const again = await apply();
  t.same(
    again.objects.filter(({ outcome }) => outcome && outcome !== 'current'),
    [],
  );
});

await t.test('import: helm upgrades a release, and Skein adopts that of a HelmChart', async (t) => {
  await helm(skeinConfig, `upgrade wiki ${folder}/chart -n shop --set replicas=5,title=second`);
  t.same(await replicasOf('deployments/wiki'), [5]);
  await site.until(async () => (await read(target, CHART)).status?.digest);
  t.match(await helm(skeinConfig, 'list -n shop'), /blog\s+shop\s+2\s.*deployed/);
  await apply();
  t.same(await replicasOf('deployments/wiki'), [5], 'a later run undoes nothing');
});

async function prepareSkein(): Promise<void> {
  await site.server.createNamespace('default');
  await site.client.create('Node', { metadata: { name: 'node1' }, spec: {} });
  await site.client.create('IngressClass', {
    metadata: { name: 'skein' },
    spec: { controller: 'skein.io/ingress' },
  });
  startControllers(t, site.client, CONTROLLERS);
}

async function fillOldCluster(): Promise<void> {
  const kubectl = (line: string) => shell(`kubectl --kubeconfig=${admin} ${line}`);
  await kubectl(`create -f ${import.meta.dirname}/old-cluster/definitions.yaml`);
  await kubectl('wait crd --all --for=condition=Established');
  await kubectl(`create -f ${import.meta.dirname}/old-cluster/shop.yaml`);
  for (const release of ['blog', 'wiki'])
    await helm(admin, `install ${release} ${folder}/chart -n shop`);
  await kubectl(`create -f ${import.meta.dirname}/old-cluster/k3s.yaml`);
  await helm(admin, `package ${folder}/chart -d ${folder}`);
  await create(old, CHART.replace('/blog', ''), {
    apiVersion: 'helm.cattle.io/v1',
    kind: 'HelmChart',
    metadata: {
      name: 'blog',
      annotations: { 'helmcharts.cattle.io/managed-by': 'helm-controller' },
      finalizers: ['wrangler.cattle.io/on-helm-chart-remove'],
    },
    spec: {
      targetNamespace: 'shop',
      failurePolicy: 'abort', // No pod becomes ready here, and with this an upgrade does not wait.
      chartContent: await readFile(`${folder}/blog-1.0.0.tgz`, 'base64'),
    },
  });
  const { body } = await patch(old, `${ORDERS}/status`, { status: { isSeeded: true } });
  const owner = {
    apiVersion: body.apiVersion,
    kind: body.kind,
    name: 'orders',
    uid: body.metadata.uid,
  };
  await patch(old, `${SHOP}/secrets/password`, { metadata: { ownerReferences: [owner] } });
  await patch(old, `${SHOP}/serviceaccounts/default`, { imagePullSecrets: [{ name: 'registry' }] });
  const hasSettled = async () =>
    (await read(old, `${SHOP}/pods/orders-1`)) &&
    (await read(old, `${SHOP}/secrets/robot`)).data &&
    (await read(old, `${SHOP}/persistentvolumeclaims/pictures`)).status.phase === 'Bound' &&
    (await read(old, '/apis/batch/v1/namespaces/shop/jobs/migrate')).status.completionTime;
  await until(hasSettled, 'the old controllers', { pollMs: 200 });
}
