/**
 * Faults of disks, clocks and processes on running nodes, and links that work in one direction
 * only: with clients that read, write and watch all the time and record the results. Asserts that
 * writes go on during each fault, the number of elections, and that the log explains it; in the end
 * no acknowledged write is missing and no read was stale. `scripts/bench failover` has the pauses.
 */

import { readFile, stat } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { AffectedHosts } from '../../src/lab/chaos/affected-hosts.ts';
import { ApiClient, statusOf } from '../../src/lab/chaos/api-client.ts';
import { audit } from '../../src/lab/chaos/audit.ts';
import { Clients } from '../../src/lab/chaos/clients.ts';
import { Leaders } from '../../src/lab/chaos/observers.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const NAMESPACE = 'books';
/** Acknowledged during each fault: more than can have been under way when it began. */
const WRITES = 20;
/** Longer than the 5 s after which a leader treats its disk as stalled. */
const SLOW_MS = 6_000;
const FREEZE_MS = 10_000;
const HOUR_MS = 3_600_000;

const cluster = await TestCluster.start(t, { name: 'e2e-disk', images: false, faults: true });
const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
t.teardown(() => client.close());
await cluster.kubectl(['create', 'namespace', NAMESPACE]);

const { hosts } = cluster;
const affected = new AffectedHosts();
const clients = new Clients({
  client,
  hosts,
  namespace: NAMESPACE,
  random: seededRandom(Date.now()),
  onAcknowledged: () => {},
  excused: (host, sinceMs) => affected.isExcused(host, sinceMs),
});
const clientsEnd = new AbortController();
const working = clients.run(clientsEnd.signal);
t.teardown(async () => {
  clientsEnd.abort();
  await working;
  await clients.end();
});

const pause = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
const othersOf = (host: string) => hosts.filter((other) => other !== host);
const logOf = (host: string) => `${cluster.directory(host)}/skein.log`;

/** Waits until all hosts answer and follow one leader; resolves with it and its term. */
function agreed(): Promise<{ leader: string; term: number }> {
  return waitFor('all hosts to follow one leader', async () => {
    const all = await Promise.all(hosts.map((host) => cluster.status(host)));
    const first = all[0];
    const views = all.map((status) => `${status?.leader?.node} ${status?.term} ${status?.quorum}`);
    if (new Set(views).size > 1 || !first?.leader || !first.quorum)
      throw new Error(views.join(', '));
    return { leader: first.leader.node, term: first.term };
  });
}

/** Returns a function for the new lines of a host's log. */
async function listen(host: string): Promise<() => Promise<string>> {
  const from = await stat(logOf(host)).then(({ size }) => size);
  return async () => (await readFile(logOf(host))).subarray(from).toString('utf8');
}

/** Runs `work`, during which the host may fail its clients, and waits for the recovery. */
async function withFault(host: string, work: () => Promise<void>): Promise<void> {
  const over = affected.begin([host]);
  await work();
  over();
  await agreed();
}

/** Checks that the clients get further writes acknowledged. */
async function writesGoOn(t: Test): Promise<void> {
  const wanted = clients.tally.writes + WRITES;
  const written = waitFor(`${WRITES} more writes`, async () => clients.tally.writes >= wanted);
  await t.resolves(written, 'writes go on during the fault');
}

const anotherLeads = (leader: string) =>
  waitFor('another leader', async () => ((await cluster.leaderNow()) ?? leader) !== leader);

t.test('disk: a leader whose syncs take 300 ms leads on, and nobody is elected', async (t) => {
  const before = await agreed();
  await withFault(before.leader, async () => {
    await cluster.disk(before.leader, { name: 'slow', delayMs: 300 });
    await Promise.all([pause(SLOW_MS), writesGoOn(t)]);
    t.strictSame(await agreed(), before, 'no election was held while it was slow');
    await cluster.heal();
  });
  t.strictSame(await agreed(), before, 'nor when it was well again');
  t.ok((await cluster.diskFaultsMet(before.leader)) > 5, 'its disk was slow indeed');
});

t.test('disk: syncs of 2 s are borne or handed over, but leadership does not flap', async (t) => {
  const before = await agreed();
  await withFault(before.leader, async () => {
    await cluster.disk(before.leader, { name: 'slow', delayMs: 2_000 });
    await Promise.all([pause(2 * SLOW_MS), writesGoOn(t)]);
    await cluster.heal();
  });
  const after = await agreed();
  t.ok(after.term - before.term <= 1, 'one change of leaders at most');
});

t.test(
  'disk: a leader whose disk hangs hands over once, and follows when it is well',
  async (t) => {
    const before = await agreed();
    const said = await listen(before.leader);
    await withFault(before.leader, async () => {
      await cluster.disk(before.leader, { name: 'hung' });
      await anotherLeads(before.leader);
      await writesGoOn(t);
      // Several rounds in which it could hand over again, or campaign.
      await pause(3_000);
      await cluster.heal();
    });
    const after = await agreed();
    t.not(after.leader, before.leader, 'another leads');
    t.equal(after.term, before.term + 1, 'after one election');
    t.match(await said(), /"level":"error".*the disk does not answer/, 'the log says why');
    t.match(await said(), /transferring leadership/, 'and what it does');
    t.match(
      await said(),
      /the disk and the state machine answer again/,
      'and when it is well again',
    );
  },
);

t.test('disk: a follower whose disk hangs holds nobody up, nor its own clients', async (t) => {
  const before = await agreed();
  const [follower = ''] = othersOf(before.leader);
  const said = await listen(follower);
  await withFault(follower, async () => {
    await cluster.disk(follower, { name: 'hung' });
    await waitFor('the log to tell', async () => /the disk does not answer/.test(await said()));
    const path = '/api/v1/namespaces/default/configmaps';
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'on-the-hung' } };
    const written = await client.call(follower, path, { method: 'POST', body });
    t.equal(written.code, 201, 'it takes a write and knows its outcome');
    const read = await client.call(follower, `${path}/on-the-hung`);
    t.equal(read.code, 503, 'it does not show what it lacks');
    t.match(statusOf(read).message, /the disk of this node has not answered for .* ask another/);
    await writesGoOn(t);
    await cluster.heal();
  });
  t.strictSame(await agreed(), before, 'no election was held');
});

for (const [condition, error, words] of [
  ['failing', /EIO/, /the disk fails/],
  ['read-only', /EROFS/, /the file system is read-only/],
] as const) {
  t.test(
    `disk: a leader whose disk is ${condition} ends and says why; it comes back`,
    async (t) => {
      const before = await agreed();
      const said = await listen(before.leader);
      await withFault(before.leader, async () => {
        await cluster.disk(before.leader, { name: condition });
        await cluster.ended(before.leader);
        await writesGoOn(t);
        // Lines of the other thread may follow it.
        const last = await waitFor('the last word', async () =>
          (await said()).split('\n').findLast((line) => line.includes('the node cannot go on')),
        );
        t.match(last, error, 'the log names the error');
        t.match(last, words, 'and says what it means');
        t.match(last, /"level":"error".*the node cannot go on/, 'as an error');
        const refusal = await cluster.startHost(before.leader).then(
          () => undefined,
          (reason: Error) => reason.message,
        );
        t.match(refusal, words, 'it does not start on such a disk, and says why');
        t.notMatch(refusal, /^\s+at /m, 'in words, not in a trace');
        await cluster.heal();
        await cluster.startHost(before.leader);
      });
      t.not((await agreed()).leader, before.leader, 'one of them leads');
    },
  );
}

t.test('frozen: a leader that wakes after ten seconds shows nothing old', async (t) => {
  const { leader } = await agreed();
  const [other = ''] = othersOf(leader);
  const path = `/api/v1/namespaces/${NAMESPACE}-fresh/configmaps`;
  await cluster.kubectl(['create', 'namespace', `${NAMESPACE}-fresh`]);
  const write = (host: string, value: string) =>
    client.json(host, `${path}/fresh`, {
      method: 'PUT',
      body: { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'fresh' }, data: { value } },
    });
  const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'fresh' } };
  await client.json(other, path, { method: 'POST', body });
  await write(other, 'old');
  const reads: Promise<string>[] = [];
  const read = async () => {
    const answer = await client.call(leader, `${path}/fresh`, { deadlineMs: 60_000 });
    if (answer.code === 200)
      return (JSON.parse(answer.text) as { data: { value: string } }).data.value;
    return `${answer.code} ${statusOf(answer).reason}`;
  };
  await withFault(leader, async () => {
    await cluster.pause(leader, true);
    const wake = performance.now() + FREEZE_MS;
    await anotherLeads(leader);
    await writesGoOn(t);
    await write(other, 'new');
    // Sent to a sleeping host that still claims leadership: its response comes when it wakes.
    do {
      reads.push(read());
      await pause(500);
    } while (performance.now() < wake);
    await cluster.pause(leader, false);
    for (let more = 0; more < 20; more++) reads.push(read());
  });
  const answers = new Set(await Promise.all(reads));
  t.comment(`${reads.length} reads: ${[...answers].join(', ')}`);
  t.ok(answers.has('new'), 'it answers');
  for (const answer of answers) t.match(answer, /^(new|503 ServiceUnavailable)$/, 'nothing old');
});

t.test(
  'clock: an hour ahead and behind: nobody is refused, and the third node leads',
  async (t) => {
    const before = await agreed();
    const [ahead = '', behind = '', right = ''] = [before.leader, ...othersOf(before.leader)];
    const podsBefore = await cluster.kubectl(['get', 'nodes', '-o', 'name']);
    await withFault(before.leader, async () => {
      await cluster.clock(ahead, HOUR_MS);
      await cluster.clock(behind, -HOUR_MS);
      const issue = ['create', 'token', 'default', '-n', NAMESPACE, '--duration=10m'];
      const token = (await cluster.kubectl(issue, { host: behind })).trim();
      const review = {
        apiVersion: 'authentication.k8s.io/v1',
        kind: 'TokenReview',
        spec: { token },
      };
      const check = ['create', '-f', '-', '-o', 'jsonpath={.status.authenticated}'];
      const isAccepted = await cluster.kubectl(check, {
        host: ahead,
        input: JSON.stringify(review),
      });
      t.equal(isAccepted, 'true', 'a token of ten minutes is valid across two hours');
      await writesGoOn(t);
      await waitFor(`${right} to lead`, async () => (await cluster.leaderNow()) === right);
      for (const host of hosts) {
        // A new connection each time: the wrong clock verifies its certificates.
        const { code, stderr } = await cluster.tryKubectl(
          ['create', 'configmap', `clock-${host}`],
          { host },
        );
        t.equal(code, 0, `${host} takes a write: ${stderr.trim()}`);
      }
      const { members } = await cluster.report(before.leader);
      t.strictSame(
        members.map(({ ready }) => ready),
        hosts.map(() => 'True'),
        'every node is ready by everybody’s clock',
      );
      await cluster.heal();
    });
    t.equal(await cluster.kubectl(['get', 'nodes', '-o', 'name']), podsBefore);
  },
);

t.test('clock: a node starts, and joins in, an hour behind', async (t) => {
  const { leader } = await agreed();
  const [host = ''] = othersOf(leader);
  const over = affected.begin([host]);
  await cluster.clock(host, -HOUR_MS);
  await cluster.kill(host);
  await cluster.startHost(host);
  over();
  await agreed();
  const { code, stderr } = await cluster.tryKubectl(['get', 'nodes'], { host });
  t.equal(code, 0, `it serves: ${stderr.trim()}`);
  await cluster.heal();
});

t.test('links: a leader that nobody hears, or that hears nobody, is replaced', async (t) => {
  for (const way of ['mute', 'deaf'] as const) {
    const { leader } = await agreed();
    await withFault(leader, async () => {
      for (const other of othersOf(leader)) {
        if (way === 'mute') await cluster.cutOneWay(leader, other);
        else await cluster.cutOneWay(other, leader);
      }
      await anotherLeads(leader);
      await writesGoOn(t);
      await cluster.heal();
    });
  }
});

/** Fails with every line of `found`. */
const none = (t: Test, found: readonly string[], what: string) => t.strictSame(found, [], what);

t.test(
  'afterwards: nothing acknowledged is missing, no read was stale, one led per term',
  async (t) => {
    await waitFor('much to be tried', async () => {
      const { writes, reads, events } = clients.tally;
      return writes > 500 && reads > 300 && events > 500;
    });
    clientsEnd.abort();
    await working;
    await cluster.settled();
    const { lost, wrong } = await audit({ cluster, client, clients, namespace: NAMESPACE });
    none(t, lost, 'no acknowledged write is lost');
    none(t, wrong, 'every host has the same, and the watcher knows it');
    none(t, clients.wrongAnswers, 'no answer was wrong');
    none(
      t,
      clients.checkHistories().map(({ text }) => text),
      'every history is linearizable',
    );
    const leaders = new Leaders();
    for (const host of hosts) await leaders.readLog(logOf(host));
    none(t, leaders.duplicates, 'no term had two leaders');
    const { writes, reads, events } = clients.tally;
    t.comment(`${writes} writes, ${reads} reads, ${events} events, ${leaders.terms} terms`);
    t.match(await cluster.onHost(hosts[0] ?? '', [SKEIN, 'status']), /node1/, 'and all is well');
  },
);

t.test('room: what most voters have no room for is refused by every node', async (t) => {
  const { leader } = await agreed();
  const short = othersOf(leader);
  const restart = async (flags: readonly string[]) => {
    for (const host of short) {
      await cluster.stopHost(host);
      await cluster.startHost(host, flags);
    }
  };
  const path = '/api/v1/namespaces/default/configmaps';
  const create = (name: string) => {
    const body = { apiVersion: 'v1', kind: 'ConfigMap', metadata: { name } };
    return client.call(leader, path, { method: 'POST', body });
  };
  t.equal((await create('before')).code, 201);
  // More than any disk has: free space is below the reserve from the start.
  await restart([`--disk-reserve-mib=${1024 ** 2}`]);
  const refusal = await waitFor('the leader to refuse growth', async () => {
    const answer = await create(`probe-${performance.now()}`);
    return answer.code === 507 && statusOf(answer);
  });
  for (const host of short) t.match(refusal.message, new RegExp(`${host} has \\d+ MiB left`));
  t.match(refusal.message, /free some room there/, 'with the remedy');
  const deleted = await client.call(leader, `${path}/before`, { method: 'DELETE' });
  t.equal(deleted.code, 200, 'what shrinks is taken');
  await restart([]);
  await waitFor('growth to be taken again', async () => (await create('after')).code === 201);
});
