/** Flow control over HTTP: a flooding client is rejected, others are served. */

import { once } from 'node:events';
import { request as httpsRequest } from 'node:https';
import t from 'tap';
import type { ApiVerbs } from '../../../src/api/types.ts';
import { startServer } from './harness.ts';

const API = '/apis/flowcontrol.apiserver.k8s.io/v1';
const PODS = '/api/v1/namespaces/default/pods';

/** Verbs whose lists wait until `open` is called. */
function gated() {
  let open: () => void = () => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  let lists = 0;
  const wrap = (verbs: ApiVerbs): ApiVerbs => ({
    ...verbs,
    list: async (context, target, options) => {
      lists++;
      await opened;
      return verbs.list(context, target, options);
    },
  });
  return { wrap, open: () => open(), lists: () => lists };
}

/** A level of half the server's seats with two places in each queue, for the members of a group. */
async function limitFriends(server: Awaited<ReturnType<typeof startServer>>) {
  const queuing = { queues: 64, handSize: 1, queueLengthLimit: 2 };
  const limited = { nominalConcurrencyShares: 5, limitResponse: { type: 'Queue', queuing } };
  const level = await server.create(`${API}/prioritylevelconfigurations`, {
    metadata: { name: 'friends' },
    spec: { type: 'Limited', limited },
  });
  const everything = { verbs: ['*'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] };
  const schema = await server.create(`${API}/flowschemas`, {
    metadata: { name: 'friends' },
    spec: {
      priorityLevelConfiguration: { name: 'friends' },
      distinguisherMethod: { type: 'ByUser' },
      rules: [
        {
          subjects: [{ kind: 'Group', group: { name: 'friends' } }],
          resourceRules: [{ ...everything, clusterScope: true }],
        },
      ],
    },
  });
  if (schema.headers['warning'] !== undefined) throw new Error(`${schema.headers['warning']}`);
  await server.create('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
    metadata: { name: 'friends' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' },
    subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'Group', name: 'friends' }],
  });
  return { level: level.body.metadata.uid, schema: schema.body.metadata.uid };
}

t.test('flow control: a client whose queue is full gets 429, and others are served', async (t) => {
  const gate = gated();
  const server = await startServer(t, { wrap: gate.wrap, seats: 4 });
  const uids = await limitFriends(server);
  const flood = await server.user('flood', ['friends']);
  const calm = await server.user('calm', ['friends']);
  const answers = Array.from({ length: 8 }, () => server.ask(PODS, { as: flood }));
  const first = await Promise.race(answers);
  t.equal(first.code, 429);
  t.match(first.body, {
    kind: 'Status',
    reason: 'TooManyRequests',
    details: { retryAfterSeconds: 1 },
  });
  t.equal(first.headers['retry-after'], '1');
  t.equal(first.headers['x-kubernetes-pf-flowschema-uid'], uids.schema);
  t.equal(first.headers['x-kubernetes-pf-prioritylevel-uid'], uids.level);
  t.equal(gate.lists(), 2, 'as many are worked on as the level has seats');

  const waiting = server.ask(PODS, { as: calm });
  t.equal((await server.ask('/api/v1/nodes/none')).code, 404, 'administrators are exempt');
  const inQueue = async () => {
    const { text } = await server.ask('/metrics');
    return text.match(/current_inqueue_requests\{.*flow_schema="friends"\} (\d+)/)?.[1];
  };
  await server.until(async () => (await inQueue()) === '3');
  gate.open();
  t.equal((await waiting).code, 200);
  const codes = (await Promise.all(answers)).map(({ code }) => code).toSorted();
  t.same(codes, [200, 200, 200, 200, 429, 429, 429, 429]);

  const { text } = await server.ask('/metrics');
  const labels = 'priority_level="friends",flow_schema="friends"';
  const has = (line: string) => t.ok(text.includes(`apiserver_flowcontrol_${line}\n`), line);
  has(`dispatched_requests_total{${labels}} 5`);
  has(`rejected_requests_total{${labels},reason="queue-full"} 4`);
  has(`current_inqueue_requests{${labels}} 0`);
  has(`current_executing_requests{${labels}} 0`);
  has('nominal_limit_seats{priority_level="friends"} 2');
  has(`request_wait_duration_seconds_count{${labels},execute="true"} 5`);
  has(`request_wait_duration_seconds_bucket{${labels},execute="true",le="0"} 2`);
});

t.test(
  'flow control: a new request during a flood waits for a few others, not for all',
  async (t) => {
    const server = await startServer(t, { seats: 16 });
    await limitFriends(server);
    const flood = await server.user('flood', ['friends']);
    const calm = await server.user('calm', ['friends']);
    const ask = (as: typeof flood) => server.ask(`${PODS}/none`, { as });
    // Connect first: the test measures the order of requests.
    await Promise.all([...Array.from({ length: 60 }, () => ask(flood)), ask(calm)]);
    let served = 0;
    let isOver = false;
    const goOn = async () => {
      while (!isOver) if ((await ask(flood)).code === 404) served++;
    };
    const running = Array.from({ length: 60 }, goOn);
    const before: number[] = [];
    for (let round = 0; round < 9; round++) {
      await server.until(() => served > round * 10);
      const start = served;
      t.equal((await ask(calm)).code, 404);
      before.push(served - start);
    }
    isOver = true;
    await Promise.all(running);
    const middle = before.toSorted((a, b) => a - b)[4] ?? 0;
    t.ok(middle <= 20, `${before.join(' ')} requests were answered before that of the other`);
  },
);

t.test('flow control: a watch takes a seat only while it starts', async (t) => {
  const server = await startServer(t, { seats: 2 });
  await limitFriends(server);
  const ann = await server.user('ann', ['friends']);
  for (let i = 0; i < 5; i++) {
    const watch = await server.open(`${PODS}?watch=true`, { as: ann });
    t.equal(watch.statusCode, 200);
    t.ok(watch.headers['x-kubernetes-pf-flowschema-uid']);
    t.teardown(() => void watch.destroy());
  }
  t.equal((await server.ask(PODS, { as: ann })).code, 200);
});

t.test('flow control: a slowly arriving body takes no seat', async (t) => {
  const server = await startServer(t, { seats: 2 });
  await limitFriends(server);
  const slow = await server.user('slow', ['friends']);
  const calm = await server.user('calm', ['friends']);
  const sending = Array.from({ length: 4 }, () => {
    const { certificatePem: cert, keyPem: key } = slow;
    const headers = { 'content-length': '1000' };
    const options = { method: 'POST', ca: server.authority.certificatePem, cert, key, headers };
    const request = httpsRequest(`${server.url}${PODS}`, options);
    request.on('error', () => undefined);
    request.write('{');
    t.teardown(() => void request.destroy());
    return request;
  });
  await Promise.all(sending.map((request) => once(request, 'socket')));
  const inflight = async () =>
    (await server.ask('/metrics')).text.match(
      /current_inflight_requests{request_kind="mutating"} (\d+)/,
    )?.[1];
  await server.until(async () => Number(await inflight()) >= 4);
  t.equal((await server.ask(PODS, { as: calm })).code, 200);
});

t.test('flow control: /version names the flow of its user, and needs no seat', async (t) => {
  const gate = gated();
  const server = await startServer(t, { wrap: gate.wrap, seats: 4 });
  const uids = await limitFriends(server);
  const path = `${API}/flowschemas/friends`;
  const schema = (await server.ask(path)).body;
  schema.spec.rules[0].nonResourceRules = [{ verbs: ['*'], nonResourceURLs: ['*'] }];
  t.equal((await server.ask(path, { method: 'PUT', body: schema })).code, 200);
  const flood = await server.user('flood', ['friends']);
  const answers = Array.from({ length: 8 }, () => server.ask(PODS, { as: flood }));
  t.equal((await Promise.race(answers)).code, 429);

  const SCHEMA = 'x-kubernetes-pf-flowschema-uid';
  const ofFriends = { [SCHEMA]: uids.schema, 'x-kubernetes-pf-prioritylevel-uid': uids.level };
  const headers = { 'impersonate-user': 'ann', 'impersonate-group': 'friends' };
  t.has(await server.ask('/version', { headers }), { code: 200, headers: ofFriends });
  t.has(await server.ask('/version', { as: flood }), { code: 200, headers: ofFriends });
  t.equal((await server.ask('/version', { as: flood, headers })).code, 403, 'may not impersonate');
  const anonymous = await server.ask('/version', { as: 'nobody' });
  t.equal(anonymous.code, 200);
  t.not(anonymous.headers[SCHEMA], uids.schema);
  const health = await server.ask('/livez', { as: flood, headers });
  t.same([health.code, health.headers[SCHEMA]], [200, undefined], 'health is not classified');
  gate.open();
  await Promise.all(answers);
});
