/** Real kubectl and all workload controllers over one API in process; the nodes are simulated. */

import t, { type Test } from 'tap';
import { CLUSTER_FENCE } from '../../../agents/cluster/common/controller.ts';
import { createControllers } from '../../../agents/cluster/index.ts';
import type { Pod } from '../../../agents/common/kinds.ts';
import { createActorSystem } from '../../../src/actors/system.ts';
import { createLocalClient, type LocalClient } from '../../../src/client/local-client.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { allKinds } from '../../../src/resources/registry.ts';
import { startServer } from '../../api/http/harness.ts';
import { manifest } from '../../resources/support.ts';
import { fixedAuthority } from '../../support/fixed-authority.ts';
import { CA, node } from './support.ts';

// kubectl waits five seconds between evictions, and takes its time to start on a busy machine.
t.setTimeout(120_000);

const AGENTS = [
  'scheduler',
  'replicaset',
  'replicationcontroller',
  'deployment',
  'daemonset',
  'statefulset',
  'job',
  'cronjob',
  'disruption',
  'garbage-collector',
];

/** An API with its controllers and two nodes, where pods run, end and go as they should. */
async function start(t: Test) {
  const server = await startServer(t);
  await server.createNamespace();
  const clock = systemClock;
  const [logger, random] = [silentLogger, seededRandom(1)];
  const { store, verbs } = server;
  const common = { store, verbs, kinds: allKinds, clock, logger, random };
  const user = { user: 'system:admin', groups: ['system:masters'] };
  const client = createLocalClient(common, user);
  for (const one of [node('n1'), node('n2')]) {
    await client.create('Node', one);
    await client.updateStatus('Node', one);
    // Nobody here takes away what keeps pods from a node that has not reported yet.
    const body = { spec: { taints: null } };
    await client.patch('Node', { name: one.metadata.name }, { type: 'merge', body });
  }
  const stop = runPods(client);
  const system = createActorSystem({ clock, random, logger }, { node: 'test' });
  const scope = new AbortController();
  await store.claimFence(CLUSTER_FENCE, 1);
  const deps = { client, clock, random, logger };
  for (const agent of createControllers(deps, { kinds: allKinds, authority: fixedAuthority(CA) })) {
    if (!AGENTS.includes(agent.name)) continue;
    system.spawn(agent.behaviour({ term: 1, signal: scope.signal }), { name: agent.name });
  }
  t.teardown(async () => {
    scope.abort();
    stop();
    await system.shutdown();
    client.stop();
  });
  const run = async (command: string, stdin?: string) => {
    const args = command.split(' ');
    const result = await server.kubectl(args, stdin === undefined ? {} : { stdin });
    if (result.code !== 0) throw new Error(`kubectl ${command}: ${result.stderr}`);
    return result;
  };
  return { server, client, run };
}

/** Plays the nodes: pods get ready at once; those that are not to run for ever succeed. */
function runPods(client: LocalClient): () => void {
  const report = async ({ metadata, spec }: Pod) => {
    const { namespace = '', name } = metadata;
    const lasts = spec.restartPolicy === 'Always';
    const condition = { type: 'Ready', status: lasts ? 'True' : 'False' };
    const phase = lasts ? 'Running' : 'Succeeded';
    const body = { status: { phase, conditions: [condition] } };
    const patch = { type: 'merge', body } as const;
    await client.patch('Pod', { namespace, name }, patch, { subresource: 'status' });
  };
  const remove = ({ metadata: { namespace = '', name } }: Pod) =>
    client.delete('Pod', { namespace, name }, { gracePeriodSeconds: 0 });
  return client.informer('Pod').subscribe(({ type, object }) => {
    const { metadata, spec, status } = object;
    if (type === 'deleted' || !spec.nodeName) return;
    const goes = metadata.deletionTimestamp !== undefined;
    // A concurrent change comes back as another event.
    if (goes && metadata.deletionGracePeriodSeconds !== 0) void remove(object).catch(() => {});
    else if (!goes && status?.phase === 'Pending') void report(object).catch(() => {});
  });
}

const text = (name: string) => JSON.stringify(manifest(name)[0]);

t.test('kubectl: workload manifests of 2015 to 2017 run unchanged', async (t) => {
  const { server, client, run } = await start(t);
  const controllers = client.informer('ReplicationController');
  await run('apply -f -', text('replicationcontroller-helloworld'));
  await run('scale rc helloworld-controller --replicas=3');
  await server.until(() => controllers.list()[0]?.status?.availableReplicas === 3);
  await run('delete rc helloworld-controller');
  await run('apply -f -', text('daemonset-monitoring-agent'));
  const daemons = client.informer('DaemonSet');
  await server.until(() => daemons.list()[0]?.status?.numberReady === 2);
  await run('apply -f -', text('job-work'));
  await run('wait --for=condition=complete job/my-work --timeout=20s');
  t.match((await run('get job my-work')).stdout, /my-work +Complete +6\/6/);
  await run('delete job my-work');
  await server.until(
    () =>
      !client
        .informer('Pod')
        .list()
        .some((pod) => pod.metadata.labels?.['job']),
  );
});

const SET = `
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 2
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: web, image: 'web:1'}]}
`;

t.test('kubectl: rollout status, history and undo of sets', async (t) => {
  const { client, run } = await start(t);
  for (const [kind, name] of [
    ['StatefulSet', 'sts/db'],
    ['DaemonSet', 'ds/db'],
  ] as const) {
    const spec = SET.replace('StatefulSet', kind);
    const own = kind === 'DaemonSet' ? spec.replace(/ {2}(replicas|serviceName): .*\n/g, '') : spec;
    await run('apply -f -', own);
    await run(`rollout status ${name} --timeout=20s`);
    await run(`set image ${name} web=web:2`);
    await run(`rollout status ${name} --timeout=20s`);
    t.match((await run(`rollout history ${name}`)).stdout, /^1 .*\n2 /m);
    await run(`rollout undo ${name}`);
    await run(`rollout status ${name} --timeout=20s`);
    const image = client.informer(kind).list()[0]?.spec.template.spec.containers[0]?.image;
    t.equal(image, 'web:1', name);
    await run(`delete ${name}`);
  }
});

t.test('kubectl: drain respects the disruption budget', async (t) => {
  const { server, client, run } = await start(t);
  await run('apply -f -', SET);
  await run('rollout status sts/db --timeout=20s');
  await run('create pdb db --selector=app=db --min-available=2');
  const budgets = client.informer('PodDisruptionBudget');
  await server.until(() => budgets.list()[0]?.status?.currentHealthy === 2);
  const name = client.informer('Pod').list()[0]?.spec.nodeName ?? '';
  const drain = ['drain', name, '--pod-selector=app=db'];
  const refused = await server.kubectl([...drain, '--timeout=2s']);
  t.match(refused.stderr, "violate the pod's disruption budget");
  await run('patch pdb db -p {"spec":{"minAvailable":1}}');
  t.equal((await server.kubectl([...drain, '--timeout=20s'])).code, 0);
});

t.test('kubectl: create job from a CronJob', async (t) => {
  const { run } = await start(t);
  await run('create cronjob tick --image=busybox --schedule=@hourly -- true');
  await run('create job now --from=cronjob/tick');
  await run('wait --for=condition=complete job/now --timeout=20s');
  t.match((await run('get cronjob tick')).stdout, /tick +@hourly +<none> +False/);
});
