/** Sessions, login codes and port links on two servers of one cluster. */

import { createServer } from 'node:http';
import t, { type Test } from 'tap';
import { AuditLog } from '../../../src/api/audit/audit-log.ts';
import { readAuditPolicy } from '../../../src/api/audit/policy.ts';
import { issueClient } from '../../../src/api/auth/pki.ts';
import { rotateTokenKey } from '../../../src/api/auth/token-keys.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { Registry } from '../../../src/lib/metrics.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { type Ask, type Harness, type HarnessOptions, startServer } from '../http/harness.ts';
import { listen, podOn } from '../proxy/fake-pod.ts';

const SESSIONS = '/skein/v1/sessions';
const NAMESPACE = '/api/v1/namespaces/default';
const PROXY = `${NAMESPACE}/pods/one:80/proxy`;
const MINUTE_MS = 60_000;
const BROWSER = { 'user-agent': 'Mozilla/5.0' };

const bearer = (token: string): Ask => ({
  as: 'nobody',
  headers: { authorization: `Bearer ${token}` },
});
const post = (api: Harness, path: string, ask: Ask = {}) =>
  api.ask(SESSIONS + path, { method: 'POST', ...ask });

/** The user as whom the request is served, or the code of its refusal. */
async function who(api: Harness, ask: Ask): Promise<string | number> {
  const path = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  const { code, body } = await api.ask(path, { method: 'POST', body: {}, ...ask });
  return code === 201 ? body.status.userInfo.username : code;
}

/** The clock is that of the console alone. */
async function startCluster(t: Test, options: HarnessOptions = {}) {
  const clock = new VirtualClock(Date.now());
  const api = await startServer(t, { ...options, console: { clock } });
  const other = await startServer(t, { ...options, console: { clock }, beside: api });
  await api.createNamespace();
  return { api, other, clock };
}

async function accountToken(api: Harness): Promise<string> {
  const spec = { expirationSeconds: 600 };
  return (await api.create(`${NAMESPACE}/serviceaccounts/default/token`, { spec })).body.status
    .token;
}

t.test('sessions: every node serves one as its user, for eight hours', async (t) => {
  const { api, other, clock } = await startCluster(t);
  const session = (await post(api, '', { as: await api.user('ann', ['dev']) })).body;
  t.same(session.user, { name: 'ann', groups: ['dev', 'system:authenticated'] });
  t.equal(await who(other, bearer(session.token)), 'ann');
  t.equal((await other.ask(`${NAMESPACE}/secrets`, bearer(session.token))).code, 403);
  t.equal(await who(other, bearer(session.token.slice(0, -4))), 401);
  t.equal(await who(await startServer(t), bearer(session.token)), 401, 'not another cluster');
  clock.advance(479 * MINUTE_MS);
  const again = (await post(other, '', bearer(session.token))).body;
  t.equal(again.expiresAtMs, session.expiresAtMs, 'a session cannot be renewed');
  clock.advance(MINUTE_MS);
  t.equal(await who(api, bearer(again.token)), 401);
});

t.test('sessions: none for nobody, and none by impersonation', async (t) => {
  const { api } = await startCluster(t);
  for (const path of ['', '/codes', '/links']) {
    t.equal((await post(api, path, { as: 'nobody' })).code, 401);
    t.equal((await post(api, path, bearer('wrong'))).code, 401);
    t.equal((await post(api, path, { headers: { 'impersonate-user': 'ann' } })).code, 400);
  }
  for (const body of ['{', 'null', { code: 1 }, { code: 'x'.repeat(9000) }]) {
    t.equal((await post(api, '/by-code', { as: 'nobody', body })).code, 400);
  }
});

t.test('sessions: one ends with the credential that it was made from', async (t) => {
  const { api, other, clock } = await startCluster(t);
  const user = { name: 'ann', groups: [] };
  const as = await issueClient(api.authority, user, { lifetimeMs: 10 * MINUTE_MS });
  const ofCertificate = (await post(api, '', { as })).body;
  const ofAccount = (await post(api, '', bearer(await accountToken(api)))).body;
  for (const { expiresAtMs } of [ofCertificate, ofAccount]) {
    t.ok(expiresAtMs < clock.nowMs() + 11 * MINUTE_MS);
  }
  t.equal(await who(other, bearer(ofAccount.token)), 'system:serviceaccount:default:default');
  const spec = { token: ofAccount.token, audiences: ['vault'] };
  const review = await api.create('/apis/authentication.k8s.io/v1/tokenreviews', { spec });
  t.notOk(review.body.status.authenticated, 'it is for no other audience');
  await api.ask(`${NAMESPACE}/serviceaccounts/default`, { method: 'DELETE' });
  t.equal(await who(other, bearer(ofAccount.token)), 401);
  await rotateTokenKey(api.store, false);
  t.equal(await who(other, bearer(ofCertificate.token)), 'ann');
  await rotateTokenKey(api.store, true);
  t.equal(await who(other, bearer(ofCertificate.token)), 401);
});

t.test('sessions: a logout holds on every node, in a record of limited size', async (t) => {
  const { api, other, clock } = await startCluster(t);
  const logIn = async (ask?: Ask): Promise<string> => {
    clock.advance(1);
    return (await post(api, '', ask)).body.token;
  };
  const logOut = (token: string) => api.ask(SESSIONS, { method: 'DELETE', ...bearer(token) });
  const records = () => api.store.count('/skein/console-logouts/');
  const [first, second] = [await logIn(), await logIn()];
  await logOut(first);
  t.same([await who(other, bearer(first)), await who(other, bearer(second))], [401, 'admin']);
  for (let count = 0; count < 33; count++) await logOut(await logIn());
  t.same(
    [await who(other, bearer(first)), await who(other, bearer(await logIn()))],
    [401, 'admin'],
  );
  clock.advance(481 * MINUTE_MS);
  await logOut(await logIn({ as: await api.user('ann') }));
  t.equal(records(), 1, 'expired records are removed');
});

t.test('sessions: a code works once, at its node, for two minutes', async (t) => {
  const { api, other, clock } = await startCluster(t);
  const issue = async (ask?: Ask): Promise<string> => (await post(api, '/codes', ask)).body.code;
  const redeem = (code: string, at = api) => post(at, '/by-code', { as: 'nobody', body: { code } });
  const [code, late] = [await issue(), await issue()];
  const as = await api.user('eve');
  const oldest = await issue({ as });
  for (let count = 0; count < 8; count++) await issue({ as });
  t.equal((await redeem(oldest)).code, 401, "a user's codes replace only their own");
  t.equal(await who(api, bearer(code)), 401);
  t.equal((await redeem(code, other)).code, 401);
  t.equal(await who(other, bearer((await redeem(code)).body.token)), 'admin');
  t.match((await redeem(code)).body, { code: 401, message: /run skein ui again/ });
  clock.advance(2 * MINUTE_MS);
  t.equal((await redeem(late)).code, 401);
});

t.test("browsers: a foreign page cannot use the browser's certificate", async (t) => {
  const { api } = await startCluster(t);
  const foreign = 'https://foreign.example';
  const token = `Bearer ${await accountToken(api)}`;
  const cases: [Record<string, string>, string | number][] = [
    [{ 'sec-fetch-site': 'cross-site' }, 403],
    [{ 'sec-fetch-site': 'same-site' }, 403],
    [{ ...BROWSER, origin: foreign }, 403],
    [{ ...BROWSER, origin: 'null' }, 403],
    [{ 'sec-fetch-site': 'same-origin' }, 'admin'],
    [{ ...BROWSER, origin: api.url }, 'admin'],
    [{ 'user-agent': 'Go-http-client/1.1', origin: 'http://localhost' }, 'admin'],
    [{ ...BROWSER, origin: 'http://localhost:8001', 'x-forwarded-for': '127.0.0.1' }, 'admin'],
    [
      { ...BROWSER, origin: api.url, authorization: token },
      'system:serviceaccount:default:default',
    ],
  ];
  for (const [headers, user] of cases) {
    t.equal(await who(api, { headers }), user, Object.values(headers).join(' ').slice(0, 70));
  }
  t.equal((await post(api, '', { headers: { 'sec-fetch-site': 'cross-site' } })).code, 401);
});

t.test('links: one opens one port for a short time, and stays out of logs', async (t) => {
  const events: string[] = [];
  const sink = { take: (event: string) => void events.push(event), close: async () => {} };
  const audit = new AuditLog(
    { sinks: [sink], clock: systemClock, metrics: new Registry() },
    readAuditPolicy(
      '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: RequestResponse}]}',
    ),
  );
  const pod = createServer(({ headers }, response) => {
    response.writeHead(200, { 'content-type': 'text/html', 'clear-site-data': '"*"' });
    response.end(`<img src="/a.png">${JSON.stringify(headers)}`);
  });
  const ports = new Map([[80, await listen(t, pod)]]);
  const { api, other, clock } = await startCluster(t, { audit, streamsFor: () => podOn(ports) });
  const spec = { nodeName: 'n1', containers: [{ name: 'app', image: 'x' }] };
  await api.create(`${NAMESPACE}/pods`, { metadata: { name: 'one' }, spec });
  const { token } = (await post(api, '')).body;
  const linkOf = async (ask: Ask): Promise<string> =>
    (await post(api, '/links', { ...ask, body: { path: PROXY } })).body.path;
  const codeOf = async (path: string, ask?: Ask) =>
    (await other.ask(path, { as: 'nobody', ...ask })).code;
  const link = await linkOf(bearer(token));
  const credential = link.split('/')[4] ?? '';

  const headers = { 'sec-websocket-protocol': 'chat, base64url.bearer.authorization.k8s.io.abc' };
  const page = await other.ask(link, { as: 'nobody', headers });
  t.match(page.text, `<img src="${link}a.png">`);
  t.match(page.text, '"sec-websocket-protocol":"chat"', 'the pod gets no token');
  t.notOk(page.headers['clear-site-data']);
  for (const answer of [page, await api.ask(`${PROXY}/`)]) {
    t.match(answer.headers['content-security-policy'], /^sandbox (?!.*same-origin)/);
  }
  for (const path of [`${NAMESPACE}/secrets`, `${NAMESPACE}/pods/one:81/proxy/`, `${PROXY}x`]) {
    t.equal(await codeOf(`/skein/v1/links/${credential}${path}`), 401, path);
  }
  t.equal(await codeOf(link, { headers: { 'impersonate-user': 'ann' } }), 401);
  t.equal(await who(api, bearer(`skein-session.${credential}`)), 401);
  t.equal((await post(api, '/links', { body: { path: NAMESPACE } })).code, 400);
  t.equal(await codeOf(await linkOf({ as: await api.user('ann') })), 403, 'RBAC decides');

  clock.advance(15 * MINUTE_MS);
  t.equal(await codeOf(link), 401);
  const next = await linkOf(bearer(token));
  await api.ask(SESSIONS, { method: 'DELETE', ...bearer(token) });
  t.equal(await codeOf(next), 401, 'a logout ends the links');
  t.ok(events.some((event) => event.includes(`"requestURI":"${PROXY}/"`)));
  t.notOk(events.some((event) => event.includes(token) || event.includes(credential)));
});
