/** Autoscalers that do not act. */

import type { ClusterUsage } from '../../../../src/contracts/usage.ts';
import { deployment } from '../../../agents/cluster/objects.ts';
import { inDefault, type Scene, type Situation } from './harness.ts';
import { create, patch } from './steps.ts';

/** The scene that runs, and the CPU use of each of its pods; undefined if nodes do not measure. */
let measured: { scene: Scene; cores: number | undefined };

const usage: ClusterUsage = async () => {
  const { scene, cores } = measured;
  if (cores === undefined) return [];
  const use = { cpuNanocores: cores * 1e9, cpuTotalNanoseconds: 0, memoryBytes: 0 };
  const pods = scene.cluster.list('Pod').map(({ metadata }) => {
    return { namespace: 'default', pod: metadata.name, containers: [{ name: 'web', ...use }] };
  });
  return [{ node: 'a', atMs: scene.cluster.clock.nowMs(), windowMs: 1, pods, ...use }];
};

const common = {
  controllers: ['autoscaler'],
  agents: { usage },
  subject: inDefault('HorizontalPodAutoscaler', 'web'),
};
const targeting = (name: string) => ({
  scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name },
});
const requesting = (requests: Record<string, string>) => ({
  template: {
    metadata: { labels: { app: 'web' } },
    spec: { containers: [{ name: 'web', image: 'web:1', resources: { requests } }] },
  },
});
const edit = (spec: object) => (scene: Scene) =>
  patch(scene, 'HorizontalPodAutoscaler', 'web', { spec });

type Load = {
  cores?: number;
  requests?: Record<string, string>;
  replicas?: number;
  target?: string;
};

/** By default two pods request 100m each, of which they should use 80 %. */
function autoscale({ cores, requests = { cpu: '100m' }, replicas = 2, target = 'web' }: Load) {
  return async (scene: Scene) => {
    measured = { scene, cores };
    await scene.cluster.apply([deployment('web', { replicas, spec: requesting(requests) })]);
    await scene.cluster.pass(200);
    await create(scene, 'HorizontalPodAutoscaler', 'web', {
      spec: { ...targeting(target), maxReplicas: 2 },
    });
  };
}

export const AUTOSCALERS: readonly Situation[] = [
  {
    ...common,
    name: 'an autoscaler of pods without requests',
    setUp: autoscale({ cores: 0.08, requests: {} }),
    reason: 'MissingRequest',
    cause: /container web of Deployment default\/web has no cpu request/,
    command: /set resources deployment\/web -c web --requests=cpu=100m/,
    mend: (scene) => patch(scene, 'Deployment', 'web', { spec: requesting({ cpu: '100m' }) }),
  },
  {
    ...common,
    name: 'an autoscaler of a missing target',
    setUp: autoscale({ cores: 0.08, target: 'shop' }),
    reason: 'TargetNotFound',
    cause: /target Deployment default\/shop does not exist/,
    mend: edit(targeting('web')),
  },
  {
    ...common,
    name: 'two autoscalers for the same pods',
    async setUp(scene) {
      await autoscale({ cores: 0.08 })(scene);
      await create(scene, 'HorizontalPodAutoscaler', 'other', {
        spec: { ...targeting('web'), maxReplicas: 2 },
      });
      await scene.cluster.pass(100);
      await edit({ maxReplicas: 3 })(scene);
    },
    reason: 'AmbiguousSelector',
    cause: /does not scale: .* also by (other|web)/,
    command: /get hpa/,
    async mend({ client }) {
      await client.delete('HorizontalPodAutoscaler', { namespace: 'default', name: 'other' });
    },
  },
  {
    ...common,
    name: 'an autoscaler without metrics',
    async setUp(scene) {
      await autoscale({})(scene);
      scene.laterMs = 180_000;
    },
    reason: 'NoMetrics',
    cause: /gets no metrics: .*did not receive metrics/,
    async mend() {
      measured.cores = 0.08;
    },
  },
  {
    ...common,
    name: 'an autoscaler at its maximum',
    setUp: autoscale({ cores: 0.12 }),
    reason: 'AtMaximum',
    cause: /needs more replicas than its maxReplicas of 2/,
    mend: edit({ maxReplicas: 20 }),
  },
  {
    ...common,
    name: 'an autoscaler waits before it scales down',
    setUp: autoscale({ cores: 0.001 }),
    reason: 'Stabilizing',
    cause: /holds 2 replicas until the load has been stable for 300 s/,
  },
  {
    ...common,
    name: 'an autoscaler of a target that was scaled to zero',
    setUp: autoscale({ replicas: 0 }),
    reason: 'ScaledToZero',
    cause: /paused, because Deployment default\/web was scaled to zero/,
    command: /scale deployment\/web --replicas=1/,
  },
];
