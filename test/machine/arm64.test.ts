/**
 * The arm64 package on Debian's linux-image-arm64-16k, in a cluster with an x86-64 host: memory
 * figures under 16K pages, images of both platforms, and Services, a NetworkPolicy and WireGuard in
 * the distribution's own kernel.
 */

import { Resolver } from 'node:dns/promises';
import { writeFile } from 'node:fs/promises';
import type { V1Node, V1Pod, V1PodSpec } from '@kubernetes/client-node';
import t from 'tap';
import { busyboxImage, readBusybox } from '../../scripts/lib/images.ts';
import { buildImageArchive } from '../../src/lab/image-archive.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { TestCluster } from '../e2e/support/cluster.ts';
import { container, idle, isReady, script } from '../e2e/support/pods.ts';
import { SKEIN } from '../e2e/support/program.ts';
import { GUEST_DEADLINE_MS, Guest } from './support/guest.ts';
import { installSkein, readArm64Busybox } from './support/install.ts';
import { eventually } from './support/server.ts';

type Memory = { readonly rssBytes: number; readonly workingSetBytes: number };
type Summary = {
  readonly node: { readonly systemContainers: { name: string; memory: Memory }[] };
  readonly pods: { podRef: { name: string }; memory?: Memory }[];
};

const LAB = 't-arm64';
const [AMD64, ARM64] = ['node1', 'node2'];
const SLOW = { timeout: 0 };
const ENCRYPTED = '--pod-network-encryption=required';
const NODE_PORTS = { 'web-node1': 30001, 'web-node2': 30002, names: 30003 };
const MIB = 1024 * 1024;
const FILLED_MIB = 32;
/** The only record of the pod `names`. */
const RECORD = { name: 'answer.example', address: '192.0.2.7' };
/** Debian's busybox has no UDP server, so the pod runs its node's Unbound. */
const UNBOUND = `exec busybox chroot /host /usr/sbin/unbound -d -p -c /srv/unbound.conf`;
const UNBOUND_CONF = `server:
  interface: 0.0.0.0
  access-control: 0.0.0.0/0 allow
  module-config: iterator
  username: ""
  use-syslog: no
  local-zone: . static
  local-data: "${RECORD.name} A ${RECORD.address}"
`;
const POLICY = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: { name: web }
spec:
  podSelector: { matchLabels: { app: web-node2 } }
  ingress: [{ from: [{ podSelector: { matchLabels: { app: web-node1 } } }] }]
`;

const cluster = await TestCluster.start(t, { name: LAB, nodes: 1, flags: [ENCRYPTED] });
const guest = await Guest.add(LAB, 'arm64');
await guest.powerOn();
await installSkein(guest);
const token = (await cluster.onHost(AMD64, [SKEIN, 'token', 'create'])).trim();
const welcome = await guest.run(`skein join ${token} --service ${ENCRYPTED}`);

const create = (name: string, spec: V1PodSpec) => {
  const metadata = { name, labels: { app: name } };
  // With its own name in /etc/hosts, a pod would not look up the Service of that name.
  const named = { ...spec, hostname: `${name}-pod` };
  const pod = JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata, spec: named });
  return eventually(`pod ${name} to be admitted`, () => cluster.apply(pod));
};
const podWhen = (name: string, holds: (pod: V1Pod) => unknown) =>
  eventually(`pod ${name}`, async () => {
    const pod = await cluster.get<V1Pod>('pod', name);
    if (holds(pod)) return pod;
    throw new Error(JSON.stringify(pod.status));
  });
const inPod = (name: string, command: string) =>
  cluster.kubectl(['exec', name, '--', 'sh', '-ec', command], { deadlineMs: GUEST_DEADLINE_MS });
const fetchFrom = (pod: string, host: string) => inPod(pod, `timeout 20 wget -qO- http://${host}`);
const expose = (name: keyof typeof NODE_PORTS, port: object) => {
  const ports = [{ ...port, nodePort: NODE_PORTS[name] }];
  const spec = { type: 'NodePort', selector: { app: name }, ports };
  const service = JSON.stringify({ apiVersion: 'v1', kind: 'Service', metadata: { name }, spec });
  return eventually(`Service ${name} to be admitted`, () => cluster.apply(service));
};

await t.test('join: the node is arm64, with 16K pages', SLOW, async (t) => {
  t.match(welcome, `${ARM64} is Ready`);
  t.equal(await guest.run('getconf PAGESIZE'), '16384');
  const { metadata, status } = await cluster.get<V1Node>('node', ARM64);
  t.has(metadata?.labels, { 'kubernetes.io/arch': 'arm64' });
  t.match(status?.nodeInfo, { architecture: 'arm64', kernelVersion: /-arm64-16k$/ });
});

await t.test('services: ClusterIP and NodePort lead to pods of both nodes', SLOW, async (t) => {
  const pods = ['web-node1', 'web-node2'] as const;
  for (const name of pods) {
    const nodeSelector = { 'kubernetes.io/arch': name === 'web-node1' ? 'amd64' : 'arm64' };
    await create(name, { nodeSelector, containers: [container({ image: 'skein-demo:1' })] });
    await expose(name, { port: 80, targetPort: 8080 });
  }
  for (const name of pods) await podWhen(name, isReady);
  t.match(await eventually('exec', () => inPod('web-node2', 'busybox uname -m')), 'aarch64');
  for (const to of pods) {
    for (const from of pods) {
      const answer = await eventually(`${to} to answer ${from}`, () => fetchFrom(from, to));
      t.match(answer, `from ${to}`, `${from} reaches ${to} by its name`);
    }
    const url = `http://${guest.plan.address}:${NODE_PORTS[to]}`;
    const curl = () => runCommand('curl', ['-sSf', '--noproxy', '*', '-m20', url]);
    t.match(await eventually(url, curl), `from ${to}`, `the guest's node port leads to ${to}`);
  }
});

await t.test('services: UDP passes a ClusterIP and a NodePort', SLOW, async (t) => {
  await guest.run('cat >/srv/unbound.conf', UNBOUND_CONF);
  await create('names', {
    nodeName: ARM64,
    volumes: [{ name: 'host', hostPath: { path: '/' } }],
    containers: [
      script(UNBOUND, { volumeMounts: [{ name: 'host', mountPath: '/host', readOnly: true }] }),
    ],
  });
  await expose('names', { port: 53, protocol: 'UDP' });
  await podWhen('names', isReady);
  for (const from of ['web-node1', 'web-node2']) {
    const lookUp = () => inPod(from, `nslookup -type=a ${RECORD.name} names`);
    t.match(await eventually(`an answer for ${from}`, lookUp), RECORD.address, from);
  }
  const resolver = new Resolver({ timeout: 10_000, tries: 1 });
  resolver.setServers([`${guest.plan.address}:${NODE_PORTS.names}`]);
  t.same(await eventually('the node port', () => resolver.resolve4(RECORD.name)), [RECORD.address]);
});

await t.test("wireguard: the kernel's own carries the traffic of pods", SLOW, async (t) => {
  const [link] = JSON.parse(await guest.run('ip -json -details link show skein.wg0'));
  t.equal(link.linkinfo.info_kind, 'wireguard', 'the device is no tun of wireguard-go');
  const sentBytes = async () => Number(await guest.run('wg show skein.wg0 transfer | cut -f3'));
  await inPod('web-node2', 'dd if=/dev/zero of=/tmp/www/large bs=1M count=1');
  const before = await sentBytes();
  const size = await inPod('web-node1', 'wget -qO- http://web-node2/large | wc -c');
  t.equal(Number(size), MIB, 'full-sized packets arrive');
  t.ok((await sentBytes()) - before > MIB, 'through the tunnel');
});

await t.test('policy: only the pod that it names gets through', SLOW, async (t) => {
  const address = (await podWhen('web-node2', isReady)).status?.podIP;
  // A failure of exec itself is no evidence of the policy.
  const probe = `timeout 20 wget -qO /dev/null http://${address}:8080 && echo open || echo closed`;
  const becomes = (state: string) =>
    eventually(`the pod to be ${state}`, async () => (await inPod('names', probe)).includes(state));
  await becomes('open');
  await cluster.apply(POLICY);
  await becomes('closed');
  t.match(await fetchFrom('web-node1', 'web-node2'), 'from web-node2');
  await cluster.kubectl(['delete', 'networkpolicy', 'web']);
  await becomes('open');
});

await t.test("memory: the node's figures are those of the kernel", SLOW, async (t) => {
  const kibOf = async (field: string, file: string) =>
    Number(await guest.run(`awk '/^${field}:/ { print $2 }' ${file}`));
  const { status } = await cluster.get<V1Node>('node', ARM64);
  t.equal(status?.capacity?.['memory'], `${await kibOf('MemTotal', '/proc/meminfo')}Ki`);

  await inPod('web-node2', `dd if=/dev/zero of=/dev/shm/filled bs=1M count=${FILLED_MIB}`);
  const { node, podMib } = await eventually("the pod's memory to be counted", async () => {
    const path = `/api/v1/nodes/${ARM64}/proxy/stats/summary`;
    const { node, pods } = JSON.parse(await cluster.kubectl(['get', '--raw', path])) as Summary;
    const memory = pods.find(({ podRef }) => podRef.name === 'web-node2')?.memory;
    const podMib = (memory?.workingSetBytes ?? 0) / MIB;
    return podMib >= FILLED_MIB && { node, podMib };
  });
  t.ok(podMib < 2 * FILLED_MIB, `the pod has ${podMib} MiB`);

  const pid = await guest.run('systemctl show --value --property=MainPID skein');
  const reported = node.systemContainers.find(({ name }) => name === 'kubelet')?.memory.rssBytes;
  const ratio = (reported ?? 0) / 1024 / (await kibOf('VmRSS', `/proc/${pid}/status`));
  // Counted in pages of 4K it would be a quarter.
  t.ok(ratio > 0.6 && ratio < 1.6, `the node reports ${ratio} of the RSS of its process`);
});

await t.test(
  'images: an arm64 image reaches the node, an amd64 one is refused',
  SLOW,
  async (t) => {
    const busyboxes = { arm64: await readArm64Busybox(), amd64: await readBusybox() };
    for (const [platform, busybox] of Object.entries(busyboxes)) {
      const image = `only-${platform}:1`;
      const file = `${guest.plan.dir}/${platform}.tar`;
      await writeFile(file, await buildImageArchive([busyboxImage(image, busybox)], platform));
      await cluster.onHost(AMD64, [SKEIN, 'image', 'load', file]);
      await create(`only-${platform}`, { nodeName: ARM64, containers: [idle({ image })] });
    }
    t.ok(await podWhen('only-arm64', isReady), 'it is copied from the x86-64 node');
    const messageOf = ({ status }: V1Pod) =>
      status?.containerStatuses?.[0]?.state?.waiting?.message;
    const refused = await podWhen('only-amd64', messageOf);
    t.match(messageOf(refused), /amd64.*arm64|arm64.*amd64/s, 'the reason names both platforms');
    t.equal(await guest.run('docker images --quiet only-amd64'), '', 'it is not copied');
  },
);
