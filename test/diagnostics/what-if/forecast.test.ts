/** Forecasts on the in-memory cluster, whose workloads the real controllers have placed. */

import t from 'tap';
import { isPodReady } from '../../../agents/cluster/common/pods.ts';
import type { Pod } from '../../../agents/common/kinds.ts';
import type { KindName } from '../../../src/client/types.ts';
import { leasePatch, nodeInstance } from '../../../src/resources/core/pod/fencing-lease.ts';
import { type FakeNodeOptions, node, pod } from '../../agents/cluster/support.ts';
import { behind, createVolume, inSync, setCopies } from '../../support/stored-volumes.ts';
import { Scene } from '../why/situations/harness.ts';
import { create } from '../why/situations/steps.ts';
import { type Asking, askForecast } from './support.ts';

type Situation = {
  /** Runs while a is the only node. */
  readonly onA: (scene: Scene) => Promise<unknown>;
  /** The nodes that join then. Default: b, and c without room. */
  readonly others?: Readonly<Record<string, FakeNodeOptions>>;
  readonly later?: (scene: Scene) => Promise<unknown>;
  readonly asking?: Asking;
  /** Each outage if a dies: name, reason, seconds and node. */
  readonly outages: readonly string[];
  readonly cause?: RegExp;
};

type Shape = { kind?: KindName; cpu?: string; spec?: object; pod?: object; annotations?: object };

const ZONE = 'topology.kubernetes.io/zone';
const HOST = 'kubernetes.io/hostname';
const LEASE = { 'skein.io/fencing-lease-seconds': '30' };
const DATA = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };
const RECREATE = { strategy: { type: 'Recreate' } };
const tolerating = (more = {}) => ({
  tolerations: [
    { key: 'node.kubernetes.io/unreachable', operator: 'Exists', effect: 'NoExecute', ...more },
  ],
});
const near = (rule: string, app: string, topologyKey: string) => ({
  affinity: {
    [rule]: {
      requiredDuringSchedulingIgnoredDuringExecution: [
        { topologyKey, labelSelector: { matchLabels: { app } } },
      ],
    },
  },
});

/** Creates a workload, and waits until its pods are Ready. */
async function run(scene: Scene, name: string, shape: Shape = {}): Promise<void> {
  const { kind = 'Deployment', cpu = '100m', annotations } = shape;
  const { replicas = 1 } = (shape.spec ?? {}) as { replicas?: number };
  const labels = { app: name };
  const containers = [{ name: 'main', image: 'app:1', resources: { requests: { cpu } } }];
  const template = { metadata: { labels, annotations }, spec: { containers, ...shape.pod } };
  const selector = kind === 'Job' ? {} : { selector: { matchLabels: labels } };
  await create(scene, kind, name, { spec: { ...selector, template, ...shape.spec } });
  await scene.settle(
    () => podsOf(scene, name).length >= replicas && podsOf(scene, name).every(isPodReady),
  );
}

const podsOf = ({ cluster }: Scene, app: string): Pod[] =>
  cluster.list('Pod').filter(({ metadata }) => metadata.labels?.['app'] === app);

const running = (shape?: Shape) => (scene: Scene) => run(scene, 'web', shape);

/** A Job with two pods. */
async function runParallel(scene: Scene, name: string, backoffLimit: number, more = {}) {
  const spec = { parallelism: 2, backoffLimit };
  await run(scene, name, { kind: 'Job', spec, pod: { restartPolicy: 'Never', ...more } });
  await scene.settle(() => podsOf(scene, name).filter(isPodReady).length === 2);
}

async function runLeased(scene: Scene, shape: Shape = {}): Promise<void> {
  await run(scene, 'db', { kind: 'StatefulSet', annotations: LEASE, ...shape });
  const lease = { state: 'Armed', seconds: 30, instance: nodeInstance(node('a')) } as const;
  for (const one of podsOf(scene, 'db'))
    await scene.client.patch('Pod', one.metadata, leasePatch(one, lease, 0), {
      subresource: 'status',
    });
}

const onReplicated =
  (copies: Parameters<typeof setCopies>[1], more = {}) =>
  async (scene: Scene) => {
    await createVolume(scene.client);
    await setCopies(scene.client, copies);
    await run(scene, 'db', { kind: 'StatefulSet', pod: { ...DATA, ...more } });
  };

/** Two leased pods on a. */
const runPair =
  (spec = {}) =>
  async (scene: Scene) => {
    await runLeased(scene, { spec: { replicas: 2, ...spec } });
  };

/** Leaves db-0 without its lease, so that it alone is not replaced. */
async function disarmFirst(scene: Scene): Promise<void> {
  const first = podsOf(scene, 'db').find(({ metadata }) => metadata.name === 'db-0') as Pod;
  const conditions = first.status?.conditions?.filter(({ type }) => type === 'Ready');
  await scene.client.patch(
    'Pod',
    first.metadata,
    { type: 'merge', body: { status: { conditions } } },
    { subresource: 'status' },
  );
}

const onVolume = (source: object) => async (scene: Scene) => {
  const [common, storage] = [{ accessModes: ['ReadWriteOnce'], storageClassName: '' }, '1Gi'];
  const spec = { ...common, ...source, capacity: { storage } };
  await scene.client.create('PersistentVolume', { metadata: { name: 'disk' }, spec });
  await create(scene, 'PersistentVolumeClaim', 'data', {
    spec: { ...common, volumeName: 'disk', resources: { requests: { storage } } },
  });
  await run(scene, 'db', { spec: RECREATE, pod: DATA });
};

async function runUrgent(scene: Scene, name: string, cpu: string): Promise<void> {
  await scene.client.create('PriorityClass', { metadata: { name: 'high' }, value: 1000 });
  const spec = { priorityClassName: 'high' };
  await run(scene, name, { cpu, pod: spec });
}

async function lose({ client }: Scene, ...names: string[]): Promise<void> {
  const status = { conditions: [{ type: 'Ready', status: 'Unknown' }] };
  const spec = { taints: [{ key: 'node.kubernetes.io/unreachable', effect: 'NoSchedule' }] };
  for (const name of names) {
    await client.patch('Node', { name }, { type: 'merge', body: { spec } });
    await client.patch(
      'Node',
      { name },
      { type: 'merge', body: { status } },
      { subresource: 'status' },
    );
  }
}

const SITUATIONS: Readonly<Record<string, Situation>> = {
  'replicas on one node get a stand-in': {
    onA: running({ spec: { replicas: 2 } }),
    outages: ['web StandIn 5 b'],
  },
  'a workload with a Ready pod elsewhere does not stop': {
    onA: async () => {},
    later: running({ spec: { replicas: 2 }, pod: near('podAntiAffinity', 'web', HOST) }),
    outages: [],
  },
  'a pod elsewhere that is not Ready does not count': {
    onA: async () => {},
    async later(scene) {
      await run(scene, 'web', { spec: { replicas: 2 } });
      const other = podsOf(scene, 'web').find(({ spec }) => spec.nodeName === 'b') as Pod;
      await scene.nodes.setReady(other, false);
    },
    outages: ['web StandIn 5 b'],
  },
  'Recreate waits for the toleration': {
    onA: running({ spec: RECREATE }),
    outages: ['web Toleration 305 b'],
    cause: /toleration of 300 s.*strategy is Recreate/,
  },
  'the setting turns stand-ins off': {
    onA: running(),
    asking: { replacement: { defaultTolerationSeconds: 300, standIns: false } },
    outages: ['web Toleration 305 b'],
  },
  'own tolerations count': {
    async onA(scene) {
      await run(scene, 'quick', { pod: tolerating({ tolerationSeconds: 10 }) });
      await run(scene, 'loyal', { pod: tolerating() });
    },
    outages: ['loyal ToleratesLoss', 'quick Toleration 15 b'],
  },
  'some pods have no successor': {
    async onA(scene) {
      await scene.client.create('Pod', pod('bare', {}, { app: 'bare' }));
      await run(scene, 'daemon', { kind: 'DaemonSet', pod: { nodeSelector: { [HOST]: 'a' } } });
      await run(scene, 'everywhere', { kind: 'DaemonSet' });
      await run(scene, 'named', { pod: { nodeName: 'a' } });
      const job = { kind: 'Job', pod: { restartPolicy: 'Never' } } as const;
      await run(scene, 'once', { ...job, spec: { backoffLimit: 0 } });
      await run(scene, 'again', job);
    },
    outages: [
      'bare NoController',
      'daemon BoundToMachine',
      'named BoundToMachine',
      'once JobFails',
      'again Toleration 305 b',
    ],
  },
  'a selector that only this node matches': {
    onA: running({ pod: { nodeSelector: { [HOST]: 'a' } } }),
    outages: ['web NoNodeFits'],
    cause: /didn't match Pod's node affinity\/selector/,
  },
  'displaced pods compete for the room, by priority': {
    async onA(scene) {
      await run(scene, 'blog', { cpu: '2' });
      await runUrgent(scene, 'shop', '2');
    },
    others: { b: { cpu: '3' } },
    outages: ['blog NoRoom', 'shop StandIn 5 b'],
    cause: /1 Insufficient cpu/,
  },
  'the pods of a workload that goes on take room too': {
    onA: async (scene) =>
      runUrgent(scene, 'shop', '1').then(() => run(scene, 'blog', { cpu: '1' })),
    others: { b: { cpu: '2' } },
    async later(scene) {
      const body = { spec: { replicas: 2 } };
      await scene.client.patch(
        'Deployment',
        { namespace: 'default', name: 'shop' },
        { type: 'merge', body },
      );
      await scene.settle(() => podsOf(scene, 'shop').filter(isPodReady).length === 2);
    },
    outages: ['blog NoRoom'],
  },
  'a displaced pod preempts a workload of another machine': {
    onA: (scene) => runUrgent(scene, 'shop', '3'),
    later: (scene) => run(scene, 'blog', { cpu: '3' }),
    outages: ['blog NoRoom', 'shop StandIn 35 b'],
    cause: /^A pod of higher priority takes its room/,
  },
  'a pod follows the pod that it has an affinity to': {
    async onA(scene) {
      await run(scene, 'db');
      await run(scene, 'app', { pod: near('podAffinity', 'db', HOST) });
    },
    outages: ['app StandIn 5 b', 'db StandIn 5 b'],
  },
  "the original's anti-affinity keeps its stand-in out of the zone": {
    async onA(scene) {
      const body = { metadata: { labels: { [ZONE]: 'east' } } };
      await scene.client.patch('Node', { name: 'a' }, { type: 'merge', body });
      await run(scene, 'web', { pod: near('podAntiAffinity', 'web', ZONE) });
    },
    others: { b: { labels: { [ZONE]: 'east' } } },
    outages: ['web BlockedByOriginal 305 b'],
    cause: /affinity/,
  },
  'a quota has room for one of two stand-ins': {
    async onA(scene) {
      await run(scene, 'one');
      await run(scene, 'two');
      const [hard, used] = [{ pods: '3' }, { pods: '2' }];
      const quota = await create(scene, 'ResourceQuota', 'pods', { spec: { hard } });
      await scene.client.updateStatus('ResourceQuota', {
        ...quota,
        status: { hard, used },
      } as never);
    },
    outages: ['two BlockedByOriginal 305 b', 'one StandIn 5 b'],
    cause: /ResourceQuota/,
  },
  'a StatefulSet needs a fencing lease': {
    onA: (scene) => runLeased(scene).then(() => run(scene, 'queue', { kind: 'StatefulSet' })),
    outages: ['queue NeedsFencing', 'db FencingLease 39 b'],
  },
  'an ordered StatefulSet is back with its first pod': {
    onA: runPair(),
    outages: ['db FencingLease 39 b'],
  },
  'an ordered StatefulSet stays down with its first pod': {
    onA: runPair(),
    later: disarmFirst,
    outages: ['db NeedsFencing'],
  },
  'a parallel StatefulSet is back with any pod': {
    onA: runPair({ podManagementPolicy: 'Parallel' }),
    later: disarmFirst,
    outages: ['db FencingLease 39 b'],
  },
  'an ordered StatefulSet waits for a pod that is not Ready': {
    onA: runPair(),
    async later(scene) {
      const first = podsOf(scene, 'db').find(({ metadata }) => metadata.name === 'db-0') as Pod;
      await scene.nodes.setReady(first, false);
    },
    outages: ['db PredecessorNotReady'],
    cause: /before db-0 is Ready/,
  },
  'a podFailurePolicy saves a Job only if it ignores the disruption': {
    async onA(scene) {
      const onPodConditions = [{ type: 'DisruptionTarget', status: 'True' }];
      for (const [name, backoffLimit, rule] of [
        ['counts', 0, { action: 'Ignore', onExitCodes: { operator: 'In', values: [42] } }],
        ['fails', 6, { action: 'FailJob', onPodConditions }],
        ['ignores', 0, { action: 'Ignore', onPodConditions }],
      ] as const) {
        const spec = { backoffLimit, podFailurePolicy: { rules: [rule] } };
        await run(scene, name, { kind: 'Job', spec, pod: { restartPolicy: 'Never' } });
      }
    },
    outages: ['counts JobFails', 'fails JobFails', 'ignores Toleration 305 b'],
  },
  "the failures of a Job's parallel pods add up": {
    async onA(scene) {
      await runParallel(scene, 'over', 1);
      await runParallel(scene, 'within', 2);
    },
    outages: ['over JobFails', 'within Toleration 305 b'],
  },
  'a Job that fails loses its pods on other machines too': {
    onA: async () => {},
    async later(scene) {
      await runParallel(scene, 'over', 0, near('podAntiAffinity', 'over', HOST));
      await runParallel(scene, 'within', 1, near('podAntiAffinity', 'within', HOST));
      const loyal = { ...near('podAntiAffinity', 'loyal', HOST), ...tolerating() };
      await runParallel(scene, 'loyal', 0, loyal);
    },
    outages: ['over JobFails'],
  },
  'a CSI volume for one node needs a fencing lease': {
    onA: onVolume({ csi: { driver: 'san.example.com', volumeHandle: '1' } }),
    outages: ['db NeedsFencing'],
  },
  'a local volume stays on its machine': {
    onA: onVolume({
      local: { path: '/data' },
      nodeAffinity: {
        required: {
          nodeSelectorTerms: [{ matchExpressions: [{ key: HOST, operator: 'In', values: ['a'] }] }],
        },
      },
    }),
    outages: ['db LocalVolume'],
  },
  'a replicated volume takes its pod to the other copy': {
    onA: onReplicated([inSync('a'), inSync('c')]),
    others: { b: {}, c: {} },
    outages: ['db VolumeFailOver 7 c'],
  },
  'an own toleration delays the fail-over of a volume': {
    onA: onReplicated([inSync('a'), inSync('b')], tolerating({ tolerationSeconds: 100 })),
    outages: ['db VolumeFailOver 107 b'],
  },
  'the node of the other copy has no room': {
    onA: onReplicated([inSync('a'), inSync('c')]),
    outages: ['db NoRoom'],
  },
  'the other copy is out of date': {
    onA: onReplicated([inSync('a'), behind('b')]),
    outages: ['db NoSecondCopy'],
  },
  "the other copy's node is lost": {
    onA: onReplicated([inSync('a'), inSync('d')]),
    others: { b: {}, c: {}, d: {} },
    later: (scene) => lose(scene, 'd'),
    outages: ['db NoSecondCopy'],
  },
  'only the dying node has a loaded image': {
    onA: running(),
    asking: { imageOffers: async () => [{ node: 'a', isHandmade: true }] },
    outages: ['web ImageMissing'],
  },
  'no surviving node has the image': {
    onA: running(),
    asking: { imageOffers: async () => [] },
    outages: ['web ImageFetch b'],
    cause: /has to fetch app:1/,
  },
  'most nodes would be lost': {
    onA: running(),
    others: { b: {}, c: { pods: '0' }, d: {}, e: {} },
    later: (scene) => lose(scene, 'd', 'e'),
    outages: ['web EvictionHeld'],
  },
  'nothing moves without a quorum, and leases expire on other nodes': {
    onA: running(),
    later: (scene) => runLeased(scene, { pod: { nodeSelector: { [HOST]: 'b' } } }),
    asking: { away: ['c'] },
    outages: ['db LeaseWithoutQuorum', 'web NoQuorum'],
  },
  'without a quorum, a volume cannot give up the copy of the dead machine': {
    onA: async () => {},
    later: onReplicated([inSync('a'), inSync('b')], { nodeSelector: { [HOST]: 'b' } }),
    asking: { away: ['c'] },
    outages: ['db VolumeWithoutQuorum'],
  },
  'a hidden workload is not named, but takes its room': {
    onA: (scene) => runUrgent(scene, 'shop', '2').then(() => run(scene, 'blog', { cpu: '2' })),
    others: { b: { cpu: '3' } },
    asking: { mayRead: ({ name }) => name !== 'shop' },
    outages: ['blog NoRoom'],
  },
};

const controllers = ['statefulset', 'daemonset', 'job', 'persistent-volumes'];

for (const [name, situation] of Object.entries(SITUATIONS)) {
  t.test(`what-if: ${name}`, async (t) => {
    const { others = { b: {}, c: { pods: '0' } }, asking } = situation;
    const scene = await Scene.start(t, { nodes: ['a'], controllers });
    await situation.onA(scene);
    await scene.nodes.register(...Object.entries(others).map((one) => node(...one)));
    await situation.later?.(scene);
    await scene.cluster.pass(200);
    const { machines } = await askForecast(scene.client, { ...asking, machine: 'a' });
    const outages = machines[0]?.outages ?? [];
    const lines = outages.map(({ workload, reason, downSeconds, movesTo }) =>
      [workload.name, reason, downSeconds, movesTo].filter(Boolean).join(' '),
    );
    t.strictSame(lines, situation.outages);
    if (situation.cause) t.match(outages[0]?.cause, situation.cause);
  });
}

t.test("what-if: one machine's loss leaves no trace in the next one's forecast", async (t) => {
  const scene = await Scene.start(t, { nodes: ['a', 'b', 'c', 'd'] });
  await lose(scene, 'd');
  await run(scene, 'one', { cpu: '3' });
  await run(scene, 'two', { cpu: '3' });
  const { risk, machines } = await askForecast(scene.client, {});
  t.equal(risk, 'ok', 'each of them has the free node for itself');
  t.strictSame(machines.map(({ summary }) => summary.replace(/^If . dies, /, '')).sort(), [
    '1 workload stops',
    '1 workload stops',
    'd is lost already',
    'no workload stops',
  ]);
  await t.rejects(askForecast(scene.client, { machine: 'x' }), {
    code: 'config-invalid',
    message: 'there is no machine "x"; the cluster has a, b, c and 1 more',
  });
});

t.test('what-if: machines that need no simulation do not all share one turn', async (t) => {
  const scene = await Scene.start(t, { nodes: [...'abcdefgh'] });
  const events: string[] = [];
  const linkOf = () => {
    // Stands for the work on the many machines of a large cluster.
    for (const endMs = performance.now() + 5; performance.now() < endMs; );
    events.push('machine');
    setImmediate(() => events.push('turn'));
    return { isMetered: false };
  };
  await askForecast(scene.client, { linkOf });
  t.match(events.join(' '), /turn machine/);
});
