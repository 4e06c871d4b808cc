/**
 * Partitions: a partitioned leader must neither write nor return stale reads, the majority must
 * continue, and after healing all nodes must be equal. Then one-way, flapping, slow and lossy
 * links. The pauses of writes are measured by `scripts/bench failover`.
 */

import type { Test } from 'tap';
import { type Answer, ApiClient, statusOf } from '../../../src/lab/chaos/api-client.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { CONFIG_MAPS, Writes } from '../support/writes.ts';

const FLAPS = 6;
const RACING_READS = 10;

type Scene = ReturnType<typeof sceneOf>;
type Stored = {
  readonly metadata: { readonly resourceVersion: string; readonly name: string };
  readonly data?: Readonly<Record<string, string>>;
};
type List = { readonly metadata: { readonly resourceVersion: string } };

const configMap = (name: string, value: string) => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name },
  data: { value },
});
const valueIn = (answer: Answer) => (JSON.parse(answer.text) as Stored).data?.['value'];

/** Runs on three nodes, and leaves all links healed. */
export async function partitionSuite(t: Test, cluster: TestCluster): Promise<void> {
  const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
  t.teardown(() => client.close());
  const scene = sceneOf(cluster, client);
  const cases = {
    'a leader cut off refuses, the majority goes on': isolateLeader,
    'a follower cut off disturbs nobody, also when it returns': isolateFollower,
    'without any majority nobody writes, and nothing is lost': isolateAll,
    'a triangle with one side cut keeps its leader': cutOneSide,
    'a link that comes and goes does not stop the cluster': flapLink,
    'slow and lossy links slow the cluster down, no more': delayAndDrop,
  };
  for (const [claim, body] of Object.entries(cases)) {
    await t.test(`partition: ${claim}`, (t) => body(t, scene));
  }
}

function sceneOf(cluster: TestCluster, client: ApiClient) {
  const put = (host: string, name: string, value: string) =>
    client.call(host, `${CONFIG_MAPS}/${name}`, { method: 'PUT', body: configMap(name, value) });
  const post = (host: string, name: string, value: string) =>
    client.call(host, CONFIG_MAPS, { method: 'POST', body: configMap(name, value) });
  const get = (host: string, name: string, query = '') =>
    client.call(host, `${CONFIG_MAPS}/${name}${query}`);
  return { cluster, client, writes: new Writes(client), put, post, get };
}

async function isolateLeader(t: Test, scene: Scene): Promise<void> {
  const { cluster, client, writes, put, post, get } = scene;
  await cluster.settled();
  const old = await cluster.leader();
  const [a, b] = othersOf(cluster, old);
  const created = await post(old, 'shared', 'before');
  t.equal(created.code, 201);
  const { resourceVersion } = (JSON.parse(created.text) as Stored).metadata;
  const watch = () => watchValues(t, scene, { host: old, name: 'shared', from: resourceVersion });
  const silent = await watch();

  await cluster.isolate(old);
  // It has not noticed yet: such a write may end as unknown, but never succeed.
  const early = post(old, 'early', 'x');
  t.ok(await writes.write(a, 'majority'), 'the majority goes on');
  t.equal((await put(a, 'shared', 'after')).code, 200, 'and changes what the minority knows');
  // The old leader may still claim leadership: it must confirm it before it answers.
  const racing = Promise.all(Array.from({ length: RACING_READS }, () => get(old, 'shared')));
  t.not(await cluster.leader(), old, 'another leads');
  await waitFor('the old leader to step down', async () => {
    const status = await cluster.status(old);
    return status !== undefined && status.role !== 'leader';
  });

  await Promise.all([
    refused(t, 'a create', post(old, 'late', 'x')),
    refused(t, 'an update', put(old, 'shared', 'minority')),
    refused(t, 'a delete', client.call(old, `${CONFIG_MAPS}/shared`, { method: 'DELETE' })),
    refused(t, 'a read', get(old, 'shared')),
    refused(t, 'a list', client.call(old, CONFIG_MAPS)),
  ]);
  const racingCodes = (await racing).map(({ code }) => code);
  t.strictSame(new Set(racingCodes), new Set([503]), 'no read showed what was overwritten');
  const stale = await get(old, 'shared', '?resourceVersion=0');
  t.equal(stale.code, 200, 'a read of any revision is answered');
  t.equal(valueIn(stale), 'before', 'with what the minority has');
  for (const host of [a, b]) t.equal(valueIn(await get(host, 'shared')), 'after', `${host} is new`);

  const earlyAnswer = await early;
  t.ok([503, 504].includes(earlyAnswer.code), `the early write ended with ${earlyAnswer.code}`);
  const kubectl = await cluster.tryKubectl(['create', 'configmap', 'by-kubectl'], { host: old });
  t.equal(kubectl.code, 1, 'kubectl fails by itself');
  t.match(kubectl.stderr, /quorum/, 'kubectl says why');
  t.equal((await client.call(old, '/livez')).code, 200, 'the process is alive');
  t.equal((await client.call(old, '/readyz')).code, 500, 'but not ready');
  await waitFor('the watch to end', async () => silent.ended);
  t.strictSame(silent.values, [], 'the watch ends instead of staying silent');

  await cluster.heal();
  await converged(t, scene);
  const seen = await watch();
  await waitFor('the resumed watch to go on', async () => seen.values.length > 0);
  t.strictSame(
    seen,
    { values: ['after'], ended: false },
    'the resumed watch brings what it missed, once',
  );
  t.equal(valueIn(await get(old, 'shared')), 'after', 'the old leader reads anew');
  t.equal((await put(old, 'shared', 'healed')).code, 200, 'and writes');
  await cluster.kubectl(['create', 'configmap', 'by-kubectl'], { host: old });
  for (const name of ['late', 'minority']) {
    const codes = await Promise.all(
      cluster.hosts.map(async (host) => (await get(host, name)).code),
    );
    t.equal(new Set(codes).size, 1, `all agree about ${name}`);
  }
  t.equal((await get(a, 'late')).code, 404, 'what was refused was not done');
  const earlyCodes = await Promise.all(
    cluster.hosts.map(async (host) => (await get(host, 'early')).code),
  );
  t.equal(new Set(earlyCodes).size, 1, 'all agree about the write of unknown outcome');
}

async function isolateFollower(t: Test, scene: Scene): Promise<void> {
  const { cluster, writes, post } = scene;
  const [before] = await cluster.settled();
  const leader = await cluster.leader();
  const [away, other] = othersOf(cluster, leader);
  const failed = await writes.failedWhile(other, 'follower-cut', async () => {
    await cluster.isolate(away);
    await waitFor('the follower to notice', () => leaderless(cluster, away));
    await refused(t, 'a create at the follower', post(away, 'follower-late', 'x'));
    await cluster.heal();
    await cluster.settled();
  });
  t.strictSame(failed, [], 'no write fails meanwhile');
  const [after] = await cluster.settled();
  t.equal(after?.term, before?.term, 'no election was held');
  await converged(t, scene);
}

async function isolateAll(t: Test, scene: Scene): Promise<void> {
  const { cluster, writes, post, get } = scene;
  await cluster.settled();
  for (const host of cluster.hosts) await cluster.isolate(host);
  await waitFor('nobody to lead', async () => {
    const all = await Promise.all(cluster.hosts.map((host) => leaderless(cluster, host)));
    return all.every((without) => without);
  });
  await Promise.all(
    cluster.hosts.map((host) => refused(t, `a create at ${host}`, post(host, 'nowhere', 'x'))),
  );
  await cluster.heal();
  await writes.until(cluster.hosts[0] ?? '', 'together');
  await converged(t, scene);
  t.equal((await get(cluster.hosts[0] ?? '', 'nowhere')).code, 404);
}

async function cutOneSide(t: Test, scene: Scene): Promise<void> {
  const { cluster, writes, post } = scene;
  const [before] = await cluster.settled();
  const leader = await cluster.leader();
  const [cutOff, between] = othersOf(cluster, leader);
  const failed = await writes.failedWhile(between, 'triangle', async () => {
    await cluster.cut(leader, cutOff);
    await waitFor('the one cut off to notice', () => leaderless(cluster, cutOff));
    // Several election timeouts: its pre-votes are refused by members in contact with the leader.
    const atLeader = await writes.failedWhile(leader, 'triangle-leader', () =>
      refused(t, 'a create at the one cut off', post(cutOff, 'triangle-late', 'x')),
    );
    t.strictSame(atLeader, [], 'no write through the leader fails');
  });
  t.strictSame(failed, [], 'no write fails meanwhile');
  t.equal(await cluster.leader(), leader, 'the leader stays');
  t.equal(await cluster.term(), before?.term, 'no election was held');
  await cluster.heal();
  await converged(t, scene);

  const [one, two] = othersOf(cluster, await cluster.leader());
  await cluster.cut(one, two);
  for (const host of [one, two]) {
    t.ok(await writes.write(host, `followers-cut-${host}`), `${host} does not need the other`);
  }
  await cluster.heal();
  await converged(t, scene);
}

async function flapLink(t: Test, scene: Scene): Promise<void> {
  const { cluster, writes } = scene;
  await cluster.settled();
  const leader = await cluster.leader();
  const [flapping, other] = othersOf(cluster, leader);
  const failed = await writes.failedWhile(other, 'flapping', async () => {
    for (let flap = 0; flap < FLAPS; flap++) {
      await cluster.cut(leader, flapping);
      await writes.until(other, `flap-cut-${flap}`);
      // Every other time the cut lasts until it is noticed.
      if (flap % 2 === 1)
        await waitFor('the cut to be noticed', () => left(cluster, flapping, leader));
      await cluster.heal();
      await writes.until(other, `flap-healed-${flap}`);
    }
  });
  t.strictSame(failed, [], 'no write fails meanwhile');
  await converged(t, scene);
}

async function delayAndDrop(t: Test, scene: Scene): Promise<void> {
  const { cluster, writes } = scene;
  await cluster.settled();
  const leader = await cluster.leader();
  const [slow, lossy] = othersOf(cluster, leader);
  await cluster.delay(leader, slow, 80, 2);
  await cluster.delay(leader, lossy, 20, 10);
  await cluster.delay(slow, lossy, 150, 5);
  const failed = await Promise.all(
    cluster.hosts.map((host) => writes.failedWhile(host, `slow-${host}`, async () => {})),
  );
  t.strictSame(failed.flat(), [], 'every write is acknowledged');
  await cluster.heal();
  await converged(t, scene);
}

/** Checks that the response is a 503 that mentions the quorum. */
async function refused(t: Test, what: string, call: Promise<Answer>): Promise<void> {
  const answer = await call;
  const { kind, status, reason, message = '', code } = statusOf(answer);
  t.strictSame(
    { http: answer.code, kind, status, reason, code },
    { http: 503, kind: 'Status', status: 'Failure', reason: 'ServiceUnavailable', code: 503 },
    `${what} is refused`,
  );
  t.match(message, /quorum/, `${what}: the message says why`);
}

/** Waits until all hosts have the same revision with the same bytes, and accept writes. */
async function converged(t: Test, { cluster, client, writes }: Scene): Promise<void> {
  await cluster.settled();
  const { metadata } = await client.json<List>(cluster.hosts[0] ?? '', CONFIG_MAPS);
  const query = `resourceVersion=${metadata.resourceVersion}&resourceVersionMatch=Exact`;
  const lists = await Promise.all(
    cluster.hosts.map((host) => client.call(host, `${CONFIG_MAPS}?${query}`)),
  );
  t.strictSame(new Set(lists.map(({ code }) => code)), new Set([200]), 'every host lists');
  t.equal(new Set(lists.map(({ text }) => text)).size, 1, 'all hosts hold the same bytes');
  for (const host of cluster.hosts) {
    t.strictSame(await writes.missingAt(host), [], `${host} has every acknowledged write`);
  }
}

const othersOf = (cluster: TestCluster, host: string): [string, string] => {
  const [a = '', b = ''] = cluster.hosts.filter((other) => other !== host);
  return [a, b];
};

/** True if the host answers, and knows no leader. */
async function leaderless(cluster: TestCluster, host: string): Promise<boolean> {
  const status = await cluster.status(host);
  return status !== undefined && status.leader === undefined;
}

/** True if the host answers, and does not follow `leader` any more. */
async function left(cluster: TestCluster, host: string, leader: string): Promise<boolean> {
  const status = await cluster.status(host);
  if (status !== undefined && status.leader?.node !== leader) return true;
  throw new Error(`${host} follows ${status?.leader?.node} in term ${status?.term}`);
}

/** Collects the values of one ConfigMap from a watch at `host`. */
async function watchValues(
  t: Test,
  { client }: Scene,
  options: { host: string; name: string; from: string },
) {
  const { host, name, from } = options;
  const end = new AbortController();
  t.teardown(() => end.abort());
  const query = `watch=true&fieldSelector=metadata.name%3D${name}&resourceVersion=${from}`;
  const response = await client.stream(host, `${CONFIG_MAPS}?${query}`, end.signal);
  const seen = { values: [] as (string | undefined)[], ended: false };
  const finish = () => {
    seen.ended = true;
  };
  response.on('data', (chunk: Buffer) => {
    for (const line of chunk.toString('utf8').trim().split('\n')) {
      const { type, object } = JSON.parse(line) as { type: string; object: Stored };
      if (type === 'ADDED' || type === 'MODIFIED') seen.values.push(object.data?.['value']);
    }
  });
  response.on('end', finish).on('error', finish);
  return seen;
}
