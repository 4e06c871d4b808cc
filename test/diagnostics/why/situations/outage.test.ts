/** Node b is lost: which applications are down, and when their replacements come. */

import t, { type Test } from 'tap';
import { TAINT_UNREACHABLE } from '../../../../agents/common/taints.ts';
import { describeProblems } from '../../../../src/cli/describe-why.ts';
import { refOf, titleOf } from '../../../../src/diagnostics/why/common/refs.ts';
import { findProblems } from '../../../../src/diagnostics/why/problems.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import {
  LEASE_ANNOTATION,
  leasePatch,
  nodeInstance,
} from '../../../../src/resources/core/pod/fencing-lease.ts';
import type { Node, Pod, PodSpec } from '../../../../src/resources/generated/kinds.ts';
import { pod } from '../../../agents/cluster/support.ts';
import { behind, createVolume, inSync, setCopies } from '../../../support/stored-volumes.ts';
import { inDefault, Scene } from './harness.ts';
import { create, patch } from './steps.ts';
import { deploy, podSpec, templated, WEB } from './workload-support.ts';

type Case = {
  readonly setUp: (scene: Scene) => Promise<unknown>;
  /** Default: b is lost, and gets its NoExecute taint. */
  readonly fail?: (scene: Scene) => Promise<unknown>;
  readonly reason: string;
  readonly cause: RegExp;
  /** Of the first remedy. */
  readonly command?: RegExp;
};

const DATA = { volumes: [{ name: 'data', persistentVolumeClaim: { claimName: 'data' } }] };
const tolerating = (seconds: object) => ({
  tolerations: [{ key: TAINT_UNREACHABLE, operator: 'Exists', effect: 'NoExecute', ...seconds }],
});

const overview = (scene: Scene) => atOnce(findProblems(scene.context));
const podOn = (scene: Scene, node: string | undefined) =>
  scene.cluster.list('Pod').find(({ spec }) => spec.nodeName === node) as Pod;
const statefulSet = (scene: Scene, spec: Partial<PodSpec> = {}) =>
  create(scene, 'StatefulSet', 'db', {
    spec: { serviceName: 'db', ...templated('db', podSpec({}, spec)) },
  });
const recreating = (scene: Scene) =>
  create(scene, 'Deployment', 'web', {
    spec: { strategy: { type: 'Recreate' }, ...templated('web', podSpec()) },
  });
const replicated =
  (copies: Parameters<typeof setCopies>[1], spec: Partial<PodSpec> = {}) =>
  async (scene: Scene) => {
    await createVolume(scene.client);
    await setCopies(scene.client, copies);
    await statefulSet(scene, { ...DATA, ...spec });
  };

async function withLocalVolume(scene: Scene): Promise<void> {
  const common = { accessModes: ['ReadWriteOnce'], storageClassName: '' };
  const onB = { key: 'kubernetes.io/hostname', operator: 'In', values: ['b'] };
  const nodeAffinity = { required: { nodeSelectorTerms: [{ matchExpressions: [onB] }] } };
  await scene.client.create('PersistentVolume', {
    metadata: { name: 'disk' },
    spec: { ...common, capacity: { storage: '1Gi' }, local: { path: '/disk' }, nodeAffinity },
  });
  const spec = { ...common, volumeName: 'disk', resources: { requests: { storage: '1Gi' } } };
  await create(scene, 'PersistentVolumeClaim', 'data', { spec });
  await statefulSet(scene, DATA);
}

/** Runs what `setUp` creates on node b. Pods that start later do not become ready. */
async function running(test: Test, setUp: Case['setUp']): Promise<Scene> {
  const controllers = ['statefulset', 'job', 'persistent-volumes'];
  const scene = await Scene.start(test, { controllers, nodes: ['a', 'b', 'c'] });
  const cordon = async (unschedulable: boolean) => {
    for (const name of ['a', 'c']) await patch(scene, 'Node', name, { spec: { unschedulable } });
  };
  await cordon(true);
  await setUp(scene);
  await scene.settle(() => podOn(scene, 'b')?.status?.phase === 'Running');
  await scene.cluster.pass(100);
  await cordon(false);
  scene.nodes.becomesReady = () => false;
  return scene;
}

/** Writes what the node lifecycle controller would. */
async function lose(scene: Scene, names = ['b'], effects = ['NoSchedule', 'NoExecute']) {
  const time = isoSeconds(scene.cluster.clock.nowMs());
  const since = { type: 'Ready', lastTransitionTime: time };
  for (const name of names) {
    scene.nodes.kill(name);
    const conditions = [{ ...since, status: 'Unknown', reason: 'NodeStatusUnknown' }];
    await patch(scene, 'Node', name, { status: { conditions } });
  }
  const taints = effects.map((effect) => ({ key: TAINT_UNREACHABLE, effect, timeAdded: time }));
  for (const name of names) await patch(scene, 'Node', name, { spec: { taints } });
  for (const { metadata, spec } of scene.cluster.list('Pod')) {
    const conditions = [{ ...since, status: 'False', reason: 'NodeNotReady' }];
    if (spec.nodeName === 'b') await patch(scene, 'Pod', metadata.name, { status: { conditions } });
  }
  await scene.cluster.pass(200);
}

/** A StatefulSet whose pod has an armed fencing lease when b is lost. */
function leased(spec: Partial<PodSpec> = {}): Pick<Case, 'setUp' | 'fail'> {
  const { selector, template } = templated('db', podSpec({}, spec));
  const metadata = { ...template.metadata, annotations: { [LEASE_ANNOTATION]: '30' } };
  return {
    setUp: (scene) =>
      create(scene, 'StatefulSet', 'db', {
        spec: { serviceName: 'db', selector, template: { ...template, metadata } },
      }),
    async fail(scene) {
      await lose(scene);
      const instance = nodeInstance(scene.client.informer('Node').get({ name: 'b' }) as Node);
      const one = podOn(scene, 'b');
      const armed = leasePatch(one, { state: 'Armed', seconds: 30, instance }, 0);
      await scene.client.patch('Pod', one.metadata, armed, { subresource: 'status' });
    },
  };
}

const CASES: Record<string, Case> = {
  'a stand-in starts': {
    setUp: (scene) => deploy(scene, podSpec()),
    reason: 'StandInStarting',
    cause:
      /^Deployment default\/web is down: pod web-\S+ is on the failed node b; its stand-in Pod/,
  },
  'a stand-in has no room': {
    setUp: (scene) => deploy(scene, podSpec({ resources: { requests: { cpu: '3' } } })),
    async fail(scene) {
      const status = { allocatable: { cpu: '1' } };
      for (const name of ['a', 'c']) await patch(scene, 'Node', name, { status });
      await lose(scene);
    },
    reason: 'InsufficientResources',
    cause: /its stand-in Pod \S+ fits on no node: .*cpu/i,
  },
  "a stand-in's node lacks the image": {
    setUp: (scene) => deploy(scene, podSpec()),
    async fail(scene) {
      await lose(scene);
      const state = { waiting: { reason: 'ErrImageNeverPull' } };
      const container = { name: 'main', image: 'x', imageID: '', ready: false, restartCount: 0 };
      const { metadata } = podOn(scene, 'a') ?? podOn(scene, 'c');
      const status = { containerStatuses: [{ ...container, state }] };
      await patch(scene, 'Pod', metadata.name, { status });
    },
    reason: 'ImageNeverPulled',
    cause: /its stand-in Pod \S+ cannot start: image busybox:1.36 .* is not on node/,
  },
  'most nodes are lost': {
    setUp: (scene) => deploy(scene, podSpec()),
    fail: (scene) => lose(scene, ['b', 'c']),
    reason: 'EvictionsHeld',
    cause: /no stand-in starts while most nodes are lost$/,
  },
  'a toleration runs': {
    setUp: recreating,
    async fail(scene) {
      await lose(scene);
      scene.laterMs = 100_000;
    },
    reason: 'WaitsForToleration',
    cause: /has the strategy Recreate; it is replaced when its toleration ends in (199|200) s$/,
    command: /^kubectl -n default delete pod\/web-\S+$/,
  },
  'a toleration has no end': {
    setUp: (scene) => deploy(scene, podSpec({}, tolerating({}))),
    reason: 'ToleratesForEver',
    cause: /it has a toleration of its own; it is not replaced/,
  },
  'evictions are held': {
    setUp: recreating,
    fail: (scene) => lose(scene, ['b'], ['NoSchedule']),
    reason: 'EvictionsHeld',
    cause: /evictions are held back/,
  },
  'an evicted pod has a successor': {
    setUp: recreating,
    async fail(scene) {
      await lose(scene);
      await scene.client.delete('Pod', podOn(scene, 'b').metadata);
      await scene.cluster.pass(200);
    },
    reason: 'Starting',
    cause: /^Deployment default\/web is down: Pod \S+ is starting on node [ac]/,
  },
  'a StatefulSet waits for a confirmation': {
    setUp: statefulSet,
    reason: 'WaitsForConfirmation',
    cause: /^StatefulSet default\/db is down: .* until you confirm that the machine is off/,
    command: /^kubectl taint node\/b \S+out-of-service=nodeshutdown:NoExecute$/,
  },
  'a fencing lease runs': {
    ...leased(),
    reason: 'WaitsForLease',
    cause: /when its fencing lease of 30 s has expired$/,
  },
  'a fencing lease does not end an endless toleration': {
    ...leased(tolerating({})),
    reason: 'WaitsForConfirmation',
    cause: /until you confirm that the machine is off/,
  },
  'a volume is on that node only': {
    setUp: withLocalVolume,
    reason: 'LocalVolume',
    cause: /only that node has the data of claim data$/,
  },
  'a volume fails over': {
    setUp: replicated([inSync('a'), inSync('b')]),
    reason: 'VolumeFailsOver',
    cause: /claim data has failed over to its other copy, which begins at the latest in (9|10) s$/,
  },
  'an ephemeral volume fails over': {
    setUp: replicated([inSync('a'), inSync('b')]),
    async fail(scene) {
      const { name, uid } = podOn(scene, 'b').metadata;
      const ownerReferences = [{ apiVersion: 'v1', kind: 'Pod', name, uid, controller: true }];
      await patch(scene, 'PersistentVolumeClaim', 'data', { metadata: { ownerReferences } });
      await lose(scene);
    },
    reason: 'VolumeFailsOver',
    cause: /claim data has failed over to its other copy/,
  },
  "a volume waits for the pod's own toleration": {
    setUp: replicated([inSync('a'), inSync('b')], tolerating({ tolerationSeconds: 60 })),
    reason: 'WaitsForToleration',
    cause: /toleration ends in (59|60) s$/,
  },
  'the other copy of a volume is out of date': {
    setUp: replicated([behind('a'), inSync('b')]),
    reason: 'VolumeUnavailable',
    cause: /claim data has no usable copy on a ready node$/,
  },
  'a pod selects only that node': {
    setUp: (scene) => statefulSet(scene, { nodeSelector: { 'kubernetes.io/hostname': 'b' } }),
    reason: 'TiedToNode',
    cause: /it selects no other node/,
  },
  'a pod has no controller': {
    setUp: ({ client }) => client.create('Pod', pod('bare')),
    reason: 'NoController',
    cause: /^Pod default\/bare is down: it is on the failed node b; it is not replaced/,
  },
};

for (const [name, { setUp, fail = lose, reason, cause, command }] of Object.entries(CASES)) {
  t.test(`why: in an outage, ${name}`, async (t) => {
    const scene = await running(t, setUp);
    t.equal(overview(scene).down, undefined);
    await fail(scene);
    const { count, applications: [first] = [] } = overview(scene).down ?? {};
    t.equal(count, 1);
    t.equal(first?.reason, reason);
    t.match(first?.cause, cause);
    if (command) t.match(first?.remedies[0]?.command, command);
  });
}

t.test('why: the applications that are down come before the node and its claims', async (t) => {
  const scene = await running(t, withLocalVolume);
  await lose(scene);
  const { down, problems } = overview(scene);
  const answer = { ...(down && { down }), problems, problemCount: problems.length };
  const text = describeProblems(answer, { isFiltered: false });
  t.match(text, /^StatefulSet default\/db is down.*Node b is down.*Affects StatefulSet/s);
});

for (const [name, spec, pod, cause] of [
  [
    'at its limit',
    { backoffLimit: 0 },
    {},
    /it is not replaced, because its eviction fails its Job$/,
  ],
  [
    'with a nodeName',
    {},
    { nodeName: 'b' },
    /it is not replaced, because its template has a nodeName/,
  ],
  ['with further tries', {}, {}, /it is replaced when its toleration ends/],
] as const) {
  t.test(`why: in an outage, the pod of a Job ${name}`, async (t) => {
    const template = { spec: podSpec({}, { restartPolicy: 'Never', ...pod }) };
    const scene = await running(t, (scene) =>
      create(scene, 'Job', 'once', { spec: { ...spec, template } }),
    );
    await lose(scene);
    t.match(scene.explain(refOf(podOn(scene, 'b')))?.cause, cause);
  });
}

t.test('why: a workload names the end of a toleration by a time that stays the same', async (t) => {
  const scene = await running(t, recreating);
  await lose(scene);
  const before = scene.explain(WEB)?.cause;
  t.match(before, /when its toleration ends at \d\d:\d\d:\d\d UTC$/);
  scene.laterMs = 7000;
  t.equal(scene.explain(WEB)?.cause, before);
});

t.test('why: an application that a ready stand-in serves is not down', async (t) => {
  const scene = await running(t, (scene) => deploy(scene, podSpec()));
  await lose(scene);
  const [original, standIn] = [podOn(scene, 'b'), podOn(scene, 'a') ?? podOn(scene, 'c')];
  t.match(scene.explain(WEB)?.cause, /0 of 1 pod ready: .*failed node.*its stand-in .* starting/);
  await scene.nodes.setReady(standIn, true);
  await scene.cluster.pass(200);
  t.equal(overview(scene).down, undefined);
  const served = { severity: 'ok', cause: /has 1 of 1 pod ready, with 1 stand-in$/ };
  t.match(scene.explain(WEB), served);
  t.match(scene.explain(refOf(original)), {
    severity: 'warning',
    cause: `its stand-in ${standIn.metadata.name} serves on ${standIn.spec.nodeName}`,
  });
  t.match(scene.explain(refOf(standIn)), {
    severity: 'ok',
    cause: `it stands in for pod ${original.metadata.name}`,
  });

  const lastTransitionTime = isoSeconds(scene.cluster.clock.nowMs());
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime }];
  await patch(scene, 'Node', 'b', { status: { conditions } });
  await patch(scene, 'Node', 'b', { spec: { taints: null } });
  t.match(scene.explain(WEB), served, 'nor while the original starts again');
});

t.test('why: an outage names only what the user may get', async (t) => {
  const scene = await running(t, async (scene) => {
    await statefulSet(scene);
    await recreating(scene);
  });
  await lose(scene);
  const listed = () => overview(scene).down?.applications ?? [];
  t.equal(listed().length, 2);
  scene.mayRead = ({ namespace, name }) => namespace === 'default' && name.startsWith('db');
  t.strictSame(
    listed().map(({ subject, remedies }) => [titleOf(subject), remedies[0]?.command]),
    [['StatefulSet default/db', 'kubectl -n default delete pod/db-0 --force --grace-period=0']],
  );
  t.match(scene.explain(inDefault('Pod', 'db-0'))?.cause, /not ready; it is not replaced until/);
  scene.mayRead = ({ kind }) => kind === 'StatefulSet';
  t.notMatch(JSON.stringify(listed()), /db-0|node b/i);
  scene.mayRead = ({ namespace }) => namespace === 'other';
  t.equal(overview(scene).down, undefined);
});
