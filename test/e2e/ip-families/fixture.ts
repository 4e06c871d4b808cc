/** Two nodes with a pod on each: `client` on node1 asks `server` on node2. */

import { isDeepStrictEqual } from 'node:util';
import type { V1Service, V1ServiceSpec } from '@kubernetes/client-node';
import type { Test } from 'tap';
import type { LabFamilies } from '../../../src/lab/index.ts';
import { joinHostPort } from '../../../src/lib/ip.ts';
import { SERVER_PORT, serverOn } from '../conformance/clients.ts';
import { loadNetImage } from '../conformance/images.ts';
import { TestCluster, waitFor } from '../support/cluster.ts';
import { httpGet } from '../support/http.ts';
import { type TestPod, TestPods } from '../support/pods.ts';

/** The answer that each URL must give; empty for none. See `query` in support/net-program.ts. */
export type Answers = Record<string, string>;
/** The client pod, or the machine that runs the lab. */
type Origin = 'pod' | 'outside';

export type Fixture = {
  readonly cluster: TestCluster;
  readonly pods: TestPods;
  readonly client: TestPod;
  readonly server: TestPod;
  /** Everything that `expectAnswers` has seen, to be asked again after a fault. */
  readonly seen: Readonly<Record<Origin, Answers>>;
};

export const NAMESPACE = 'families';
export const HOST_PORT = 8090;

/** Starts the lab and the pods; the server is ready once all kinds of probes reach it. */
export async function startFixture(t: Test, ipFamilies: LabFamilies): Promise<Fixture> {
  const name = `ip-${ipFamilies}`;
  // Docker's own firewall has rules for both families.
  const docker = ipFamilies === 'dual' ? 'stock' : 'bare';
  const cluster = await TestCluster.start(t, { name, nodes: 2, ipFamilies, docker, images: false });
  await loadNetImage(cluster);
  const pods = await TestPods.start(t, cluster, NAMESPACE);
  const env = ['podIPs', 'hostIPs'].map((name) => ({
    name,
    valueFrom: { fieldRef: { fieldPath: `status.${name}` } },
  }));
  const patient = { periodSeconds: 1, timeoutSeconds: 5, failureThreshold: 60 };
  // The pods end with the lab: by then the API has another address than `pods` knows.
  const kept = { teardown: () => {} };
  const client = await serverOn(
    kept,
    pods,
    'node1',
    { env, readinessProbe: { ...patient, tcpSocket: { port: SERVER_PORT.http } } },
    { automountServiceAccountToken: true },
  );
  const server = await serverOn(
    kept,
    pods,
    'node2',
    {
      ports: [{ containerPort: SERVER_PORT.http, hostPort: HOST_PORT }],
      startupProbe: { ...patient, grpc: { port: 5000 } },
      readinessProbe: { ...patient, httpGet: { port: SERVER_PORT.http } },
    },
    { labels: { app: 'server' } },
  );
  await Promise.all([client.ready(), server.ready()]);
  return { cluster, pods, client, server, seen: { pod: {}, outside: {} } };
}

/** The pod's `status.podIPs`. */
export function ipsOf(pod: TestPod): string[] {
  return pod.history.at(-1)?.status?.podIPs?.map(({ ip }) => ip) ?? [];
}

/** Creates a Service of the server with port 80 for both HTTP and UDP. */
export function createService(
  { pods }: Fixture,
  name: string,
  spec: V1ServiceSpec,
): Promise<V1Service> {
  const ports = [
    { name: 'http', port: 80, targetPort: SERVER_PORT.http },
    { name: 'udp', port: 80, targetPort: SERVER_PORT.udp, protocol: 'UDP' },
  ];
  const body = { metadata: { name }, spec: { selector: { app: 'server' }, ports, ...spec } };
  return pods.core.createNamespacedService({ namespace: NAMESPACE, body });
}

/** The same answer from each of `hosts`, on a port for each scheme. */
export function answersAt(
  hosts: readonly string[],
  ports: Readonly<Record<string, number>>,
  answer: string,
): Answers {
  if (hosts.length === 0) throw new Error('there is no address to ask');
  const urls = Object.entries(ports).flatMap(([scheme, port]) =>
    hosts.map((host) => `${scheme}://${joinHostPort(host, port)}`),
  );
  return Object.fromEntries(urls.map((url) => [url, answer]));
}

/** Asks every URL once. It enters the pod through the runtime, which works without Skein. */
export async function ask(
  { cluster, client }: Fixture,
  from: Origin,
  urls: readonly string[],
): Promise<Answers> {
  const [status] = client.history.at(-1)?.status?.containerStatuses ?? [];
  const command = ['/bin/node', '/program.mjs', 'query', ...urls];
  const lines =
    from === 'pod'
      ? (await cluster.runtimeOn('node1').exec(status?.containerID, command)).split('\n')
      : await Promise.all(urls.map((url) => httpGet(cluster, undefined, url).catch(() => '')));
  return Object.fromEntries(urls.map((url, index) => [url, lines[index] ?? '']));
}

/** Asserts that all answers become the wanted ones: rules follow objects with a delay. */
export async function expectAnswers(
  t: Test,
  fixture: Fixture,
  wanted: Partial<Record<Origin, Answers>>,
): Promise<void> {
  for (const [from, answers] of Object.entries(wanted) as [Origin, Answers][]) {
    let found: Answers = {};
    const agree = async () => {
      found = await ask(fixture, from, Object.keys(answers));
      return isDeepStrictEqual(found, answers);
    };
    await waitFor('the answers', agree).catch((error) => t.comment(`${error}`));
    if (t.strictSame(found, answers, `from ${from}`)) Object.assign(fixture.seen[from], answers);
  }
}
