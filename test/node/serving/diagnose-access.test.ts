/** `skein doctor` finds the access settings that stop a start, and those that a start warns of. */

import { once } from 'node:events';
import { chmod } from 'node:fs/promises';
import { type AddressInfo, connect, createServer } from 'node:net';
import { dirname } from 'node:path';
import t from 'tap';
import { createAuthority } from '../../../src/api/auth/pki.ts';
import { diagnoseAccess } from '../../../src/node/serving/diagnose-access.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { chainOf, filesOf, webhookEntry } from '../../api/access/company.ts';
import { admission, podSecurity } from '../../api/access/refused-files.ts';

const write = await filesOf(t);
const folder = dirname(await write('empty', ''));
const absent = `${folder}/absent`;
const check = (flags: object) =>
  diagnoseAccess(resolveConfig({ flags: { dataDir: absent, ...flags }, environment: {} }).config);
const kubeconfigOf = (server: string) =>
  write('kubeconfig', {
    clusters: [{ name: 'hook', cluster: { server } }],
    contexts: [{ name: 'hook', context: { cluster: 'hook' } }],
  });

t.test('doctor: what stops a start is an error', async (t) => {
  const configuration = podSecurity({ defaults: { enforce: 'Restricted' } });
  const plugins = await write('admission', admission({ name: 'PodSecurity', configuration }));
  const chain = await write('chain', chainOf(webhookEntry('guard', absent)));
  const rules = [{ level: 'Metadata' }];
  const policy = await write('policy', { apiVersion: 'audit.k8s.io/v1', kind: 'Policy', rules });
  const cases: [object, RegExp][] = [
    [{ admissionControlConfigFile: plugins }, /defaults.enforce: must be privileged/],
    [{ enableAdmissionPlugins: 'Priority', disableAdmissionPlugins: 'Priority' }, /at once/],
    [{ authorizationMode: 'Node,RBAC,Webhook' }, /webhook-config-file belong together/],
    [{ authorizationConfig: chain }, /kubeConfigFile: .*ENOENT/],
    [{ authenticationConfig: await write('login', 'jwt: [') }, /^--authentication-config: /],
    [{ authenticationTokenWebhookConfigFile: absent }, /^--authentication-token-webhook/],
    [{ tokenAuthFile: await write('tokens', 'hush') }, /^token file, line 1: (?!.*hush)/],
    [{ auditPolicyFile: absent, auditLogPath: absent }, /^--audit-policy-file: ENOENT/],
    [{ auditPolicyFile: policy, auditLogPath: folder }, /^--audit-log-path: .* is a directory/],
  ];
  for (const [flags, detail] of cases) {
    t.match(await check(flags), { length: 1, 0: { check: 'access', level: 'error', detail } });
  }
});

t.test('doctor: valid access settings pass, and no server is called', async (t) => {
  const ports: unknown[] = [];
  const server = createServer((socket) => {
    ports.push(socket.remotePort);
    socket.destroy();
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  const { port } = server.address() as AddressInfo;
  const found = await check({
    oidcIssuerUrl: `https://127.0.0.1:${port}`,
    oidcClientId: 'skein',
    authenticationTokenWebhookConfigFile: await kubeconfigOf(`http://127.0.0.1:${port}`),
    requestheaderClientCaFile: await write('ca.crt', (await createAuthority()).certificatePem),
    requestheaderUsernameHeaders: 'X-User',
  });
  t.match(found, { length: 1, 0: { level: 'ok' } });
  // Connections are accepted in their order.
  await once(connect(port, '127.0.0.1').resume(), 'close');
  t.equal(ports.length, 1, "only the test's own connection");
});

t.test('doctor: groups without quotes, and a webhook without TLS, are warnings', async (t) => {
  const tokenAuthFile = await write('tokens', 'tok1,ann,1,"a,b",\ntok2,sue,2,a,b\n');
  t.match(await check({ tokenAuthFile }), {
    length: 1,
    0: { level: 'warning', detail: /^token file, line 2: (?!.*tok2)/, remedy: /in quotes/ },
  });
  const path = await kubeconfigOf('http://me:hush@hook.invalid/review?key=hush');
  const auditPolicyFile = await write('policy', {
    apiVersion: 'audit.k8s.io/v1',
    kind: 'Policy',
    rules: [{ level: 'None' }],
  });
  for (const flags of [
    { authenticationTokenWebhookConfigFile: path },
    { authorizationMode: 'Webhook', authorizationWebhookConfigFile: path },
    { auditPolicyFile, auditWebhookConfigFile: path },
  ]) {
    const detail = /^(?!.*hush).* at http:..hook.invalid is called without TLS/;
    t.match(await check(flags), { length: 1, 0: { level: 'warning', detail } });
  }
});

t.test('doctor: a file that only root can read is no error without root', async (t) => {
  const path = await kubeconfigOf('https://hook.invalid');
  const flags = { authorizationMode: 'Webhook', authorizationWebhookConfigFile: path };
  // This loads the code, which another user may be unable to read.
  t.match(await check(flags), [{ level: 'ok' }]);
  await chmod(path, 0);
  const isRoot = process.geteuid?.() === 0;
  if (isRoot) process.seteuid?.(65_534);
  const found = await check(flags).finally(() => isRoot && process.seteuid?.(0));
  t.match(found, [{ level: 'warning', detail: /^not tried without root: .*EACCES/ }]);
});
