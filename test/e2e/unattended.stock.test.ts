/** docs/start/unattended.md on hosts with systemd, with the commands and manifests read from the page. */

import { copyFile, cp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { POWER_SWITCH } from '../../src/faults/whole-machine.ts';
import { THIS_MACHINE } from '../../src/features/maintenance/node/upgrades/machine.ts';
import {
  parsePrivateKey,
  signPackage,
} from '../../src/features/maintenance/packages/package-signature.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { loadLab } from '../../src/lab/state.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { findProgram } from '../../src/lib/linux/find-program.ts';
import { archiveOf } from '../features/charts/cluster/objects.ts';
import { AlertHook } from '../support/alert-hook.ts';
import { scratch } from '../support/data-dir.ts';
import { s3Repository } from '../support/repositories.ts';
import { stockProgram } from '../support/stock-program.ts';
import { waitFor } from './support/cluster.ts';
import { DebianHost } from './support/debian-hosts.ts';
import { PageCommands } from './support/page-commands.ts';
import { NODE_FLAGS, SignedPackages } from './support/signed-packages.ts';
import { statusOf } from './support/upgraded-cluster.ts';

const LAB = 't-unattended';
const PAGE = 'start/unattended.md';
const DEADLINE_MS = 240_000;
const BUILD_MS_MAX = 600_000;
const NEXT_VERSION = '9.0.0';
const SITE_FILE = '/etc/skein/manifests/site.yaml';
const ORDERS = '42 orders';
const TEMPLATE = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: shop}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: v1
kind: Service
metadata: {name: shop}
spec: {selector: {app: shop}, ports: [{port: 80}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: shop}
spec:
  selector: {matchLabels: {app: shop}}
  template:
    metadata: {labels: {app: shop, version: "{{ .Chart.Version }}"}}
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{name: data, persistentVolumeClaim: {claimName: shop}}]
      containers:
        - name: main
          image: shop:1
          command: [httpd, -f, -h, /data]
          volumeMounts: [{name: data, mountPath: /data}]`;

t.setTimeout(0);
const hosts = await DebianHost.start(t, LAB, ['bookworm', 'bookworm']);
const [first, spare] = hosts as [DebianHost, DebianHost];
const office = (await loadLab(LAB)).plan.subnets[0]?.uplinkAddress;
if (office === undefined) throw new Error('the lab has no subnet');
const repository = await s3Repository(t, office);
const hook = await AlertHook.start(t, { host: office });
const desk = await scratch(t);
const values = {
  checkout: join(import.meta.dirname, '../..'),
  architecture: THIS_MACHINE.architecture,
  helm: stockProgram('helm'),
  kubectl: stockProgram('kubectl'),
  key: repository.credentials['AWS_ACCESS_KEY_ID'] ?? '',
  secret: repository.credentials['AWS_SECRET_ACCESS_KEY'] ?? '',
  repository: repository.url,
  webhook: hook.url,
  address: '$address',
  package: '/srv/next.deb',
};

const [commands, manifests] = [new PageCommands(PAGE), new PageCommands(PAGE, 'yaml')];
const next = () => commands.next(values).join('\n').replace('--service', NODE_FLAGS);
const page = {
  prepareSystem: next(),
  build: next(),
  fillStick: next(),
  site: manifests.next(values).join('\n'),
  install: next(),
  start: next(),
  check: next(),
  backUp: next(),
  ask: next(),
  upgrade: next(),
  restore: next(),
};
/** The machine that runs the site. */
let site = first;

const atSite = (script: string) => site.run(`cd; PATH=/usr/local/bin:$PATH\n${script}`);
/** The desk borrows the network and the Docker of the spare machine. */
const atDesk = (script: string) =>
  spare.runClient(`cd ${desk}; PATH=${dirname(values.helm)}:$PATH; address=${site.plan.address}
    export DOCKER_HOST=unix://${spare.root}/srv/docker.sock\n${script}`);
const answer = () => waitFor('an answer over HTTPS', () => atDesk(page.ask));
const untilWell = () => waitFor('the checks to pass', () => atSite(page.check), DEADLINE_MS);

async function prepareSystem(host: DebianHost): Promise<void> {
  await host.runClient('ip route delete default');
  // The host's apt has only the package's dependencies.
  const restic = findProgram({ program: 'restic', package: 'restic' });
  await copyFile(restic, `${host.root}/usr/bin/restic`);
  await host.run(page.prepareSystem.replace('ca-certificates restic', ''));
  // The switch of a lab host, which nothing reads here. Without one the policy says CannotReboot.
  await host.run(`mkfifo ${POWER_SWITCH}`);
}

async function installFromStick(): Promise<void> {
  await cp(`${desk}/stick`, `${site.root}/media/stick`, { recursive: true });
  await atSite(`${page.install}\nrm -r /media/stick`);
}

t.afterEach(async (test) => {
  if (test.passing()) return;
  const report = 'skein why; skein manifests; journalctl -n 80 -u skein -u skein-upgrade-guard';
  t.comment(await atSite(`set +e; ${report}`));
});

await t.test('unattended: the stick is made at a desk', { timeout: 0 }, async (t) => {
  t.strictSame([commands.remaining, manifests.remaining], [[], []], 'no block is left out');
  await spare.run(`cd /etc/systemd/system; mkdir docker.socket.d
    printf '[Socket]\\nListenStream=/srv/docker.sock\\n' > docker.socket.d/desk.conf`);
  const build = ['-ec', `cd ${desk}\n${page.build}`];
  await Promise.all([
    runCommand('bash', build, { env: process.env, deadlineMs: BUILD_MS_MAX }),
    ...hosts.map(prepareSystem),
  ]);
  const image = await buildImageArchive([busyboxImage('shop:1', await readBusybox())]);
  await writeFile(`${desk}/image.tar`, image);
  await writeFile(`${desk}/chart.tgz`, await archiveOf({ 'templates/all.yaml': TEMPLATE }));
  await atDesk(`tar -xf chart.tgz; docker load < image.tar\n${page.fillStick}\ndocker rmi shop:1`);
  await writeFile(`${desk}/stick/manifests/site.yaml`, page.site);
});

await t.test('unattended: the site comes up from the stick', { timeout: 0 }, async (t) => {
  await installFromStick();
  await atSite(page.start);
  await t.resolves(untilWell(), 'the checks pass');
  await atSite(`kubectl exec deployment/shop -- sh -c 'echo -n ${ORDERS} > /data/index.html'`);
  await atSite(page.backUp);
  await copyFile(`${site.root}/root/site-ca.crt`, `${desk}/site-ca.crt`);
  t.equal(await answer(), ORDERS);
  t.match(hook.told('Watchdog', 'shop-7'), 'firing');
});

await t.test('unattended: an upgrade fails no request', { timeout: 0 }, async (t) => {
  await atDesk('mv stick/skein_*.deb first.deb');
  const { path } = await new SignedPackages(`${desk}/first.deb`).variant(NEXT_VERSION);
  await signPackage(path, parsePrivateKey(await readFile(`${desk}/signing.key`, 'utf8')));
  await copyFile(path, `${desk}/stick/skein_${NEXT_VERSION}.deb`);
  await copyFile(path, site.root + values.package);
  const [answers] = await Promise.all([
    atDesk(`until [ -e upgraded ]; do echo "$(${page.ask} -sS 2>&1)"; sleep 0.3; done | sort -u`),
    atSite(page.upgrade).finally(() => writeFile(`${desk}/upgraded`, '')),
  ]);
  t.equal(answers.trim(), ORDERS);
  t.equal((await statusOf(site)).version, NEXT_VERSION);
  await untilWell();
  // The last backup is one from the soak time, and has an object that the stick lacks.
  await atSite(
    `(echo; echo ---; kubectl create configmap later --dry-run=client -o yaml) >> ${SITE_FILE}`,
  );
  await waitFor('the added object', () => atSite('kubectl get configmap later'));
  await atSite(page.backUp);
});

await t.test('unattended: another machine replaces a lost one', { timeout: 0 }, async (t) => {
  await first.cutPower();
  site = spare;
  await installFromStick();
  const heartbeats = hook.about('Watchdog').length;
  await cp(`${desk}/offsite`, `${site.root}/root/offsite`, { recursive: true });
  await atSite(page.restore);
  await t.resolves(untilWell(), 'the checks pass');
  t.equal(await answer(), ORDERS, 'the data and the CA are the old ones');
  t.equal(JSON.parse(await atSite('helm history shop -o json')).length, 1, 'helm has not run');
  t.equal(await atSite('kubectl get backupschedule nightly -o jsonpath={.spec.suspend}'), 'false');
  await atSite(page.backUp);
  t.match(await atSite('kubectl get configmaps'), 'later', 'the older file has pruned nothing');
  await waitFor('a heartbeat', async () => hook.about('Watchdog').length > heartbeats);
  t.strictSame(hook.about(), hook.about('Watchdog'), 'there was no false alarm');
});

await t.test('unattended: a new chart keeps the restored volume', { timeout: 0 }, async (t) => {
  await atDesk(`helm package shop --version 1.1.0 --destination ${site.root}/etc/skein/charts`);
  await atSite(`sed -i s/shop-1.0.0/shop-1.1.0/ ${SITE_FILE}`);
  const versions = () => atSite('kubectl get pods -o jsonpath={..labels.version}');
  await waitFor('the new pod alone', async () => (await versions()) === '1.1.0', DEADLINE_MS);
  await untilWell();
  t.equal(await answer(), ORDERS);
});
