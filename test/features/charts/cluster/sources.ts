/** Downloads of charts, for the test files of each major version of helm. */

import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import type { Test } from 'tap';
import { startDistribution } from '../../../support/distribution.ts';
import { freePort } from '../../../support/free-port.ts';
import { archiveOf, helmChart } from './objects.ts';
import { type Site, startSite } from './site.ts';

const ACCOUNT = { username: 'me', password: 'secret-word' };
const BASIC = btoa(`${ACCOUNT.username}:${ACCOUNT.password}`);
const named = (name: string) => ({ namespace: 'team', name });

/** Serves shop 1.0.0, and lists 2.0.0 at `newest`, by default in vain. Only /open/ needs no password. */
async function startRepository(
  t: Test,
  { server: { serving } }: Site,
  newest = '2.0.0.tgz',
): Promise<string> {
  const shop = ['1.0.0', '2.0.0'].map((version) => ({
    apiVersion: 'v2',
    name: 'shop',
    version,
    urls: [version === '2.0.0' ? newest : `${version}.tgz`],
  }));
  const archive = await archiveOf();
  const files: Record<string, string | Buffer> = {
    '/index.yaml': JSON.stringify({ apiVersion: 'v1', entries: { shop } }),
    '/1.0.0.tgz': archive,
    '/open/shop.tgz': archive,
  };
  const server = createServer(
    { cert: serving.certificatePem, key: serving.keyPem },
    ({ url = '', headers }, response) => {
      if (!url.startsWith('/open/') && headers.authorization !== `Basic ${BASIC}`)
        response.writeHead(401).end();
      else response.writeHead(url in files ? 200 : 404).end(files[url]);
    },
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  return `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

export const SOURCE_CASES: Record<string, (t: Test, helm: string) => Promise<void>> = {
  async 'from a repository with its own CA and a password, and from a URL'(t, helm) {
    const site = await startSite(t, helm);
    const repo = await startRepository(t, site);
    const repoCA = site.server.authority.certificatePem;
    await site.create(helmChart('team/shop', { repo, chart: 'shop', version: '1.x' }));
    t.match(await site.reaches('team/shop', 'ChartUnavailable'), 'unknown authority');
    await site.client.create('ConfigMap', { metadata: named('ca'), data: { 'ca.crt': repoCA } });
    await site.patch('team/shop', { spec: { repoCAConfigMap: { name: 'ca' } } });
    t.match(await site.reaches('team/shop', 'ChartUnavailable'), '401');
    await site.patch('team/shop', { spec: { authSecret: { name: 'auth' } } });
    await site.reaches('team/shop', 'ReferenceMissing');
    await site.client.create('Secret', { metadata: named('auth'), stringData: ACCOUNT });
    await site.reaches('team/shop', 'Deployed');

    const others = {
      'team/url': { chart: `${repo}/open/shop.tgz`, repoCA },
      'team/insecure': {
        repo,
        chart: 'shop',
        version: '1.0.0',
        insecureSkipTLSVerify: true,
        authSecret: { name: 'auth' },
      },
    };
    for (const [key, spec] of Object.entries(others)) {
      await site.create(helmChart(key, spec));
      await site.reaches(key, 'Deployed');
      t.same(site.values(key), {}, key);
    }
    await site.patch('team/shop', { spec: { version: '2.0.0' } });
    t.match(await site.reaches('team/shop', 'ChartUnavailable'), '404');
    t.equal(site.chart('team/shop')?.status?.revision, 1, 'a failed download leaves the release');
  },

  async 'from a registry, with plain HTTP or with certificates and a password'(t, helm) {
    const site = await startSite(t, helm);
    const { directory } = site;
    const [open = '', secure = ''] = (await Promise.all([freePort(), freePort()])).map(
      (port) => `127.0.0.1:${port}`,
    );
    await startDistribution(t, directory, [open, secure]);
    await writeFile(`${directory}/shop.tgz`, await archiveOf());
    await site.helm(`push ${directory}/shop.tgz oci://${open}/charts --plain-http`);
    await site.create(
      helmChart('team/plain', { repo: `oci://${open}/charts`, chart: 'shop', plainHTTP: true }),
    );
    await site.reaches('team/plain', 'Deployed');

    // The index of Bitnami, which k3s' manual uses, points into a registry.
    const newest = { 'Chart.yaml': '{apiVersion: v2, name: shop, version: 2.0.0}' };
    await writeFile(`${directory}/shop.tgz`, await archiveOf(newest));
    await site.helm(`push ${directory}/shop.tgz oci://${open}/charts --plain-http`);
    await site.client.create('Secret', { metadata: named('account'), stringData: ACCOUNT });
    await site.create(
      helmChart('team/listed', {
        repo: await startRepository(t, site, `oci://${open}/charts/shop:2.0.0`),
        chart: 'shop',
        repoCA: site.server.authority.certificatePem,
        authSecret: { name: 'account' },
        plainHTTP: true,
      }),
    );
    await site.reaches('team/listed', 'Deployed');

    const repoCA = await readFile(`${directory}/tls.crt`, 'utf8');
    const stringData = {
      'tls.crt': repoCA,
      'tls.key': await readFile(`${directory}/tls.key`, 'utf8'),
      '.dockerconfigjson': JSON.stringify({
        auths: { [secure]: { auth: BASIC } },
        credsStore: 'desktop',
      }),
    };
    await site.client.create('Secret', { metadata: named('auth'), stringData });
    await site.create(
      helmChart('team/shop', {
        chart: `oci://${secure}/charts/shop`,
        version: '1.0.0',
        repoCA,
        authSecret: { name: 'auth' },
      }),
    );
    t.match(await site.reaches('team/shop', 'ChartUnavailable'), /credential|unauthorized/i);
    await site.patch('team/shop', { spec: { dockerRegistrySecret: { name: 'auth' } } });
    await site.reaches('team/shop', 'Deployed');
    t.same([site.values('team/plain'), site.values('team/shop')], [{}, {}]);
  },
};
