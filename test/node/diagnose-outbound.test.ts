import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import t from 'tap';
import { createAuthority } from '../../src/lib/x509.ts';
import { diagnoseOutbound } from '../../src/node/outbound/diagnose-outbound.ts';
import { resolveConfig } from '../../src/settings/config.ts';
import { serveTls, startProxy, trustOnMachine, useProxy } from '../support/outbound.ts';

t.test('doctor: without a node, the proxy, the mirrors and the issuer are tried', async (t) => {
  const [company, own] = [
    await createAuthority({ commonName: 'company' }),
    await createAuthority({ commonName: 'own' }),
  ];
  const dataDir = dirname(trustOnMachine(t, company.certificatePem));
  const proxy = await startProxy(t, { password: 'hunter2' });
  useProxy(t, proxy.url);
  const mirror = `mirror.company.test:${await serveTls(t, own, (_, answer) => answer.end())}`;
  const issuer = await serveTls(t, company, (_, answer) => answer.writeHead(404).end());
  writeFileSync(`${dataDir}/ca.pem`, own.certificatePem);
  const registries = {
    mirrors: { 'images.test': { endpoint: [`https://${mirror}`] } },
    configs: { [mirror]: { tls: { ca_file: `${dataDir}/ca.pem` } } },
  };
  const privateRegistry = `${dataDir}/registries.yaml`;
  writeFileSync(privateRegistry, JSON.stringify(registries));
  const flags = {
    dataDir,
    privateRegistry,
    dockerSocket: `${dataDir}/none`,
    advertiseAddress: '192.0.2.1',
    oidcIssuerUrl: `https://login.company.test:${issuer}`,
    oidcClientId: 'skein',
  };
  const findings = await diagnoseOutbound(resolveConfig({ flags, environment: {} }).config);
  t.equal(findings.length, 3);
  t.match(findings, [
    { check: 'outbound', level: 'ok', detail: `proxy: ${proxy.name} answers` },
    { level: 'ok', detail: `${mirror} is reached through the proxy` },
    { level: 'warning', detail: /^the issuer .* answered 404/ },
  ]);
});

t.test('doctor: a node that fails to try its servers is no silent success', async (t) => {
  const dataDir = await mkdtemp(`${tmpdir()}/skein-doctor-`);
  const node = createServer((_, answer) => answer.writeHead(500).end('{"message":"broken"}'));
  await once(node.listen(`${dataDir}/skein.sock`), 'listening');
  t.teardown(async () => {
    node.close().closeAllConnections();
    await rm(dataDir, { recursive: true });
  });
  const flags = { dataDir, dockerSocket: `${dataDir}/none`, advertiseAddress: '192.0.2.1' };
  const findings = await diagnoseOutbound(resolveConfig({ flags, environment: {} }).config);
  t.match(findings, { length: 1, 0: { level: 'warning', detail: /were not tried.*: broken/ } });
});
