/** Authentication and authorization of requests. */

import { X509Certificate } from 'node:crypto';
import { connect } from 'node:tls';
import { decodeJwt } from 'jose';
import t from 'tap';
import { createAuthenticator } from '../../../src/api/auth/authenticator.ts';
import { DEFAULT_ISSUER } from '../../../src/api/auth/default-issuer.ts';
import { createLiveObjects } from '../../../src/api/auth/live-objects.ts';
import { createAuthority, issueClient, issueServing } from '../../../src/api/auth/pki.ts';
import {
  createServiceAccountTokens,
  createTokenKey,
} from '../../../src/api/auth/service-account-tokens.ts';
import { readTokenFile } from '../../../src/api/auth/static-tokens.ts';
import { fixedTokenKeys } from '../../../src/api/auth/token-keys.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import type { StoredObject } from '../../../src/store/types.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { startServer } from '../http/harness.ts';

const DAY_MS = 86_400_000;
const PODS = '/api/v1/namespaces/default/pods';

const expiresAtMs = (pem: string) => new X509Certificate(pem).validToDate.getTime();

t.test('pki: certificates chain to the CA and have their usages', async (t) => {
  const clock = new VirtualClock();
  const authority = await createAuthority({ clock, lifetimeMs: 3650 * DAY_MS });
  const serving = await issueServing(
    authority,
    { nodeName: 'n1', addresses: ['10.1.2.3', 'n1.lab', '10.96.0.1'] },
    { clock },
  );
  const ca = new X509Certificate(authority.certificatePem);
  const leaf = new X509Certificate(serving.certificatePem);
  t.ok(leaf.verify(ca.publicKey) && leaf.checkIssued(ca));
  for (const name of ['n1', 'n1.lab', 'kubernetes.default.svc', 'localhost']) {
    t.ok(leaf.checkHost(name), name);
  }
  for (const address of ['10.1.2.3', '10.96.0.1', '127.0.0.1'])
    t.ok(leaf.checkIP(address), address);
  t.equal(Date.parse(leaf.validFrom), clock.nowMs() - DAY_MS, 'back-dated');
  t.equal(expiresAtMs(serving.certificatePem), clock.nowMs() + 365 * DAY_MS);
  clock.advance(3500 * DAY_MS);
  const late = await issueClient(authority, { name: 'x', groups: [] }, { clock });
  t.equal(
    expiresAtMs(late.certificatePem),
    expiresAtMs(authority.certificatePem),
    'a leaf never outlives its authority',
  );
  clock.advance(200 * DAY_MS);
  await t.rejects(issueClient(authority, { name: 'x', groups: [] }, { clock }), {
    code: 'config-invalid',
  });
});

t.test('auth: a CA that was created by a clock decades off is valid today', async (t) => {
  for (const wrongMs of [0, Date.now() + 7000 * DAY_MS]) {
    const { certificatePem } = await createAuthority({ clock: new VirtualClock(wrongMs) });
    t.ok(Date.parse(new X509Certificate(certificatePem).validFrom) < Date.now());
    t.ok(expiresAtMs(certificatePem) > Date.now());
  }
});

t.test('auth: a fresh certificate is valid by a clock that is hours behind', async (t) => {
  const clock = new VirtualClock();
  const authority = await createAuthority({ clock });
  const leaf = await issueClient(authority, { name: 'x', groups: [] }, { clock });
  for (const { certificatePem } of [authority, leaf]) {
    const from = Date.parse(new X509Certificate(certificatePem).validFrom);
    t.ok(from <= clock.nowMs() - 12 * 3_600_000);
  }
});

t.test(
  'certificates: subject is user and groups; unknown CAs and wrong usages are refused',
  async (t) => {
    const server = await startServer(t);
    const whoami = async (as: Parameters<typeof server.ask>[1]) =>
      server.ask('/apis/authentication.k8s.io/v1/selfsubjectreviews', {
        method: 'POST',
        body: {},
        ...as,
      });
    const ann = await whoami({ as: await server.user('ann', ['dev', 'a,b=c']) });
    t.match(ann, {
      code: 201,
      body: { status: { userInfo: { username: 'ann' } } },
    });
    t.same(ann.body.status.userInfo.groups, ['dev', 'a,b=c', 'system:authenticated']);
    const stranger = await issueClient(await createAuthority(), {
      name: 'admin',
      groups: ['system:masters'],
    });
    t.equal((await whoami({ as: stranger })).code, 401, 'signed by another authority');
    const purpose = await issueServing(server.authority, { nodeName: 'n', addresses: [] });
    t.equal((await whoami({ as: purpose })).code, 401, 'not a client certificate');
    const old = await issueClient(
      server.authority,
      { name: 'ann', groups: [] },
      { clock: new VirtualClock(), lifetimeMs: 1000 },
    );
    const expired = /expired at 2020-01-01T00:00:01Z.*CertificateSigningRequest/;
    const refusal = { code: 401, body: { message: expired }, headers: { warning: expired } };
    t.match(await whoami({ as: old }), refusal);
    t.match(await server.ask('/version', { as: old }), refusal, 'at a public path');
    const past = { clock: new VirtualClock(), lifetimeMs: 1000 };
    const admin = { name: 'admin', groups: ['system:masters'] };
    const ofAdmin = await whoami({ as: await issueClient(server.authority, admin, past) });
    t.match(ofAdmin.body.message, 'skein kubeconfig --merge');
    const foreign = await whoami({ as: await issueClient(await createAuthority(), admin, past) });
    t.equal(foreign.body.message, 'Unauthorized', 'a stranger learns nothing');
  },
);

t.test('certificates: a resumed TLS session keeps its user', async (t) => {
  const server = await startServer(t);
  const options = {
    port: server.port,
    host: '127.0.0.1',
    servername: 'localhost',
    ca: server.authority.certificatePem,
    cert: server.admin.certificatePem,
    key: server.admin.keyPem,
  };
  const get = 'GET /api HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n';
  const session = await new Promise<Buffer>((resolve, reject) => {
    const socket = connect(options, () => socket.write(get));
    socket.on('session', resolve);
    socket.on('error', reject);
    socket.resume();
  });
  const { cert, key, ...bare } = options;
  t.ok(cert && key);
  const status = await new Promise<string>((resolve, reject) => {
    const socket = connect({ ...bare, session }, () => socket.write(get));
    socket.on('data', (data) =>
      resolve(`${socket.isSessionReused()} ${data.toString().slice(9, 12)}`),
    );
    socket.on('error', reject);
  });
  t.equal(status, 'true 200');
});

t.test('tokens: valid until expiry, revocation, or deletion of their account', async (t) => {
  const clock = new VirtualClock();
  const uids = new Map([
    ['ServiceAccount default/robot', 'u1'],
    ['Pod default/p', 'p1'],
  ]);
  const live = {
    uidOf: (kind: string, namespace: string, name: string) =>
      uids.get(`${kind} ${namespace}/${name}`),
  };
  const keyPem = await createTokenKey();
  const tokens = createServiceAccountTokens({ clock, live }, { keys: fixedTokenKeys(keyPem) });
  const request = {
    namespace: 'default',
    serviceAccount: 'robot',
    serviceAccountUid: 'u1',
    audiences: [],
    expirationSeconds: 3600,
  };
  const { token } = await tokens.issue(request);
  t.match(await tokens.verify(token), {
    user: {
      name: 'system:serviceaccount:default:robot',
      groups: ['system:serviceaccounts', 'system:serviceaccounts:default', 'system:authenticated'],
    },
  });
  const bound = await tokens.issue({
    ...request,
    boundObject: { kind: 'Pod', name: 'p', uid: 'p1' },
  });
  t.match(await tokens.verify(bound.token), {
    user: { extra: { 'authentication.kubernetes.io/pod-name': ['p'] } },
  });
  uids.set('Pod default/p', 'p2');
  t.equal(await tokens.verify(bound.token), undefined, 'the pod was replaced');
  const foreign = await tokens.issue({ ...request, audiences: ['vault'] });
  t.equal(await tokens.verify(foreign.token), undefined, 'meant for somebody else');
  t.ok(await tokens.verify(foreign.token, ['vault']));
  t.equal(await tokens.verify(`${token.slice(0, -4)}AAAA`), undefined, 'tampered with');
  const other = createServiceAccountTokens(
    { clock, live },
    { keys: fixedTokenKeys(await createTokenKey()) },
  );
  t.equal(await other.verify(token), undefined, 'another cluster');
  const rotated = createServiceAccountTokens(
    { clock, live },
    { keys: fixedTokenKeys(await createTokenKey(), keyPem) },
  );
  t.ok(await rotated.verify(token), 'an earlier key is still accepted');
  clock.advance(3_600_000);
  t.equal(await tokens.verify(token), undefined, 'expired, although it was verified before');
  const fresh = await tokens.issue(request);
  uids.delete('ServiceAccount default/robot');
  t.equal(await tokens.verify(fresh.token), undefined, 'the account is gone');
});

t.test("tokens: a pod's token of 1970 is valid once the clock is set", async (t) => {
  const clock = new VirtualClock(5000);
  const keys = fixedTokenKeys(await createTokenKey());
  const tokens = createServiceAccountTokens({ clock, live: { uidOf: () => 'u1' } }, { keys });
  const { token } = await tokens.issue({
    namespace: 'default',
    serviceAccount: 'robot',
    serviceAccountUid: 'u1',
    audiences: [],
    expirationSeconds: 3607,
    boundObject: { kind: 'Pod', name: 'p', uid: 'u1' },
  });
  clock.advance(Date.now());
  t.ok(await tokens.verify(token));
});

t.test('tokens: of pods are valid for a year, with warnafter', async (t) => {
  const clock = new VirtualClock(Date.parse('2026-01-01T00:00:00Z'));
  const live = { uidOf: () => 'u1' };
  const keys = fixedTokenKeys(await createTokenKey());
  const tokens = createServiceAccountTokens({ clock, live }, { keys });
  const request = {
    namespace: 'default',
    serviceAccount: 'robot',
    serviceAccountUid: 'u1',
    audiences: [],
    expirationSeconds: 3607,
  };
  const ofPod = { ...request, boundObject: { kind: 'Pod', name: 'p', uid: 'u1' } };
  const { token, expirationTimestamp } = await tokens.issue(ofPod);
  t.equal(expirationTimestamp, '2026-01-01T01:00:07Z', 'whoever follows it renews it');
  const issuedAt = clock.nowMs() / 1000;
  t.match(decodeJwt(token), { 'kubernetes.io': { warnafter: issuedAt + 3607 } });
  const others = [
    await tokens.issue({ ...ofPod, expirationSeconds: 3600 }),
    await tokens.issue({ ...ofPod, audiences: ['vault'] }),
    await tokens.issue(request),
  ];
  clock.advance(300 * 24 * 3_600_000);
  t.ok(await tokens.verify(token));
  for (const other of others)
    t.equal(await tokens.verify(other.token, [DEFAULT_ISSUER, 'vault']), undefined);
  clock.advance(66 * 24 * 3_600_000);
  t.equal(await tokens.verify(token), undefined);
});
t.test(
  'tokens: one that was issued by a clock that was ahead is good when it is right',
  async (t) => {
    const ahead = new VirtualClock(Date.parse('2026-01-02T00:00:00Z'));
    const right = new VirtualClock(Date.parse('2026-01-01T00:00:00Z'));
    const live = { uidOf: () => 'u1' };
    const options = { keys: fixedTokenKeys(await createTokenKey()) };
    const request = {
      namespace: 'default',
      serviceAccount: 'robot',
      serviceAccountUid: 'u1',
      audiences: [],
      expirationSeconds: 3600,
    };
    const early = createServiceAccountTokens({ clock: ahead, live }, options);
    const { token } = await early.issue(request);
    const tokens = createServiceAccountTokens({ clock: right, live }, options);
    t.ok(await tokens.verify(token));
    right.advance(25 * 3_600_000);
    t.equal(await tokens.verify(token), undefined, 'it ends when it says');
  },
);

t.test('tokens: from a file, as bearer token or WebSocket subprotocol', async (t) => {
  const token = 'a-token-of-the-file';
  const live = { uidOf: () => undefined };
  const serviceAccounts = createServiceAccountTokens(
    { clock: systemClock, live },
    { keys: fixedTokenKeys(await createTokenKey()) },
  );
  const lookups = [readTokenFile(`${token},bot,7,"g"`)];
  const authenticator = createAuthenticator(
    { clock: systemClock, serviceAccounts, lookups },
    { authorityPems: () => [] },
  );
  const request = (headers: object) =>
    ({ headers, socket: {} }) as Parameters<typeof authenticator.authenticate>[0];
  const user = { name: 'bot', groups: ['g', 'system:authenticated'] };
  t.match(await authenticator.authenticate(request({ authorization: `Bearer ${token}` })), user);
  const encoded = Buffer.from(token).toString('base64url');
  const protocol = `v4.channel.k8s.io, base64url.bearer.authorization.k8s.io.${encoded}`;
  t.match(await authenticator.authenticate(request({ 'sec-websocket-protocol': protocol })), user);
  t.equal(await authenticator.authenticate(request({ authorization: 'Bearer wrong' })), undefined);
  t.equal(
    await authenticator.authenticate(request({ authorization: `Basic ${token}` })),
    undefined,
  );
});

t.test(
  'tokens: a service account is authenticated by its token, and authorized by its roles',
  async (t) => {
    const server = await startServer(t);
    await server.createNamespace();
    const accounts = '/api/v1/namespaces/default/serviceaccounts';
    const answer = await server.ask(`${accounts}/default/token`, {
      method: 'POST',
      body: { spec: { expirationSeconds: 600 } },
    });
    t.equal(answer.code, 201, answer.text);
    const headers = { authorization: `Bearer ${answer.body.status.token}` };
    const ask = (path: string) => server.ask(path, { as: 'nobody', headers });
    t.equal((await ask('/api')).code, 200, 'discovery is open to everybody known');
    t.match(await ask(PODS), {
      code: 403,
      body: {
        reason: 'Forbidden',
        message:
          'pods is forbidden: User "system:serviceaccount:default:default" cannot list resource "pods" in API group "" in the namespace "default"',
        details: { kind: 'pods' },
      },
    });
    t.match(await ask('/metrics'), { code: 403, body: { message: /cannot get path "\/metrics"/ } });
    await server.ask(`${accounts}/default`, { method: 'DELETE' });
    t.equal((await ask('/api')).code, 401, 'the account is gone, and its token with it');
  },
);

t.test('impersonation: needs permission', async (t) => {
  const server = await startServer(t);
  const headers = { 'Impersonate-User': 'bob', 'Impersonate-Group': ['a', 'b,c'] };
  const review = {
    method: 'POST',
    body: {},
    headers: { ...headers, 'Impersonate-Extra-acme.com%2Fproject': 'x' },
  };
  const path = '/apis/authentication.k8s.io/v1/selfsubjectreviews';
  const asAdmin = await server.ask(path, review);
  t.same(asAdmin.body.status.userInfo, {
    username: 'bob',
    groups: ['a', 'b,c', 'system:authenticated'],
    extra: { 'acme.com/project': ['x'] },
  });
  const ann = await server.user('ann');
  t.match(await server.ask(path, { ...review, as: ann }), {
    code: 403,
    body: { message: /User "ann" cannot impersonate resource "users"/ },
  });
  t.match(await server.ask('/api', { headers: { 'Impersonate-Group': 'x' } }), { code: 400 });
});

t.test('reviews: of own and other permissions', async (t) => {
  const server = await startServer(t);
  const authorization = '/apis/authorization.k8s.io/v1';
  const ask = (path: string, spec: object, more: object = {}) =>
    server.ask(path, { method: 'POST', body: { spec }, ...more });
  const get = { resourceAttributes: { verb: 'get', resource: 'pods', namespace: 'default' } };
  const ann = await server.user('ann');
  const mine = await ask(`${authorization}/selfsubjectaccessreviews`, get, { as: ann });
  t.match(mine, { code: 201, body: { status: { allowed: false } } });
  const theirs = await ask(`${authorization}/subjectaccessreviews`, {
    ...get,
    user: 'x',
    groups: ['system:masters'],
  });
  t.match(theirs, { code: 201, body: { status: { allowed: true } } });
  const refused = await ask(`${authorization}/subjectaccessreviews`, get, { as: ann });
  t.equal(refused.code, 403);
  const local = `${authorization}/namespaces/default/localsubjectaccessreviews`;
  t.match(await ask(local, { ...get, user: 'x' }), { body: { status: { allowed: false } } });
  const rules = await ask(`${authorization}/selfsubjectrulesreviews`, { namespace: 'default' });
  t.match(rules.body.status.resourceRules, [{ verbs: ['*'] }]);
  const empty = await ask(`${authorization}/selfsubjectaccessreviews`, {});
  t.equal(empty.code, 400);
  const token = await ask('/apis/authentication.k8s.io/v1/tokenreviews', { token: 'nonsense' });
  t.match(token, { code: 201, body: { status: { error: String } } });
  t.equal((await server.ask(`${authorization}/subjectaccessreviews`)).code, 405);
});

t.test('tokens: of a pod that stays Terminating end a minute after its grace', async (t) => {
  const clock = new VirtualClock();
  const deletionTimestamp = new Date(clock.nowMs() + 30_000).toISOString();
  const stored = { object: { metadata: { uid: 'u', deletionTimestamp } } } as StoredObject;
  const live = createLiveObjects({ get: () => stored }, clock);
  clock.advance(90_000);
  t.equal(live.uidOf('Pod', 'default', 'a'), 'u');
  clock.advance(1);
  t.equal(live.uidOf('Pod', 'default', 'a'), undefined);
});

t.test('tokens: a token Secret with legacy-token-invalid-since is not live', async (t) => {
  const uidWith = (since: string, type = 'kubernetes.io/service-account-token') => {
    const labels = { 'kubernetes.io/legacy-token-invalid-since': since };
    const stored = { object: { type, metadata: { uid: 'u', labels } } } as unknown as StoredObject;
    return createLiveObjects({ get: () => stored }, systemClock).uidOf('Secret', 'default', 'a');
  };
  t.equal(uidWith('2026-01-01'), undefined);
  t.equal(uidWith(''), 'u');
  t.equal(uidWith('2026-01-01', 'Opaque'), 'u');
});

t.test('token review: a token without audiences is valid only for those of the API', async (t) => {
  const server = await startServer(t, { lookups: [readTokenFile('static,bot,7')] });
  const review = async (audiences?: string[], token = 'static') => {
    const spec = { token, audiences };
    const path = '/apis/authentication.k8s.io/v1/tokenreviews';
    const { status } = (await server.create(path, { spec })).body;
    return status.authenticated ? status.audiences : 'refused';
  };
  t.equal(await review(['vault']), 'refused');
  t.strictSame(await review(['vault', DEFAULT_ISSUER]), [DEFAULT_ISSUER]);
  t.strictSame(await review(), [DEFAULT_ISSUER]);
  t.strictSame(await review([]), [DEFAULT_ISSUER]);
  await server.createNamespace();
  const path = '/api/v1/namespaces/default/serviceaccounts/default/token';
  const { token } = (await server.create(path, { spec: {} })).body.status;
  t.strictSame(await review([], token), [DEFAULT_ISSUER], "an empty list, and an account's token");
});
