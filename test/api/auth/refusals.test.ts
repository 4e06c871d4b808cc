/** Every way to a 401 leaves its reason in the log and in the audit log, and no credential. */

import { once } from 'node:events';
import { get } from 'node:https';
import t, { type Test } from 'tap';
import { AuditLog } from '../../../src/api/audit/audit-log.ts';
import { readAuditPolicy } from '../../../src/api/audit/policy.ts';
import { createAuthority, issueClient } from '../../../src/api/auth/pki.ts';
import { rotateTokenKey } from '../../../src/api/auth/token-keys.ts';
import { fixedKinds, KindCatalog } from '../../../src/api/discovery/catalog.ts';
import { startKubeletServer } from '../../../src/api/kubelet/server.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { Registry } from '../../../src/lib/metrics.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { startProvider } from '../access/openid-provider.ts';
import type { Ask } from '../http/harness.ts';
import { groupsOf, startWithProvider } from './company-login.ts';

const NAMESPACE = '/api/v1/namespaces/default';
const SESSIONS = '/skein/v1/sessions';

const events: string[] = [];
const sink = { take: (event: string) => void events.push(event), close: async () => {} };
const audit = new AuditLog(
  { sinks: [sink], clock: systemClock, metrics: new Registry() },
  readAuditPolicy(
    '{apiVersion: audit.k8s.io/v1, kind: Policy, omitStages: [RequestReceived], rules: [{level: Metadata}]}',
  ),
);
const { api, provider, refusals } = await startWithProvider(t, {}, { audit });
await api.createNamespace();

const { uid } = (await api.ask(`${NAMESPACE}/serviceaccounts/default`)).body.metadata;
const account = { namespace: 'default', serviceAccount: 'default', serviceAccountUid: uid };
const issue = async (more: object = {}) =>
  (await api.tokens.issue({ ...account, audiences: [], expirationSeconds: 600, ...more })).token;

/** Asserts a 401 whose reason is in one line of the log and in the audit event, without `secret`. */
async function refused(
  t: Test,
  ask: (Ask & { path?: string }) | string,
  reason: RegExp,
): Promise<void> {
  const { path = '/api' } = typeof ask === 'string' ? {} : ask;
  const secret = typeof ask === 'string' ? ask.slice(-12) : undefined;
  api.advance(10_000);
  events.length = 0;
  const { code, text } = await api.ask(path, typeof ask === 'string' ? api.withToken(ask) : ask);
  t.equal(code, 401);
  await api.until(() => events.length > 0);
  if (secret) t.notOk([...events, ...api.logged, text].join().includes(secret), 'no credential');
  t.match(refusals(), { length: 1, 0: reason }, reason.source);
  t.match(JSON.parse(events[0] ?? '').annotations, { 'authentication.skein.io/reason': reason });
}

t.test('refusals: tokens that nothing knows, and those of a provider', async (t) => {
  await refused(t, 'a-static-token-with-a-typo', /no JWT, and is not in --token-auth-file/);
  await refused(
    t,
    (await provider.sign({})).split('.', 2).join('.'),
    /malformed or incomplete JWT/,
  );
  await refused(t, await (await startProvider(t)).sign({}), /issuer is not in .*: https:\/\/127/);
  await refused(t, await provider.sign({}, 'skein', '-1h'), /^a token of https:.*: it has expired/);
  await refused(t, { as: 'nobody', headers: { authorization: 'Basic YTpi' } }, /no bearer token/);
});

t.test('refusals: client certificates', async (t) => {
  const ann = { name: 'ann', groups: [] };
  await refused(
    t,
    { as: await issueClient(await createAuthority(), ann) },
    /not signed by .*CN=ann/,
  );
  await refused(
    t,
    { as: await issueClient(api.authority, ann, { lifetimeMs: -1000 }) },
    /expired: ann/,
  );
  await refused(t, { as: api.serving }, /lacks the usage "client auth"/);
});

t.test('refusals: bootstrap tokens', async (t) => {
  await api.createNamespace('kube-system');
  const bootstrap = async (id: string, more: object) => {
    const own = { 'token-id': id, 'token-secret': '0123456789abcdef' };
    await api.create('/api/v1/namespaces/kube-system/secrets', {
      metadata: { name: `bootstrap-token-${id}` },
      type: 'bootstrap.kubernetes.io/token',
      stringData: { ...own, 'usage-bootstrap-authentication': 'true', ...more },
    });
    return `${id}.0123456789abcdef`;
  };
  await refused(t, 'aaaaaa.0123456789abcdef', /bootstrap token has no Secret/);
  await refused(
    t,
    await bootstrap('bbbbbb', { expiration: '2020-01-01T00:00:00Z' }),
    /expired.*bbbbbb/,
  );
  await refused(t, await bootstrap('cccccc', { 'token-secret': 'x' }), /differs from token-id or/);
  await refused(
    t,
    await bootstrap('dddddd', { 'usage-bootstrap-authentication': '' }),
    /lacks usage/,
  );
  await refused(
    t,
    await bootstrap('eeeeee', { 'auth-extra-groups': 'admins' }),
    /auth-extra-groups/,
  );
});

t.test('refusals: service account tokens', async (t) => {
  await refused(
    t,
    await issue({ expirationSeconds: -1 }),
    /has expired: system:serviceaccount:default:/,
  );
  await refused(t, await issue({ audiences: ['vault'] }), /for other audiences: .* vault/);
  await refused(t, await issue({ serviceAccountUid: 'earlier' }), /of a deleted service account/);
  for (const kind of ['Pod', 'Secret', 'Node']) {
    const boundObject = { kind, name: 'gone', uid: 'u' };
    await refused(t, await issue({ boundObject }), new RegExp(`bound to a deleted.* ${kind}`, 'i'));
  }
});

t.test('refusals: sessions, links and codes of the console', async (t) => {
  const post = async (path: string, ask: Ask = {}) =>
    (await api.ask(SESSIONS + path, { method: 'POST', ...ask })).body;
  const [ended, revoked] = [(await post('')).token, (await post('')).token];
  const link = (await post('/links', { body: { path: `${NAMESPACE}/pods/a/proxy` } })).path;
  await api.ask(SESSIONS, { method: 'DELETE', ...api.withToken(ended) });
  await refused(t, ended, /session has been ended by a logout: admin/);
  await refused(
    t,
    { as: 'nobody', path: link.replace('/pods/a/', '/pods/b/') },
    /link is for another port/,
  );
  await refused(
    t,
    { as: 'nobody', headers: { 'impersonate-user': 'a' }, path: link },
    /cannot impersonate/,
  );
  await refused(t, { as: 'nobody', method: 'POST', path: SESSIONS }, /neither a token nor/);
  const byCode = { as: 'nobody', method: 'POST', body: { code: 'c' } } as const;
  await refused(t, { ...byCode, path: `${SESSIONS}/by-code` }, /link was used, has expired/);

  const old = await issue();
  await rotateTokenKey(api.store, true);
  await refused(t, old, /is of another cluster, or its key has been revoked/);
  await refused(t, revoked, /session is damaged, of another cluster, or of a revoked key/);
});

t.test('refusals: a TokenReview leaves the reason, and a valid login no line', async (t) => {
  const spec = { token: await provider.sign({}), audiences: ['vault'] };
  await api.create('/apis/authentication.k8s.io/v1/tokenreviews', { spec });
  t.match(refusals(), { length: 1, 0: /TokenReview is for other audiences/ });
  t.match(await api.whoIs(api.withToken(spec.token)), { username: 'ann' });
  t.same(refusals(), []);
});

t.test('refusals: the kubelet API logs its own, and takes a large token', async (t) => {
  const ca = api.authority.certificatePem;
  const kubelet = await startKubeletServer(
    {
      ...api,
      nodeName: 'n1',
      catalog: new KindCatalog(fixedKinds(allKinds)),
      streamsFor: () => undefined,
      usage: async () => [],
      health: [],
      clock: systemClock,
      logger: silentLogger,
    },
    { host: '127.0.0.1', port: 0, tls: { ...api.serving, authorityPems: [ca] } },
  );
  t.teardown(() => kubelet.close(0));
  const codeWith = async (headers: Record<string, string>) => {
    const url = `https://127.0.0.1:${kubelet.address.port}/healthz`;
    const [answer] = await once(get(url, { ca, headers, agent: false }), 'response');
    return answer.resume().statusCode;
  };
  t.equal(await codeWith({}), 401);
  t.match(refusals(), { length: 1, 0: /no credential, which the kubelet API requires/ });
  await api.grant('cluster-admin', { kind: 'Group', name: groupsOf(5000).at(-1) });
  const token = await provider.sign({ groups: groupsOf(5000) });
  t.equal(await codeWith({ authorization: `Bearer ${token}` }), 200);
});
