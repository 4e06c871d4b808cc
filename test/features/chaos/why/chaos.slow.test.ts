/** Chaos experiments, and what suffers from them. */

import t from 'tap';
import type { ObjectRef } from '../../../../src/contracts/diagnostics.ts';
import { refTo } from '../../../../src/diagnostics/why/common/refs.ts';
import type { NodeChaosPorts } from '../../../../src/features/chaos/cluster/nodes/ports.ts';
import { type ChaosKind, PAUSE_ANNOTATION } from '../../../../src/features/chaos/kinds/kinds.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { pod } from '../../../agents/cluster/support.ts';
import {
  inDefault,
  Scene,
  type Situation,
  testSituations,
} from '../../../diagnostics/why/situations/harness.ts';
import { patch, serveWeb } from '../../../diagnostics/why/situations/steps.ts';
import { ChaosCluster, chaosWith, WEB } from '../cluster/support.ts';
// Loaded ahead: virtual time does not wait for an import.
import '../../../../src/features/chaos/cluster/nodes/node-chaos-controller.ts';

const FAILURE = { action: 'pod-failure', mode: 'all', selector: WEB };
const LOSS = { action: 'loss', loss: { loss: '20' }, mode: 'all', selector: WEB };

const experiment = (kind: ChaosKind): ObjectRef => ({
  apiVersion: 'chaos-mesh.org/v1alpha1',
  kind,
  namespace: 'default',
  name: 'x',
});
const firstPod = (scene: Scene) =>
  inDefault('Pod', scene.cluster.list('Pod')[0]?.metadata.name ?? '');

let chaos: ChaosCluster;

/** Two pods behind the Service `web`, and the experiment `x`. */
async function disturb(scene: Scene, kind: ChaosKind, spec: object): Promise<void> {
  chaos = await ChaosCluster.around(scene.cluster, scene.nodes);
  await serveWeb(scene);
  await scene.cluster.pass(200);
  await chaos.create(kind, 'x', spec);
  await scene.cluster.pass(100);
}

async function setReady(scene: Scene, isReady: boolean): Promise<void> {
  for (const pod of scene.cluster.list('Pod')) await scene.nodes.setReady(pod, isReady);
}

const pause = (kind: ChaosKind) => () => chaos.annotate(kind, 'x', { [PAUSE_ANNOTATION]: 'true' });

const OF_NOBODY = { ...FAILURE, selector: { labelSelectors: { app: 'none' } } };

const EVERY_FEW_SECONDS = {
  schedule: '@every 3s',
  type: 'GameDay',
  gameDay: {
    steadyState: [{ name: 'web', ready: { kind: 'Deployment', name: 'web' }, mode: 'Continuous' }],
    faults: [{ name: 'fail', kind: 'PodChaos', spec: { ...FAILURE, duration: '3s' } }],
    steadyFor: '1s',
  },
};

const SITUATIONS: readonly Situation[] = [
  {
    name: 'a running experiment',
    setUp: (scene) => disturb(scene, 'PodChaos', FAILURE),
    subject: experiment('PodChaos'),
    reason: 'ChaosExperiment',
    cause: /^PodChaos default\/x \(pod-failure\) disturbs default\/web-\S+, default\/web-\S+ until/,
    command: /patch podchaos.chaos-mesh.org\/x .*pause":"true"/,
    mend: pause('PodChaos'),
  },
  {
    name: 'an experiment whose selector matches nothing',
    setUp: (scene) =>
      disturb(scene, 'PodChaos', { ...FAILURE, selector: { labelSelectors: { app: 'wbe' } } }),
    subject: experiment('PodChaos'),
    reason: 'NoTargets',
    cause: /is blocked: No pod matches spec.selector/,
    mend: () => chaos.delete('PodChaos', 'x'),
  },
  {
    name: 'an experiment without effect',
    async setUp(scene) {
      await disturb(scene, 'NetworkChaos', LOSS);
      chaos.counters = { packetsDropped: 0 };
      await chaos.answer();
    },
    subject: experiment('NetworkChaos'),
    reason: 'NoEffect',
    cause: /has had no effect/,
    mend: pause('NetworkChaos'),
  },
  {
    name: 'a Service whose pods a PodChaos has made fail',
    async setUp(scene) {
      await disturb(scene, 'PodChaos', FAILURE);
      await setReady(scene, false);
    },
    subject: inDefault('Service', 'web'),
    reason: 'ChaosExperiment',
    cause: /PodChaos default\/x \(pod-failure\)/,
    command: /pause":"true"/,
    culprit: experiment('PodChaos'),
    mend: (scene) => pause('PodChaos')().then(() => setReady(scene, true)),
  },
  {
    name: 'a StatusCheck that has failed',
    async setUp(scene) {
      const http = { url: 'http://wbe/', criteria: { statusCode: '200' } };
      await disturb(scene, 'StatusCheck', { http, failureThreshold: 1 });
      await scene.cluster.pass(3_000);
    },
    subject: experiment('StatusCheck'),
    reason: 'FailureThresholdExceed',
    cause: /^StatusCheck default\/x has failed: Service default\/wbe does not exist$/,
  },
  {
    name: 'a Workflow whose fault has selected nothing',
    async setUp(scene) {
      const templates = [
        { name: 'fail', templateType: 'PodChaos', deadline: '1s', podChaos: OF_NOBODY },
      ];
      await disturb(scene, 'Workflow', { entry: 'fail', templates });
      await scene.cluster.pass(7_000);
    },
    subject: experiment('Workflow'),
    reason: 'StepInconclusive',
    cause: /has the verdict Inconclusive. Step fail: The fault was not carried out/,
  },
  {
    name: 'a Schedule whose last run has selected nothing',
    async setUp(scene) {
      const podChaos = { ...OF_NOBODY, duration: '1s' };
      await disturb(scene, 'Schedule', { schedule: '@every 2s', type: 'PodChaos', podChaos });
      await scene.cluster.pass(5_000);
    },
    subject: experiment('Schedule'),
    reason: 'FaultBlocked',
    cause: /the run x-\d+ of Schedule default\/x has the verdict Inconclusive/,
  },
  {
    name: 'a Schedule whose GameDay has failed, until one passes',
    async setUp(scene) {
      await disturb(scene, 'Schedule', EVERY_FEW_SECONDS);
      await scene.settle(() => chaos.injections().length > 0);
      await setReady(scene, false);
      await scene.cluster.pass(2_000);
      await setReady(scene, true);
    },
    subject: experiment('Schedule'),
    reason: 'ScheduledRunFailed',
    cause: /the run x-\d+ of Schedule default\/x has the verdict Failed. Step 1/,
    command: /^skein why gamedays.skein.io\/x-\d+ -n default$/m,
    mend: (scene) => setReady(scene, true),
  },
  {
    name: 'a Schedule whose GameDay proves nothing, until it is paused',
    async setUp(scene) {
      await disturb(scene, 'Schedule', EVERY_FEW_SECONDS);
      chaos.counters = { packetsShaped: 1 };
    },
    subject: experiment('Schedule'),
    reason: 'NoEffect',
    cause: /of Schedule default\/x has the verdict Inconclusive/,
    command: /annotate .*pause=true/,
    mend: pause('Schedule'),
  },
  {
    name: 'a Schedule that is never due',
    setUp: (scene) => disturb(scene, 'Schedule', { ...EVERY_FEW_SECONDS, schedule: '0 0 30 2 *' }),
    subject: experiment('Schedule'),
    reason: 'NeverDue',
    cause: /starts no run: spec.schedule is never due/,
    mend: pause('Schedule'),
  },
  {
    name: 'a GameDay that has not passed',
    async setUp(scene) {
      const steadyState = [{ name: 'web', ready: { kind: 'Deployment', name: 'wbe' } }];
      const faults = [{ name: 'fail', kind: 'PodChaos', spec: { ...FAILURE, duration: '1s' } }];
      await disturb(scene, 'GameDay', { steadyState, faults, steadyFor: '1s' });
      await scene.cluster.pass(3_000);
    },
    subject: { ...experiment('GameDay'), apiVersion: 'skein.io/v1' },
    reason: 'NotSteady',
    cause: /has the verdict Inconclusive.*Deployment wbe does not exist/,
  },
];

const WITH_CHAOS = { controllers: ['chaos'], features: chaosWith() };

testSituations(SITUATIONS.map((one) => ({ ...one, ...WITH_CHAOS })));

t.test('why: a ready pod and its Service name the fault, to those who may read it', async (t) => {
  const scene = await Scene.start(t, WITH_CHAOS);
  await disturb(scene, 'NetworkChaos', LOSS);
  const service = inDefault('Service', 'web');
  t.match(
    scene.explain(firstPod(scene))?.cause,
    /is a target of NetworkChaos default\/x \(loss\)$/,
  );
  t.match(scene.explain(service)?.cause, /has 2 pods among the targets of NetworkChaos default\/x/);
  t.match(scene.problems(), { length: 1, 0: { subject: { name: 'x' }, affected: [service] } });
  t.equal(scene.explain(refTo('Node', undefined, 'a'))?.severity, 'ok');
  scene.mayRead = ({ kind }) => kind !== 'NetworkChaos';
  const hidden = [scene.explain(firstPod(scene)), scene.problems()];
  t.match(hidden, [{ cause: /a target of a chaos experiment$/ }, [{ subject: service }]]);
  t.notMatch(JSON.stringify(hidden), /NetworkChaos|loss/i);
});

t.test('why: a restart is blamed on a container-kill only if the times agree', async (t) => {
  const scene = await Scene.start(t, WITH_CHAOS);
  await disturb(scene, 'PodChaos', {
    ...FAILURE,
    action: 'container-kill',
    containerNames: ['web'],
  });
  await chaos.reach('PodChaos', 'x', 'Finished');
  const causeAfterExit = async (laterMs: number) => {
    const finishedAt = isoSeconds(scene.cluster.clock.nowMs() + laterMs);
    const state = { terminated: { exitCode: 137, reason: 'Error', finishedAt } };
    const ended = { name: 'web', image: 'x', imageID: '', ready: false, restartCount: 0, state };
    const status = { containerStatuses: [ended] };
    await patch(scene, 'Pod', firstPod(scene).name, { status });
    await setReady(scene, false);
    scene.laterMs = laterMs;
    return scene.explain(firstPod(scene))?.cause;
  };
  t.match(await causeAfterExit(0), /had a container killed by PodChaos default\/x/);
  await chaos.create('NetworkChaos', 'y', LOSS);
  await chaos.reach('NetworkChaos', 'y', 'Injected');
  t.match(await causeAfterExit(0), /killed by PodChaos default\/x \(container-kill\)$/);
  t.notMatch(await causeAfterExit(30_000), /Chaos/, 'lost packets send no SIGKILL');
  t.notMatch(scene.explain(inDefault('Service', 'web'))?.cause, /Chaos/);
});

t.test(
  'why: a node that a NodeChaos has switched off, and its pods, are one problem',
  async (t) => {
    const ports: NodeChaosPorts = {
      observeVoters: async () => ({ leader: 'b', groups: [['a', 'b', 'c']], down: [] }),
      members: () => [],
      apiServers: () => [],
      authorityPem: () => '',
    };
    const tokens = {
      issue: async () => ({
        token: 't',
        expirationTimestamp: '2030-01-01T00:00:00Z',
        audiences: [],
      }),
    };
    const features = chaosWith({ nodes: async () => ports });
    const scene = await Scene.start(t, {
      controllers: ['chaos'],
      nodes: ['a', 'b', 'c'],
      features,
      tokens,
    });
    await scene.client.create('Namespace', { metadata: { name: 'kube-system' } });
    chaos = await ChaosCluster.around(scene.cluster, scene.nodes);
    await scene.client.create('Pod', pod('p', { nodeName: 'a' }));
    chaos.silent.add('a');
    await chaos.create('NodeChaos', 'x', { action: 'power-cut', target: { nodes: ['a'] } });
    await chaos.reach('NodeChaos', 'x', 'Injecting');
    await patch(scene, 'Node', 'a', {
      status: { conditions: [{ type: 'Ready', status: 'Unknown' }] },
    });
    await setReady(scene, false);
    t.equal(chaos.injections().length, 1);
    const cause = /Node a is a target of NodeChaos x \(power-cut\)$/;
    t.match(scene.explain(refTo('Node', undefined, 'a'))?.cause, cause);
    t.match(scene.explain(firstPod(scene))?.cause, cause);
    t.match(scene.problems(), {
      length: 1,
      0: { subject: { kind: 'NodeChaos' }, affectedCount: 2 },
    });
    const conditions = ['Ready', 'DiskPressure'].map((type) => ({ type, status: 'True' }));
    await patch(scene, 'Node', 'a', { status: { conditions } });
    t.equal(scene.explain(refTo('Node', undefined, 'a'))?.reason, 'DiskPressure', 'not its effect');
  },
);

for (const [mode, severity] of [
  ['all', 'error'],
  ['one', 'warning'],
]) {
  t.test(
    `why: a Service of whose pods a partition hits ${mode} has the severity ${severity}`,
    async (t) => {
      const scene = await Scene.start(t, WITH_CHAOS);
      await scene.client.create('Pod', pod('client', { nodeName: 'a' }));
      const target = { mode: 'all', selector: { pods: { default: ['client'] } } };
      await disturb(scene, 'NetworkChaos', { action: 'partition', mode, selector: WEB, target });
      await chaos.reach('NetworkChaos', 'x', 'Injected');
      t.equal(scene.explain(inDefault('Service', 'web'))?.severity, severity);
      await patch(scene, 'Service', 'web', { spec: { ports: [{ port: 80, targetPort: 9 }] } });
      t.equal(scene.explain(inDefault('Service', 'web'))?.severity, severity, 'beside a warning');
    },
  );
}

t.test('why: a finished experiment is fine only with proof of its effect', async (t) => {
  const scene = await Scene.start(t, WITH_CHAOS);
  await disturb(scene, 'NetworkChaos', { ...LOSS, duration: '2s' });
  chaos.counters = { packetsDropped: 5 };
  await chaos.answer();
  await chaos.reach('NetworkChaos', 'x', 'Finished');
  t.match(scene.explain(experiment('NetworkChaos')), { severity: 'ok', reason: 'Finished' });
  await chaos.delete('NetworkChaos', 'x');
  await scene.cluster.pass(200);
  chaos.silent.add('b');
  await chaos.create('NetworkChaos', 'x', { ...LOSS, duration: '2s' });
  await scene.settle(() => chaos.status('NetworkChaos', 'x')?.phase === 'Finished');
  t.match(
    scene.explain(experiment('NetworkChaos')),
    { severity: 'unknown', reason: 'Inconclusive' },
    'node b has hit no pod',
  );
});

for (const [kind, spec, outcome, isBlamed] of [
  ['NetworkChaos', LOSS, 'timeout', true],
  ['NetworkChaos', LOSS, 'refused', false],
  ['TimeChaos', { mode: 'all', selector: WEB, timeOffset: '1h' }, 'timeout', false],
] as const) {
  t.test(
    `why: a ${kind} is ${isBlamed ? 'a' : 'no'} suspect for the probe outcome ${outcome}`,
    async (t) => {
      const scene = await Scene.start(t, WITH_CHAOS);
      await disturb(scene, kind, spec);
      await chaos.reach(kind, 'x', 'Injected');
      scene.laterMs = 60_000;
      scene.traffic.answer = () => outcome;
      const answer = scene.explain(inDefault('Service', 'web'));
      t.equal(answer?.severity, 'error');
      t.equal(answer?.cause.includes(kind), isBlamed);
      t.equal(answer?.remedies[0]?.text.includes('pause the experiment'), isBlamed);
    },
  );
}
