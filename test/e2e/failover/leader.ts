/**
 * The leader is killed, stopped in order, frozen, and loses its power, while a client writes through
 * a survivor. No write fails, and the journal shows that the successor did not wait for more than it
 * had to. How long that takes is asserted on virtual time (test/consensus/failover-time.test.ts),
 * and measured by `scripts/bench failover`.
 */

import { readFile } from 'node:fs/promises';
import type { Test } from 'tap';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { labLogFile } from '../../../src/lab/index.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { CAUSES, electionsAfter } from '../support/elections.ts';
import { Writes } from '../support/writes.ts';

type Scene = { readonly cluster: TestCluster; readonly client: ApiClient; readonly writes: Writes };

type Loss = {
  readonly claim: string;
  readonly rounds: number;
  readonly cause: keyof typeof CAUSES;
  readonly begin: (cluster: TestCluster, leader: string) => Promise<unknown>;
  readonly end: (cluster: TestCluster, leader: string) => Promise<unknown>;
};

/** Less, and more, than a leader's timeout for its state machine. */
const SLOW_MS = 3_000;
const HUNG_MS = 10_000;

const restart: Loss['end'] = (cluster, leader) => cluster.startHost(leader);
/** The power cut is last: it leaves the client with connections that nobody has closed. */
const LOSSES: readonly Loss[] = [
  {
    claim: 'after SIGKILL of the leader nobody waits for the election timeout',
    rounds: 4,
    cause: 'connection',
    begin: (cluster, leader) => cluster.kill(leader),
    end: restart,
  },
  {
    claim: 'SIGTERM of the leader hands over',
    rounds: 2,
    cause: 'transfer',
    begin: (cluster, leader) => cluster.stopHost(leader),
    end: restart,
  },
  {
    claim: 'a leader that hangs is replaced, and accepts it when it wakes',
    rounds: 2,
    cause: 'silence',
    begin: (cluster, leader) => cluster.pause(leader, true),
    end: (cluster, leader) => cluster.pause(leader, false),
  },
  {
    claim: 'a power cut of the leader is noticed without its help',
    rounds: 1,
    cause: 'silence',
    begin: (cluster, leader) => cluster.kill(leader, true),
    end: restart,
  },
];

/** Runs on three nodes without pods, and leaves all of them up. */
export async function leaderSuite(t: Test, cluster: TestCluster): Promise<void> {
  const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
  t.teardown(() => client.close());
  const scene = { cluster, client, writes: new Writes(client) };
  await t.test('failover: a leader whose API stands still for a moment goes on leading', (t) =>
    slowApi(t, scene),
  );
  await t.test('failover: a leader whose API hangs hands over by itself, and says why', (t) =>
    hungApi(t, scene),
  );
  await t.test('failover: a follower whose API hangs is NotReady, although its links hold', (t) =>
    hungFollower(t, scene),
  );
  for (const loss of LOSSES) {
    await t.test(`failover: ${loss.claim}`, async (t) => {
      for (let round = 0; round < loss.rounds; round++) await loseLeader(t, scene, loss);
    });
  }
  await t.test('failover: nodes that were killed catch up, and no write is lost', async (t) => {
    const { writes } = scene;
    await cluster.settled();
    for (const host of cluster.hosts) {
      const count = writes.acknowledged.length;
      t.strictSame(await writes.missingAt(host), [], `${host} has all ${count} writes`);
    }
  });
}

async function rolesOf(cluster: TestCluster) {
  await cluster.settled();
  const leader = await cluster.leader();
  const term = await cluster.term();
  const others = cluster.hosts.filter((host) => host !== leader);
  return { leader, term, survivor: others[term % others.length] ?? '' };
}

async function loseLeader(t: Test, { cluster, client, writes }: Scene, loss: Loss): Promise<void> {
  const { leader, term, survivor } = await rolesOf(cluster);
  const failed = await writes.failedWhile(survivor, `term-${term}`, () =>
    loss.begin(cluster, leader),
  );
  t.strictSame(failed, [], `no write through ${survivor} fails`);
  const causes = await electionsAfter(client, survivor, term);
  t.strictSame(causes, [CAUSES[loss.cause](leader)], `one successor of ${leader}`);
  await loss.end(cluster, leader);
  await writes.until(leader, `back-after-${term}`);
}

async function slowApi(t: Test, { cluster }: Scene): Promise<void> {
  const { leader, term } = await rolesOf(cluster);
  await holdMainThread(cluster, leader, SLOW_MS);
  t.equal(await cluster.leader(), leader);
  t.equal(await cluster.term(), term, 'nobody asked for an election');
}

async function hungApi(t: Test, { cluster, client, writes }: Scene): Promise<void> {
  const { leader, term, survivor } = await rolesOf(cluster);
  const held = holdMainThread(cluster, leader, HUNG_MS);
  await writes.until(survivor, 'api-hangs');
  await held;
  t.strictSame(await electionsAfter(client, survivor, term), [CAUSES.transfer(leader)]);
  const log = await readFile(await labLogFile(cluster.name, leader), 'utf8');
  t.match(log, /the state machine does not take what is committed/);
  t.ok(await writes.write(leader, 'awake'), `${leader} takes writes again`);
}

async function hungFollower(t: Test, { cluster }: Scene): Promise<void> {
  const { leader, term, survivor } = await rolesOf(cluster);
  const seenAs = (ready: string) =>
    waitFor(`Ready=${ready} of ${survivor}`, async () => {
      const { members } = await cluster.report(leader);
      return members.find((member) => member.node === survivor && member.ready === ready);
    });
  await seenAs('True');
  const [lost] = await Promise.all([seenAs('Unknown'), holdMainThread(cluster, survivor, HUNG_MS)]);
  t.equal(lost.connected, true);
  await seenAs('True');
  t.equal(await cluster.term(), term);
}

/** Runs in Node's debugger, which SIGUSR1 has started: blocks the main thread for this long. */
const standStill = (ms: number) => `
  const wait = (delay) => new Promise((resolve) => setTimeout(resolve, delay));
  let targets;
  while (!targets) {
    targets = await fetch('http://127.0.0.1:9229/json').then((answer) => answer.json(), () => wait(20));
  }
  const socket = new WebSocket(targets[0].webSocketDebuggerUrl);
  await new Promise((resolve) => socket.addEventListener('open', resolve));
  const expression = 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${ms})';
  socket.send(JSON.stringify({ id: 1, method: 'Runtime.evaluate', params: { expression } }));
  await new Promise((resolve) => socket.addEventListener('message', resolve));
  socket.close();`;

/** Blocks the main thread of a node, with its API, store and agents; resolves when it continues. */
async function holdMainThread(cluster: TestCluster, host: string, ms: number): Promise<void> {
  process.kill(await cluster.pid(host), 'SIGUSR1');
  await cluster.onHost(host, [process.execPath, '--input-type=module', '--eval', standStill(ms)]);
}
