/** `why` and /skein/v1 over HTTPS, with the node's real answers and users of RBAC. */

import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { isDeepStrictEqual } from 'node:util';
import t from 'tap';
import { createLocalClient } from '../../../src/client/local-client.ts';
import type { JournalEntry, Overview } from '../../../src/contracts/diagnostics.ts';
import { checkForWorker } from '../../../src/diagnostics/outages.ts';
import type { Answers, RouteHandler } from '../../../src/diagnostics/types.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { startServer } from '../../api/http/harness.ts';
import { FakeMember } from '../overview/support.ts';

const RBAC = 'rbac.authorization.k8s.io';
const OVERVIEW = '/skein/v1/overview';

const echo: RouteHandler = async ({ rest, access }) => {
  access.require('list', { group: '', resource: 'nodes' });
  return { rest };
};
const api = await startServer(t, {
  diagnostics: { answers: async () => answers, handlers: { echo } },
});
const client = createLocalClient(
  { ...api, kinds: allKinds, clock: systemClock, random: seededRandom(1), logger: silentLogger },
  { user: 'admin', groups: ['system:masters'] },
);
t.teardown(() => client.stop());
const member = new FakeMember();
const answers: Answers = member.answers(client, api.store);

const schema = {
  openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
};
await api.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
  metadata: { name: 'why.example.com' },
  spec: {
    group: 'example.com',
    scope: 'Namespaced',
    names: { kind: 'Reason', plural: 'why' },
    versions: [{ name: 'v1', served: true, storage: true, schema }],
  },
});
const reasonsOf = (namespace: string) => `/apis/example.com/v1/namespaces/${namespace}/why`;
await api.until(async () => (await api.ask(reasonsOf('shop'))).code === 200);
for (const namespace of ['shop', 'bank']) {
  await api.createNamespace(namespace);
  const pods = `/api/v1/namespaces/${namespace}/pods`;
  const name = `${namespace}-pod`;
  await api.create(pods, { metadata: { name }, spec: { containers: [{ name: 'c', image: 'i' }] } });
  await api.create(reasonsOf(namespace), {
    apiVersion: 'example.com/v1',
    kind: 'Reason',
    metadata: { name: `${namespace}-reason` },
    status: { conditions: [{ type: 'Failed', status: 'True', message: `${namespace} is shut` }] },
  });
  const subject = { apiVersion: 'v1', kind: 'Pod', namespace, name };
  member.journal.record({ topic: 'eviction', subject, text: `${name} was evicted` });
}
const metadata = { name: 'viewer' };
const rules = [{ apiGroups: ['*'], resources: ['pods', 'why'], verbs: ['get', 'list'] }];
await api.create(`/apis/${RBAC}/v1/clusterroles`, { metadata, rules });
await api.create(`/apis/${RBAC}/v1/namespaces/shop/rolebindings`, {
  metadata,
  roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: 'viewer' },
  subjects: [{ apiGroup: RBAC, kind: 'User', name: 'viewer' }],
});
const viewer = await api.user('viewer');
await api.create(`/apis/${RBAC}/v1/clusterroles`, {
  metadata: { name: 'fitter' },
  rules: [{ apiGroups: [''], resources: ['nodes'], verbs: ['get', 'list'] }],
});
await api.create(`/apis/${RBAC}/v1/clusterrolebindings`, {
  metadata: { name: 'fitter' },
  roleRef: { apiGroup: RBAC, kind: 'ClusterRole', name: 'fitter' },
  subjects: [{ apiGroup: RBAC, kind: 'User', name: 'fitter' }],
});
const fitter = await api.user('fitter');
const codeOf = async (...asked: Parameters<typeof api.ask>) => (await api.ask(...asked)).code;

await t.test('why: it needs the permission to get the object, and no other', async (t) => {
  const path = (name: string) => `/api/v1/namespaces/${name}/pods/${name}-pod/why`;
  const { body } = await api.ask(path('shop'), { as: viewer });
  t.same(body.subject, { apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name: 'shop-pod' });
  t.equal(await codeOf(path('bank'), { as: viewer }), 403);
  t.equal(await codeOf(path('shop'), { as: 'nobody' }), 403);
  t.equal(await codeOf(path('shop'), { method: 'DELETE' }), 405);
  t.equal(await codeOf(`${path('shop')}/more`), 404);
  t.match((await api.ask(path('none'))).body, { code: 404, message: /pods "none-pod" not found/ });
  t.equal((await api.ask('/api/v1/namespaces/shop/why')).body.subject.kind, 'Namespace');
  t.notMatch((await api.ask('/api/v1')).text, /why/, 'discovery stays as upstream has it');
});

await t.test('why: a custom resource has it, even one whose plural is why', async (t) => {
  t.match((await api.ask(`${reasonsOf('shop')}/shop-reason/why`)).body, {
    subject: { kind: 'Reason' },
  });
});

await t.test('/skein/v1: it is closed to anonymous users, and handlers authorize', async (t) => {
  t.equal(await codeOf(OVERVIEW, { as: 'nobody' }), 403);
  t.equal(await codeOf('/skein/v1/heartbeat', { as: 'nobody' }), 403);
  t.same((await api.ask('/skein/v1/echo/x/y')).body, { rest: 'x/y' });
  t.equal(await codeOf('/skein/v1/echo', { as: viewer }), 403);
  t.equal(await codeOf('/skein/v1/leader/why', { as: viewer }), 403);
  t.match((await api.ask('/skein/v1/leader/why')).body, { cause: /b leads in term 4/ });
  t.equal(await codeOf('/skein/v1/constructor'), 404);
  t.equal(await codeOf(OVERVIEW, { method: 'POST' }), 405);
});

await t.test('/skein/v1: the questions of skein why and status need permissions', async (t) => {
  const object = (namespace: string) =>
    `/skein/v1/why/object?kind=po&namespace=${namespace}&name=${namespace}-pod`;
  t.equal(await codeOf(object('shop'), { as: viewer }), 200);
  t.equal(await codeOf(object('bank'), { as: viewer }), 403);
  t.equal(await codeOf(object('none'), { as: viewer }), 403);
  t.equal(await codeOf('/skein/v1/why/object?kind=pdo&name=a'), 400);
  t.equal(await codeOf('/skein/v1/why/connection?from=shop/shop-pod&to=db:1', { as: viewer }), 403);
  t.equal(await codeOf('/skein/v1/status', { as: viewer }), 403);
  t.equal(await codeOf('/skein/v1/paths', { as: viewer }), 403);
  t.match((await api.ask('/skein/v1/paths?node=b')).body, { paths: [{ from: 'b', to: 'c' }] });
  t.equal((await api.ask('/skein/v1/paths?node=x')).body.code, 400);
});

await t.test('/skein/v1: an answer is complete only for who may get everything', async (t) => {
  for (const path of [OVERVIEW, '/skein/v1/what-if']) {
    t.equal((await api.ask(path)).body.isComplete, true, path);
    const { code, body } = await api.ask(path, { as: fitter });
    t.same([code, body.isComplete], [200, undefined]);
  }
});

await t.test('why: without a quorum a node out of reach is not called ready', async (t) => {
  const status = { conditions: [{ type: 'Ready', status: 'True' }] };
  for (const name of ['a', 'b']) await api.create('/api/v1/nodes', { metadata: { name }, status });
  const ask = async (name: string) => (await api.ask(`/api/v1/nodes/${name}/why`)).body;
  t.match(await ask('b'), { severity: 'ok', cause: /is ready and takes pods$/ });
  member.lost = ['b', 'c'];
  t.match(await ask('b'), { severity: 'error', reason: 'VoterUnreachable' });
  t.match(await ask('a'), { severity: 'unknown', cause: /as last known: node a has no quorum/ });
  member.lost = [];
});

await t.test("why: a crash's output is read once, and only for who may read logs", async (t) => {
  const pods = '/api/v1/namespaces/shop/pods';
  const main = { name: 'c', image: 'i' };
  await api.create(pods, {
    metadata: { name: 'crash' },
    spec: { nodeName: 'a', containers: [main] },
  });
  t.teardown(() => api.ask(`${pods}/crash?gracePeriodSeconds=0`, { method: 'DELETE' }));
  const crash = (containerID: string) => {
    const lastState = { terminated: { exitCode: 3, containerID } };
    const state = { waiting: { reason: 'CrashLoopBackOff' } };
    const containerStatuses = [
      { ...main, imageID: '', ready: false, restartCount: 1, state, lastState },
    ];
    const change = { type: 'merge', body: { status: { containerStatuses } } } as const;
    return client.patch('Pod', { namespace: 'shop', name: 'crash' }, change, {
      subresource: 'status',
    });
  };
  const asked: unknown[] = [];
  const logs = async (_target: unknown, options: unknown) => {
    asked.push(options);
    return Readable.from([Buffer.from('starting\nno database\n')]);
  };
  member.streams = { logs } as never;
  await crash('docker://1');
  await api.ask(`${pods}/crash/why`);
  t.match((await api.ask(`${pods}/crash/why`)).body, {
    cause: /exits with code 3: no database$/,
    evidence: [Object, { text: 'output: starting' }, { text: 'output: no database' }],
  });
  t.match(asked, { length: 1, 0: { previous: true } });
  t.notMatch((await api.ask(`${pods}/crash/why`, { as: viewer })).text, /database/);
  member.streams = { logs: () => Promise.reject(new Error('the node is gone')) } as never;
  await crash('docker://2');
  t.match((await api.ask(`${pods}/crash/why`)).body, { cause: /exits with code 3$/ });
});

await t.test('overview: each user sees only what the roles allow', async (t) => {
  const all: Overview = (await api.ask(OVERVIEW)).body;
  t.match(all, { leader: 'b', workloads: [{ kind: 'Pod', total: 2, ready: 0 }] });
  t.same(
    all.members.map(({ lag }) => lag),
    [0, 0, 7],
  );
  t.match(JSON.stringify(all.problems), /bank is shut/);
  t.equal(all.timeline.length, 2);
  const { body, text } = await api.ask(OVERVIEW, { as: viewer });
  t.match(body, { leader: undefined, workloads: [{ total: 1 }], timeline: [{ text: /shop/ }] });
  t.match(JSON.stringify(body.problems), /shop is shut/);
  t.same(body.members, []);
  t.notMatch(text, /bank/);
});

await t.test(
  'journal: it has a namespace and the nodes, as far as the user may read',
  async (t) => {
    const pod = { apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name: 'gone' };
    const node = { apiVersion: 'v1', kind: 'Node', name: 'c' };
    member.journal.record({ topic: 'scheduling', subject: pod, text: 'placed', details: ['b: 9'] });
    member.journal.record({ topic: 'node', subject: node, text: 'lost' });
    const read = async (query: string, options = {}) => {
      const { body } = await api.ask(`/skein/v1/journal?${query}`, options);
      return body.entries
        .flatMap(({ text, details = [] }: JournalEntry) => [text, ...details])
        .sort();
    };
    const ever = 'sinceTime=2000-01-01T00:00:00Z';
    t.strictSame(await read(`namespace=shop&${ever}`), [
      'b: 9',
      'lost',
      'placed',
      'shop-pod was evicted',
    ]);
    t.strictSame(await read(`namespace=shop&${ever}`, { as: viewer }), [
      'placed',
      'shop-pod was evicted',
    ]);
    t.strictSame(await read(`namespace=bank&${ever}`, { as: viewer }), []);
    t.strictSame(await read(`namespace=shop&${ever}&untilTime=2001-01-01T00:00:00Z`), []);
    t.strictSame(await read('namespace=shop&sinceTime=2999-01-01T00:00:00Z'), []);
    t.equal(await codeOf(`/skein/v1/journal?${ever}`), 400);
  },
);

await t.test("overview: a single question has the other replicas' checks", async (t) => {
  member.healthOfB = [{ check: 'dns', ok: false, detail: 'unbound is missing' }];
  await api.until(async () => /of node b fails: unbound/.test((await api.ask(OVERVIEW)).text));
  t.notMatch((await api.ask(OVERVIEW, { as: viewer })).text, /unbound/);
  member.healthOfB = null;
  await api.until(async () => (await api.ask(OVERVIEW)).body.unobserved?.missedCount === 1);
  t.notMatch((await api.ask(OVERVIEW, { as: viewer })).text, /Node b/);
  member.healthOfB = [];
});

await t.test('overview: access settings that differ are one problem', async (t) => {
  const differ = { check: 'access-settings', ok: true, detail: 'they differ' };
  member.health = [differ];
  member.healthOfB = [differ, { check: 'dns', ok: false, detail: 'the resolver is slow' }];
  await api.until(async () => /resolver is slow/.test((await api.ask(OVERVIEW)).text));
  t.equal((await api.ask(OVERVIEW)).text.match(/they differ/g)?.length, 1);
  [member.health, member.healthOfB] = [[], []];
});

await t.test('status: who may read only nodes learns the number of outages', async (t) => {
  const check = () => api.ask('/skein/v1/status?check=true', { as: fitter });
  const untilCounts = (outages: number, missedProbes: number) =>
    api.until(async () =>
      isDeepStrictEqual((await check()).body.outageCounts, { outages, missedProbes }),
    );
  await untilCounts(0, 0);
  const services = '/api/v1/namespaces/bank/services';
  const spec = { selector: { app: 'vualt' }, ports: [{ port: 80 }] };
  await api.create(services, { metadata: { name: 'vault' }, spec });
  await api.ask('/api/v1/namespaces/bank/pods/bank-pod', {
    method: 'PATCH',
    headers: { 'content-type': 'application/merge-patch+json' },
    body: { metadata: { labels: { app: 'vault' } } },
  });
  member.healthOfB = null;
  await untilCounts(1, 1);
  t.notMatch((await check()).text, /bank|vault/);
  t.notOk('outageCounts' in (await api.ask('/skein/v1/status')).body, 'only a check surveys');
  t.equal(await codeOf('/skein/v1/status?check=true', { as: viewer }), 403);
  member.healthOfB = [];
  await api.ask(`${services}/vault`, { method: 'DELETE' });
});

await t.test("status: a worker gets its replica's checks without their details", async (t) => {
  member.health = [{ check: 'lost-writes', ok: true, detail: 'Secret bank/vault was lost' }];
  const { home } = await checkForWorker(answers);
  t.match(home, {
    node: 'a',
    health: [{ check: 'lost-writes', ok: true, detail: /skein status/ }],
  });
  t.notMatch(JSON.stringify(home), 'bank');
  member.health = [];
});

await t.test('overview: a watch follows the quorum and the roles', async (t) => {
  const response = await api.open(`${OVERVIEW}?watch=true`, { as: viewer });
  t.teardown(() => void response.destroy());
  const lines: string[] = [];
  createInterface({ input: response })
    .on('line', (line) => void lines.push(line))
    .on('error', () => {});
  await api.until(() => lines.length > 0);
  t.match(lines[0], /shop is shut/);
  await api.ask(`/apis/${RBAC}/v1/namespaces/shop/rolebindings/viewer`, { method: 'DELETE' });
  member.lost = ['b', 'c'];
  await api.until(() => lines.some((line) => line.includes('NoQuorum')));
  t.notMatch(lines.at(-1), /shop|\bb\b/);
  member.health = [{ check: 'disk', ok: false, detail: 'it is full' }];
  let problems: Overview['problems'] = [];
  await api.until(async () => {
    ({ problems } = (await api.ask(OVERVIEW)).body);
    return problems.some(({ cause }) => cause.includes('it is full'));
  });
  t.same(
    problems.slice(0, 4).map(({ reason }) => reason),
    ['NoQuorum', 'VoterUnreachable', 'VoterUnreachable', 'HealthCheckFailed'],
  );
});

await t.test(
  '/skein/v1: who may read only nodes gets no names from the check serving',
  async (t) => {
    member.health = [{ check: 'serving', ok: true, detail: 'Not served: bank/vault' }];
    for (const path of [OVERVIEW, '/skein/v1/status']) {
      await api.until(async () =>
        JSON.stringify((await api.ask(path)).body).includes('bank/vault'),
      );
      const shown = JSON.stringify((await api.ask(path, { as: fitter })).body);
      t.notMatch(shown, 'bank', path);
      t.match(shown, 'may not serve everything', path);
    }
  },
);
