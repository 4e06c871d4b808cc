/** A dozen hollow workers beside one real node, driven by the commands of the lab. */

import t from 'tap';
import { HOLLOW_KEY } from '../../src/lab/hollow/protocol.ts';
import { labDown } from '../../src/lab/index.ts';
import { leftoversOf } from '../../src/lab/leftovers.ts';
import { cidrContains } from '../../src/lib/ip.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import type { Node, Pod } from '../../src/resources/generated/kinds.ts';
import { TestCluster, waitFor } from './support/cluster.ts';
import { SKEIN } from './support/program.ts';

const cluster = await TestCluster.start(t, { name: 'hollow', nodes: 1, images: false });
const hollow = (...args: string[]) =>
  runCommand(SKEIN, ['lab', 'hollow', ...args, '--name', cluster.name]);
const list = async <T>(...args: string[]): Promise<T[]> =>
  JSON.parse(await cluster.kubectl(['get', ...args, '-o', 'json'])).items;
const isReady = ({ status }: Pod) =>
  status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');

const notReadyAre = (...numbers: number[]) =>
  waitFor(`exactly the workers [${numbers}] to be not Ready`, async () => {
    const { members } = await cluster.report('node1');
    const found = members.filter(({ ready }) => ready !== 'True').map(({ node }) => node);
    return `${found.sort()}` === `${numbers.map((n) => `hollow${n}`).sort()}`;
  });
const readyPods = (count: number) =>
  waitFor(`${count} ready pods`, async () => {
    const ready = (await list<Pod>('pods', '-l', 'app=web')).filter(isReady);
    return ready.length === count && ready;
  });

const CONTAINERS = 'containers: [{name: app, image: none}]';
const ON_HOLLOW = `${CONTAINERS}, nodeSelector: {${HOLLOW_KEY}: "true"}`;
const TOLERANT = `${ON_HOLLOW}, tolerations: [{key: ${HOLLOW_KEY}, operator: Exists}]`;
const OBJECTS = `
{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {${TOLERANT}}}}}
---
{apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: {template: {spec: {restartPolicy: Never, ${TOLERANT}}}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: real}, spec: {${ON_HOLLOW}}}
`;

t.test('hollow: more workers than the pod range holds are refused', async (t) => {
  await t.rejects(hollow('--nodes', '256'), /room for 256 nodes.*add-range/);
  await t.rejects(hollow('cut', 'all'), /has no hollow workers/);
});

t.test('hollow: workers join in three zones, and run only pods that tolerate them', async (t) => {
  await hollow('--nodes', '12');
  await cluster.apply(`# YAML\n${OBJECTS}`);
  const pods = await readyPods(12);
  const nodes = await list<Node>('nodes', '-l', 'topology.kubernetes.io/zone=zone-b');
  t.equal(nodes.length, 4);
  for (const { metadata, spec } of nodes) {
    const podIP = pods.find((pod) => pod.spec.nodeName === metadata.name)?.status?.podIP;
    t.ok(cidrContains(`${spec.podCIDR}`, `${podIP}`), `${podIP} is of ${metadata.name}`);
  }
  await cluster.kubectl(['wait', '--for=condition=Complete', 'job/once']);
  const { status } = await cluster.get<Pod>('pod', 'real');
  t.match(status?.conditions?.[0]?.message, /12 node\(s\) had untolerated taint/);
});

t.test('hollow: killed and cut workers are NotReady, and return with their pods', async (t) => {
  await Promise.all([
    hollow('kill', 'hollow1'),
    hollow('kill', 'hollow2', '--whole-host'),
    hollow('cut', 'zone-c'),
  ]);
  await notReadyAre(1, 2, 3, 6, 9, 12);
  // The pod of hollow1 stays ready, since its host answers.
  await readyPods(7);
  await Promise.all([hollow('start', 'hollow1-2'), hollow('heal', 'all')]);
  await notReadyAre();
  t.equal(new Set((await readyPods(12)).map(({ spec }) => spec.nodeName)).size, 12);
});

t.test('hollow: pods are deleted, and the real node is healthy', async (t) => {
  await cluster.kubectl(['delete', 'daemonset', 'web', '--cascade=foreground']);
  t.strictSame(await list('pods', '-l', 'app=web'), []);
  const { code, stdout } = await cluster.tryOnHost('node1', [SKEIN, 'status', '--check']);
  t.equal(code, 0, 'no fault is reported', { stdout });
});

t.test('hollow: the end of the lab is the end of its workers', async (t) => {
  await labDown(cluster.name, () => {});
  t.strictSame(await leftoversOf(cluster.name), []);
});
