/** Certificates from pebble and from the cluster's CA, checked by a TLS client at every node. */

import t from 'tap';
import type { TlsCertificate } from '../../src/features/certificates/kinds/tls-certificate.ts';
import { ASKS, ingress, issuer } from '../features/certificates/cluster/objects.ts';
import { startPebble } from '../support/pebble.ts';
import { ask } from './ingress/clients.ts';
import { applyAll, ingressAddresses } from './ingress/fixture.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const LIFETIME_SECONDS = 90;
const DEADLINE_MS = 180_000;
const LONG = { timeout: 2 * DEADLINE_MS };
const DNS_SERVER = '127.0.0.1:8053';
/** With it the Ingress needs no pods. */
const REDIRECT = { 'nginx.ingress.kubernetes.io/permanent-redirect': 'https://www.site.test/' };

const cluster = await TestCluster.start(t, {
  name: process.env.SKEIN_TEST_LAB ?? 'tls',
  images: false,
});
const { hosts } = cluster;
// All names lead to the first leader, whose proxy has to answer without its Skein process.
const first = await cluster.leader();
const bystander = hosts.find((host) => host !== first) ?? '';
const run = (command: readonly string[]) => cluster.spawnOnHost(bystander, command);
const unused = ['defaultIPv6', 'http01', 'https01', 'tlsalpn01'].map((flag) => `-${flag}=`);
const dns = await run([
  'pebble-challtestsrv',
  ...unused,
  `-dns01=${DNS_SERVER}`,
  '-management=127.0.0.1:8055',
  `-defaultIPv4=${cluster.address(first)}`,
]);
t.teardown(() => dns.kill());
const config = { certificateValidityPeriod: LIFETIME_SECONDS };
const pebble = await startPebble(t, {
  address: cluster.address(bystander),
  dnsServer: DNS_SERVER,
  config,
  run,
});

const why = async (what: string) =>
  (await cluster.tryOnHost(bystander, [SKEIN, 'why', what])).stdout;

/** Waits until every node shows the same trusted certificate, other than `old`, and returns its serial number. */
async function shownByAll(name: string, ca: string, old?: string): Promise<string> {
  const probe = async () => {
    const answers = await Promise.all(
      hosts.map((host) => ask(cluster.address(host), `https://${name}.site.test/`, { ca })),
    );
    const [serial, other] = new Set(answers.map(({ certificate }) => certificate?.serialNumber));
    return other === undefined && serial !== old && serial;
  };
  return await waitFor(`the certificate of ${name}`, probe, DEADLINE_MS).catch(async (error) => {
    t.comment(
      await cluster.kubectl(['get', 'certificateissuers,tlscertificates', '-o', 'yaml']),
      pebble.log(),
    );
    throw error;
  });
}

/** Kills the leader during an order, and starts it again when another has stored the certificate. */
async function killLeaderDuringOrder(): Promise<void> {
  const statusOn = async (host: string) =>
    (await cluster.get<TlsCertificate>('tlscertificate', 'shop', { host })).status ?? {};
  const { certificateDigest } = await waitFor(
    'an order',
    async () => {
      const status = await statusOn(bystander);
      return status.order && status;
    },
    DEADLINE_MS,
  );
  const leader = await cluster.leader();
  await cluster.kill(leader);
  const survivor = hosts.find((host) => host !== leader) ?? '';
  await waitFor(
    'its end',
    async () => {
      const status = await statusOn(survivor);
      if (status.certificateDigest === certificateDigest) throw new Error(JSON.stringify(status));
      return true;
    },
    DEADLINE_MS,
  );
  await cluster.startHost(leader);
  await cluster.settled();
}

await t.test('without an issuer no server is asked, and `skein why` says so', LONG, async (t) => {
  await cluster.kubectl(['create', 'service', 'clusterip', 'web', '--tcp=80']);
  await applyAll(cluster, [ingress('default/shop', ['shop.site.test'], REDIRECT)]);
  await ingressAddresses(cluster, { namespace: 'default', name: 'shop', count: hosts.length });
  await waitFor('the cause', async () =>
    /NoIssuer/.test(await cluster.kubectl(['get', 'tlscertificates'])),
  );
  t.match(await why('ingress/shop'), /CertificateIssuer\s+default\s+does\s+not\s+exist/);
});

await t.test("a certificate is issued and renewed across leaders' deaths", LONG, async (t) => {
  await applyAll(cluster, [issuer({ acme: pebble.acme })]);
  await killLeaderDuringOrder();
  const issued = await shownByAll('shop', pebble.root);
  await killLeaderDuringOrder();
  t.not(await shownByAll('shop', pebble.root, issued), issued);
  t.notMatch(pebble.log(), /INVALID/, 'no validation has failed');
});

await t.test(
  "a Gateway gets one by ACME, and an Ingress one of the cluster's CA",
  LONG,
  async (t) => {
    const tls = { certificateRefs: [{ name: 'gate' }] };
    const listeners = [
      { name: 'http', protocol: 'HTTP', port: 80 },
      { name: 'https', protocol: 'HTTPS', port: 443, hostname: 'gate.site.test', tls },
    ];
    await applyAll(cluster, [
      {
        apiVersion: 'gateway.networking.k8s.io/v1',
        kind: 'Gateway',
        metadata: { name: 'gate', annotations: ASKS },
        spec: { gatewayClassName: 'skein', listeners },
      },
      issuer({ clusterCA: {}, domains: ['site.test'] }, 'site'),
      ingress('default/panel', ['panel.site.test'], {
        ...REDIRECT,
        'skein.io/certificate-issuer': 'site',
      }),
    ]);
    await cluster.kubectl([
      'wait',
      '--for=condition=Healthy',
      '--timeout=55s',
      'certificateissuer/site',
    ]);
    const ca = await cluster.kubectl([
      'get',
      'certificateissuer/site',
      '-o',
      'jsonpath={.status.caCertificate}',
    ]);
    t.ok(await shownByAll('panel', ca));
    t.ok(await shownByAll('gate', pebble.root));
    await waitFor('its verdict', async () => /is served at/.test(await why('ingress/panel')));
  },
);
