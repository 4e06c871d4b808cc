/** Pods that the real scheduler places, or cannot place. */

import t from 'tap';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import type { PodSpec } from '../../../../src/resources/generated/kinds.ts';
import { node } from '../../../agents/cluster/support.ts';
import { inDefault, Scene, type Situation, testSituations } from './harness.ts';
import { key } from './steps.ts';
import { applyPatchRemedy, deploy, merge, podSpec, templated, WEB } from './workload-support.ts';

const NODE_A = refTo('Node', undefined, 'a');
const SOLO = inDefault('Pod', 'solo');
const HOSTNAME = 'kubernetes.io/hostname';
const GPU_TAINT = { key: 'dedicated', value: 'gpu', effect: 'NoSchedule' };
const OF_WEB = { labelSelector: { matchLabels: { app: 'web' } }, topologyKey: HOSTNAME };
const asking = (requests: Record<string, string>) => podSpec({ resources: { requests } });
const solo = ({ client }: Scene, spec: PodSpec) =>
  client.create('Pod', { metadata: key('solo'), spec });
const removeSolo = ({ client }: Scene) =>
  client.delete('Pod', key('solo'), { gracePeriodSeconds: 0 });
const web = { subject: WEB, culprit: WEB, mend: applyPatchRemedy } satisfies Partial<Situation>;

testSituations([
  {
    name: 'a pod runs on the node with the best score',
    setUp: (scene) => solo(scene, podSpec()),
    subject: SOLO,
    reason: 'Running',
    cause: /runs on node [ab]: the scheduler chose it, with the best score of 2 nodes that fit/,
  },
  {
    name: 'a pod runs on the node that it names',
    setUp: (scene) => solo(scene, podSpec({}, { nodeName: 'b' })),
    subject: SOLO,
    reason: 'Running',
    cause: /runs on node b: its spec.nodeName names that node/,
  },
  {
    name: 'a pod that is merely starting is no problem',
    async setUp(scene) {
      scene.nodes.kill('a');
      await solo(scene, podSpec({}, { nodeName: 'a' }));
    },
    subject: SOLO,
    reason: 'Starting',
    cause: /is starting on node a/,
  },
  {
    ...web,
    name: 'a pod requests more CPU than is free',
    async setUp(scene) {
      await solo(scene, { ...asking({ cpu: '2500m' }), nodeName: 'a' });
      await deploy(scene, asking({ cpu: '2' }));
    },
    nodes: ['a'],
    reason: 'InsufficientResources',
    cause: /requests 2 of cpu, and the most that is free is 1500m of 4, on node a/,
  },
  {
    ...web,
    name: 'a pod requests more memory than any node has',
    setUp: (scene) => deploy(scene, asking({ memory: '64Gi' })),
    reason: 'InsufficientResources',
    cause: /requests 64Gi of memory, and the most that is free is 8Gi of 8Gi/,
  },
  {
    ...web,
    name: 'the only node that a pod selects has a taint',
    async setUp(scene) {
      await scene.nodes.register(node('c', { labels: { gpu: 'yes' }, taints: [GPU_TAINT] }));
      await deploy(scene, podSpec({}, { nodeSelector: { gpu: 'yes' } }));
    },
    reason: 'UntoleratedTaint',
    cause: /node c has the taint dedicated=gpu:NoSchedule, .*; 2 other nodes ruled out/,
    command: /kubectl taint node c dedicated=gpu:NoSchedule-/,
  },
  {
    ...web,
    name: 'a nodeSelector has a typo',
    async setUp(scene) {
      await merge(scene, NODE_A, { metadata: { labels: { disk: 'ssd' } } });
      await deploy(scene, podSpec({}, { nodeSelector: { disk: 'sdd' } }));
    },
    reason: 'NodeSelectorMismatch',
    cause: /no node has the label disk=sdd, .*did you mean disk=ssd/,
  },
  {
    ...web,
    name: 'no node matches a node affinity',
    setUp(scene) {
      const nodeSelectorTerms = [
        { matchExpressions: [{ key: 'zone', operator: 'In', values: ['x', 'y'] }] },
      ];
      const nodeAffinity = {
        requiredDuringSchedulingIgnoredDuringExecution: { nodeSelectorTerms },
      };
      return deploy(scene, podSpec({}, { affinity: { nodeAffinity } }));
    },
    reason: 'NodeAffinityMismatch',
    cause: /no node matches the required node affinity zone In \(x, y\)/,
  },
  {
    ...web,
    name: 'a host port is taken',
    nodes: ['a'],
    async setUp(scene) {
      const spec = podSpec({ ports: [{ containerPort: 80, hostPort: 8080 }] });
      await solo(scene, { ...spec, nodeName: 'a' });
      await deploy(scene, spec);
    },
    reason: 'HostPortTaken',
    cause: /node a has host port 8080\/TCP in use \(on a by Pod default\/solo\)/,
    mend: removeSolo,
  },
  {
    ...web,
    name: 'anti-affinity allows fewer pods than there are replicas',
    setUp(scene) {
      const podAntiAffinity = { requiredDuringSchedulingIgnoredDuringExecution: [OF_WEB] };
      return deploy(scene, podSpec({}, { affinity: { podAntiAffinity } }), 3);
    },
    reason: 'PodAntiAffinity',
    cause:
      /2 of 3 pods ready: .*nodes a, b have a pod with app=web in the same kubernetes.io\/hostname/,
    mend: (scene) => scene.nodes.register(node('c')),
  },
  {
    ...web,
    name: 'nodes lack the label of a topology spread constraint',
    setUp(scene) {
      const constraint = {
        ...OF_WEB,
        topologyKey: 'zone',
        maxSkew: 1,
        whenUnsatisfiable: 'DoNotSchedule',
      };
      return deploy(scene, podSpec({}, { topologySpreadConstraints: [constraint] }));
    },
    reason: 'TopologySpread',
    cause: /nodes a, b lack the label zone/,
  },
  {
    name: "the node of a pod's volume is cordoned",
    controllers: ['persistent-volumes'],
    async setUp(scene) {
      const matchExpressions = [{ key: HOSTNAME, operator: 'In', values: ['a'] }];
      const common = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
      const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions }] } };
      const volume = {
        ...common,
        capacity: { storage: '1Gi' },
        local: { path: '/data' },
        nodeAffinity,
      };
      await scene.client.create('PersistentVolume', { metadata: { name: 'disk' }, spec: volume });
      const spec = { ...common, resources: { requests: { storage: '1Gi' } } };
      await scene.client.create('PersistentVolumeClaim', { metadata: key('data'), spec });
      await merge(scene, NODE_A, { spec: { unschedulable: true } });
      await deploy(
        scene,
        podSpec({}, { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }),
      );
    },
    subject: WEB,
    reason: 'NodeCordoned',
    cause: /node a is cordoned; 1 other node ruled out/,
    command: /kubectl uncordon a/,
    mend: (scene) => merge(scene, NODE_A, { spec: { unschedulable: false } }),
  },
  {
    name: 'a claim does not exist',
    setUp: (scene) =>
      solo(
        scene,
        podSpec({}, { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] }),
      ),
    subject: SOLO,
    reason: 'ClaimNotFound',
    cause: /PersistentVolumeClaim data does not exist/,
    mend: removeSolo,
  },
  {
    name: 'a scheduling gate is never removed',
    setUp(scene) {
      scene.laterMs = 60_000;
      return solo(scene, podSpec({}, { schedulingGates: [{ name: 'example.com/quota' }] }));
    },
    subject: SOLO,
    reason: 'SchedulingGated',
    cause: /held by the scheduling gate example.com\/quota/,
    mend: (scene) => applyPatchRemedy(scene, SOLO),
  },
  {
    ...web,
    name: 'a pod asks for a scheduler that does not run',
    setUp(scene) {
      scene.laterMs = 60_000;
      return deploy(scene, podSpec({}, { schedulerName: 'volcano' }));
    },
    reason: 'UnknownScheduler',
    cause: /asks for the scheduler volcano, which has not looked at it/,
  },
  {
    name: 'a pod names a ResourceClaim that does not exist',
    setUp(scene) {
      scene.laterMs = 60_000;
      const resourceClaims = [{ name: 'gpu', resourceClaimName: 'large' }];
      return solo(scene, podSpec({}, { resourceClaims }));
    },
    subject: SOLO,
    reason: 'Unschedulable',
    cause: /cannot be scheduled: could not find ResourceClaim "default\/large"/,
    mend: removeSolo,
  },
  {
    name: 'a pod is preempted',
    nodes: ['a'],
    async setUp(scene) {
      scene.nodes.kill('a');
      await scene.client.create('PriorityClass', { metadata: { name: 'high' }, value: 1000 });
      await solo(scene, { ...asking({ cpu: '3' }), nodeName: 'a' });
      await deploy(scene, { ...asking({ cpu: '3' }), priorityClassName: 'high' });
    },
    subject: SOLO,
    reason: 'Preempted',
    cause: /a pod with a higher priority than its 0 needs its room on node a/,
    mend: removeSolo,
  },
  {
    name: 'a node does not remove a deleted pod',
    async setUp(scene) {
      scene.nodes.kill('a');
      scene.laterMs = 120_000;
      await solo(scene, podSpec({}, { nodeName: 'a' }));
      await scene.client.delete('Pod', key('solo'));
    },
    subject: SOLO,
    reason: 'StuckTerminating',
    cause: /stuck terminating: node a has not stopped/,
    command: /delete pod\/solo --force --grace-period=0/,
    mend: removeSolo,
  },
  {
    name: 'a container of a deleted pod does not stop',
    async setUp(scene) {
      scene.nodes.kill('a');
      scene.laterMs = 120_000;
      await solo(scene, podSpec({}, { nodeName: 'a' }));
      const { metadata } = await scene.client
        .delete('Pod', key('solo'))
        .then(() => scene.client.get('Pod', key('solo')));
      await scene.client.create('Event', {
        metadata: key('solo.1'),
        involvedObject: { kind: 'Pod', ...key('solo'), uid: metadata.uid ?? '' },
        type: 'Warning',
        reason: 'FailedKillPod',
        message: 'Container main does not stop: the kill call did not end',
      });
    },
    subject: SOLO,
    reason: 'StuckTerminating',
    cause: /stuck terminating on node a: Container main does not stop: the kill call/,
    command: /^ps /,
    mend: removeSolo,
  },
  {
    name: 'a DaemonSet selects no node',
    controllers: ['daemonset'],
    setUp: ({ client }) =>
      client.create('DaemonSet', {
        metadata: key('agent'),
        spec: templated('agent', podSpec({}, { nodeSelector: { gpu: 'yes' } })),
      }),
    subject: inDefault('DaemonSet', 'agent'),
    reason: 'NodeSelectorMismatch',
    cause: /DaemonSet default\/agent fits on no node: no node has the label gpu=yes/,
  },
]);

t.test('why: each node has its reasons, for a user who may get nodes only', async (t) => {
  const scene = await Scene.start(t, { nodes: [] });
  await scene.nodes.register(node('big', { taints: [GPU_TAINT] }), node('small', { cpu: '1' }));
  await solo(scene, asking({ cpu: '6' }));
  await scene.settle(() => scene.explain(SOLO)?.severity === 'error');
  t.match(
    scene.explain(SOLO)?.evidence.map(({ text }) => text),
    [
      /^Node small: it requests 6 of cpu, and 1 of 1 is free$/,
      /^Node big: .*taint dedicated=gpu:NoSchedule.*; it requests 6 of cpu, and 4 of 4 is free$/,
    ],
  );
  scene.mayRead = ({ namespace }) => namespace === 'default';
  t.match(scene.explain(SOLO)?.cause, /requests 6 of cpu, more than any node has free/);
  t.notMatch(JSON.stringify(scene.explain(SOLO)), /big|small/);
});

t.test('why: a node without allocatable memory needs no device plugin', async (t) => {
  const scene = await Scene.start(t, { nodes: [] });
  await scene.nodes.register(node('c', { memory: '0' }));
  await solo(scene, asking({ memory: '8Mi' }));
  await scene.settle(() => scene.explain(SOLO)?.reason === 'InsufficientResources');
  t.match(scene.explain(SOLO)?.remedies[0]?.text, /^Lower --kube-reserved, .* leave no memory/);
});
