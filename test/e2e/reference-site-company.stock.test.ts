/** The reference site in a company's network, whose only way out is a Squid that inspects TLS. */

import { appendFile, glob, readFile, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { stringify } from 'yaml';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { KEY_SECRET } from '../agents/cluster/external-dns/objects.ts';
import { backUp, rehearseRestore } from '../reference-site/backups.ts';
import {
  API_NAME,
  type Company,
  IDLE_SECONDS,
  moveIntoCompany,
  PROXY_PASSWORD,
} from '../reference-site/company/company.ts';
import { DOMAIN } from '../reference-site/company/internet.ts';
import { HUB, NODES, REPLICAS, SITE_NAME, WITNESS } from '../reference-site/machines.ts';
import type { Scene } from '../reference-site/scene.ts';
import type { Site } from '../reference-site/site.ts';
import { testAtSite } from '../reference-site/test-scene.ts';
import { waitFor } from './support/cluster.ts';

const IMAGE = `registry.${DOMAIN}/shop/labels:1`;
/** In the zone of the company's DNS server. */
const PUBLIC_HOST = 'shop.example.test';
const PATIENCE_MS = 180_000;

let company: Company;
/** All that `skein` has printed about the site, for the search for the password. */
const printed: string[] = [];

await testAtSite(
  t,
  'e2e-company',
  {
    'nothing outside is in reach but through the proxy, with its password': isConfined,
    'each node pulls an image, whether or not its runtime knows of the proxy': pullsImage,
    'it follows git': followsGit,
    "a user logs in, and sees the company's certificate": logsIn,
    'it backs up, and restores': backsUp,
    'it gets a certificate by DNS-01': getsCertificate,
    'an alert reaches the office': alerts,
    '`skein doctor` reaches every server, and names a runtime without the proxy': doctorTries,
    'it keeps its hub and its witness although the proxy closes idle connections': keepsLinks,
    'without the proxy the shop sells, and the proxy is named once': losesProxy,
    'all recovers when the proxy returns': recovers,
    "the proxy's password is in no log, status or support bundle": hidesPassword,
  },
  { move: async (site, office) => (company = await moveIntoCompany(t, site, office)) },
);

/** Squid logs what is inside a tunnel only if it has decrypted it. */
function expectProxied(t: Test, method: string, server: string, path: string): Promise<unknown> {
  const line = new RegExp(`^20\\d ${method} https://${server}.${DOMAIN}${path}\\S* shop$`);
  return t.resolves(
    waitFor(`Squid to log ${line}`, async () => company.accessLog().some((one) => line.test(one))),
  );
}

async function isConfined(t: Test, { site }: Scene): Promise<void> {
  const { cluster, localAddress } = site;
  const curl = async (node: string, ...args: string[]) => {
    const flags = ['-sko/dev/null', '--connect-timeout', '2', '-w%{http_connect} %{exitcode}'];
    return (await cluster.tryOnHost(node, ['curl', ...flags, ...args])).stdout;
  };
  const login = `https://login.${DOMAIN}`;
  const outside = [localAddress, cluster.address(HUB), cluster.address(WITNESS)];
  for (const node of NODES) {
    const direct = await Promise.all(outside.map((address) => curl(node, `https://${address}`)));
    t.strictSame(direct, ['000 28', '000 28', '000 28'], `${node}: packets are dropped`);
    t.equal(await curl(node, login), '000 6', `${node}: no name resolves`);
  }
  const proxy = ['--proxy', company.proxyName];
  const known = [...proxy, '--proxy-user', `shop:${PROXY_PASSWORD}`];
  t.notMatch(await curl(REPLICAS[0], ...proxy, login), /^\d+ 0$/, 'no password');
  t.equal(await curl(REPLICAS[0], ...known, login), '200 0');
  await curl(REPLICAS[0], ...known, `${login}:8443`);
  t.match(company.accessLog().join('\n'), /^403 .*:8443/m, 'only port 443');
}

async function outboundOfDoctor(site: Site, node: string): Promise<string> {
  const { stdout } = await site.trySkein(node, 'doctor');
  printed.push(stdout);
  return stdout.match(/^outbound .*/gm)?.join('\n') ?? '';
}

async function doctorTries(t: Test, { site }: Scene): Promise<void> {
  const findings = await outboundOfDoctor(site, REPLICAS[0]);
  for (const server of ['login', 'git', 's3', 'acme', 'hub', 'witness'])
    t.match(findings, new RegExp(`ok .*${server}.${DOMAIN}.* through the proxy`), server);
  t.notMatch(findings, /^outbound +(warning|error)/m);
  t.match(await outboundOfDoctor(site, REPLICAS[1]), /containerd/);
}

/** Runs the image on a node, and returns what it prints. */
async function runImage(site: Site, node: string): Promise<string> {
  const overrides = `--overrides=${JSON.stringify({ spec: { nodeName: node } })}`;
  const flags = [`--image=${IMAGE}`, '--image-pull-policy=Always', '--restart=Never', overrides];
  await site.kubectl('run', 'labels', ...flags);
  await site.kubectl(
    'wait',
    '--for=jsonpath={.status.phase}=Succeeded',
    'pod/labels',
    '--timeout=3m',
  );
  const log = await site.kubectl('logs', 'labels');
  await site.kubectl('delete', 'pod/labels');
  return log;
}

async function pullsImage(t: Test, { site }: Scene): Promise<void> {
  const image = busyboxImage(IMAGE, await readBusybox(), { script: '#!/bin/sh\necho pulled\n' });
  await writeFile(`${site.directory}/labels.tar`, await buildImageArchive([image]));
  const push = `docker load -i ${site.directory}/labels.tar && docker push ${IMAGE} && docker rmi ${IMAGE}`;
  await site.cluster.onHost(HUB, ['sh', '-c', push]);
  for (const node of NODES) {
    const before = company.accessLog().length;
    t.equal(await runImage(site, node), 'pulled\n', node);
    t.match(company.accessLog().slice(before).join('\n'), /^200 \w+ \S+labels.manifests/m);
  }
  await expectProxied(t, 'GET', 'registry', '/v2/shop/labels/blobs/');
}

function commitPrice(price: string): Promise<string> {
  const prices = {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'prices' },
    data: { price },
  };
  return company.internet.repository.commit({ 'prices.yaml': stringify(prices) });
}

function expectPrice(t: Test, site: Site, price: string): Promise<unknown> {
  const read = () => site.kubectl('get', 'configmap/prices', '-o=jsonpath={.data.price}');
  return t.resolves(
    waitFor(`the price ${price}`, async () => (await read()) === price, PATIENCE_MS),
  );
}

async function followsGit(t: Test, { site }: Scene): Promise<void> {
  await commitPrice('1');
  await site.kubectl(
    'create',
    'rolebinding',
    'git',
    '--clusterrole=admin',
    '--serviceaccount=default:default',
  );
  const spec = { url: `https://git.${DOMAIN}/shop`, interval: '5s', serviceAccountName: 'default' };
  await site.apply({
    apiVersion: 'skein.io/v1',
    kind: 'GitRepository',
    metadata: { name: 'prices' },
    spec,
  });
  await expectPrice(t, site, '1');
  await commitPrice('2');
  await expectPrice(t, site, '2');
  await expectProxied(t, 'POST', 'git', '/shop/git-upload-pack');
}

/** As a user who trusts only the company's CA. */
async function expectLogins(t: Test, site: Site): Promise<void> {
  const ca = `${site.directory}/company-ca.crt`;
  await writeFile(ca, company.authorityPem);
  const token = await company.internet.idToken('ann@company.test');
  for (const node of NODES) {
    const server = [
      `--server=https://${site.cluster.address(node)}:6443`,
      `--tls-server-name=${API_NAME}`,
    ];
    const access = ['--kubeconfig=/dev/null', `--certificate-authority=${ca}`, `--token=${token}`];
    const answer = await runCommand('kubectl', [
      ...server,
      ...access,
      `--cache-dir=${site.directory}/cache`,
      'auth',
      'whoami',
    ]);
    t.match(answer, /^Username +ann@company.test$/m, node);
  }
}

async function logsIn(t: Test, { site }: Scene): Promise<void> {
  await expectLogins(t, site);
  await expectProxied(t, 'GET', 'login', '/keys');
  const [first, second] = REPLICAS;
  for (const replica of REPLICAS) {
    const hosts = `${site.cluster.directory(replica)}/root/etc/hosts`;
    await appendFile(hosts, `${site.cluster.address(first)} ${API_NAME}\n`);
  }
  t.match(await site.skein(first, 'ui', '--no-open'), `https://${API_NAME}:6443/ui/#code=`);
  t.match(await site.skein(second, 'ui', '--no-open'), site.cluster.address(second));
  const file = `${site.directory}/named.kubeconfig`;
  await writeFile(file, await site.skein(first, 'kubeconfig', `--server=https://${API_NAME}:6443`));
  t.match(
    await site.cluster.onHost(first, ['kubectl', `--kubeconfig=${file}`, 'get', 'ns']),
    'shop',
  );
}

async function backsUp(t: Test, scene: Scene): Promise<void> {
  await rehearseRestore(scene, await backUp(scene));
  await expectProxied(t, 'PUT', 's3', '/backups/site/snapshots/');
}

/** The ACME server cannot connect to the site, so HTTP-01 would fail. */
async function getsCertificate(t: Test, { site }: Scene): Promise<void> {
  const keys = {
    server: site.localAddress,
    zones: 'example.test',
    'tsig-key-name': 'skein',
    'tsig-secret': KEY_SECRET,
  };
  await site.apply({
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'dns', namespace: 'kube-system' },
    stringData: keys,
  });
  const acme = {
    server: `https://acme.${DOMAIN}/dir`,
    dns01: { secretName: 'dns', propagationSeconds: 0 },
  };
  await site.apply({
    apiVersion: 'skein.io/v1',
    kind: 'CertificateIssuer',
    metadata: { name: 'public' },
    spec: { acme },
  });
  const ingress = [
    `--rule=${PUBLIC_HOST}/*=web:8080,tls=public-tls`,
    '--annotation=skein.io/certificate-issuer=public',
  ];
  await site.kubectl('-n', 'shop', 'create', 'ingress', 'public', ...ingress);
  await writeFile(`${site.directory}/acme.crt`, company.internet.acmeRoot);
  const target = ['--resolve', `${PUBLIC_HOST}:443:${site.shopAddress}`, `https://${PUBLIC_HOST}/`];
  const curl = () =>
    runCommand('curl', ['-qfsS', '--cacert', `${site.directory}/acme.crt`, ...target]);
  t.equal(await waitFor('a trusted certificate', curl, PATIENCE_MS), 'The shop is open.\n');
  await expectProxied(t, 'POST', 'acme', '/finalize-order/');
}

async function alerts(t: Test, { site, terminal, observer }: Scene): Promise<void> {
  await site.kubectl(
    'create',
    'deployment',
    'broken',
    `--image=${IMAGE}`,
    '--',
    'sh',
    '-c',
    'exit 1',
  );
  const isAlerted = async () => (await terminal.alerts()).some((one) => one.includes('broken'));
  await waitFor('the alert', isAlerted, PATIENCE_MS);
  await expectProxied(t, 'POST', 'alerts', '/');
  await site.kubectl('delete', 'deployment/broken');
  await observer.silent();
}

/** Squid logs a WebSocket when it ends, so a link that was closed for idleness would show. */
async function keepsLinks(t: Test, { site, shop }: Scene): Promise<void> {
  const links = () => company.accessLog().filter((line) => /\/\/(hub|witness)\./.test(line));
  const [before, untilMs] = [links(), performance.now() + 2 * IDLE_SECONDS * 1000];
  await waitFor('a quiet time', async () => performance.now() > untilMs, PATIENCE_MS);
  t.strictSame(links(), before);
  await site.skein(HUB, ...site.rollOutArguments('--set', 'greeting=Hello', '--wait'));
  t.equal(await shop.greeting(), `Hello to ${SITE_NAME}`);
  // Without one replica, only the witness' vote makes a quorum.
  await site.cluster.stopHost(REPLICAS[1]);
  await t.resolves(
    waitFor('a write', () => site.kubectl('label', '--overwrite', 'ns/shop', 'quorum=witness')),
  );
  await site.mend();
  await site.healthy();
}

async function losesProxy(t: Test, { site, observer, terminal }: Scene): Promise<void> {
  await observer.silent();
  await company.killProxy();
  await commitPrice('3');
  const sinceMs = performance.now();
  for (const node of NODES)
    t.equal(await runImage(site, node), 'pulled\n', `a pod starts on ${node}`);
  const namesOnlyProxy = async () => {
    const views = await terminal.views();
    printed.push(JSON.stringify(views));
    const words = [company.proxyName, 'GitRepository', 'AlertReceiver', 'witness'];
    for (const { problems } of views) {
      if (problems.length === 1 && words.every((word) => problems[0]?.cause.includes(word)))
        continue;
      throw new Error(problems.map(({ cause }) => cause).join('\n'));
    }
    return views.length === REPLICAS.length;
  };
  await t.resolves(waitFor('`skein why` to name only the proxy', namesOnlyProxy, PATIENCE_MS));
  // A site is meant to work without its hub, so the lost link is not listed as a problem.
  const ofHub = async () => (await site.trySkein(REPLICAS[0], 'why', 'hub/hub')).stdout;
  await waitFor('the hub to be missed', async () => (await ofHub()).includes(company.proxyName));
  await expectLogins(t, site);
  for (const node of NODES)
    t.match(await outboundOfDoctor(site, node), `the proxy ${company.proxyName} cannot be reached`);
  await observer.answers();
  t.equal(observer.outageSince(sinceMs, []), 0, 'no order has failed');
  printed.push(
    await site.kubectl('get', 'gitrepositories,alertreceivers,hubs,nodes,events', '-A', '-o=yaml'),
  );
}

async function recovers(t: Test, scene: Scene): Promise<void> {
  const { site, observer, shop } = scene;
  await company.startProxy();
  await expectPrice(t, site, '3');
  await site.healthy();
  await site.skein(HUB, ...site.rollOutArguments('--set', 'greeting=Back', '--wait'));
  t.equal(await shop.greeting(), `Back to ${SITE_NAME}`);
  await backUp(scene);
  await observer.silent();
  await observer.kept();
  const outside = /\.outside\.test|skein-probe\.invalid/;
  const misled = company.accessLog().filter((line) => !outside.test(line));
  t.strictSame(misled, [], 'nothing for nodes, pods or Services goes to the proxy');
}

async function hidesPassword(t: Test, { site }: Scene): Promise<void> {
  const bundle = `${site.directory}/support.tar.gz`;
  await site.skein(REPLICAS[0], 'support-bundle', '--file', bundle);
  await runCommand('tar', ['-xzf', bundle, '-C', site.directory]);
  const texts = new Map(printed.map((text, at) => [`output ${at}`, text]));
  for (const node of NODES)
    texts.set(`status on ${node}`, await site.skein(node, 'status', '-o', 'json'));
  for await (const file of glob(['*/skein.log', 'support/**/*.*'], { cwd: site.directory }))
    texts.set(file, await readFile(`${site.directory}/${file}`, 'utf8'));
  const having = (word: string) =>
    [...texts].filter(([, text]) => text.includes(word)).map(([name]) => name);
  t.match(having(company.proxyName).join(), /support\//, 'the bundle tells of the proxy');
  const basic = Buffer.from(`shop:${PROXY_PASSWORD}`).toString('base64');
  t.strictSame(['s3cret', basic].flatMap(having), []);
}
