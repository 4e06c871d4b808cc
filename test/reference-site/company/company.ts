/**
 * A company's network around the reference site, set up as docs/operate/company-network.md says.
 * The site reaches only the proxy and the company's DNS server. Its hub, its witness and the
 * servers of `internet.ts` are outside.
 */

import { appendFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Test } from 'tap';
import { stringify } from 'yaml';
import { attachmentOf } from '../../../src/lab/nat-plan.ts';
import { applyRules } from '../../../src/lab/network.ts';
import { hostOf, type LabPlan } from '../../../src/lab/plan.ts';
import { onLab } from '../../../src/lab/session.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { findProgram } from '../../../src/lib/linux/find-program.ts';
import { createAuthority, issueForServer, type KeyPair } from '../../../src/lib/x509.ts';
import { Bind } from '../../agents/cluster/external-dns/bind.ts';
import { startSquid } from '../../support/squid.ts';
import { HUB, NODES, REPLICAS, WITNESS } from '../machines.ts';
import type { Site } from '../site.ts';
import { CLIENT_ID, DOMAIN, ISSUER, startInternet } from './internet.ts';

export type Company = Awaited<ReturnType<typeof moveIntoCompany>>;

/** It has to be escaped in a URL. */
export const PROXY_PASSWORD = 'Pr0xy/s3cret@shop';
/** The name in the company's certificate for the API. */
export const API_NAME = 'shop-1.company.test';
/** After this time without traffic the proxy closes a connection. */
export const IDLE_SECONDS = 30;

const PROXY_PORT = 3128;
const MANUAL = new URL('../../../docs/operate/company-network.md', import.meta.url);
const TLS_FILES = {
  'tls-cert-file': '/etc/skein/tls.crt',
  'tls-private-key-file': '/etc/skein/tls.key',
};

/** Restarts the machines of a new site in the company's network. The servers end with `t`. */
export async function moveIntoCompany(t: Test, site: Site, office: { readonly alerts: string }) {
  const { cluster, localAddress } = site;
  const { plan } = await loadLab(cluster.name);
  const dns = new Bind(localAddress);
  t.teardown(() => dns.remove());
  await dns.create([], { inOwnNamespace: false });
  const internet = await startInternet(t, site, office.alerts);
  const ca = await createAuthority({ commonName: 'company-ca' });
  const gateway = plan.subnets[0]?.gateway ?? '';
  const options = {
    host: gateway,
    port: PROXY_PORT,
    password: PROXY_PASSWORD,
    enter: ['nsenter', `--net=/run/netns/${plan.switchNetns}`],
    inspects: { ca, serverCa: internet.authorityPem },
    hosts: Object.fromEntries([
      ...internet.names.map((name) => [name, localAddress]),
      [`hub.${DOMAIN}`, cluster.address(HUB)],
      [`witness.${DOMAIN}`, cluster.address(WITNESS)],
    ]),
    extra: `${await policyOfManual()}read_timeout ${IDLE_SECONDS} seconds\nclient_idle_pconn_timeout ${IDLE_SECONDS} seconds`,
  };
  const earlierLog: string[] = [];
  let squid = await startSquid(options);
  t.teardown(() => squid.stop());

  const machines = [HUB, WITNESS, ...NODES];
  for (const machine of machines.toReversed()) await cluster.stopHost(machine);
  const api = await issueForServer(ca, { commonName: API_NAME, names: [API_NAME] }, {});
  for (const node of NODES) await configureNode(site, node, { proxy: squid.url, ca, api });
  // The other nodes' runtimes know of no proxy, so that both setups are tried.
  await giveDockerProxy(site, REPLICAS[0], squid.url);
  await configureOutside(site, internet);
  await applyRules(plan.switchNetns, firewallOf(plan, localAddress));
  // A restart of the whole machine also makes the runtime read its settings and the trust store.
  for (const node of NODES) await cluster.kill(node, true);
  const witnessFlags = Object.entries({ 'https-port': 443, ...TLS_FILES });
  await cluster.startHost(
    WITNESS,
    witnessFlags.map(([flag, value]) => `--${flag}=${value}`),
  );
  for (const node of [HUB, ...NODES]) await cluster.startHost(node);
  const { peer = '' } = (await cluster.witnessStatus()) ?? {};
  await site.skein(await cluster.leader(), 'witness', 'add', `witness.${DOMAIN}:443`, peer);

  return {
    internet,
    authorityPem: ca.certificatePem,
    proxyName: `${gateway}:${PROXY_PORT}`,
    accessLog: () => [...earlierLog, ...squid.accessLog()],
    async killProxy() {
      earlierLog.push(...squid.accessLog());
      await squid.stop();
    },
    async startProxy() {
      squid = await startSquid(options);
    },
    values: { alerts: `https://alerts.${DOMAIN}/`, backups: internet.backups },
    hubAddress: `hub.${DOMAIN}:443`,
  };
}

/** The rules for Squid that the manual gives to the proxy's administrator. */
async function policyOfManual(): Promise<string> {
  const [, rules] = /^```squid\n(.*?)^```$/ms.exec(await readFile(MANUAL, 'utf8')) ?? [];
  if (rules === undefined) throw new Error(`${MANUAL} has no rules for Squid`);
  return rules.replaceAll('example.com', DOMAIN);
}

async function configureNode(
  site: Site,
  node: string,
  company: { proxy: string; ca: KeyPair; api: KeyPair },
) {
  const { proxy, ca, api } = company;
  const root = `${site.cluster.directory(node)}/root`;
  const isReplica = REPLICAS.some((replica) => replica === node);
  const logins = {
    'oidc-issuer-url': ISSUER,
    'oidc-client-id': CLIENT_ID,
    'oidc-username-claim': 'email',
  };
  const proxies = { 'http-proxy': proxy, 'https-proxy': proxy };
  await appendFile(`${root}/etc/ssl/certs/ca-certificates.crt`, `\n${ca.certificatePem}\n`);
  await writeFiles(root, {
    '/etc/skein/config.yaml': stringify({
      ...proxies,
      ...(isReplica && { ...logins, ...TLS_FILES }),
    }),
    ...(isReplica && filesOf(api)),
  });
}

/** Docker 20 takes its proxy only from its environment, which a drop-in sets under systemd. */
async function giveDockerProxy({ cluster, directory }: Site, node: string, proxy: string) {
  const real = findProgram({ program: 'dockerd', package: 'docker.io' });
  const dockerd = `${directory}/dockerd`;
  await writeFile(
    dockerd,
    `#!/bin/sh\nHTTP_PROXY='${proxy}' HTTPS_PROXY='${proxy}' exec ${real} "$@"\n`,
    {
      mode: 0o700,
    },
  );
  await onLab(cluster.name, (lab) => lab.save({ dockerds: { [node]: dockerd } }));
}

/** Both listen on port 443. The hub's Docker can push to the registry. */
async function configureOutside(
  { cluster, localAddress }: Site,
  internet: { certificate: KeyPair; authorityPem: string },
) {
  const tls = filesOf(internet.certificate);
  await writeFiles(`${cluster.directory(WITNESS)}/root`, tls);
  await cluster.onHost(WITNESS, ['sysctl', 'net.ipv4.ip_unprivileged_port_start=443']);
  const root = `${cluster.directory(HUB)}/root`;
  await appendFile(`${root}/etc/hosts`, `${localAddress} registry.${DOMAIN}\n`);
  await writeFiles(root, {
    ...tls,
    '/etc/skein/config.yaml': stringify({ 'fleet-port': 443, ...TLS_FILES }),
    [`/etc/docker/certs.d/registry.${DOMAIN}/ca.crt`]: internet.authorityPem,
  });
}

const filesOf = ({ certificatePem, keyPem }: KeyPair) => ({
  [TLS_FILES['tls-cert-file']]: certificatePem,
  [TLS_FILES['tls-private-key-file']]: keyPem,
});

async function writeFiles(root: string, files: Readonly<Record<string, string>>): Promise<void> {
  for (const [path, text] of Object.entries(files)) {
    await mkdir(dirname(root + path), { recursive: true });
    await writeFile(root + path, text, { mode: 0o600 });
  }
}

/**
 * Drops all that passes between the site and the outside, in both directions. This machine plays
 * the customers, the administrator and the DNS server too, so it may connect to the site.
 */
function firewallOf(plan: LabPlan, localAddress: string): string {
  const ports = (hosts: readonly string[]) =>
    `{ ${hosts.map((host) => `"${attachmentOf(hostOf(plan, host)).port}"`).join(', ')} }`;
  const [inside, outside] = [ports(NODES), ports([HUB, WITNESS])];
  const opening = 'tcp flags & (syn | ack) == syn';
  return `table bridge company {
  chain forward {
    type filter hook forward priority 0;
    iifname ${inside} oifname ${outside} drop
    iifname ${outside} oifname ${inside} drop
    iifname ${inside} ip daddr ${localAddress} tcp dport != 53 ${opening} drop
  }
  chain input {
    type filter hook input priority 0;
    iifname ${inside} tcp dport != ${PROXY_PORT} drop
  }
}
`;
}
