/** 200 lookups and 200 new connections a second go on while workloads and Skein are replaced. */

import type { Test } from 'tap';
import { NET } from '../conformance/images.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { httpGet } from '../support/http.ts';
import type { LoadReport } from './load-program.ts';

const NAMESPACE = 'continuity';
const PER_SECOND = 200;
const PROGRAM = new URL('./load-program.ts', import.meta.url).pathname;

const SERVER = `{name: main, image: "${NET}", imagePullPolicy: Never, resources: {requests: {cpu: 100m}},
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, timeoutSeconds: 5}}`;

/** `web` has replicas to spare. `single` has one pod, reached by ClusterIP and by its own name. */
const SERVERS = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 3
  selector: {matchLabels: {app: web}}
  strategy: {rollingUpdate: {maxSurge: 3, maxUnavailable: 0}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 3
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor,
        labelSelector: {matchLabels: {app: web}}, matchLabelKeys: [pod-template-hash]}
      containers:
      - ${SERVER}
---
apiVersion: v1
kind: Pod
metadata: {name: single, labels: {app: single}}
spec:
  nodeName: node2
  hostname: single
  subdomain: headless
  terminationGracePeriodSeconds: 0
  containers:
  - ${SERVER}
---
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 8080}]}}
- {apiVersion: v1, kind: Service, metadata: {name: single}, spec: {selector: {app: single}, ports: [{port: 8080}]}}
- {apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {selector: {app: single}, clusterIP: None}}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: same-namespace}
  spec: {podSelector: {}, ingress: [{from: [{podSelector: {}}]}]}
`;

const URLS = ['web', `web.${NAMESPACE}`, 'single', 'single.headless'].map(
  (name) => `http://${name}:8080`,
);

/** Its init container waits until the other nodes' policies know the new pod. */
const CLIENT = `
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  nodeName: node1
  terminationGracePeriodSeconds: 0
  volumes: [{name: program, configMap: {name: program}}]
  initContainers:
  - name: wait
    image: busybox
    imagePullPolicy: Never
    command: [sh, -c, 'until wget -q -O- ${URLS.join(' ')}; do sleep 0.2; done']
  containers:
  - name: main
    image: "${NET}"
    imagePullPolicy: Never
    command: ${JSON.stringify(['/bin/node', '/load/program.mts', `${PER_SECOND}`, ...URLS])}
    resources: {requests: {cpu: 500m}}
    readinessProbe: {tcpSocket: {port: 9000}, periodSeconds: 1}
    volumeMounts: [{name: program, mountPath: /load}]
`;

export async function continuitySuite(t: Test, cluster: TestCluster): Promise<void> {
  const kubectl = (line: string, input = '') =>
    cluster.kubectl(['-n', NAMESPACE, ...line.split(' ')], { input });
  const rolledOut = async () => {
    await kubectl('rollout status deployment/web');
    const names = async () => (await kubectl('get pods -l app=web -o name')).trim().split('\n');
    await waitFor('old pods to be gone', async () => (await names()).length === 3);
  };
  const nodesReady = () => kubectl('wait --for=condition=Ready --timeout=60s nodes --all');
  await kubectl(`create namespace ${NAMESPACE}`);
  t.teardown(() => kubectl(`delete namespace ${NAMESPACE} --wait=false`));
  await kubectl(`create configmap program --from-file=program.mts=${PROGRAM}`);
  await kubectl('apply -f -', SERVERS);
  await rolledOut();
  await kubectl('apply -f -', CLIENT);
  await kubectl('wait --for=condition=Ready --timeout=60s pod/client');
  const ip = await kubectl('get pod client -o jsonpath={.status.podIP}');
  const report = async () =>
    JSON.parse(await httpGet(cluster, 'node1', `http://${ip}:9000`)) as LoadReport;
  const noneFails = async (when: string) => {
    const before = await waitFor('a report', report);
    const { answered, failures } = await waitFor('a second of load', async () => {
      const now = await report();
      return (now.answered > before.answered + PER_SECOND || now.failures.length > 0) && now;
    });
    t.same(failures, [], `none of ${answered} requests has failed ${when}`);
  };

  await kubectl('rollout restart deployment/web');
  await rolledOut();
  await noneFails('after a rolling update');

  t.match(await kubectl('drain node3 --pod-selector app=web'), /pod\/web-\S+ evicted/);
  await rolledOut();
  await kubectl('uncordon node3');
  await noneFails('after a drain');

  await cluster.pause('node2', true);
  await kubectl('wait --for=condition=Ready=Unknown node/node2');
  await noneFails('while Skein is paused beside the only endpoint');
  await cluster.kill('node2');
  await noneFails('while it is dead');
  await cluster.startHost('node2');
  await nodesReady();

  for (const host of cluster.hosts) {
    await cluster.stopHost(host);
    await cluster.startHost(host);
    await nodesReady();
  }
  await noneFails('after a rolling restart of Skein');

  for (const host of cluster.hosts) await cluster.kill(host);
  await noneFails('while no Skein process runs');
  for (const host of cluster.hosts) await cluster.startHost(host);
  await cluster.settled();
  await nodesReady();
  await noneFails('after all have started again');
}
