/** PodChaos on three nodes, as a user of kubectl sees it: guards, kills, pauses and a leader's death. */

import t from 'tap';
import { IGNORE_BUDGETS_ANNOTATION } from '../../src/features/chaos/kinds/kinds.ts';
import type { ChaosStatus } from '../../src/features/chaos/kinds/status.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { byApp, ChaosNamespace } from './support/chaos.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const NAMESPACE = 'shop';
const WEB = { mode: 'all', selector: byApp('web') };

const cluster = await TestCluster.start(t, { name: 'chaospods' });
const chaos = await ChaosNamespace.start(t, cluster, NAMESPACE);
const { k } = chaos;
// Only an experiment may replace a pod, however long the killed leader takes to return.
await chaos.server('web', { replicas: 3, tolerations: [{ operator: 'Exists' }] });

const namesOf = (pods: readonly Pod[]) => pods.map(({ metadata }) => metadata.name);
const targetsOf = ({ experiment }: ChaosStatus) =>
  (experiment.containerRecords ?? []).map(({ id }) => id.split('/')[1]);

async function why(...words: string[]): Promise<string> {
  return (await cluster.tryOnHost('node1', [SKEIN, 'why', ...words, '-n', NAMESPACE])).stdout;
}

/** The names of the pods that do not answer a request from a node, once all have an address. */
async function silentPods(from = 'node1'): Promise<string[]> {
  const pods = await waitFor('all pods to have an address', async () => {
    const listed = await k.list<Pod>(`pods -l app=web --context=${from}`);
    return listed.every(({ status }) => status?.podIP) && listed;
  });
  const answers = await Promise.all(
    pods.map(({ status }) =>
      cluster.tryOnHost(from, [
        'busybox',
        'timeout',
        '2',
        'busybox',
        'wget',
        '-qO-',
        `http://${status?.podIP}`,
      ]),
    ),
  );
  return namesOf(pods).filter((name, at) => answers[at]?.stdout.trim() !== name);
}

const untilSilent = (count: number, from?: string) =>
  waitFor(`${count} pods to be silent`, async () => {
    const silent = await silentPods(from);
    return silent.length === count && silent;
  });

const rolledOut = () => k.run('rollout status deployment/web --timeout=60s');

t.test('a namespace that has not opted in is safe', { timeout: 0 }, async (t) => {
  const spec = { ...WEB, action: 'pod-kill', selector: { namespaces: ['default'] } };
  await t.rejects(chaos.create('PodChaos', 'no', spec), {
    message: /kubectl annotate namespace default chaos-mesh.org\/inject=enabled/,
  });
});

t.test('pod-kill obeys a budget, says so, and can override it', { timeout: 0 }, async (t) => {
  const before = namesOf(await chaos.pods('web'));
  await k.run('create poddisruptionbudget web --selector=app=web --min-available=3');
  await chaos.create('PodChaos', 'kill', { ...WEB, action: 'pod-kill', mode: 'one' });
  await k.run('wait podchaos/kill --for=condition=Blocked');
  t.match(await why('podchaos', 'kill'), /is blocked: .*shop\/web needs 3 healthy pods/);
  t.same(namesOf(await chaos.pods('web')), before);

  await k.run(`annotate podchaos/kill ${IGNORE_BUDGETS_ANNOTATION}=true`);
  const [killed] = targetsOf(await chaos.until('PodChaos', 'kill', 'Finished'));
  await rolledOut();
  const after = namesOf(await chaos.pods('web'));
  t.same(
    before.filter((name) => !after.includes(name)),
    [killed],
  );
  t.match(await k.run('get chaos'), /kill +pod-kill +Finished +Proven/);
  t.match(await k.run('describe podchaos kill'), /DisruptionBudget.*Applied.*podsKilled 1/s);
  await k.run('delete poddisruptionbudget web');
});

t.test('container-kill restarts each container once', { timeout: 0 }, async (t) => {
  const spec = { ...WEB, action: 'container-kill', containerNames: ['main'] };
  await chaos.create('PodChaos', 'containers', spec);
  const status = await chaos.until('PodChaos', 'containers', 'Finished');
  t.same(status.counters, { containersKilled: 3 });
  const statuses = await waitFor('all containers to run again', async () => {
    const all = (await chaos.pods('web')).map((pod) => pod.status?.containerStatuses?.[0]);
    return all.every((one) => one?.ready && one.restartCount > 0) && all;
  });
  const restarted = { restartCount: 1, lastState: { terminated: { exitCode: 137 } } };
  t.match(statuses, [restarted, restarted, restarted]);
  t.match(await why('pod', targetsOf(status)[0] ?? ''), /killed by PodChaos shop\/containers/);
});

t.test('pod-failure hits a later pod too, and ends at a pause', { timeout: 0 }, async (t) => {
  await untilSilent(0);
  await chaos.inject('PodChaos', 'fail', { ...WEB, action: 'pod-failure' });
  t.equal((await silentPods()).length, 3);
  await k.run('scale deployment/web --replicas=4');
  await chaos.until('PodChaos', 'fail', ({ targets }) => targets?.injected === 4);
  t.equal((await silentPods()).length, 4);
  t.match(await why('service', 'web'), /PodChaos shop\/fail \(pod-failure\)/);
  t.same((await chaos.pause('PodChaos', 'fail')).counters, { podsFailed: 4 });
  await untilSilent(0);
  await chaos.resume('PodChaos', 'fail');
  await untilSilent(4);
  await chaos.delete('PodChaos', 'fail');
  await untilSilent(0);
});

t.test('a fault with a duration ends by itself', { timeout: 0 }, async (t) => {
  await chaos.create('PodChaos', 'brief', { ...WEB, action: 'pod-failure', duration: '3s' });
  await k.run('wait podchaos/brief --for=condition=AllRecovered');
  t.match(await chaos.status('PodChaos', 'brief'), { phase: 'Finished', effect: 'Proven' });
  await untilSilent(0);
});

t.test('a new leader keeps the choice, and kills no pod again', { timeout: 0 }, async (t) => {
  const before = namesOf(await chaos.pods('web'));
  const spec = { ...WEB, action: 'pod-failure', mode: 'fixed', value: '2' };
  const chosen = targetsOf(await chaos.inject('PodChaos', 'two', spec));
  const leader = await cluster.leader();
  await cluster.kill(leader);
  const other = cluster.hosts.find((host) => host !== leader) ?? '';
  await waitFor(
    'another leader',
    async () => ![undefined, leader].includes(await cluster.leaderNow()),
  );
  await cluster.startHost(leader);
  await cluster.settled();
  t.same(await untilSilent(2, other), chosen);
  t.same(targetsOf(await chaos.pause('PodChaos', 'two')), chosen);
  t.same(namesOf(await chaos.pods('web')), before);
  await untilSilent(0, other);
  await k.run('delete podchaos --all');
  await waitFor('nothing to be left', async () => {
    return (await k.run('get injections,experimentrecords -o name')) === '';
  });
});
