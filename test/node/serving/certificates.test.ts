import { X509Certificate } from 'node:crypto';
import t from 'tap';
import { parse } from 'yaml';
import { createAuthority } from '../../../src/api/auth/pki.ts';
import type { ClusterFile } from '../../../src/data-directory/data-dir.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import {
  CHECK_MS,
  RENEW_AFTER_MS,
  startRenewal,
} from '../../../src/node/serving/certificate-renewal.ts';
import { adminKubeconfig, servingCertificate } from '../../../src/node/serving/certificates.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

async function clusterFile(): Promise<ClusterFile> {
  const { certificatePem, keyPem } = await createAuthority();
  return {
    clusterId: 'c',
    clusterCidr: '10.244.0.0/16',
    serviceCidr: '10.96.0.0/16',
    caCertificatePem: certificatePem,
    caKeyPem: keyPem,
    tokenKeyPem: 'unused',
    node: 'node1',
    peer: 'p1',
    members: [],
    founder: true,
    settled: true,
  };
}

t.test('certificates: the first address of each Service range is named', async (t) => {
  const cluster = { ...(await clusterFile()), serviceCidr: '172.20.128.0/20,fd00:96::/112' };
  const certificate = new X509Certificate(
    (await servingCertificate(cluster, ['fd77::b'])).certificatePem,
  );
  for (const ip of ['172.20.128.1', 'fd00:96::1', 'fd77::b']) t.equal(certificate.checkIP(ip), ip);
});

t.test('certificates: the serving certificate contains every name of the API', async (t) => {
  const cluster = await clusterFile();
  const { certificatePem } = await servingCertificate(cluster, ['10.0.0.1']);
  const certificate = new X509Certificate(certificatePem);
  for (const ip of ['10.0.0.1', '10.96.0.1', '127.0.0.1']) t.ok(certificate.checkIP(ip), ip);
  for (const name of ['node1', 'localhost', 'kubernetes.default.svc']) {
    t.ok(certificate.checkHost(name), name);
  }
  t.notOk(certificate.checkIP('10.0.0.2'));
  t.ok(certificate.verify(new X509Certificate(cluster.caCertificatePem).publicKey));
});

t.test(
  'certificates: the kubeconfig has a new administrator’s certificate each time',
  async (t) => {
    const cluster = await clusterFile();
    const config = parse(await adminKubeconfig(cluster, 'https://10.0.0.1:6443'));
    t.equal(config.clusters[0].cluster.server, 'https://10.0.0.1:6443');
    const decode = (text: string) => Buffer.from(text, 'base64').toString('utf8');
    t.equal(
      decode(config.clusters[0].cluster['certificate-authority-data']).trim(),
      cluster.caCertificatePem.trim(),
    );
    const client = new X509Certificate(decode(config.users[0].user['client-certificate-data']));
    t.match(client.subject, /O=system:masters/);
    t.match(client.subject, /CN=skein-admin/);
    t.ok(client.verify(new X509Certificate(cluster.caCertificatePem).publicKey));
    const again = parse(await adminKubeconfig(cluster, 'https://10.0.0.1:6443'));
    t.not(again.users[0].user['client-key-data'], config.users[0].user['client-key-data']);
  },
);

t.test(
  'certificates: they are renewed once their time has come, and again if it fails',
  async (t) => {
    const clock = new VirtualClock();
    let failures = 2;
    let renewed = 0;
    const stop = startRenewal({
      clock,
      log: silentLogger,
      renew: async () => {
        if (failures-- > 0) throw new Error('disk full');
        renewed++;
      },
    });
    const pass = async (ms: number) => {
      for (let left = ms; left > 0; left -= CHECK_MS) {
        clock.advance(Math.min(left, CHECK_MS));
        // The next check is scheduled when the renewal has ended.
        await new Promise((resolve) => setImmediate(resolve));
      }
    };
    await pass(RENEW_AFTER_MS - CHECK_MS);
    t.equal(failures, 2, 'not before');
    await pass(CHECK_MS);
    t.equal(failures, 1, 'tried');
    await pass(2 * CHECK_MS);
    t.equal(renewed, 1);
    await pass(RENEW_AFTER_MS - CHECK_MS);
    t.equal(renewed, 1);
    await pass(CHECK_MS);
    t.equal(renewed, 2);
    stop();
    await pass(2 * RENEW_AFTER_MS);
    t.equal(renewed, 2, 'not after the end');
  },
);

t.test('certificates: they are renewed within a minute after the clock was set back', async (t) => {
  const clock = new VirtualClock();
  let renewed = 0;
  t.teardown(startRenewal({ clock, log: silentLogger, renew: async () => void renewed++ }));
  const rightMs = clock.nowMs() - 7 * 86_400_000;
  clock.nowMs = () => rightMs;
  clock.advance(60_000);
  t.equal(renewed, 1);
});

t.test('certificates: those of a wrong clock are valid by the right one', async (t) => {
  const cluster = await clusterFile();
  const right = new Date('2027-06-01');
  for (const shown of ['1970-01-01', '2023-06-01', '2099-01-01']) {
    const clock = new VirtualClock(Date.parse(shown));
    const { users } = parse(await adminKubeconfig(cluster, 'https://a', { clock }));
    const admin = Buffer.from(users[0].user['client-certificate-data'], 'base64');
    for (const pem of [admin, (await servingCertificate(cluster, [], clock)).certificatePem]) {
      const { validFromDate, validToDate } = new X509Certificate(pem);
      t.ok(validFromDate < right && right < validToDate, shown);
    }
  }
  const clock = new VirtualClock(right.getTime());
  const { certificatePem } = await servingCertificate(cluster, [], clock);
  t.equal(new X509Certificate(certificatePem).validToDate.getUTCFullYear(), 2028, 'else a year');
});

t.test('certificates: they are renewed if the clock was corrected since their issue', async (t) => {
  const clock = new VirtualClock();
  let renewed = 0;
  const components = { clock, log: silentLogger, renew: async () => void renewed++ };
  t.teardown(startRenewal(components, clock.nowMs() - 400 * 86_400_000));
  clock.advance(CHECK_MS);
  t.equal(renewed, 1);
});
