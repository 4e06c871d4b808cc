/**
 * Workloads and Services during changes and faults: rollouts, killed leaders, dead hosts, restarts
 * of the process.
 */

import { createConnection } from 'node:net';
import type { Test } from 'tap';
import type { EndpointSlice, Pod } from '../../../src/resources/generated/kinds.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { ConstantRequests } from '../support/http.ts';

const NODE_PORT = 30080;
/**
 * A second nodePort for the same pods: the kernel tracks connections for minutes, and a reused
 * client port must not match one to a pod that a rollout has just ended.
 */
const QUIET_NODE_PORT = 30081;
const REPLICAS = 4;

/** Every node has a pod, which stays bound to it when it is unreachable. */
const WEB = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: ${REPLICAS}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 10
      tolerations:
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 3600}
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor,
        labelSelector: {matchLabels: {app: web}}, matchLabelKeys: [pod-template-hash]}
      containers:
      - name: web
        image: k8s-demo:latest
        imagePullPolicy: IfNotPresent
        ports: [{containerPort: 3000}]
        readinessProbe: {httpGet: {path: /, port: 3000}, periodSeconds: 1, timeoutSeconds: 5}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: NodePort
  selector: {app: web}
  ports:
  - {name: http, port: 80, targetPort: 3000, nodePort: ${NODE_PORT}}
  - {name: quiet, port: 81, targetPort: 3000, nodePort: ${QUIET_NODE_PORT}}
`;

/** Runs on three nodes, and leaves all of them up. */
export async function workloadsSuite(t: Test, cluster: TestCluster): Promise<void> {
  const cases = {
    'a roll-out and its undo lose no request': rollOut,
    'the death of the leader touches no container and no connection': killLeader,
    'SIGTERM leaves containers running, and the next process adopts them': restartNode,
    'the Service forgets the pods of a dead host, then they run elsewhere': loseHost,
  };
  for (const [claim, body] of Object.entries(cases)) {
    await t.test(`workloads: ${claim}`, (t) => body(t, cluster));
  }
}

const url = (cluster: TestCluster, host: string, port = NODE_PORT): string =>
  `http://${cluster.address(host)}:${port}/`;

async function pods(cluster: TestCluster, host?: string): Promise<readonly Pod[]> {
  const list = ['get', 'pods', '-l', 'app=web', '-o', 'json'];
  return (JSON.parse(await cluster.kubectl(list, host ? { host } : {})) as { items: Pod[] }).items;
}

async function rollOut(t: Test, cluster: TestCluster): Promise<void> {
  const rolledOut = () =>
    cluster.kubectl(['rollout', 'status', 'deployment/web'], { deadlineMs: 180_000 });
  await cluster.apply(WEB);
  await rolledOut();
  const load = new ConstantRequests(t, url(cluster, 'node1'));
  await waitFor('requests to be under way', async () => load.count > 50);
  await cluster.kubectl(['set', 'image', 'deployment/web', 'web=k8s-demo:v2']);
  await rolledOut();
  await waitFor('answers of version 2', async () =>
    [...load.answers.keys()].some((text) => text.includes('version 2')),
  );
  await cluster.kubectl(['rollout', 'undo', 'deployment/web']);
  await rolledOut();
  await waitFor('old pods to be gone', async () => (await pods(cluster)).length === REPLICAS);
  await waitFor('enough load', async () => load.count > 200);
  await load.stop();
  t.comment(`${load.count} requests answered`);
  t.strictSame(load.failures, []);
}

async function killLeader(t: Test, cluster: TestCluster): Promise<void> {
  const { hosts } = cluster;
  const before = await Promise.all(hosts.map((host) => cluster.containers(host)));
  const [pod] = await pods(cluster);
  const podName = pod?.metadata.name ?? '';
  // A connection through the Service stays open across the leader's death.
  const leader = await cluster.leader();
  const other = hosts.find((host) => host !== leader) ?? '';
  const load = new ConstantRequests(t, url(cluster, leader, QUIET_NODE_PORT));
  const open = createConnection({ host: cluster.address(leader), port: NODE_PORT });
  await new Promise((resolve) => open.once('connect', resolve));
  await cluster.kill(leader);
  await cluster.kubectl(['create', 'configmap', 'after-leader'], { host: other });
  open.write('GET / HTTP/1.0\r\n\r\n');
  const answer = await new Promise<string>((resolve, reject) => {
    let text = '';
    open.on('data', (chunk: Buffer) => {
      text += chunk.toString('utf8');
    });
    open.once('end', () => resolve(text));
    open.once('error', reject);
  });
  t.match(
    answer,
    /200 OK[\s\S]*hello, I am k8s-demo/,
    'the open connection still leads to its pod',
  );
  await cluster.startHost(leader);
  await waitFor('the node to be ready again', async () => {
    const statuses = await cluster.status(leader);
    return statuses?.members.every(({ ready }) => ready === 'True');
  });
  await load.stop();
  t.strictSame(load.failures, [], 'no request through the dead leader’s host failed');
  t.strictSame(await Promise.all(hosts.map((host) => cluster.containers(host))), before);
  const same = (await pods(cluster)).find(({ metadata }) => metadata.name === podName);
  t.equal(same?.status?.containerStatuses?.[0]?.restartCount, 0);
}

async function restartNode(t: Test, cluster: TestCluster): Promise<void> {
  const before = await cluster.containers('node2');
  await cluster.stopHost('node2');
  t.strictSame(await cluster.containers('node2'), before, 'while no process runs');
  await cluster.startHost('node2');
  await waitFor('node2 to be ready', async () => {
    const status = await cluster.status('node2');
    return status?.members.find(({ node }) => node === 'node2')?.ready === 'True';
  });
  t.strictSame(await cluster.containers('node2'), before, 'after the restart');
  const exec = ['exec', 'deployment/web', '--', 'hostname'];
  t.match(await cluster.kubectl(exec), /^web-/, 'adopted containers can be entered');
}

async function loseHost(t: Test, cluster: TestCluster): Promise<void> {
  const leader = await cluster.leader();
  const survivors = cluster.hosts.filter((host) => host !== leader);
  const [first = ''] = survivors;
  const victims = (await pods(cluster)).filter(({ spec }) => spec.nodeName === leader);
  t.ok(victims.length > 0, 'the leader’s host runs pods');
  const victimIps = new Set(victims.map(({ status }) => status?.podIP));
  await cluster.kill(leader, true);
  const slices = async () => {
    const list = ['get', 'endpointslices', '-l', 'kubernetes.io/service-name=web', '-o', 'json'];
    return (JSON.parse(await cluster.kubectl(list, { host: first })) as { items: EndpointSlice[] })
      .items;
  };
  await waitFor('the Service to forget the dead', async () => {
    const ready = (await slices())
      .flatMap(({ endpoints }) => endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready);
    return ready.every(({ addresses }) => !victimIps.has(addresses[0] ?? ''));
  });
  const names = victims.map(({ metadata }) => metadata.name);
  const bound = (await pods(cluster, first)).filter(({ spec }) => spec.nodeName === leader);
  t.strictSame(
    bound.map(({ metadata }) => metadata.name),
    names,
    'it does not wait for their eviction',
  );
  const impatient = [{ op: 'replace', path: '/spec/tolerations/0/tolerationSeconds', value: 2 }];
  await cluster.kubectl(
    ['patch', 'pods', ...names, '--type=json', '-p', JSON.stringify(impatient)],
    { host: first },
  );
  await waitFor('four ready pods on the survivors', async () => {
    const alive = (await pods(cluster, first)).filter(
      ({ spec, status, metadata }) =>
        survivors.includes(spec.nodeName ?? '') &&
        metadata.deletionTimestamp === undefined &&
        status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True'),
    );
    return alive.length === REPLICAS;
  });
  const load = new ConstantRequests(t, url(cluster, first));
  await waitFor('forty answers', async () => load.count >= 40);
  await load.stop();
  t.strictSame(load.failures, [], 'every request finds a living pod');
  await cluster.startHost(leader);
  await waitFor('the host to be back', async () => {
    const status = await cluster.status(leader);
    return status?.members.find(({ node }) => node === leader)?.ready === 'True';
  });
  await waitFor(
    'the old pods to be gone everywhere',
    async () => (await pods(cluster)).length === REPLICAS,
  );
}
