/** Replicas with real access files, on an in-memory mesh. */

import t, { type Test } from 'tap';
import { systemClock } from '../../../src/lib/clock.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { createAuthority } from '../../../src/lib/x509.ts';
import { AccessComparison } from '../../../src/membership/access-comparison/access-comparison.ts';
import { describeDifferences } from '../../../src/membership/access-comparison/differences.ts';
import type { Mesh } from '../../../src/mesh/types.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { chainOf, filesOf, startCompany, webhookEntry } from '../../api/access/company.ts';
import { startRecordingWebhook } from '../../api/access/recording-webhook.ts';
import { admission, podSecurity } from '../../api/access/refused-files.ts';
import { withInbox } from '../../support/inbox.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';
import { until } from '../../support/until.ts';

type Flags = Record<string, string>;

const hook = await startRecordingWebhook(t);
const { write } = hook;

async function digestsOf(t: Test, flags: Flags, onChange = () => {}) {
  const { followed } = await startCompany(t, flags);
  const { config } = resolveConfig({ flags, environment: {} });
  return followed.meanings.digests(config, 'cluster', onChange);
}

async function startReplica(t: Test, mesh: Mesh, flags: Flags) {
  const own = await digestsOf(t, flags, () => comparison.announce());
  const nodeOf = (peer: string) => `node-${peer}`;
  const comparison: AccessComparison = new AccessComparison({
    clock: systemClock,
    ...withInbox(mesh),
    nodeOf,
    own,
  });
  t.teardown(() => comparison.stop());
  return comparison;
}

t.test('access comparison: every replica names the nodes and the file', async (t) => {
  const network = new MemoryNetwork();
  const [a, b, c] = [network.start('a'), network.start('b'), network.start('c')];
  network.start('of-0.5.0');
  const hookOf = async (path: string) => ({
    authenticationTokenWebhookConfigFile: await write(
      path,
      hook.kubeconfig({}, { server: `${hook.origin}/${path}` }),
    ),
  });
  const [usual, odd] = [await hookOf('usual'), await hookOf('odd')];
  const all = [
    await startReplica(t, a, usual),
    await startReplica(t, b, usual),
    await startReplica(t, c, odd),
  ];
  const named =
    /config-file has one value on node-a, node-b \(\S+usual\) and another on node-c \(\S+odd\); give/;
  await until(() => all.every((one) => named.test(one.problem() ?? '')), 'all report');
  t.equal(new Set(all.map((one) => one.problem())).size, 1);

  await write('odd', hook.kubeconfig({}, { server: `${hook.origin}/usual` }));
  await until(() => all.every((one) => one.problem() === undefined), 'a reload ends the report');
  await hookOf('odd');
  await until(() => all.every((one) => one.problem() !== undefined), 'a reload begins it');
  network.kill('c');
  network.start('c');
  await until(() => all[0]?.problem() === undefined, 'c is back with a release that does not tell');
});

t.test('access comparison: a lost question is repeated, and then none is sent', async (t) => {
  const network = new MemoryNetwork();
  const [a, b] = [network.start('a'), network.start('b')];
  await startReplica(t, b, { anonymousAuth: 'false' });
  const request = a.request.bind(a);
  let questions = 0;
  a.request = (...question) =>
    questions++ === 0
      ? Promise.reject(new SkeinError('deadline-exceeded', 'lost'))
      : request(...question);
  const first = await startReplica(t, a, {});
  await until(() => first.problem() !== undefined, 'the difference is found');
  t.match(first.problem(), '--anonymous-auth has one value on node-a and another on node-b');
  t.equal(questions, 2);
});

t.test('access comparison: the meaning counts, not the spelling or own credentials', async (t) => {
  const other = (await createAuthority()).certificatePem;
  const policy = (level: string) =>
    `apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: ${level}}]`;
  const standards = (enforce: string, namespaces: string[]) =>
    admission({
      name: 'PodSecurity',
      configuration: podSecurity({ defaults: { enforce }, exemptions: { namespaces } }),
    });
  const chain = async (name: string, user: object, ca: string) => {
    const cluster = {
      server: 'https://hook.test',
      'certificate-authority': await write(`${name}.crt`, ca),
    };
    return chainOf('RBAC', webhookEntry('a', await write(name, hook.kubeconfig(user, cluster))));
  };
  const pair = { 'client-certificate': hook.certFile, 'client-key': hook.keyFile };
  /** For each setting: a file, one with the same meaning, and one with another. */
  const cases: Record<string, readonly (string | object)[]> = {
    tokenAuthFile: [
      'hush,a,1,"x,y"\nt,b,2',
      '# staff\nt,b,2\nhush,a,1,"y,x"',
      'hash,a,1,"x,y"\nt,b,2',
    ],
    auditPolicyFile: [policy('None'), `# nothing\n${policy('"None"')}`, policy('Request')],
    admissionControlConfigFile: [
      standards('baseline', ['a', 'b']),
      standards('baseline', ['b', 'a']),
      standards('restricted', ['a', 'b']),
    ],
    authorizationConfig: [
      await chain('one', { token: 'hush' }, hook.pems.ca),
      await chain('two', pair, `our CA\n${hook.pems.ca}`),
      await chain('three', { token: 'hush' }, other),
    ],
    consoleOidcClientSecretFile: ['hush', 'hush\n', 'hash'],
    requestheaderClientCaFile: [`${hook.pems.ca}\n${other}`, `${other}\n${hook.pems.ca}`, other],
  };
  const beside: Record<string, Flags> = {
    auditPolicyFile: { auditLogPath: await write('audit.log', '') },
    consoleOidcClientSecretFile: { oidcIssuerUrl: hook.origin, oidcClientId: 'skein' },
    requestheaderClientCaFile: { requestheaderUsernameHeaders: 'X-User' },
  };
  for (const [key, contents] of Object.entries(cases)) {
    const all = [];
    for (const [at, content] of contents.entries()) {
      const path = await (await filesOf(t))('file', content);
      all.push([`n${at}`, (await digestsOf(t, { [key]: path, ...beside[key] }))()] as const);
    }
    t.match(
      describeDifferences(new Map(all)),
      /: --\S+ has one value on n0, n1 \(.*\) and another on n2 [^;]*; give/,
      key,
    );
    t.notMatch(JSON.stringify(all), /hush/);
  }
});

t.test('access comparison: a flag that a release lacks is no difference', async (t) => {
  const newer = { '--old': { digest: 'a' }, '--new': { digest: 'b' } };
  const replicas = new Map(Object.entries({ n1: newer, n2: { '--old': { digest: 'a' } } }));
  t.equal(describeDifferences(replicas), undefined);
});
