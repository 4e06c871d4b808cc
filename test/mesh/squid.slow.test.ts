/**
 * The links to a hub and to a witness through a real Squid that allows only port 443, asks for a
 * password, and closes idle connections. The file has a network namespace of its own.
 */

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import type { FleetConnection } from '../../src/contracts/fleet-transport.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { silentLogger as logger } from '../../src/lib/logger.ts';
import { createAuthority, issueForServer } from '../../src/lib/x509.ts';
import { createFleetTransport } from '../../src/mesh/fleet/transport.ts';
import { HttpsPorts } from '../../src/witness/https-ports.ts';
import { useProxy } from '../support/outbound.ts';
import { startSquid } from '../support/squid.ts';
import { testdir } from '../support/testdir.ts';
import { enterNamespaces } from '../support/unshared.ts';
import { until } from '../support/until.ts';
import { startNode } from './support.ts';

enterNamespaces(import.meta.filename);

const HOSTS = { 'hub.test': '127.44.3.1', 'witness.test': '127.44.3.2' };
const IDLE_LIMIT_MS = 3000;
const ONLY_443 = `acl https port 443\nhttp_access deny !https\nread_timeout ${IDLE_LIMIT_MS / 1000} seconds`;
const WEBSOCKETS = 'http_upgrade_request_protocols websocket allow all';
const WAIT = { deadlineMs: 60_000 };

const ca = await createAuthority();
const own = await issueForServer(ca, { commonName: 'skein', names: Object.keys(HOSTS) }, {});
t.setTimeout(0);

async function behindSquid(t: Test, { inspects = true, extra = WEBSOCKETS } = {}): Promise<void> {
  const squid = await startSquid({
    password: 'open sesame',
    hosts: HOSTS,
    extra: `${ONLY_443}\n${extra}`,
    ...(inspects && { inspects: { ca } }),
  });
  t.teardown(() => squid.stop());
  useProxy(t, squid.url);
}

/** Returns the function that dials the hub. */
async function startHub(t: Test, hasCertificate: boolean) {
  const certificate = () => (hasCertificate ? own : undefined);
  const at = { host: HOSTS['hub.test'], port: 443 };
  const transport = createFleetTransport({ clock, logger, certificate }, at);
  const key = await transport.createKey();
  const handlers = { request: () => async (body: unknown) => body, stream: () => undefined };
  const accept = (connection: FleetConnection) => {
    connection.admit('shop');
    return handlers;
  };
  const listener = await transport.listen({ key, accept });
  t.teardown(() => listener.close());
  const site = { key: await transport.createKey(), name: 'hub', handlers };
  const target = { peerId: transport.peerIdOf(key), signal: new AbortController().signal };
  return (address = 'hub.test:443') => transport.dial({ ...site, ...target, addresses: [address] });
}

async function visitHub(t: Test, hasCertificate: boolean): Promise<void> {
  const dial = await startHub(t, hasCertificate);
  for (const cut of ['first', 'second']) {
    t.match(await (await dial()).ended, { by: 'network' }, `the ${cut} idle connection is cut`);
  }
  const connection = await dial();
  const large = randomBytes(900_000);
  t.ok(large.equals((await connection.request('echo', large, WAIT)) as Buffer));
  await outlastIdleLimit();
  t.equal(await connection.request('echo', 1, WAIT), 1, 'the third connection to the hub stays');
}

async function visitWitness(t: Test, hasCertificate: boolean): Promise<void> {
  const replica = await startNode(t, { clock, listen: [] });
  const witness = await startNode(t, { clock, listen: [], metered: true, gossip: false });
  const folder = testdir(t);
  const files = { tlsCertFile: `${folder}/tls.crt`, tlsPrivateKeyFile: `${folder}/tls.key` };
  writeFileSync(files.tlsCertFile, own.certificatePem);
  writeFileSync(files.tlsPrivateKeyFile, own.keyPem);
  const place = { nodeName: 'w', meshPort: 1, httpsPort: 443, bindAddress: HOSTS['witness.test'] };
  const settings = { ...place, ...(hasCertificate && files) };
  const use = await new HttpsPorts({ clock, logger }).use(witness, settings);
  t.teardown(() => use?.release());
  const events: string[] = [];
  replica.onPeer(({ kind }) => events.push(kind));
  const [voters, witnesses] = [[replica.self, witness.self], [witness.self]];
  for (const end of [replica, witness])
    end.followRoles({ leader: replica.self, voters, witnesses });
  witness.admit(new Map([[replica.self, []]]));
  replica.admit(new Map([[witness.self, ['/dns4/witness.test/tcp/443']]]), new Set(witnesses));
  await until(() => events.length === 5, 'two cuts and their redials', WAIT);
  const large = randomBytes(3_000_000);
  t.ok(large.equals((await witness.request(replica.self, 'mesh.echo', large, WAIT)) as Buffer));
  await outlastIdleLimit();
  t.equal(events.length, 5, 'the third link with the witness stays');
}

/** Squid closes an idle connection up to 2 s after its limit, by the machine's clock. */
const outlastIdleLimit = () => new Promise<void>((done) => clock.after(2 * IDLE_LIMIT_MS, done));

for (const inspects of [false, true]) {
  const proxy = inspects ? 'a proxy that inspects TLS' : 'a plain proxy';
  t.test(`squid: links pass ${proxy}, and adapt to its idle limit`, async (t) => {
    await behindSquid(t, { inspects });
    await Promise.all([visitHub(t, inspects), visitWitness(t, inspects)]);
  });
}

t.test('squid: a stripped upgrade and a forbidden port are blamed on the proxy', async (t) => {
  await behindSquid(t, { extra: '' });
  const dial = await startHub(t, true);
  await t.rejects(dial(), { message: /^the proxy .*hub.test:443.*http_upgrade_request_protocols/ });
  await t.rejects(dial('hub.test:7945'), { message: /^the proxy .*hub.test:7945, answered 403/ });
});

t.test('squid: a certificate that the proxy does not trust is named with its remedy', async (t) => {
  await behindSquid(t);
  const dial = await startHub(t, false);
  await t.rejects(dial(), { message: /^the proxy .*hub.test:443.*--tls-cert-file/ });
});
