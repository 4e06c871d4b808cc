/** Audit events of HTTP requests. */

import { join } from 'node:path';
import t, { type Test } from 'tap';
import { AuditLog, type AuditSink } from '../../../src/api/audit/audit-log.ts';
import { auditedVerbs } from '../../../src/api/audit/audited-verbs.ts';
import { auditEvent, OBJECT_BYTES_MAX } from '../../../src/api/audit/event.ts';
import { openLogFile } from '../../../src/api/audit/log-file.ts';
import { readAuditPolicy } from '../../../src/api/audit/policy.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { Registry } from '../../../src/lib/metrics.ts';
import { testdir } from '../../support/testdir.ts';
import { type Harness, startServer } from '../http/harness.ts';
import { configMap, setUp } from '../verbs/harness.ts';

// biome-ignore lint/suspicious/noExplicitAny: tests look into arbitrary events
type Event = any;

const API = '/api/v1/namespaces/default';

const policyOf = (rules: string) =>
  readAuditPolicy(`{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [${rules}]}`);

/** A server with an audit log, and a way to get the events that a request of a certain id has left. */
async function audited(t: Test, rules: string) {
  const events: Event[] = [];
  const audit = new AuditLog(
    { sinks: [into(events)], clock: systemClock, metrics: new Registry() },
    policyOf(rules),
  );
  const server = await startServer(t, { audit });
  await server.createNamespace();
  const of = async (id: string): Promise<Event[]> => {
    const found = () => events.filter(({ auditID }) => auditID === id);
    await server.until(() => found().some(({ stage }) => stage === 'ResponseComplete'));
    return found();
  };
  return { server, of, events };
}

const into = (events: Event[]): AuditSink => ({
  take: (event) => void events.push(JSON.parse(event)),
  close: async () => {},
});

const ask = (server: Harness, id: string, path: string, more: object = {}) =>
  server.ask(path, { ...more, headers: { 'Audit-ID': id, 'User-Agent': 'test/1' } });

t.test('audit: events have user, verb, time, source and response', async (t) => {
  const { server, of } = await audited(t, '{level: Metadata}');
  const body = { metadata: { name: 'a' }, data: { k: 'hush' } };
  const answer = await ask(server, 'one', `${API}/secrets`, { method: 'POST', body });
  t.equal(answer.headers['audit-id'], 'one');
  const [received, complete, ...others] = await of('one');
  t.same(others, []);
  t.match(received, {
    kind: 'Event',
    apiVersion: 'audit.k8s.io/v1',
    level: 'Metadata',
    stage: 'RequestReceived',
    responseStatus: undefined,
  });
  t.match(complete, {
    stage: 'ResponseComplete',
    requestURI: `${API}/secrets`,
    verb: 'create',
    user: { username: 'admin', groups: ['system:masters', 'system:authenticated'] },
    sourceIPs: ['127.0.0.1'],
    userAgent: 'test/1',
    objectRef: { resource: 'secrets', namespace: 'default', name: 'a', apiVersion: 'v1' },
    responseStatus: { code: 201 },
    requestReceivedTimestamp: /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/,
    annotations: { 'authorization.k8s.io/decision': 'allow' },
  });
  t.notMatch(JSON.stringify(complete), Buffer.from('hush').toString('base64'));
});

t.test('audit: refusals, failed authentication and impersonation are logged', async (t) => {
  const { server, of } = await audited(t, '{level: Metadata, omitStages: [RequestReceived]}');
  const as = await server.user('ann');
  await ask(server, 'forbidden', `${API}/pods`, { as });
  const [forbidden] = await of('forbidden');
  t.match(forbidden, {
    user: { username: 'ann' },
    responseStatus: { status: 'Failure', reason: 'Forbidden', code: 403, message: /cannot list/ },
    annotations: { 'authorization.k8s.io/decision': 'forbid' },
  });
  const wrong = { Authorization: 'Bearer wrong' };
  for (const [id, path] of [
    ['spoilt', `${API}/pods`],
    ['spoilt-too', '/version'],
  ] as const) {
    await server.ask(path, { as: 'nobody', headers: { ...wrong, 'Audit-ID': id } });
    const [spoilt] = await of(id);
    t.same(spoilt.user, {});
    t.match(spoilt, { requestURI: path, responseStatus: { code: 401 } });
  }
  const acting = { 'Impersonate-User': 'bob', 'Audit-ID': 'acting' };
  await server.ask('/api', { headers: acting });
  t.match(await of('acting'), [
    { user: { username: 'admin' }, impersonatedUser: { username: 'bob' }, verb: 'get' },
  ]);
});

t.test(
  'audit: objects are included by level, without managedFields and up to a size',
  async (t) => {
    const { server, of } = await audited(
      t,
      `{level: Request, verbs: [update], omitManagedFields: true},
     {level: RequestResponse, omitManagedFields: true, omitStages: [RequestReceived]}`,
    );
    const made = await ask(server, 'made', `${API}/configmaps`, {
      method: 'POST',
      body: { metadata: { generateName: 'a-' }, data: { k: 'v' } },
    });
    const { name, uid } = made.body.metadata;
    t.ok(made.body.metadata.managedFields);
    const [event] = await of('made');
    t.match(event, {
      objectRef: { name, uid },
      requestObject: { data: { k: 'v' } },
      responseObject: { metadata: { name, managedFields: undefined }, data: { k: 'v' } },
    });
    const path = `${API}/configmaps/${name}`;
    await ask(server, 'updated', path, { method: 'PUT', body: { ...made.body, data: { k: 'w' } } });
    const [, updated] = await of('updated');
    t.match(updated, {
      requestObject: { metadata: { managedFields: undefined }, data: { k: 'w' } },
      responseObject: undefined,
    });
    const large = { metadata: { name: 'large' }, data: { k: 'x'.repeat(OBJECT_BYTES_MAX) } };
    await ask(server, 'large', `${API}/configmaps`, { method: 'POST', body: large });
    t.match(await of('large'), [
      {
        requestObject: undefined,
        responseObject: undefined,
        annotations: { 'audit.k8s.io/truncated': 'true' },
      },
    ]);
  },
);

t.test('audit: a watch is logged when it starts and when it ends', async (t) => {
  const { server, of, events } = await audited(t, '{level: Metadata}');
  const stages = () => events.filter(({ auditID }) => auditID === 'w').map(({ stage }) => stage);
  const watch = await server.open(`${API}/pods?watch=1`, { headers: { 'Audit-ID': 'w' } });
  await server.until(() => stages().length === 2);
  t.same(stages(), ['RequestReceived', 'ResponseStarted']);
  watch.destroy();
  const all = await of('w');
  t.match(all.at(-1), { verb: 'watch', stage: 'ResponseComplete', responseStatus: { code: 200 } });
});

t.test('audit: a hanging disk does not block requests, and losses are counted', async (t) => {
  let lost = 0;
  const file = await openLogFile(
    {
      clock: systemClock,
      log: silentLogger,
      onLost: (events) => {
        lost += events;
      },
      write: () => new Promise(() => {}),
    },
    {
      path: join(testdir(t), 'audit.log'),
      queueBytesMax: 2_000,
      fileBytesMax: 1_000_000,
      backupsMax: 1,
      ageDaysMax: 1,
    },
  );
  const parts = { sinks: [file], clock: systemClock, metrics: new Registry() };
  const audit = new AuditLog(parts, policyOf('{level: Metadata}'));
  const server = await startServer(t, { audit });
  for (let index = 0; index < 20; index++) t.equal((await server.ask('/api')).code, 200);
  await server.until(() => lost > 20);
});

t.test('audit: writes by the cluster’s own components are logged under their users', async (t) => {
  const events: Event[] = [];
  const audit = new AuditLog(
    { sinks: [into(events)], clock: systemClock, metrics: new Registry() },
    policyOf(
      `{level: None, users: ['system:node:n1']},
       {level: Request, omitManagedFields: true, omitStages: [RequestReceived]}`,
    ),
  );
  const { verbs, target } = await setUp();
  const own = auditedVerbs(verbs, audit);
  const name = 'system:serviceaccount:kube-system:deployment-controller';
  const context = { user: { name, groups: [] }, warnings: [], fieldManager: 'skein-deployment' };
  const where = target('apps/deployments', 'default');
  await own.create(context, target('configmaps', 'default'), configMap('a'));
  await t.rejects(own.delete(context, target('configmaps', 'default', 'b')));
  await own.list(context, where);
  await own.create(
    { ...context, user: { name: 'system:node:n1', groups: [] } },
    target('configmaps', 'default'),
    configMap('c'),
  );
  t.match(events, [
    {
      stage: 'ResponseComplete',
      requestURI: '/api/v1/namespaces/default/configmaps',
      verb: 'create',
      user: { username: name },
      userAgent: 'skein-deployment',
      objectRef: { resource: 'configmaps', namespace: 'default', name: 'a' },
      requestObject: { metadata: { name: 'a' } },
      responseStatus: { code: 201 },
    },
    {
      requestURI: '/api/v1/namespaces/default/configmaps/b',
      verb: 'delete',
      responseStatus: { code: 404, reason: 'NotFound' },
    },
  ]);
  t.equal(events.length, 2);
});

t.test('audit: requests outside of the policy leave no event', async (t) => {
  const { server, of, events } = await audited(
    t,
    `{level: None, nonResourceURLs: ['/livez*']}, {level: Metadata}`,
  );
  const { headers } = await ask(server, 'health', '/livez');
  t.equal(headers['audit-id'], undefined);
  await ask(server, 'version', '/version');
  t.equal((await of('version')).length, 2);
  t.notOk(events.some(({ auditID }) => auditID === 'health'));
});

t.test('audit: omitManagedFields omits nothing else', async (t) => {
  const request = {
    verb: 'patch',
    group: '',
    resource: 'pods',
    subresource: '',
    namespace: 'a',
    name: 'a',
  };
  const facts = { auditId: 'a', uri: '/', request, sourceIPs: [], userAgent: '', receivedMs: 0 };
  for (const requestObject of [[{ op: 'remove', path: '/data' }], { items: { a: 1 } }]) {
    const now = { stage: 'ResponseComplete', atMs: 0, annotations: {}, requestObject } as const;
    const event = auditEvent({ level: 'Request', omitManagedFields: true }, facts, now);
    t.strictSame(event['requestObject'], requestObject);
  }
});

t.test('audit: the bodies of a non-resource request are not recorded', async (t) => {
  const request = { verb: 'post', path: '/skein/v1/commands/fleet/token' };
  const facts = { auditId: 'a', uri: '/', request, sourceIPs: [], userAgent: '', receivedMs: 0 };
  const bodies = { requestObject: { key: 'secret' }, responseObject: { token: 'secret' } };
  const now = {
    stage: 'ResponseComplete',
    atMs: 0,
    annotations: {},
    code: 200,
    ...bodies,
  } as const;
  const event = auditEvent({ level: 'RequestResponse', omitManagedFields: false }, facts, now);
  t.notMatch(JSON.stringify(event), /secret/);
});

t.test('audit: a policy is YAML 1.1', async (t) => {
  const { rules } = policyOf('&a {level: Request, omitManagedFields: yes}, {<<: *a, verbs: [get]}');
  t.match(rules[1], { level: 'Request', omitManagedFields: true, verbs: ['get'] });
});
