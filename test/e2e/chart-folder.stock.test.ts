/** A site without a network gets a chart, its image and its HelmChart as files. */

import { mkdir, rename, symlink, writeFile } from 'node:fs/promises';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import type { HelmChart } from '../../src/features/charts/kinds/helm-chart.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { findCondition } from '../../src/resources/common/conditions.ts';
import { archiveOf, helmChart } from '../features/charts/cluster/objects.ts';
import { stockProgram } from '../support/stock-program.ts';
import { testdir } from '../support/testdir.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const DEPLOYMENT = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop, edition: {{ .Values.edition }}}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - {name: main, image: "shop:{{ .Values.tag }}", command: [sleep, "3600"]}`;
const DEADLINE_MS = 120_000;

const HELM = stockProgram('helm');
const HOME = testdir(t);
await symlink(HELM, `${HOME}/helm`);
process.env['PATH'] = `${HOME}:${process.env['PATH']}`;
const cluster = await TestCluster.start(t, { name: 'chartfolder', images: false });

async function put(folder: string, name: string, content: string | Buffer): Promise<void> {
  for (const host of cluster.hosts) {
    const path = `${cluster.directory(host)}/root/etc/skein/${folder}`;
    await mkdir(path, { recursive: true });
    await writeFile(`${path}/.new`, content);
    await rename(`${path}/.new`, `${path}/${name}`);
  }
}

function putChart(values: object, timeout = '5m'): Promise<void> {
  const chart = 'https://%{KUBERNETES_API}%/static/charts/shop-1.0.0.tgz';
  const spec = { chart, targetNamespace: 'shop', createNamespace: true, timeout, values };
  return put('manifests', 'shop.yaml', JSON.stringify(helmChart('kube-system/shop', spec)));
}

async function kubectl(line: string): Promise<string> {
  return cluster.kubectl(line.split(' '), { host: await cluster.leader() });
}

async function helm(line: string): Promise<unknown> {
  const args = [
    ...line.split(' '),
    '-n',
    'shop',
    '-o',
    'json',
    '--kube-context',
    await cluster.leader(),
  ];
  return JSON.parse(
    await runCommand(HELM, args, { env: { HOME, KUBECONFIG: cluster.kubeconfig } }),
  );
}

function untilSaid(text: string): Promise<boolean> {
  return waitFor(
    text,
    async () => {
      const chart: HelmChart = JSON.parse(await kubectl('get hc shop -n kube-system -o json'));
      if (findCondition(chart, 'Healthy')?.message?.includes(text)) return true;
      throw new Error(JSON.stringify(chart.status));
    },
    DEADLINE_MS,
  );
}

const pods = (edition: string) => kubectl(`get pods -n shop -l edition=${edition} --no-headers`);
const untilReady = (edition: string) =>
  waitFor(
    `a ready pod of ${edition}`,
    async () => (await pods(edition)).includes('1/1'),
    DEADLINE_MS,
  );

t.test(
  'chart folder: install, upgrade, rollback by a new leader, uninstall',
  { timeout: 0 },
  async (t) => {
    await put(
      'images',
      'shop.tar',
      await buildImageArchive([busyboxImage('shop:1', await readBusybox())]),
    );
    await put('charts', 'shop-1.0.0.tgz', await archiveOf({ 'templates/shop.yaml': DEPLOYMENT }));
    await putChart({ edition: 'first', tag: 1 });
    await untilSaid('revision 1 of the release shop/shop is deployed');
    await untilReady('first');
    t.match(await helm('list'), [{ name: 'shop', chart: 'shop-1.0.0', status: 'deployed' }]);

    await putChart({ edition: 'second', tag: 1 });
    await untilSaid('revision 2 of the release shop/shop is deployed');
    t.match(await pods('second'), '1/1', 'an upgrade is healthy once its pod is ready');
    t.comment(await kubectl('get hc -A'));

    await putChart({ edition: 'broken', tag: 'absent' }, '20s');
    await waitFor('the pod of the broken upgrade', async () => (await pods('broken')) !== '');
    const leader = await cluster.leader();
    await cluster.kill(leader);
    await untilSaid('rolled back to revision 2');
    await untilReady('second');
    t.same(await helm('get values shop'), { edition: 'second', tag: 1 });
    t.match(JSON.stringify(await helm('history shop')), 'Interrupted');
    const why = await cluster.tryOnHost(await cluster.leader(), [
      SKEIN,
      'why',
      'helmchart/shop',
      '-n',
      'kube-system',
    ]);
    t.match(why.stdout, /spec\.timeout/);
    t.comment(why.stdout);

    await cluster.startHost(leader);
    const before = await helm('history shop');
    await putChart({ edition: 'second', tag: 1 });
    await untilSaid('is deployed');
    t.same(await helm('history shop'), before, 'the old file makes no revision');

    await put('manifests', 'shop.yaml', '# nothing');
    const message = () => kubectl('get manifest shop.yaml -o jsonpath={.status.message}');
    await waitFor('the hold', async () => (await message()).startsWith('RemovalHeld'));
    await kubectl((await message()).split(': kubectl ')[1] ?? '');
    await waitFor(
      'the HelmChart to go',
      async () => (await kubectl('get hc -A -o name')) === '',
      DEADLINE_MS,
    );
    t.same([await helm('list'), await kubectl('get deployments -n shop -o name')], [[], '']);
  },
);
