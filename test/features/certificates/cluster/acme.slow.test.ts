/** The controller against pebble, BIND and HAProxy. Each test continues from the one before. */

import { createServer, request } from 'node:https';
import t from 'tap';
import { PORTS_RECORD } from '../../../../agents/common/routing/proxy-ports.ts';
import { createIngressAgent } from '../../../../agents/node/ingress/ingress-agent.ts';
import { CERTIFICATE_ISSUERS } from '../../../../src/features/certificates/kinds/certificate-issuer.ts';
import { TLS_CERTIFICATES } from '../../../../src/features/certificates/kinds/tls-certificate.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { systemClock as clock } from '../../../../src/lib/clock.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { Bind } from '../../../agents/cluster/external-dns/bind.ts';
import { KEY_SECRET, settingsSecret } from '../../../agents/cluster/external-dns/objects.ts';
import { node } from '../../../agents/cluster/support.ts';
import { agentDeps } from '../../../agents/node/common/agent-deps.ts';
import { createProxy, listen } from '../../../agents/node/ingress/haproxy/harness.ts';
import { ask } from '../../../e2e/ingress/clients.ts';
import { PEBBLE_PORT, startPebble } from '../../../support/pebble.ts';
import { enterNamespaces } from '../../../support/unshared.ts';
import { ingress, issuer } from './objects.ts';
import { startWorld } from './world.ts';

enterNamespaces(import.meta.filename);
t.setTimeout(400_000);

const [PROXY, HTTP_PORT, HTTPS_PORT] = ['10.244.1.0', 80, 28_001];
const PROXY_PORT = 28_000;
const HOUR_MS = 3_600_000;
const LONG = { timeout: 180_000 };
const HMAC_KEY = Buffer.alloc(32, KEY_SECRET).toString('base64url');

await runCommand('ip', ['address', 'add', `${PROXY}/32`, 'dev', 'lo']);
await runCommand('nft', ['-f', '-'], {
  input: `table ip service { chain output { type nat hook output priority -100; ip daddr ${PROXY} tcp dport ${HTTP_PORT} dnat to :${PROXY_PORT}; }; }`,
});
const bind = new Bind();
t.teardown(() => bind.remove());
await bind.create(
  [
    `* A ${PROXY}`,
    'astray A 127.0.0.1',
    '_acme-challenge.alias CNAME ns',
    '_acme-challenge.apps 10 TXT "theirs"',
  ],
  { inOwnNamespace: false },
);
const config = {
  certificateValidityPeriod: 100 * 3600,
  externalAccountBindingRequired: true,
  externalAccountMACKeys: { site: HMAC_KEY },
};
const pebble = await startPebble(t, { address: '127.0.0.1', dnsServer: '127.0.0.1:53', config });

/** In front of pebble, which has no limits: the next request to this path gets this problem. */
let refusal:
  | { path: string; status: number; type: string; headers?: Record<string, string> }
  | undefined;
const front = createServer(
  { cert: pebble.serving.certificatePem, key: pebble.serving.keyPem },
  (from, to) => {
    const { method, url: path, headers } = from;
    if (refusal && path?.startsWith(refusal.path)) {
      to.writeHead(refusal.status, refusal.headers).end(
        JSON.stringify({ type: `urn:ietf:params:acme:error:${refusal.type}` }),
      );
      refusal = undefined;
      return;
    }
    const options = {
      host: '127.0.0.1',
      port: PEBBLE_PORT,
      ca: pebble.acme.caBundle,
      method,
      path,
      headers,
    };
    const onward = request(options, (answer) =>
      answer.pipe(to.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    from.pipe(onward).on('error', () => to.destroy());
  },
);
const server = `https://127.0.0.1:${await listen(t, front)}/dir`;
const { proxy, daemon } = await createProxy(t);
const world = await startWorld(t);
const { client } = world;

const configure = (acme: object) =>
  world.patch(CERTIFICATE_ISSUERS.name, 'default', { spec: { acme } });
const hurry = (key: string) => world.patch(TLS_CERTIFICATES.name, key, { status: { pause: null } });
const setReady = (name: string, status: string) =>
  world.patch('Node', name, { status: { conditions: [{ type: 'Ready', status }] } });
const serve = (key: string, annotations = {}) =>
  world.create('Ingress', ingress(key, [`${key.slice(2)}.example.test`], annotations));
const shownFor = (host: string) =>
  waitUntil(
    `a trusted certificate of ${host}`,
    async () =>
      (await ask(PROXY, `https://${host}:${HTTPS_PORT}/`, { ca: pebble.root })).certificate,
  );

async function addNode(name: string, address: string, annotations = {}): Promise<void> {
  await client.create('Node', {
    metadata: { name, annotations },
    spec: { podCIDRs: [`${address}/24`] },
  });
  await world.patch('Node', name, { status: node(name).status });
}

await addNode('node1', PROXY);
const data = {
  'kube-system.skein-ingress.80': `${PROXY_PORT}`,
  'kube-system.skein-ingress.443': `${HTTPS_PORT}`,
};
await client.create('ConfigMap', { metadata: PORTS_RECORD, data });
const host = {
  lookUp: () => Promise.reject(new Error('no ExternalName')),
  addresses: async () => [],
  clusterRanges: [],
};
await createIngressAgent(
  {
    ...agentDeps(t, { client, clock }, 'node1'),
    members: { followOutOfReach: () => () => {} },
    metrics: { include: () => {} },
  },
  { enabled: true, accessLog: undefined, clusterRanges: [], enforcesPolicies: false },
  { daemon, open: async () => ({ proxy, host }) },
).start();

await t.test("acme: an account needs the server's CA and its external binding", LONG, async (t) => {
  await world.create(
    CERTIFICATE_ISSUERS.name,
    issuer({ acme: { server, email: 'admin@example.test' } }),
  );
  t.match(await world.health('default', 'ServerUnreachable'), {
    status: 'False',
    message: /certificate.*caBundle/,
  });
  await configure({ caBundle: pebble.acme.caBundle });
  t.match(await world.health('default', 'ServerRefused'), { message: /externalAccountRequired/ });
  await configure({ externalAccountBinding: { keyID: 'site', secretName: 'binding' } });
  await world.health('default', 'InvalidSettings');
  await client.create('Secret', {
    metadata: { namespace: 'kube-system', name: 'binding' },
    stringData: { 'hmac-key': HMAC_KEY.replace(/.{20}/g, '$&\n') },
  });
  await world.health('default', 'Registered');
});

await t.test(
  'acme: HTTP-01 passes redirects and restrictions, once all proxies answer',
  LONG,
  async (t) => {
    await runCommand('ip', ['address', 'add', '10.244.2.0/32', 'dev', 'lo']);
    await addNode('node2', '10.244.2.0', {
      'skein.io/ingress-proxy': JSON.stringify({ addresses: ['10.244.2.0'], ports: [PROXY_PORT] }),
    });
    await serve('a/shop', {
      'nginx.ingress.kubernetes.io/allowlist-source-range': '192.0.2.0/24',
      'nginx.ingress.kubernetes.io/auth-type': 'basic',
    });
    await waitUntil('its name', async () =>
      /node2/.test(world.status('a/shop').pause?.message ?? ''),
    );
    t.equal(pebble.orders(), 0);
    await setReady('node2', 'Unknown');
    await world.health('a/shop', 'Issued');
    t.equal((await shownFor('shop.example.test')).subjectaltname, 'DNS:shop.example.test');
    t.equal(
      (await ask(PROXY, 'http://shop.example.test/.well-known/acme-challenge/a%3Cb')).status,
      404,
    );
    t.equal((await ask(PROXY, 'http://shop.example.test/')).status, 308);
  },
);

await t.test(
  'acme: a host that only a wider rule serves is proven, and no other',
  LONG,
  async (t) => {
    const object = ingress('a/wide', ['*.wide.example.test']);
    await world.create('Ingress', {
      ...object,
      spec: { ...object.spec, tls: [{ hosts: ['one.wide.example.test'], secretName: 'wide' }] },
    });
    await world.health('a/wide', 'Issued');
    t.not(
      (await ask(PROXY, 'http://two.wide.example.test/.well-known/acme-challenge/a')).status,
      200,
    );
    await world.remove('Ingress', 'a/wide');
  },
);

await t.test(
  'acme: a rate limit binds the next leader, and the old certificate serves',
  LONG,
  async (t) => {
    const [old, orders] = [await world.leaf('a/shop'), pebble.orders()];
    refusal = {
      path: '/order-plz',
      status: 429,
      type: 'rateLimited',
      headers: { 'retry-after': '7200' },
    };
    await world.lead(70 * HOUR_MS);
    t.has(await world.health('a/shop', 'RateLimited'), { status: 'False' });
    await world.lead(71 * HOUR_MS);
    await world.patch(TLS_CERTIFICATES.name, 'a/shop', { status: { conditions: null } });
    await world.health('a/shop', 'RateLimited');
    t.equal(pebble.orders(), orders);
    t.equal((await shownFor('shop.example.test')).fingerprint, old.fingerprint);

    // A renewal needs no budget.
    await configure({ weeklyCertificatesPerNamespace: 1 });
    await world.lead(73 * HOUR_MS);
    await world.leaf('a/shop', old);
    await world.health('a/shop', 'ClockAhead');
    t.equal(pebble.orders(), orders + 1);
    await hurry('a/shop');
    await waitUntil('the second', async () => world.status('a/shop').failedOrders === 2);
    const { since = '', until = '' } = world.status('a/shop').pause ?? {};
    t.ok(
      Date.parse(until) - Date.parse(since) > 59 * HOUR_MS,
      'a clock that stays ahead orders at the pace of renewals',
    );
    await world.lead();
    await world.health('a/shop', 'Issued');
  },
);

await t.test('acme: one silent proxy does not let a certificate expire', LONG, async (t) => {
  const old = await world.leaf('a/shop');
  await setReady('node2', 'True');
  await world.lead(70 * HOUR_MS);
  await world.health('a/shop', 'WaitingForProxies');
  await world.lead(90 * HOUR_MS);
  await t.resolves(world.leaf('a/shop', old));
  await setReady('node2', 'Unknown');
  await world.lead();
  await world.health('a/shop', 'Issued');
});

await t.test(
  "acme: deleting Secrets spends one namespace's budget, not another's",
  LONG,
  async (t) => {
    await world.remove('Secret', 'a/shop');
    await world.health('a/shop', 'BudgetSpent');
    await world.remove(TLS_CERTIFICATES.name, 'a/shop');
    await world.health('a/shop', 'BudgetSpent');
    await serve('b/blog');
    await world.health('b/blog', 'Issued');
    await world.remove('Secret', 'b/blog');
    t.match(await world.health('b/blog', 'BudgetSpent'), {
      status: 'False',
      message: /wait until/,
    });
    await world.remove('Ingress', 'a/shop');
    await waitUntil('its removal', async () => !world.get(TLS_CERTIFICATES.name, 'a/shop'));
    await configure({ weeklyCertificatesPerNamespace: 100 });
    await hurry('b/blog');
    await world.health('b/blog', 'Issued');
  },
);

await t.test('acme: a failed validation, a lost account and an outage pass', LONG, async (t) => {
  await serve('b/astray');
  t.match(await world.health('b/astray', 'ValidationFailed'), {
    status: 'False',
    message: /connection.*port 80/,
  });
  const orders = pebble.orders();
  await bind.update('update delete astray.example.test A');
  refusal = { path: '/order-plz', status: 400, type: 'accountDoesNotExist' };
  await hurry('b/astray');
  await waitUntil('the second failure', async () => world.status('b/astray').failedOrders === 2);
  refusal = { path: '/finalize-order', status: 503, type: 'serverInternal' };
  await hurry('b/astray');
  await world.health('b/astray', 'Issued');
  t.strictSame([refusal, pebble.orders()], [undefined, orders + 1]);
});

await t.test(
  'acme: a wildcard takes one order by DNS-01, though a leader dies at each write',
  LONG,
  async (t) => {
    await world.create('Ingress', ingress('b/early', ['*.early.example.test']));
    t.match(await world.health('b/early', 'HostRefused'), { message: /a wildcard needs DNS-01/ });
    await world.remove('Ingress', 'b/early');
    await waitUntil('its removal', async () => !world.get(TLS_CERTIFICATES.name, 'b/early'));
    await client.create('Secret', settingsSecret());
    await configure({ dns01: { secretName: 'skein-external-dns', propagationSeconds: 0 } });
    const [zone, orders] = [await bind.records(), pebble.orders()];
    const secrets = () => [...client.informer('Secret').keys('b')].map(({ name }) => name).sort();
    const states = new Set<string>();
    const depose = () => {
      const { order, pause, isCounted, certificateDigest } = world.status('b/apps');
      const state = JSON.stringify([
        order,
        pause?.message,
        isCounted,
        certificateDigest,
        secrets(),
      ]);
      if (!states.has(state)) void world.lead();
      states.add(state);
    };
    for (const kind of [TLS_CERTIFICATES.name, 'Secret'] as const)
      t.teardown(client.informer(kind).subscribe(depose, undefined, { changesOnly: true }));
    await world.create(
      'Ingress',
      ingress('b/apps', ['*.apps.example.test', 'apps.example.test', 'till.apps.example.test']),
    );
    await world.health('b/apps', 'Issued');
    t.ok(states.size >= 9, `${states.size} leaders`);
    t.ok(await shownFor('any.apps.example.test'));
    t.strictSame(
      (await shownFor('till.apps.example.test')).subjectaltname?.split(', ').sort(),
      ['DNS:*.apps.example.test', 'DNS:apps.example.test'],
      "the covered host is not ordered: pebble would accept it, but Let's Encrypt does not",
    );
    t.equal(pebble.orders(), orders + 1);
    t.strictSame(await bind.records(), zone);
    t.strictSame(secrets(), ['apps', 'astray', 'blog']);
  },
);

await t.test('acme: no URL outside the named server is followed', LONG, async (t) => {
  await configure({ dns01: { propagationSeconds: 3600 } });
  await serve('b/moved');
  await waitUntil('its wait', async () => world.status('b/moved').order?.isPublished);
  await world.patch(TLS_CERTIFICATES.name, 'b/moved', {
    status: { order: { url: pebble.acme.server }, pause: null },
  });
  t.match(await world.health('b/moved', 'ServerRefused'), { message: /which is not at/ });
  t.notMatch((await bind.records()).join(), 'moved', 'its record is removed');
});

await t.test('acme: a CNAME in the place of a challenge is named', LONG, async (t) => {
  await serve('b/alias');
  t.match(await world.health('b/alias', 'DNSUpdateFailed'), {
    status: 'False',
    message: /is a CNAME/,
  });
});

await t.test('acme: an order that the server cannot show is given up', LONG, async (t) => {
  await world.remove('Ingress', 'b/alias');
  await serve('b/stuck');
  await waitUntil('its wait', async () => world.status('b/stuck').order?.isPublished);
  refusal = { path: '/broken', status: 500, type: 'serverInternal' };
  const startedAt = new Date(Date.now() - 8 * 24 * HOUR_MS).toISOString();
  const order = { url: new URL('/broken', server).href, startedAt };
  await world.patch(TLS_CERTIFICATES.name, 'b/stuck', { status: { order, pause: null } });
  await waitUntil('a failure', async () => world.status('b/stuck').lastFailure);
  t.match(world.status('b/stuck').lastFailure, { message: /a week old/ });
});

await t.test(
  'acme: a proxy that expects the PROXY protocol is checked with it',
  LONG,
  async (t) => {
    const metadata = { namespace: 'kube-system', name: 'ingress' };
    await client.create('ConfigMap', { metadata, data: { 'proxy-protocol-from': '0.0.0.0/0' } });
    const parameters = { kind: 'ConfigMap', scope: 'Namespace', ...metadata };
    await world.patch('IngressClass', 'skein', { spec: { parameters } });
    await waitUntil('the refusal of plain requests', () =>
      ask(PROXY, 'http://blog.example.test/').then(
        ({ status }) => status === 400,
        () => true,
      ),
    );
    await world.create('Ingress', ingress('b/balanced', ['balanced.test']));
    t.ok(await waitUntil('its order', async () => world.status('b/balanced').order));
  },
);
