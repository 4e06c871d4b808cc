/** NetworkPolicies with real pods: from the first packet, behind NAT, and without the process. */

import type { Test } from 'tap';
import { joinHostPort } from '../../../src/lib/ip.ts';
import type { Service } from '../../../src/resources/generated/kinds.ts';
import { serverOn } from '../conformance/clients.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { script, type TestPod, TestPods } from '../support/pods.ts';

const NAMESPACE = 'policies';
const HOST_PORT = 18_080;
const SKEIN = new URL('../../../scripts/skein', import.meta.url).pathname;

/** Only friends reach the server. Clients may try, and ask the resolver; other pods may do nothing. */
const OBJECTS = `
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, selector: {role: server}, ports: [{port: 80, targetPort: http}]}}
- {apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: deny}, spec: {podSelector: {}, policyTypes: [Ingress, Egress]}}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: server}
  spec:
    podSelector: {matchLabels: {role: server}}
    ingress: [{from: [{podSelector: {matchLabels: {friend: "yes"}}}], ports: [{port: http}]}]
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: clients}
  spec:
    podSelector: {matchLabels: {role: client}}
    egress:
    - to: [{podSelector: {matchLabels: {role: server}}}]
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}]
      ports: [{port: 53, protocol: UDP}]
`;

/** Whether each URL answers. */
async function reaches(pod: TestPod, ...urls: string[]): Promise<boolean[]> {
  const { output } = await pod.exec(['/bin/node', '/program.mjs', 'query', ...urls]);
  return output.split('\n').map((answer) => answer !== '');
}

export async function policies(t: Test, cluster: TestCluster): Promise<void> {
  const pods = await TestPods.start(t, cluster, NAMESPACE);
  const applied = await cluster.tryKubectl(['apply', '-n', NAMESPACE, '-f', '-'], {
    input: OBJECTS,
  });
  t.strictSame([applied.code, applied.stderr], [0, ''], 'policies are accepted without a warning');
  const ports = [{ name: 'http', containerPort: 8080, hostPort: HOST_PORT }];
  const readinessProbe = { tcpSocket: { port: 8080 }, periodSeconds: 1, timeoutSeconds: 5 };
  const server = await serverOn(
    t,
    pods,
    'node2',
    { ports, readinessProbe },
    { labels: { role: 'server' } },
  );
  const client = (node: string, friend: string) =>
    serverOn(t, pods, node, {}, { labels: { role: 'client', friend } });
  const [friend, stranger, neighbour] = await Promise.all([
    client('node1', 'yes'),
    client('node1', 'no'),
    client('node2', 'yes'),
  ]);
  const [{ status }] = await Promise.all([
    server.ready(),
    friend.ready(),
    stranger.ready(),
    neighbour.ready(),
  ]);
  const { spec } = await cluster.get<Service>('service', 'web', { namespace: NAMESPACE });
  const direct = `http://${joinHostPort(status?.podIP ?? '', 8080)}`;
  const untilAll = (pod: TestPod, expected: boolean, ...urls: string[]) =>
    waitFor(
      `${urls} to ${expected ? 'answer' : 'drop'} ${pod.name}`,
      async () => !(await reaches(pod, ...urls)).includes(!expected),
    );
  const why = async (pod: TestPod, target: string) => {
    const { code, stdout } = await cluster.tryOnHost('node3', [
      SKEIN,
      'why',
      'connection',
      '-n',
      NAMESPACE,
      pod.name,
      target,
    ]);
    return `${code} ${stdout}`;
  };
  await untilAll(friend, true, direct, 'http://web');

  await t.test('default deny holds for the first packet of a pod, and for DNS', async (t) => {
    const knock = script(`nc -w 2 ${cluster.address('node3')} 6443 </dev/null 2>&1; echo $?`);
    const name = 'dns:kubernetes.default.svc.cluster.local?A';
    const [isolated, onHost, ...lookups] = await Promise.all([
      pods.output(t, knock, { nodeName: 'node3' }),
      pods.output(t, knock, { nodeName: 'node3', hostNetwork: true }),
      reaches(server, name),
      reaches(stranger, name),
    ]);
    t.match(isolated, /timed out\n1\n$/);
    t.equal(onHost, '0\n');
    t.strictSame(lookups.flat(), [false, true]);
  });

  await t.test(
    'a label decides behind cluster IP, node port and host port, as skein why says',
    async (t) => {
      const onNode = [HOST_PORT, spec.ports?.[0]?.nodePort ?? 0].map((port) =>
        joinHostPort(cluster.address('node2'), port),
      );
      const urls = ['web', ...onNode].map((host) => `http://${host}`);
      await untilAll(neighbour, true, ...urls);
      t.match(
        await why(neighbour, 'web:80'),
        /^0 allowed: .*clients egress\[0\] and .*server ingress\[0\]\n$/,
      );
      await neighbour.patch({ metadata: { labels: { friend: 'no' } } });
      await untilAll(neighbour, false, ...urls);
      t.match(
        await why(neighbour, onNode[0] ?? ''),
        /^1 refused: no ingress rule .*policies\/server .*host port 18080\n$/,
      );
    },
  );

  await t.test(
    "policies hold while the server's node has no process, which then catches up",
    async (t) => {
      await cluster.kill('node2');
      try {
        await cluster.leader();
        t.strictSame(await Promise.all([reaches(friend, direct), reaches(stranger, direct)]), [
          [true],
          [false],
        ]);
        await friend.patch({ metadata: { labels: { friend: 'no' } } });
        await stranger.patch({ metadata: { labels: { friend: 'yes' } } });
      } finally {
        await cluster.startHost('node2');
      }
      await untilAll(stranger, true, direct);
      t.strictSame(await reaches(friend, direct), [false]);
    },
  );

  await cluster.kubectl(['delete', 'networkpolicies,services', '--all', '-n', NAMESPACE]);
  await untilAll(friend, true, direct);
}
