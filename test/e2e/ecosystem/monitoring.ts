/**
 * Debian's Prometheus, set up as docs/operate/monitoring says, watches a Deployment that is scaled up and
 * down by its pods' own metrics under a default-deny NetworkPolicy.
 */

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cp, readdir, readFile, writeFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import type { Test } from 'tap';
import type {
  Deployment,
  HorizontalPodAutoscaler,
} from '../../../src/resources/generated/kinds.ts';
import { unlikeUpstream } from '../../api/upstream/metrics.ts';
import { testdir } from '../../support/testdir.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';

type Dashboard = {
  readonly panels: readonly { readonly targets: readonly { readonly expr: string }[] }[];
  readonly templating: {
    readonly list: readonly { readonly type: string; readonly query: string }[];
  };
};
/** Returns the values of an instant query. */
type Prometheus = (query: string) => Promise<number[]>;

const DOCS = new URL('../../../docs/operate/monitoring/', import.meta.url);
const namespace = 'shop';

/** Ten requests a second, each of 100 to 300 ms. The queue's length is in a file. */
const PAGE = `#!/bin/sh
n=$(awk '{ printf "%d", $1 * 10 }' /proc/uptime)
printf 'Content-Type: text/plain\\r\\n\\r\\n'
echo "http_requests_total $n"
echo 'latency_seconds_bucket{le="0.1"}' 0
echo 'latency_seconds_bucket{le="0.3"}' $n
echo 'latency_seconds_bucket{le="+Inf"}' $n
echo "queue_length $(cat /data/queue || echo 0)"
`;

const MANIFEST = `
apiVersion: v1
kind: List
items:
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}, policyTypes: [Ingress, Egress]}}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: page}, data: {metrics: ${JSON.stringify(PAGE)}}}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}, annotations: {prometheus.io/path: /cgi-bin/metrics}}
      spec:
        terminationGracePeriodSeconds: 0
        containers:
        - name: main
          image: busybox
          imagePullPolicy: IfNotPresent
          command: [httpd, -f, -h, /www]
          ports: [{name: metrics, containerPort: 80}]
          resources: {limits: {cpu: 200m, memory: 32Mi}}
          readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1}
          volumeMounts: [{name: page, mountPath: /www/cgi-bin}, {name: data, mountPath: /data}]
        volumes:
        - {name: page, configMap: {name: page, defaultMode: 0755}}
        - {name: data, ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}}}
`;

/** Only the queue's length is ever above its target. */
const AUTOSCALER = `
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: ${namespace}}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  maxReplicas: 5
  behavior: {scaleDown: {stabilizationWindowSeconds: 0}}
  metrics:
  - {type: Pods, pods: {metric: {name: http_requests_per_second}, target: {type: AverageValue, averageValue: 100}}}
  - type: Object
    object:
      describedObject: {apiVersion: v1, kind: Service, name: web}
      metric: {name: latency_seconds_p50}
      target: {type: Value, value: 1}
  - {type: External, external: {metric: {name: queue_length}, target: {type: AverageValue, averageValue: 10}}}
`;

export async function monitoringSuite(t: Test, cluster: TestCluster): Promise<void> {
  await cluster.kubectl(['create', 'namespace', namespace]);
  t.teardown(() => cluster.kubectl(['delete', 'namespace', namespace, '--wait=false']));
  await cluster.kubectl(['-n', namespace, 'apply', '-f', '-'], { input: MANIFEST });
  const prometheus = await startPrometheus(t, cluster);
  await scaleUpAndDown(t, cluster);

  for (const query of await dashboardQueries()) {
    await waitFor(query, async () => (await prometheus(query)).some(Number.isFinite));
    t.pass(query);
  }
  await waitFor(
    'each object to be counted once',
    async () => (await prometheus('count(kube_node_info) == 3')).length > 0,
  );
  t.strictSame(await prometheus('sum(max_over_time(up[5m]))'), [3 * 8], 'all targets were up');

  const host = await cluster.leader();
  for (const component of ['apiserver', 'controller-manager', 'scheduler', 'proxy']) {
    const page = await cluster.kubectl(['get', '--raw', `/metrics?component=${component}`], {
      host,
    });
    t.strictSame(unlikeUpstream(page), [], `${component} has upstream's labels and buckets`);
    const series = page.match(/^\w.* /gm) ?? [];
    t.equal(new Set(series).size, series.length, 'no series is repeated');
  }
}

async function scaleUpAndDown(t: Test, cluster: TestCluster): Promise<void> {
  const kubectl = (...args: string[]) => cluster.kubectl(['-n', namespace, ...args]);
  const sizeIs = (replicas: number) =>
    waitFor(`${replicas} ready pods`, async () => {
      const { status } = await cluster.get<Deployment>('deployment', 'web', { namespace });
      return status?.readyReplicas === replicas;
    });
  await sizeIs(1);
  const first = (await kubectl('get', 'pods', '-o', 'name')).trim();
  await kubectl('exec', first, '--', 'sh', '-c', 'echo 30 > /data/queue');
  await cluster.apply(AUTOSCALER);
  await sizeIs(3);
  const { status } = await cluster.get<HorizontalPodAutoscaler>('hpa', 'web', { namespace });
  t.match(status?.currentMetrics, [
    { pods: { current: { averageValue: /^([5-9]|1\d)(\d{3}m)?$/ } } },
    { object: { current: { value: '200m' } } },
    { external: { metric: { name: 'queue_length' } } },
  ]);
  await kubectl('exec', first, '--', 'rm', '/data/queue');
  const queue = `/apis/external.metrics.k8s.io/v1beta1/namespaces/${namespace}/queue_length`;
  const host = await cluster.leader();
  await waitFor('an empty queue', async () =>
    (await cluster.kubectl(['get', '--raw', queue], { host })).includes('"value":"0"'),
  );
  // A changed spec is evaluated at once, without the period of 15 s.
  await kubectl('patch', 'hpa', 'web', '-p', '{"spec": {"maxReplicas": 6}}');
  await sizeIs(1);
  t.pass('the Deployment grew with its queue, and shrank without it');
}

/** Runs the commands of the README, then Prometheus with a short interval. */
async function startPrometheus(t: Test, cluster: TestCluster): Promise<Prometheus> {
  const cwd = testdir(t);
  await cp(DOCS, cwd, { recursive: true });
  const [, commands = ''] =
    /```sh\n(.*?)```/s.exec(await readFile(`${cwd}/README.md`, 'utf8')) ?? [];
  t.teardown(() =>
    cluster.kubectl([
      'delete',
      '--wait=false',
      '--ignore-not-found',
      '-f',
      `${DOCS.pathname}rbac.yaml`,
    ]),
  );
  const env = { ...process.env, HOME: cwd, KUBECONFIG: cluster.kubeconfig };
  await promisify(execFile)('sh', ['-ec', commands], { cwd, env, timeout: 60_000 });
  const config = await readFile(`${cwd}/prometheus.yml`, 'utf8');
  await writeFile(`${cwd}/prometheus.yml`, config.replace('interval: 30s', 'interval: 3s'));
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    '--web.listen-address=127.0.0.1:0',
  ];
  const child = spawn('prometheus', flags, { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
  await once(child, 'spawn');
  const exited = once(child, 'exit');
  t.teardown(() => child.kill('SIGKILL') && exited);
  let log = '';
  child.stderr.on('data', (text) => {
    log += text;
  });
  const prometheus: Prometheus = async (query) => {
    const [address] = /127\.0\.0\.1:[1-9]\d*/.exec(log) ?? [];
    if (address === undefined || child.exitCode !== null) throw new Error(`Prometheus: ${log}`);
    const answer = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`);
    if (!answer.ok) throw new Error(await answer.text());
    const { data } = (await answer.json()) as { data: { result: { value: [number, string] }[] } };
    return data.result.map(({ value }) => Number(value[1]));
  };
  // Rates need a sample from before the scaling.
  await waitFor(
    'the first scrapes',
    async () => (await prometheus('up{job=~"kube-scheduler|kubelet"} == 1')).length === 3 * 4,
  );
  return prometheus;
}

/** The queries of all panels and variables, with "All" selected. */
async function dashboardQueries(): Promise<string[]> {
  const queries: string[] = [];
  for (const file of await readdir(new URL('dashboards', DOCS))) {
    const { panels, templating }: Dashboard = JSON.parse(
      await readFile(new URL(`dashboards/${file}`, DOCS), 'utf8'),
    );
    for (const { type, query } of templating.list) {
      if (type === 'query')
        queries.push(query.replace(/label_values\((.*), (\w+)\)/, '$1{$2!=""}'));
    }
    queries.push(...panels.flatMap(({ targets }) => targets.map(({ expr }) => expr)));
  }
  return queries.map((query) =>
    query.replaceAll('$__rate_interval', '5m').replace(/\$(node|namespace)/g, '.+'),
  );
}
