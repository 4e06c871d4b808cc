/**
 * The product's main job on the sandbox: three real replicas, whose pods are simulated.
 * `scripts/test` runs this file instead of e2e/core.test.ts if it lacks the rights for a lab. Such a
 * machine may have no kubectl, so the client is Kubernetes' own library for JavaScript.
 */

import { once } from 'node:events';
import { AppsV1Api, CoreV1Api, DiscoveryV1Api, KubeConfig } from '@kubernetes/client-node';
import t from 'tap';
import type { SandboxStatus } from '../../src/sandbox/sandbox.ts';
import { until } from '../support/until.ts';
import { User } from './user.ts';

const NODES = ['node1', 'node2', 'node3'];
const DEFAULT = { namespace: 'default' };
const WEB = { ...DEFAULT, name: 'web' };
const LABELS = { app: 'web' };
const SELECTED = { ...DEFAULT, labelSelector: 'app=web' };
const PATIENT = { deadlineMs: 120_000, pollMs: 200 };
const SLOW = { timeout: 0 };

t.setTimeout(0);
const user = await User.create(t);
const { command, kubeconfig } = await user.startReady();
const config = new KubeConfig();
config.loadFromFile(kubeconfig);
const core = config.makeApiClient(CoreV1Api);
const apps = config.makeApiClient(AppsV1Api);
const discovery = config.makeApiClient(DiscoveryV1Api);

const isReady = (object: { status?: { conditions?: { type: string; status: string }[] } }) =>
  object.status?.conditions?.some(({ type, status }) => type === 'Ready' && status === 'True');

const change = (path: string, value: unknown) =>
  apps.patchNamespacedDeployment({ ...WEB, body: [{ op: 'replace', path, value }] });

async function readyNodes(): Promise<(string | undefined)[]> {
  return (await core.listNode()).items.filter(isReady).map(({ metadata }) => metadata?.name);
}

async function leader(): Promise<string | undefined> {
  const { nodes } = JSON.parse(await user.sandbox('status', '--output=json')) as SandboxStatus;
  return nodes.find(({ state }) => state === 'leader')?.name;
}

/** Waits until the Service leads to exactly `count` pods, all of `image`. Returns the pods' nodes. */
async function servedBy(count: number, image: string): Promise<(string | undefined)[]> {
  let nodes: (string | undefined)[] = [];
  const isServed = async () => {
    const slices = (await discovery.listNamespacedEndpointSlice(SELECTED)).items;
    const targets = slices
      .flatMap(({ endpoints }) => endpoints ?? [])
      .filter(({ conditions }) => conditions?.ready)
      .map(({ targetRef }) => targetRef?.name);
    nodes = (await core.listNamespacedPod(SELECTED)).items
      .filter((pod) => isReady(pod) && targets.includes(pod.metadata?.name))
      .filter(({ spec }) => spec?.containers[0]?.image === image)
      .map(({ spec }) => spec?.nodeName);
    return targets.length === count && nodes.length === count;
  };
  await until(isServed, `${count} pods of ${image} behind the Service`, PATIENT);
  return [...new Set(nodes)].sort();
}

t.test('sandbox core: three nodes run a Deployment behind a Service', SLOW, async (t) => {
  t.strictSame(await readyNodes(), NODES);
  const metadata = { ...WEB, labels: LABELS };
  const template = {
    metadata: { labels: LABELS },
    spec: { containers: [{ name: 'web', image: 'web:1' }] },
  };
  await apps.createNamespacedDeployment({
    ...DEFAULT,
    body: { metadata, spec: { replicas: 3, selector: { matchLabels: LABELS }, template } },
  });
  await core.createNamespacedService({
    ...DEFAULT,
    body: { metadata, spec: { selector: LABELS, ports: [{ port: 80 }] } },
  });
  t.strictSame(await servedBy(3, 'web:1'), NODES);
});

t.test('sandbox core: the Deployment scales', SLOW, async (t) => {
  await change('/spec/replicas', 6);
  t.strictSame(await servedBy(6, 'web:1'), NODES);
});

t.test('sandbox core: the leader is killed, and the others take over', SLOW, async (t) => {
  const dead = await leader();
  const survivors = NODES.filter((name) => name !== dead);
  const data = { written: 'before the kill' };
  await core.createNamespacedConfigMap({ ...DEFAULT, body: { metadata: WEB, data } });
  await user.sandbox('kill', 'leader');
  t.ok(survivors.includes(`${await leader()}`), 'another node leads');
  t.same((await core.readNamespacedConfigMap(WEB)).data, data);
  const hasMoved = async () => !(await servedBy(6, 'web:1')).includes(dead);
  await until(hasMoved, `stand-ins for the pods of ${dead}`, PATIENT);
  await change('/spec/template/spec/containers/0/image', 'web:2');
  t.strictSame(await servedBy(6, 'web:2'), survivors, 'a rollout finishes on two nodes');
});

t.test('sandbox core: the killed node returns and gets pods again', SLOW, async (t) => {
  await user.sandbox('start');
  const areSchedulable = async () =>
    (await core.listNode()).items.every((node) => isReady(node) && !node.spec?.taints?.length);
  await until(areSchedulable, 'three Ready nodes without taints', PATIENT);
  await change('/spec/replicas', 9);
  t.strictSame(await servedBy(9, 'web:2'), NODES);
});

t.test('sandbox core: the Deployment and the sandbox leave nothing behind', SLOW, async (t) => {
  await apps.deleteNamespacedDeployment(WEB);
  const areGone = async () => (await core.listNamespacedPod(SELECTED)).items.length === 0;
  await until(areGone, 'the deletion of the pods', PATIENT);
  command.kill('SIGTERM');
  await once(command, 'exit');
  t.strictSame([await user.files(), await user.processes()], [[], []]);
});
