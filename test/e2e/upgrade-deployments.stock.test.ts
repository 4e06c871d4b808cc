/**
 * The last release deploys from every kind of source, and this version takes over without a restart
 * or a deletion. Each of two clusters is the other's hub, so one upgrade gives both mixed pairs.
 */

import { writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import t, { type Test } from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { loadLab } from '../../src/lab/state.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { archiveOf, helmChart } from '../features/charts/cluster/objects.ts';
import { serveHttp } from '../features/git/support/servers.ts';
import { TestRepository } from '../features/git/support/test-repository.ts';
import { stockProgram } from '../support/stock-program.ts';
import { TestCluster } from './support/cluster.ts';
import { installRelease, LAST_RELEASE } from './support/releases.ts';
import {
  baseFolder,
  configMap,
  dependentFolder,
  type Encrypt,
  firstCommit,
  HISTORY_LIMIT,
  IMAGE,
  KUSTOMIZATION,
  NAMESPACE,
  PASSWORD,
  workload,
  yamlOf,
} from './upgrade/deployed-files.ts';
import { DeployingCluster, type Footprint } from './upgrade/deploying-cluster.ts';

const LAB = 'upgrade-apps';
/** Each source of the cluster that is upgraded first has one of these Deployments. */
const WORKLOADS = ['api', 'charted', 'filed', 'kustomized', 'mover', 'till', 'vault'];
const FILE = 'manifest/shop.yaml';
const TO_ALL_SITES = { bundles: { selector: {} } };

t.setTimeout(0);
t.beforeEach((t) => t.setTimeout(0));
const { PATH } = process.env;
process.env['PATH'] = [PATH, ...['helm', 'sops'].map((name) => dirname(stockProgram(name)))].join(
  ':',
);
t.teardown(() => Object.assign(process.env, { PATH }));

const release = await installRelease(LAST_RELEASE);
const ageKey = await runCommand(stockProgram('age-keygen'), []);
const repository = await TestRepository.create(t);
const main = await TestCluster.start(t, {
  name: LAB,
  nodes: 2,
  images: false,
  clusters: [{ name: 'office', hosts: ['node2'] }],
  program: release.program,
});
const shop = new DeployingCluster(main, release);
const office = new DeployingCluster(await TestCluster.open(LAB, 'office'), release);
const address = (await loadLab(LAB)).plan.subnets[0]?.uplinkAddress ?? '';
const { url } = await serveHttp(t, repository, { address });

const encrypt: Encrypt = async (text, fields) => {
  const file = `${repository.home}/plain.yaml`;
  await writeFile(file, text);
  const recipient = `--age=${ageKey.match(/age1\w+/)}`;
  return runCommand('sops', ['--encrypt', recipient, `--encrypted-regex=^${fields}$`, file]);
};
const atBoth = <T>(act: (cluster: DeployingCluster) => Promise<T>) =>
  Promise.all([act(shop), act(office)]);
const footprints = (): Promise<Footprint[]> => atBoth((cluster) => cluster.footprint());
const putShopFile = (text: string, ...further: readonly object[]) =>
  shop.put('shop.yaml', yamlOf(configMap('filed', text), workload('filed'), ...further));

let hasThrown = false;
/** A step builds on the earlier ones. After one has thrown, the others would only time out. */
async function step(claim: string, run: (t: Test) => Promise<void>): Promise<void> {
  await t.test(`upgrade: ${claim}`, async (t) => {
    if (hasThrown) throw new Error('an earlier step has not finished');
    hasThrown = true;
    await run(t);
    hasThrown = false;
  });
}

await step('the last release deploys from every kind of source', async (t) => {
  const image = await buildImageArchive([busyboxImage(IMAGE, await readBusybox())]);
  await atBoth((one) => Promise.all([one.cluster.load(image), one.prepare(ageKey)]));
  await Promise.all([shop.mixed.join(office.mixed), office.mixed.join(shop.mixed)]);
  await putShopFile('old', workload('mover'));
  await shop.put('kustomized', KUSTOMIZATION);
  const archive = await archiveOf({ 'templates/all.yaml': yamlOf(workload('charted')) });
  const spec = { chartContent: archive.toString('base64'), targetNamespace: NAMESPACE };
  await main.apply(yamlOf(helmChart('kube-system/charted', spec)));
  const commit = await repository.commit(await firstCommit(encrypt));
  await shop.follow('local', { url, paths: ['local/app', 'local/chart'] });
  await atBoth((hub) => hub.follow('sites', { url, paths: ['sites'], ...TO_ALL_SITES }));

  await shop.reaches(commit, 'local', 'sites');
  await office.reaches(commit, 'sites');
  for (const name of WORKLOADS) await shop.until(`deployment/${name}`, '{.metadata.name}', name);
  await atBoth((cluster) => cluster.becomesHealthy());
  t.equal(await shop.read('jobs', '{.items[*].status.succeeded}'), '1 1', 'the hooks have run');
  t.equal(await shop.read('deployment/vault', '{..env[0].value}'), PASSWORD);
  t.match(await shop.read('deployment/kustomized', '{..configMapRef.name}'), /^env-\w{10}$/);
});

await step('nothing is restarted, recreated or deployed again', async (t) => {
  const before = await footprints();
  await shop.upgrade();
  await shop.drift(...WORKLOADS);
  await shop.repairs(...WORKLOADS);
  await atBoth((cluster) => cluster.becomesHealthy());
  t.strictSame(await footprints(), before, 'after each source has repaired its workload');

  const commit = await repository.commit({ 'README.md': 'No folder changes.' });
  await shop.reaches(commit, 'local', 'sites');
  await atBoth((cluster) => cluster.becomesHealthy());
  t.strictSame(await footprints(), before, 'after this version has read the folders itself');
});

await step('each hub rolls a commit out to a site of the other release', async (t) => {
  const running = () => atBoth((site) => site.read('pods,jobs', '{.items[*].metadata.uid}'));
  const before = await running();
  const commit = await repository.commit({
    'sites/motd/motd.yaml': yamlOf(configMap('motd', 'mixed')),
  });
  await atBoth((hub) => hub.reaches(commit, 'sites'));
  const texts = await atBoth((site) => site.read('configmap/motd', '{.data.text}'));
  t.strictSame(texts, ['mixed', 'mixed']);
  t.strictSame(await running(), before, 'the other Bundle is left alone');
});

await step('a site of the last release gets Bundles that depend on each other', async (t) => {
  await repository.commit(await dependentFolder(encrypt));
  await shop.follow('newer', { url, paths: ['newer'], ...TO_ALL_SITES });
  await shop.until('bundle/kiosk', '{.status.conditions[*].reason}', /DependencyMissing/);
  const charts = await office.kubectl('get', 'helmcharts', '-A');
  t.notMatch(charts, 'kiosk', 'the selector holds the chart back');

  await shop.reaches(await repository.commit(await baseFolder(encrypt)), 'newer');
  await office.becomesHealthy();
  t.equal(await office.read('deployment/kiosk', '{..env[0].value}'), PASSWORD);
  t.equal(await office.read('secret/base', '{.data.password}'), btoa(PASSWORD));
});

await step('a refused change of a file applies nothing', async (t) => {
  const invalid = configMap('No_Name', '');
  await putShopFile('refused', workload('mover'), configMap('added', 'new'), invalid);
  await shop.until(FILE, '{.status.state} {.status.message}', /^Failed .*No_Name/);
  t.match(await shop.read(FILE, '{.status.claims}'), 'shop/added', 'the definition has the field');
  t.equal(await shop.read('configmap/filed', '{.data.text}'), 'old');
  t.notMatch(await shop.kubectl('get', 'configmaps'), 'added');

  await putShopFile('corrected', workload('mover'));
  await shop.until(FILE, '{.status.state} {.status.claims}', 'Applied ');
  t.equal(await shop.read('configmap/filed', '{.data.text}'), 'corrected');
});

await step('a workload moves from the file to git', async (t) => {
  const mover = async () =>
    (await shop.footprint()).objects.filter((line) => line.includes('/mover'));
  const before = await mover();
  t.equal(before.length, 3, 'a Deployment, a ReplicaSet and a pod');
  await putShopFile('corrected');
  await shop.until(FILE, '{.status.obsolete}', /mover/);
  const commit = await repository.commit({ 'local/app/mover.yaml': yamlOf(workload('mover')) });
  await shop.reaches(commit, 'local');
  await shop.until(FILE, '{.status.state} {.status.obsolete}', 'Applied []');
  await shop.drift('mover');
  await shop.repairs('mover');
  t.strictSame(await mover(), before);
});

await step('the second site takes over the Bundles of the new hub', async (t) => {
  await atBoth((cluster) => cluster.becomesHealthy());
  const before = await office.footprint();
  await office.upgrade();
  await office.drift('till', 'base', 'kiosk');
  await office.repairs('till');
  // The repair of a later change shows that the site has seen the ignored change too.
  await office.kubectl('label', '--overwrite', 'deployment', 'base', 'kiosk', 'app=edited');
  for (const name of ['base', 'kiosk']) {
    await office.until(`deployment/${name}`, '{.metadata.labels.app}', name);
    const limit = await office.read(`deployment/${name}`, '{.spec.revisionHistoryLimit}');
    t.not(Number(limit), HISTORY_LIMIT, `the ignored field of ${name} is not repaired`);
  }
  await atBoth((cluster) => cluster.becomesHealthy());
  t.strictSame(await office.footprint(), before);
});
