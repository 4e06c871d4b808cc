/** How the server of a kubeconfig is called: credentials that change, redirects, and errors. */

import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { WebhookClient } from '../../../src/api/access/kubeconfig/webhook-client.ts';
import { readWebhookServer } from '../../../src/api/access/kubeconfig/webhook-server.ts';
import { createWebhookSink } from '../../../src/api/audit/webhook.ts';
import { type Clock, systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { CLOSED_PORT } from '../../support/free-port.ts';
import { startProxy, trustOnMachine, useProxy } from '../../support/outbound.ts';
import { chainOf, startCompany, webhookEntry } from './company.ts';
import { type RecordingWebhook, startRecordingWebhook } from './recording-webhook.ts';
import { KUBECONFIGS } from './stock/kubeconfigs.ts';

const HOUR_MS = 3_600_000;

async function clientOf(t: Test, hook: RecordingWebhook, kubeconfig: object | string) {
  let aheadMs = 0;
  const clock: Clock = {
    ...systemClock,
    nowMs: () => systemClock.nowMs() + aheadMs,
    monotonicMs: () => systemClock.monotonicMs() + aheadMs,
  };
  const path = await hook.write('kubeconfig', kubeconfig);
  const client = new WebhookClient(clock, await readWebhookServer(path, () => {}));
  t.teardown(() => client.close());
  const signal = new AbortController().signal;
  return {
    client,
    path,
    post: (secret?: string) => client.post({ body: '{}', secret, timeoutMs: 30_000, signal }),
    advance(ms: number) {
      aheadMs += ms;
    },
  };
}

t.test('webhook calls: the files of common authenticators work', async (t) => {
  for (const [name, kubeconfigOf] of Object.entries(KUBECONFIGS).slice(0, 5)) {
    const hook = await startRecordingWebhook(t);
    const { post } = await clientOf(t, hook, await kubeconfigOf(hook));
    t.equal((await post()).status, 200, name);
  }
});

t.test("webhook calls: a program's token is kept until it expires or is refused", async (t) => {
  const hook = await startRecordingWebhook(t);
  const end = new Date(Date.now() + HOUR_MS).toISOString();
  const exec = await hook.exec(`{ token: crypto.randomUUID(), expirationTimestamp: '${end}' }`);
  const { post, advance } = await clientOf(t, hook, hook.kubeconfig({ exec }));
  const tokens = () => new Set(hook.calls.map(({ authorization }) => authorization)).size;
  await Promise.all([post(), post()]);
  advance(2_000);
  await post();
  t.equal(tokens(), 1);
  hook.replyWith(() => ({ status: 401 }));
  await t.rejects(post(), /answered 401/);
  hook.replyWith(() => undefined);
  await post();
  t.equal(tokens(), 2, 'after a refusal');
  advance(HOUR_MS);
  await post();
  t.equal(tokens(), 3, 'after its expiry');
});

t.test('webhook calls: a program that fails is named, and nothing is sent', async (t) => {
  const cases: [string, RegExp][] = [
    [
      '[console.error("no login for", process.env.KEY), process.exit(3)]',
      /code 3: no login for \[red/,
    ],
    ['{}', /has printed neither a token nor a certificate/],
    ['{ token: "a\\nb" }', /has printed no ExecCredential of .*v1 with a status$/],
  ];
  for (const [status, message] of cases) {
    const hook = await startRecordingWebhook(t);
    const exec = await hook.exec(status, { env: [{ name: 'KEY', value: 'hush-hush' }] });
    const { post } = await clientOf(t, hook, hook.kubeconfig({ exec }));
    await t.rejects(post(), { message });
    t.strictSame(hook.calls, []);
  }
});

t.test("webhook calls: a program gets a proxy and the machine's CAs", async (t) => {
  const hook = await startRecordingWebhook(t);
  useProxy(t, (await startProxy(t)).url);
  const status = '{ token: [process.env.HTTPS_PROXY, process.env.SSL_CERT_FILE].join() }';
  const { post } = await clientOf(t, hook, hook.kubeconfig({ exec: await hook.exec(status) }));
  await post();
  t.match(hook.calls[0]?.authorization, /^Bearer http:.+,.+ca\.crt$/);
});

t.test('webhook calls: renewed tokens of auth-provider are saved', async (t) => {
  const hook = await startRecordingWebhook(t);
  const kubeconfig = KUBECONFIGS['auth-provider: an ID token that must be renewed'](hook);
  const { post, path } = await clientOf(t, hook, kubeconfig);
  await post();
  t.match(await readFile(path, 'utf8'), /second/);
  const { plugin } = await readWebhookServer(path, t.fail);
  const sent = hook.calls.at(-1)?.authorization?.replace('Bearer ', '');
  t.match(plugin, { tokens: { 'id-token': String(sent), 'refresh-token': 'second' } });
});

t.test('webhook calls: an error names the hop and the reason, and no secret', async (t) => {
  const hook = await startRecordingWebhook(t);
  const secret = 'a-token-to-keep-secret';
  const message = `no account for ${secret.slice(0, 12)}.. of own-token`;
  hook.replyWith(() => ({ status: 403, body: JSON.stringify({ message }) }));
  const direct = await clientOf(t, hook, hook.kubeconfig({ token: 'own-token' }));
  await t.rejects(direct.post(secret), {
    message: /^127.0.0.1:\d+ answered 403 Forbidden \(no account for \[redacted\] of \*+\)$/,
  });
  const proxy = `127.0.0.1:${CLOSED_PORT}`;
  const kubeconfig = hook.kubeconfig({}, { 'proxy-url': `http://me:hush@${proxy}` });
  await t.rejects((await clientOf(t, hook, kubeconfig)).post(), {
    message: new RegExp(`^(?!.*hush)the proxy ${proxy}.* cannot be reached`),
  });
});

t.test("webhook calls: reviews use the node's proxy and the machine's CAs", async (t) => {
  const [hook, proxy] = [await startRecordingWebhook(t), await startProxy(t, { password: 'hush' })];
  useProxy(t, proxy.url);
  trustOnMachine(t, hook.pems.ca);
  const cluster = { server: `https://hook.test:${hook.port}`, 'certificate-authority': '' };
  const path = await hook.write('kubeconfig', hook.kubeconfig({}, cluster));
  const tokens = await startCompany(t, { authenticationTokenWebhookConfigFile: path });
  t.match(await tokens.whoIs(tokens.withToken('of-ann')), { username: 'ann' });
  t.strictSame(proxy.requests, [`CONNECT hook.test:${hook.port}`]);

  proxy.answer = 'never';
  const chain = chainOf(webhookEntry('guard', path, { timeout: '1s' }));
  const guarded = await startCompany(t, { authorizationConfig: await hook.write('chain', chain) });
  t.equal((await guarded.ask('/api/v1/pods', { as: await guarded.user('ann') })).code, 503);
  t.match(
    guarded.problem(),
    new RegExp(`^(?!.*hush).* fails: the proxy ${proxy.name}, on the way`),
  );
});

t.test('webhook calls: a review follows no redirect to another server', async (t) => {
  const [hook, other] = [await startRecordingWebhook(t), await startRecordingWebhook(t)];
  hook.replyWith(() => ({ status: 307, headers: { location: other.origin } }));
  const { post } = await clientOf(t, hook, hook.kubeconfig({ token: 'hush' }));
  await t.rejects(post(), /answered 307/);
  t.strictSame(other.calls, []);
});

t.test('webhook calls: the page at the end of a redirect is no answer to a review', async (t) => {
  const [hook, other] = [await startRecordingWebhook(t), await startRecordingWebhook(t)];
  const path = await hook.write('kubeconfig', hook.kubeconfig());
  const authorizationConfig = await hook.write(
    'chain',
    chainOf(webhookEntry('guard', path), 'RBAC'),
  );
  const api = await startCompany(t, { authorizationConfig });
  await api.grant('cluster-admin', { kind: 'User', name: 'ann' });
  for (const location of ['/login', `http://${other.plainHost}/login`]) {
    hook.replyWith(({ path }) =>
      path === '/review' ? { status: 302, headers: { location } } : undefined,
    );
    api.advance(HOUR_MS);
    t.equal((await api.ask('/api/v1/pods', { as: await api.user('ann') })).code, 503, location);
  }
  t.strictSame(other.calls, []);
});

t.test('webhook calls: a server that needs the reading of 0.5.0 is still reached', async (t) => {
  const hook = await startRecordingWebhook(t);
  const slashed = hook.kubeconfig({}, { server: `${hook.origin}/review/` });
  const both = hook.kubeconfig({ token: 'own', tokenFile: await hook.write('token', 'stale') });
  const cases = [
    [slashed, { status: 404 }, 3],
    [slashed, { status: 301, headers: { location: '/review/' } }, 4],
    [both, { status: 401 }, 3],
  ] as const;
  for (const [kubeconfig, refusal, calls] of cases) {
    hook.replyWith(({ path, authorization }) =>
      path === '/review/' || authorization === 'Bearer own' ? undefined : refusal,
    );
    const { post } = await clientOf(t, hook, kubeconfig);
    t.match([await post(), await post()], Array(2).fill({ status: 200, method: 'POST' }));
    t.equal(hook.calls.splice(0).length, calls, 'the reading that has worked comes first');
  }
});

t.test('webhook calls: audit events that a redirect drops count as lost', async (t) => {
  const hook = await startRecordingWebhook(t);
  hook.replyWith(({ path }) =>
    path === '/review' ? { status: 302, headers: { location: '/login' } } : undefined,
  );
  const { client } = await clientOf(t, hook, hook.kubeconfig());
  let lost = 0;
  const onLost = (events: number) => {
    lost += events;
  };
  const components = { clock: systemClock, random: seededRandom(1), log: silentLogger, onLost };
  const sink = createWebhookSink(components, client, { retryMs: 1 });
  sink.take('1');
  await sink.close(30_000);
  t.equal(lost, 1);
});

t.test('webhook calls: all three webhooks follow a token file that rotates', async (t) => {
  const hook = await startRecordingWebhook(t);
  await hook.write('token', 'old');
  const path = await hook.write('kubeconfig', hook.kubeconfig({ tokenFile: 'token' }));
  const rules = [{ level: 'Metadata', users: ['ann'] }];
  const api = await startCompany(t, {
    authenticationTokenWebhookConfigFile: path,
    authorizationMode: 'RBAC,Webhook',
    authorizationWebhookConfigFile: path,
    auditWebhookConfigFile: path,
    auditPolicyFile: await hook.write('policy', {
      apiVersion: 'audit.k8s.io/v1',
      kind: 'Policy',
      rules,
    }),
  });
  await hook.write('token', 'new');
  await api.until(() => api.logged.filter((line) => /is in force/.test(line)).length === 3);
  t.equal((await api.ask('/api/v1/pods', api.withToken('of-ann'))).code, 403);
  await api.audit?.close();
  t.strictSame(
    hook.calls.map(({ authorization }) => authorization),
    Array(3).fill('Bearer new'),
  );
});
