/** A cluster that changes its release node by node, while a pod calls a Service and a client writes. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Test } from 'tap';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { VERSION } from '../../../src/lib/version.ts';
import { Kubectl } from '../kubectl/kubectl.ts';
import type { LoadReport } from '../network/load-program.ts';
import { TestCluster, waitFor } from '../support/cluster.ts';
import { httpGet } from '../support/http.ts';
import { installTarball } from '../support/npm-install.ts';
import type { Release } from '../support/releases.ts';
import { Writes } from '../support/writes.ts';

export type RollingUpgrade = {
  readonly cluster: TestCluster;
  restartAs(t: Test, host: string, release: Release): Promise<void>;
  /** Restarts all hosts as `release`, and writes meanwhile. */
  rollOut(t: Test, release: Release): Promise<void>;
  /** Checks that no request has failed, no write is missing and no container was restarted. */
  nothingIsLost(t: Test): Promise<void>;
  /** Checks that a pod which starts now finds the Service by name. */
  newPodFindsService(t: Test): Promise<void>;
};

const LOAD_PROGRAM = new URL('../network/load-program.ts', import.meta.url).pathname;
const REQUESTS_PER_SECOND = 50;
const WRITE_PAUSE_MS = 100;
const NODE_PORT = 30_080;

const WORKLOAD = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: main, image: nginx, imagePullPolicy: Never, readinessProbe: {tcpSocket: {port: 80}, periodSeconds: 1, timeoutSeconds: 5}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: NodePort, selector: {app: web}, ports: [{port: 80, nodePort: ${NODE_PORT}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: client}
spec:
  nodeName: node2
  containers: [{name: main, image: busybox, imagePullPolicy: Never, command: [sleep, '3600']}]
`;

/** Installs the package of this checkout. */
export async function installCheckout(): Promise<Release> {
  return { version: VERSION, program: await installTarball() };
}

/** Starts the lab `name` with the release `from`, and the workload; both end with `t`. */
export async function beginUpgrade(t: Test, name: string, from: Release): Promise<RollingUpgrade> {
  const cluster = await TestCluster.start(t, { name, program: from.program });
  const { hosts } = cluster;
  const k = await Kubectl.inNamespace(cluster, 'upgrade');
  await k.apply(WORKLOAD);
  await k.run('rollout status daemonset/web');
  await k.run('wait --for=condition=Ready --timeout=60s pod/client');
  const containers = () => Promise.all(hosts.map((host) => cluster.containers(host)));
  const containersBefore = await containers();
  const report = await startRequests(cluster, k);
  const client = await ApiClient.fromKubeconfig(cluster.kubeconfig);
  t.teardown(() => client.close());
  const writes = new Writes(client);
  let written = 0;

  async function restartAs(t: Test, host: string, { program, version }: Release): Promise<void> {
    await cluster.stopHost(host);
    await cluster.startHost(host, [], program);
    await writes.until(host, `restarted-${host}-${written++}`);
    t.equal((await cluster.report(host)).version, version, `${host} runs ${version}`);
  }

  async function rollOut(t: Test, release: Release): Promise<void> {
    let isRolling = true;
    const write = async () => {
      // Through all hosts in turn, also the one that is down.
      for (; isRolling; written++) {
        await writes.write(hosts[written % hosts.length] ?? '', `write-${written}`);
        await sleep(WRITE_PAUSE_MS);
      }
    };
    const roll = async () => {
      for (const host of hosts) await restartAs(t, host, release);
    };
    await Promise.all([
      write(),
      roll().finally(() => {
        isRolling = false;
      }),
    ]);
  }

  async function nothingIsLost(t: Test): Promise<void> {
    await k.run('wait --for=condition=Ready --timeout=60s nodes --all');
    const { answered, failures } = await reportAfterMoreLoad(report);
    t.same(failures, [], `none of ${answered} requests has failed`);
    for (const host of hosts) {
      const claim = `${host} has all ${writes.acknowledged.length} writes`;
      t.same(await writes.missingAt(host), [], claim);
    }
    t.same(await containers(), containersBefore, 'no container was restarted');
  }

  async function newPodFindsService(t: Test): Promise<void> {
    await k.run('run new --image=busybox --image-pull-policy=Never -- sleep 3600');
    const answer = await waitFor('an answer', () => k.run('exec new -- wget -q -O- http://web'));
    t.match(answer, 'hello, I am nginx');
  }

  return { cluster, restartAs, rollOut, nothingIsLost, newPodFindsService };
}

/** Calls the cluster IP and every node port from the network namespace of the pod `client`. */
async function startRequests(cluster: TestCluster, k: Kubectl): Promise<() => Promise<LoadReport>> {
  const field = (object: string, path: string) => k.run(`get ${object} -o jsonpath={${path}}`);
  const urls = [
    `http://${await field('service/web', '.spec.clusterIP')}`,
    ...cluster.hosts.map((host) => `http://${cluster.address(host)}:${NODE_PORT}`),
  ];
  await waitFor('the Service', () => k.run(`exec client -- wget -q -O- ${urls.join(' ')}`));
  const id = await field('pod/client', '.status.containerStatuses[0].containerID');
  const enter = ['nsenter', '--net', '--target', await cluster.runtimeOn('node2').pid(id)];
  const program = [process.execPath, LOAD_PROGRAM, `${REQUESTS_PER_SECOND}`];
  await cluster.spawnOnHost('node2', [...enter, ...program, ...urls]);
  const url = `http://${await field('pod/client', '.status.podIP')}:9000`;
  return () =>
    waitFor('a report', async () => JSON.parse(await httpGet(cluster, 'node2', url)) as LoadReport);
}

async function reportAfterMoreLoad(report: () => Promise<LoadReport>): Promise<LoadReport> {
  const before = await report();
  return waitFor('a second of load', async () => {
    const now = await report();
    return (now.answered > before.answered + REQUESTS_PER_SECOND || now.failures.length > 0) && now;
  });
}
