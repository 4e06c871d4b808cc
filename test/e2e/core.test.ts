/**
 * The product's main job on three nodes, with the deaths of two leaders in the middle of it. The plain
 * run of `scripts/test` has this file, so it stays short, and works with Debian 12's kubectl 1.20.
 */

import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { isPodReady } from '../../agents/cluster/common/pods.ts';
import { ApiClient } from '../../src/lab/chaos/api-client.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { ask } from './ingress/clients.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { Writes } from './support/writes.ts';

const REPLICAS = 3;
/** Acknowledged before a leader's death, and again after it. */
const WRITES = 10;
const ROLLOUT_MS = 180_000;

const APPLICATION = `
apiVersion: v1
kind: Secret
metadata: {name: web}
stringData: {password: open-sesame}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: release-1}
data: {release: one}
---
apiVersion: v1
kind: Service
metadata: {name: web, labels: {app: web}}
spec:
  selector: {app: web}
  ports: [{port: 80, targetPort: 3000}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web}
spec:
  rules:
  - host: shop.test
    http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: client}
spec:
  selector: {matchLabels: {app: client}}
  template:
    metadata: {labels: {app: client}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - {name: main, image: busybox, imagePullPolicy: Never, command: [sh, -c, 'echo waiting; sleep 10000']}
`;

/** Its pods start when the ConfigMap of their release exists, which holds a rollout in its middle. */
const web = (release: number, image: string) => `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: ${REPLICAS}
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web, release: '${release}'}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: web
        image: ${image}
        imagePullPolicy: Never
        readinessProbe: {httpGet: {path: /, port: 3000}, periodSeconds: 1}
        volumeMounts: [{name: settings, mountPath: /settings}, {name: keys, mountPath: /keys}]
      volumes:
      - {name: settings, configMap: {name: release-${release}}}
      - {name: keys, secret: {secretName: web}}
`;

const cluster = await TestCluster.start(t, { name: 'core' });
const { hosts } = cluster;
const api = await ApiClient.fromKubeconfig(cluster.kubeconfig);
t.teardown(() => api.close());
const writes = new Writes(api);
/** The host whose API is asked; never a dead one. */
let host = 'node1';

const kubectl = (line: string, ...more: readonly string[]): Promise<string> =>
  cluster.kubectl([...line.split(' '), ...more], { host, deadlineMs: ROLLOUT_MS });
const namesOf = (pods: readonly Pod[]): string[] =>
  pods.map(({ metadata }) => metadata.name).sort();
const containers = (of: readonly string[]) => Promise.all(of.map((one) => cluster.containers(one)));

async function podsOf(selector: string): Promise<readonly Pod[]> {
  const path = `/api/v1/namespaces/default/pods?labelSelector=${encodeURIComponent(selector)}`;
  return (await api.json<{ items: Pod[] }>(host, path)).items;
}

/** Waits until the selector has exactly `count` pods, all ready. */
function readyPods(selector: string, count: number): Promise<readonly Pod[]> {
  return waitFor(`${count} ready pods of ${selector}`, async () => {
    const pods = await podsOf(selector);
    return pods.length === count && pods.every(isPodReady) && pods;
  });
}

/** Waits until the answers to a round of requests come from all of `pods`, and from no other. */
async function answeredBy(
  t: Test,
  { what, pods }: { readonly what: string; readonly pods: readonly Pod[] },
  round: () => Promise<string>,
): Promise<void> {
  const expected = namesOf(pods).join(' ');
  const answered = waitFor(`answers of ${expected}`, async () => {
    const names = [...new Set((await round()).match(/web-\S+/g))].sort().join(' ');
    if (names !== expected) throw new Error(`they came from ${names}`);
    return true;
  });
  await t.resolves(answered, what);
}

/** Checks that `pods` answer on each of `nodes`: to a pod by the Service's name, and to outsiders. */
async function served(t: Test, pods: readonly Pod[], nodes: readonly string[]): Promise<void> {
  const clients = await podsOf('app=client');
  for (const node of nodes) {
    const client = clients.find(({ spec }) => spec.nodeName === node)?.metadata.name;
    const loop = 'for n in $(seq 24); do timeout 5 wget -q -O- http://web/ || exit 1; done';
    await answeredBy(t, { what: `DNS and the Service, from a pod on ${node}`, pods }, () =>
      kubectl(`exec ${client} -- sh -c`, loop),
    );
    await answeredBy(t, { what: `the Ingress on ${node}`, pods }, async () => {
      const calls = Array.from({ length: 12 }, () =>
        ask(cluster.address(node), 'http://shop.test'),
      );
      const answers = await Promise.all(calls);
      const failed = answers.find(({ status }) => status !== 200);
      if (failed) throw new Error(`${failed.status} ${failed.text}`);
      return answers.map(({ text }) => text).join('');
    });
  }
}

/** Kills the leader's process, or its whole host, while a survivor takes writes. Returns its name. */
async function killLeader(t: Test, wholeHost: boolean): Promise<string> {
  const leader = await cluster.leader();
  host = hosts.find((one) => one !== leader) ?? '';
  const more = (): Promise<boolean> => {
    const count = writes.acknowledged.length + WRITES;
    return waitFor('acknowledged writes', async () => writes.acknowledged.length >= count);
  };
  let isOver = false;
  const writing = (async () => {
    while (!isOver) await writes.write(host, `write-${writes.acknowledged.length}`);
  })();
  try {
    await more();
    await cluster.kill(leader, wholeHost);
    await more();
  } finally {
    isOver = true;
    await writing;
  }
  t.not(await cluster.leader(), leader, 'another node leads');
  return leader;
}

/** Starts a dead host, and checks that it is Ready and has every acknowledged write, as all have. */
async function comesBack(t: Test, dead: string): Promise<void> {
  await cluster.startHost(dead);
  await kubectl(`wait --for=condition=Ready node/${dead} --timeout=120s`);
  for (const one of hosts) t.strictSame(await writes.missingAt(one), [], `${one} lacks no write`);
}

/** Begins the rollout of a release, and waits until it stands still for want of its ConfigMap. */
async function beginRollout(release: number, manifest: string): Promise<void> {
  await cluster.apply(manifest, { host });
  await waitFor('a new pod', async () => (await podsOf(`release=${release}`))[0]?.spec.nodeName);
}

t.test('core: a Deployment answers through DNS, a Service and an Ingress', async (t) => {
  await cluster.apply(`${web(1, 'k8s-demo:latest')}---${APPLICATION}`);
  await kubectl('rollout status deployment/web');
  await readyPods('app=client', hosts.length);
  const pods = await readyPods('app=web', REPLICAS);
  t.strictSame(pods.map(({ spec }) => spec.nodeName).sort(), hosts, 'a pod on each node');
  await served(t, pods, hosts);
});

t.test('core: logs and exec reach a pod of another node, which has its volumes', async (t) => {
  const elsewhere = async (selector: string) =>
    (await podsOf(selector)).find(({ spec }) => spec.nodeName !== host)?.metadata.name;
  t.equal(await kubectl(`logs ${await elsewhere('app=client')}`), 'waiting\n');
  const cat = `exec ${await elsewhere('app=web')} -- cat`;
  t.equal(await kubectl(`${cat} /settings/release`), 'one');
  t.equal(await kubectl(`${cat} /keys/password`), 'open-sesame');
  await t.rejects(kubectl(`${cat} /nothing`), /exit 1: .*No such file/);
});

t.test('core: docs/reference/metrics.md lists every metric that the leader serves', async (t) => {
  const page = await readFile(new URL('../../docs/reference/metrics.md', import.meta.url), 'utf8');
  const leader = await cluster.leader();
  const kubelet = `/api/v1/nodes/${leader}/proxy/metrics`;
  const samples = {
    '/metrics': 'skein_raft_term',
    '/metrics?component=controller-manager': 'workqueue_adds_total',
    '/metrics?component=scheduler': 'scheduler_schedule_attempts_total',
    '/metrics?component=proxy': 'kubeproxy_sync_proxy_rules_duration_seconds',
    '/state-metrics?labels=*': 'kube_pod_labels',
    [kubelet]: 'kubelet_runtime_operations_total',
    [`${kubelet}/cadvisor`]: 'container_memory_rss',
    [`${kubelet}/resource`]: 'pod_cpu_usage_seconds_total',
    [`${kubelet}/probes`]: 'prober_probe_total',
  };
  for (const [path, sample] of Object.entries(samples)) {
    const names: string[] = (await api.call(leader, path)).text.match(/(?<=^# TYPE )\w+/gm) ?? [];
    t.ok(names.includes(sample), `${path} has ${sample}`);
    const missing = names.filter((name) => !page.includes(`\`${name}\``));
    t.strictSame(missing, [], 'all are listed; see scripts/reference-generator/metrics.ts');
  }
});

t.test('core: a Job runs to its end', async (t) => {
  await kubectl('create job sum --image=k8s-demo:v2 -- sh -c', 'echo $((6 * 7))');
  await kubectl('wait --for=condition=complete job/sum --timeout=120s');
  t.equal(await kubectl('logs job/sum'), '42\n');
  await kubectl('delete job sum --cascade=foreground');
  t.strictSame(await podsOf('job-name=sum'), []);
});

t.test('core: a pod stands in for that of a dead follower, until it returns', async (t) => {
  const before = await readyPods('app=web', REPLICAS);
  host = await cluster.leader();
  const dead = hosts.findLast((one) => one !== host) ?? '';
  await cluster.kill(dead, true);
  const serving = await waitFor('as many ready pods on the other hosts', async () => {
    const pods = (await podsOf('app=web')).filter(({ spec }) => spec.nodeName !== dead);
    return pods.length === REPLICAS && pods.every(isPodReady) && pods;
  });
  await served(t, serving, [host]);
  await comesBack(t, dead);
  await readyPods('app=client', hosts.length);
  t.strictSame(
    namesOf(await readyPods('app=web', REPLICAS)),
    namesOf(before),
    'the first pods stay',
  );
});

t.test('core: the leader is killed in a rollout, and no container notices', async (t) => {
  const old = await podsOf('app=web');
  const before = await containers(hosts);
  await beginRollout(2, web(2, 'k8s-demo:v2'));
  const dead = await killLeader(t, false);
  const { status } = await ask(cluster.address(dead), 'http://shop.test');
  t.equal(status, 200, 'the Ingress of its host goes on');
  await comesBack(t, dead);
  const after = (await containers(hosts)).flat();
  const ended = before.flat().filter((container) => !after.includes(container));
  t.strictSame(ended, [], `all ${before.flat().length} containers still run`);
  t.strictSame(namesOf(await readyPods('release=1', REPLICAS)), namesOf(old));
  await kubectl('create configmap release-2 --from-literal=release=two');
  await kubectl('rollout status deployment/web');
  const pods = await readyPods('app=web', REPLICAS);
  t.strictSame(namesOf(pods), namesOf(await podsOf('release=2')), 'only new pods are left');
  await served(t, pods, [dead]);
  t.match((await ask(cluster.address(host), 'http://shop.test')).text, 'version 2');
});

t.test('core: the leader loses its power in a rollout, which the others finish', async (t) => {
  const clients = await podsOf('app=client');
  await beginRollout(3, web(3, 'k8s-demo:latest'));
  const dead = await killLeader(t, true);
  const survivors = hosts.filter((one) => one !== dead);
  await kubectl('create configmap release-3 --from-literal=release=three');
  await kubectl('rollout status deployment/web');
  await comesBack(t, dead);
  const pods = await readyPods('app=web', REPLICAS);
  t.strictSame(namesOf(pods), namesOf(await podsOf('release=3')), 'only new pods are left');
  const containersOn = (pods: readonly Pod[], node: string) =>
    pods.find(({ spec }) => spec.nodeName === node)?.status?.containerStatuses?.[0]?.containerID;
  const now = await waitFor(`the pod of ${dead} to run again`, async () => {
    const pods = await readyPods('app=client', hosts.length);
    return containersOn(pods, dead) !== containersOn(clients, dead) && pods;
  });
  for (const node of survivors) {
    t.equal(containersOn(now, node), containersOn(clients, node), `no restart on ${node}`);
  }
  await served(t, pods, hosts);
});

t.test('core: what is deleted leaves no object, container, volume or rule', async (t) => {
  const serviceIp = await kubectl('get service web -o jsonpath={.spec.clusterIP}');
  const uids = (await podsOf('app')).map(({ metadata }) => metadata.uid);
  const onHost = (node: string, script: string) => cluster.onHost(node, ['sh', '-ec', script]);
  const traces: Record<string, () => Promise<string>> = {
    objects: () => kubectl('get pods,replicasets,endpointslices -l app -o name'),
  };
  for (const node of hosts) {
    traces[`containers on ${node}`] = () => cluster.runtimeOn(node).allIds();
    traces[`volumes on ${node}`] = () =>
      onHost(node, `find /var/lib/skein | sed -nE '/${uids.join('|')}/p'`);
    traces[`rules on ${node}`] = () =>
      onHost(node, `rules=$(nft list ruleset); echo "$rules" | sed -n '/ ${serviceIp} /p'`);
  }
  for (const [what, look] of Object.entries(traces)) t.not(await look(), '', `there are ${what}`);
  await kubectl('delete deployment/web daemonset/client service/web ingress/web');
  for (const [what, look] of Object.entries(traces)) {
    const gone = waitFor(`the end of the ${what}`, async () => {
      const left = await look();
      if (left !== '') throw new Error(left);
      return true;
    });
    await t.resolves(gone, `no ${what} are left`);
  }
});
