/** Every fault ends: on real hosts, whatever happens to their Skein processes, the leader and the quorum. */

import t from 'tap';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { byApp, ChaosNamespace } from './support/chaos.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { plainId } from './support/host-runtime.ts';
import { SKEIN } from './support/program.ts';

const cluster = await TestCluster.start(t, {
  name: 'chaos-leases',
  workers: 1,
  flags: ['--default-toleration-seconds=600'],
});
const chaos = await ChaosNamespace.start(t, cluster, 'leases');
const WORKER = 'node4';
const REPLICAS = ['node1', 'node2', 'node3'];
const HOSTS = [...REPLICAS, WORKER];

/** For each container its freezer and the nftables rules that it sees, then the processes of faults. */
const STATE = `
for pid; do
  v1=/sys/fs/cgroup/freezer$(sed -n 's/^[0-9]*:freezer://p' /proc/$pid/cgroup)/freezer.state
  v2=/sys/fs/cgroup$(sed -n 's/^0:://p' /proc/$pid/cgroup)/cgroup.freeze
  echo $pid $(cat $v1 $v2 2> /dev/null | sed 's/^1$/FROZEN/') $(nsenter -n -t $pid nft list tables)
done
grep -las -e skein-[f]aults -e stress-[n]g /proc/[0-9]*/cmdline | wc -l`;

async function stateOf(host: string): Promise<string> {
  const ids = (await cluster.runningContainers(host)).map(({ id }) => id).sort();
  const pids = await Promise.all(ids.map((id) => cluster.runtimeOn(host).pid(id)));
  return cluster.onHost(host, ['sh', '-c', STATE, 'state', ...pids]);
}

const isFrozen = async (host: string) => /FROZEN/.test(await stateOf(host));
const leasesOf = (host: string) =>
  cluster.onHost(host, ['sh', '-c', 'ls /run/skein-faults || true']);
const skein = (host: string, ...args: string[]) => cluster.tryOnHost(host, [SKEIN, ...args]);
const podOn = async (host: string) => (await chaos.pods(host))[0] as Pod;
const mainOn = async (host: string) => (await podOn(host)).status?.containerStatuses?.[0];
const failure = (host: string, more: object = {}) => ({
  action: 'pod-failure',
  mode: 'all',
  selector: byApp(host),
  ...more,
});

const container = {
  livenessProbe: { tcpSocket: { port: 80 }, periodSeconds: 1, failureThreshold: 3 },
  resources: { limits: { cpu: '100m', memory: '64Mi' } },
};
await Promise.all(HOSTS.map((host) => chaos.server(host, { nodeName: host, container })));
const before = new Map<string, string>();
for (const host of HOSTS) before.set(host, await stateOf(host));

const asBefore = (host: string) =>
  waitFor(`${host} to be as before`, async () => {
    const now = await stateOf(host);
    if (now !== before.get(host)) throw new Error(`it is\n${now}and was\n${before.get(host)}`);
    return true;
  });
const readyIs = (host: string, ready: boolean) =>
  waitFor(`ready=${ready} on ${host}`, async () => (await mainOn(host))?.ready === ready);

async function cleanUp(): Promise<void> {
  await waitFor('the deletion', () =>
    chaos.k.run('delete podchaos,stresschaos --all').then(Boolean),
  );
  for (const host of HOSTS) {
    await asBefore(host);
    await waitFor(`no lease on ${host}`, async () => (await leasesOf(host)) === '');
  }
}

t.test(
  'leases: a pod-failure ends with its duration, although Skein on the node is dead',
  async (t) => {
    const url = `http://${(await podOn(WORKER)).status?.podIP}/`;
    const fetch = () => cluster.tryOnHost('node1', ['busybox', 'wget', '-qO-', url]);
    await chaos.inject('PodChaos', 'timed', failure(WORKER, { duration: '15s' }));
    await readyIs(WORKER, false);
    t.match((await fetch()).stderr, /Connection refused/);
    await cluster.kill(WORKER);
    t.ok(await isFrozen(WORKER), 'the fault outlives Skein');
    await asBefore(WORKER);
    t.equal((await fetch()).code, 0);
    await cluster.startHost(WORKER);
    t.match(await chaos.until('PodChaos', 'timed', 'Finished'), { counters: { podsFailed: 1 } });
    await readyIs(WORKER, true);
    t.equal((await mainOn(WORKER))?.restartCount, 0, 'no liveness probe has failed');
    await cleanUp();
  },
);

t.test('leases: the leader, which also injects, is killed at every step', async (t) => {
  await chaos.create('PodChaos', 'steps', failure('', { selector: {} }));
  const killLeader = async () => {
    const leader = await cluster.leader();
    await cluster.kill(leader);
    await cluster.startHost(leader);
    await cluster.settled();
  };
  const frozen = () => Promise.all(HOSTS.map(isFrozen));
  await killLeader();
  await chaos.until('PodChaos', 'steps', 'Injected');
  await killLeader();
  await waitFor('all to be frozen', async () => (await frozen()).every(Boolean));
  await chaos.k.run('annotate podchaos/steps experiment.chaos-mesh.org/pause=true');
  await killLeader();
  await chaos.until('PodChaos', 'steps', 'Paused');
  t.same(await frozen(), [false, false, false, false]);
  await chaos.resume('PodChaos', 'steps');
  await chaos.until('PodChaos', 'steps', 'Injected');
  await chaos.delete('PodChaos', 'steps');
  await killLeader();
  await cleanUp();
  for (const host of HOSTS) await readyIs(host, true);
});

t.test(
  'leases: skein chaos stop ends and pauses everything, for an administrator only',
  async (t) => {
    await chaos.inject('PodChaos', 'all', failure('', { selector: {} }));
    const path = '/skein/v1/chaos/stop';
    const refused = await cluster.tryKubectl([
      'create',
      '--raw',
      path,
      '-f',
      '/dev/null',
      '--as=guest',
    ]);
    t.match(refused.stderr, /forbidden/);
    const onWorker = await skein(WORKER, 'chaos', 'stop');
    t.match(onWorker, {
      code: 1,
      stdout: /ended PodChaos leases\/all on node4.*untrusted worker/s,
    });
    await chaos.until('PodChaos', 'all', 'Paused');
    await chaos.resume('PodChaos', 'all');
    await chaos.until('PodChaos', 'all', 'Injected');
    const stopped = await skein('node1', 'chaos', 'stop', '--kubeconfig', cluster.kubeconfig);
    t.match(stopped, { code: 0, stdout: /paused PodChaos leases\/all/ });
    for (const host of HOSTS) t.notOk(await isFrozen(host));
    await cleanUp();
  },
);

t.test('leases: faults end on a node that is cut off, and without a quorum', async (t) => {
  for (const host of HOSTS) await chaos.inject('PodChaos', host, failure(host));
  await cluster.isolate(WORKER);
  await chaos.delete('PodChaos', WORKER);
  t.ok(await isFrozen(WORKER), 'it cannot know of the deletion');
  for (const host of ['node2', 'node3']) await cluster.kill(host);

  const withoutSkein = await skein('node2', 'chaos', 'stop');
  t.match(withoutSkein, {
    code: 1,
    stdout: /ended PodChaos leases\/node2 on node2\nnot reached: node/,
  });
  t.notOk(await isFrozen('node2'));
  // Nobody ends the others: node1 has no quorum, node3 no process, and the worker no network.
  for (const host of HOSTS) await asBefore(host);
  const withoutQuorum = await skein('node1', 'chaos', 'stop', '-o', 'json');
  t.match(JSON.parse(withoutQuorum.stdout), {
    unreached: [{ node: 'node2' }, { node: 'node3' }, { node: WORKER }],
    notPaused: String,
  });

  await cluster.heal();
  for (const host of ['node2', 'node3']) await cluster.startHost(host);
  await cluster.settled();
  await chaos.until('PodChaos', 'node2', 'Paused');
  await cleanUp();
});

t.test('leases: StressChaos stays within the limits, and follows a container-kill', async (t) => {
  const stressors = { cpu: { workers: 2 }, memory: { workers: 1, size: '25%' } };
  const on = { mode: 'all', selector: byApp('node1') };
  const stressed = () =>
    cluster.onHost('node1', [
      'sh',
      '-c',
      'for pid in $(pgrep -x stress-ng); do cat /proc/$pid/cgroup; done',
    ]);
  const isStressed =
    (id = '') =>
    async () =>
      (await stressed()).includes(plainId(id));
  await readyIs('node1', true);
  await chaos.inject('StressChaos', 'load', { ...on, stressors });
  const first = await mainOn('node1');
  t.ok(await isStressed(first?.containerID)());
  await chaos.until(
    'StressChaos',
    'load',
    ({ counters }) => (counters?.['memoryBytes'] ?? 0) >= 2 ** 24,
  );

  await chaos.create('PodChaos', 'kill', {
    ...on,
    action: 'container-kill',
    containerNames: ['main'],
  });
  t.match(await chaos.until('PodChaos', 'kill', 'Finished'), { counters: { containersKilled: 1 } });
  const second = await waitFor('the restart', async () => {
    const main = await mainOn('node1');
    return main?.ready && main.containerID !== first?.containerID && main;
  });
  t.match(second, {
    restartCount: (first?.restartCount ?? 0) + 1,
    lastState: { terminated: { exitCode: 137 } },
  });
  await waitFor('the stress of the new container', isStressed(second.containerID));
  const name = plainId(first?.containerID);
  const find = ['sh', '-c', `find /sys/fs/cgroup -name '*${name}*' 2> /dev/null || true`];
  t.equal(await cluster.onHost('node1', find), '', 'no cgroup of the old container is left');
  t.ok(((await chaos.pause('StressChaos', 'load')).counters?.['cpuSeconds'] ?? 0) > 0);
  t.equal(await stressed(), '');
});

t.test('leases: skein reset ends the faults of its node', async (t) => {
  await chaos.inject('PodChaos', 'reset', failure(WORKER));
  await cluster.kill(WORKER);
  t.match(await skein(WORKER, 'reset', '--yes', '--keep-pods'), { code: 0 });
  t.notOk(await isFrozen(WORKER));
  t.equal(await leasesOf(WORKER), '');
});
