import t from 'tap';
import {
  bound,
  changed,
  type History,
  NO_HISTORY,
} from '../../../../agents/cluster/autoscaler/behavior.ts';
import { type PodFigures, propose } from '../../../../agents/cluster/autoscaler/measure.ts';
import type { HorizontalPodAutoscaler, MetricSpec, Pod } from '../../../../agents/common/kinds.ts';
import type { CustomMetrics, NodeUsage } from '../../../../src/contracts/usage.ts';
import { deployment } from '../objects.ts';
import { FakeNodes, node, pod, TestCluster } from '../support.ts';

const NOW = Date.parse('2026-01-01T12:00:00Z');
const LONG_AGO = '2026-01-01T11:00:00Z';
const JUST_NOW = '2026-01-01T11:59:55Z';
const HALF: MetricSpec = {
  type: 'Resource',
  resource: { name: 'cpu', target: { type: 'Utilization', averageUtilization: 50 } },
};

/** A pod that requests 1000m, and what it uses of that; undefined: nobody knows. */
type Row = {
  readonly used?: number;
  readonly ready?: boolean;
  readonly since?: string;
  readonly phase?: string;
  readonly spec?: Partial<Pod['spec']>;
};

function proposed(
  rows: readonly Row[],
  metric = HALF,
  behavior?: HorizontalPodAutoscaler['spec']['behavior'],
) {
  const figures = new Map<string, PodFigures>();
  const pods = rows.map(
    ({ used, ready = true, since = LONG_AGO, phase = 'Running', spec }, index): Pod => {
      const name = `p${index}`;
      if (used !== undefined) {
        const memory = new Map([['main', used * 1000]]);
        figures.set(name, { cpu: new Map([['main', used]]), memory, sinceMs: NOW - 10_000 });
      }
      const condition = {
        type: 'Ready',
        status: ready ? 'True' : 'False',
        lastTransitionTime: since,
      };
      return {
        metadata: { name },
        spec: { containers: [{ name: 'main', resources: { requests: { cpu: '1' } } }], ...spec },
        status: { phase, startTime: since, conditions: [condition] },
      };
    },
  );
  return propose(metric, { replicas: rows.length, behavior, pods, figures, nowMs: NOW });
}

t.test('autoscaler: the size follows the usage, with a tolerance', async (t) => {
  const rows: [string, readonly Row[], number][] = [
    ['twice as much as wanted', [{ used: 1000 }, { used: 1000 }], 4],
    ['half as much', [{ used: 250 }, { used: 250 }], 1],
    ['within a tenth', [{ used: 540 }, { used: 550 }], 2],
    ['an unknown pod is taken for idle when it grows', [{ used: 1000 }, { used: 1000 }, {}], 4],
    ['and for busy when it shrinks', [{ used: 200 }, { used: 200 }, {}], 3],
    ['a pod that starts is no reason to grow', [{ used: 500 }, { used: 1000, since: JUST_NOW }], 2],
    ['nor one that does not run yet', [{ used: 1000 }, { phase: 'Pending' }], 2],
    ['finished pods do not count', [{ used: 1000 }, { used: 0, phase: 'Failed' }], 2],
  ];
  for (const [what, pods, replicas] of rows) t.match(proposed(pods), { replicas }, what);
});

t.test('autoscaler: a metric is a utilization or an amount, or has an error', async (t) => {
  const amount: MetricSpec = {
    type: 'Resource',
    resource: { name: 'memory', target: { type: 'AverageValue', averageValue: '100' } },
  };
  t.match(proposed([{ used: 300 }], amount), {
    replicas: 3,
    status: { resource: { current: { averageValue: '300' } } },
  });
  t.match(proposed([{ used: 750 }]), {
    status: { resource: { current: { averageValue: '750m', averageUtilization: 75 } } },
  });
  const memoryShare: MetricSpec = {
    type: 'Resource',
    resource: { name: 'memory', target: { type: 'Utilization', averageUtilization: 50 } },
  };
  t.match(proposed([{ used: 1 }], memoryShare), {
    reason: 'FailedGetResourceMetric',
    message: /missing request for memory in container main of Pod p0/,
  });
  t.match(proposed([{}]), { message: /did not receive metrics for targeted pods/ });
  const strict = { scaleUp: { tolerance: '0.01' } };
  t.match(proposed([{ used: 540 }, { used: 550 }], HALF, strict), { replicas: 3 });
  t.match(proposed([{ used: 559 }]), { replicas: 1 }, 'utilization is compared in whole per cents');
});

t.test("autoscaler: a pod's own request is the base of its utilization", async (t) => {
  const resources = { requests: { cpu: '2' } };
  const utilization = (spec: Partial<Pod['spec']>, metric = HALF) => {
    const proposal = proposed([{ used: 1000, spec }], metric);
    if (proposal.kind === 'failed') return proposal.message;
    const { resource, containerResource } = proposal.status;
    return (resource ?? containerResource)?.current.averageUtilization;
  };
  t.equal(utilization({ resources }), 50);
  t.equal(utilization({ resources, containers: [{ name: 'main' }] }), 50);
  t.equal(utilization({ resources, overhead: { cpu: '2' } }), 25);
  const ofMemory = { resources: { requests: { memory: '1Gi' } } };
  t.equal(utilization(ofMemory), 100);
  t.match(
    utilization({ ...ofMemory, containers: [{ name: 'main' }] }),
    /missing pod-level request/,
  );
  const target = { type: 'Utilization', averageUtilization: 50 };
  const containerResource = { name: 'cpu', container: 'main', target };
  t.equal(utilization({ resources }, { type: 'ContainerResource', containerResource }), 100);
});

const autoscaler = (behavior: HorizontalPodAutoscaler['spec']['behavior'] = undefined) => ({
  metadata: { name: 'web' },
  spec: {
    maxReplicas: 100,
    minReplicas: 1,
    scaleTargetRef: { kind: 'Deployment', name: 'web' },
    ...(behavior && { behavior }),
  },
});

t.test(
  'autoscaler: scales up fast, and down after a stabilization window of five minutes',
  async (t) => {
    t.match(bound(autoscaler(), 10, 100, NO_HISTORY, NOW), {
      replicas: 20,
      limited: { reason: 'ScaleUpLimit' },
    });
    t.match(bound(autoscaler(), 1, 100, NO_HISTORY, NOW), { replicas: 5 });
    let history: History = NO_HISTORY;
    const after = (seconds: number) => {
      const result = bound(autoscaler(), 10, 2, history, NOW + seconds * 1000);
      history = result.history;
      return result;
    };
    t.match(after(0), { replicas: 10, stabilized: { reason: 'ScaleDownStabilized' } });
    t.match(after(299), { replicas: 10 });
    t.match(after(300), { replicas: 2, stabilized: undefined });
  },
);

t.test('autoscaler: recently added pods count towards the policies', async (t) => {
  const policies = [{ type: 'Pods', value: 3, periodSeconds: 60 }];
  const slow = autoscaler({
    scaleUp: { policies, selectPolicy: 'Max' },
    scaleDown: { selectPolicy: 'Disabled' },
  });
  const grown = changed(NO_HISTORY, 2, NOW - 30_000);
  t.match(bound(slow, 7, 50, grown, NOW), { replicas: 8 });
  t.match(bound(slow, 7, 50, grown, NOW + 31_000), { replicas: 10 });
  t.match(bound(slow, 7, 1, { ...grown, wishes: [{ atMs: NOW - 400_000, replicas: 1 }] }, NOW), {
    replicas: 7,
  });
});

t.test('autoscaler: a deployment is scaled up under load and down afterwards', async (t) => {
  let usedMilli = 900;
  const usage = async (): Promise<readonly NodeUsage[]> => {
    const pods = cluster.list('Pod').map(({ metadata }) => ({
      namespace: metadata.namespace ?? '',
      pod: metadata.name,
      containers: [
        { name: 'main', cpuNanocores: usedMilli * 1e6, cpuTotalNanoseconds: 0, memoryBytes: 1 },
      ],
    }));
    const atMs = cluster.clock.nowMs();
    return [
      {
        node: 'n1',
        atMs,
        windowMs: 1,
        cpuNanocores: 0,
        cpuTotalNanoseconds: 0,
        memoryBytes: 0,
        pods,
      },
    ];
  };
  const cluster = await TestCluster.start({ agents: { usage } });
  const nodes = new FakeNodes(cluster);
  t.teardown(async () => {
    nodes.stop();
    await cluster.stop();
  });
  await nodes.register(node('n1'));
  await cluster.lead('scheduler', 'replicaset', 'deployment', 'autoscaler');
  const web = deployment('web', { replicas: 1 });
  const [container] = web.spec.template.spec?.containers ?? [];
  if (container) Object.assign(container, { name: 'main', resources: { requests: { cpu: '1m' } } });
  await cluster.client.create('Deployment', web);
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  const metadata = { name: 'web', namespace: 'default' };
  await cluster.client.create('HorizontalPodAutoscaler', {
    metadata,
    spec: {
      scaleTargetRef,
      maxReplicas: 3,
      minReplicas: 1,
      behavior: { scaleDown: { stabilizationWindowSeconds: 20 } },
    },
  });
  const size = () => cluster.list('Deployment')[0]?.spec.replicas;
  await cluster.until('it has grown', () => size() === 3);
  const status = () => cluster.list('HorizontalPodAutoscaler')[0]?.status;
  await cluster.until('all are counted', () => status()?.currentReplicas === 3);
  t.match(
    status()?.conditions?.find(({ type }) => type === 'ScalingActive'),
    { status: 'True' },
  );
  usedMilli = 0;
  await cluster.until('it has shrunk', () => size() === 1, 90_000);
  t.ok(cluster.list('Event').some(({ reason }) => reason === 'SuccessfulRescale'));
});

t.test('autoscaler: a target that is scaled to zero during a slow query stays there', async (t) => {
  const metadata = { name: 'web', namespace: 'default' };
  const customMetrics = async () => {
    const body = { spec: { replicas: 0 } };
    await cluster.client.patch('Deployment', metadata, { type: 'merge', body });
    return [{ name: '', milli: 3000 }];
  };
  const cluster: TestCluster = await TestCluster.start({
    agents: { usage: async () => [], customMetrics },
  });
  t.teardown(() => cluster.stop());
  await cluster.client.create('Deployment', deployment('web', { replicas: 1 }));
  const external = {
    metric: { name: 'jobs' },
    target: { type: 'AverageValue', averageValue: '1' },
  };
  await cluster.client.create('HorizontalPodAutoscaler', {
    metadata,
    spec: {
      scaleTargetRef: { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' },
      maxReplicas: 3,
      metrics: [{ type: 'External', external }],
    },
  });
  await cluster.lead('autoscaler');
  await cluster.until('it is evaluated', () =>
    Boolean(cluster.list('HorizontalPodAutoscaler')[0]?.status?.conditions),
  );
  t.equal(cluster.list('Deployment')[0]?.spec.replicas, 0);
});

t.test('autoscaler: status and conditions name the generation that they are for', async (t) => {
  const customMetrics = async () => [{ name: '', milli: 1000 }];
  const cluster = await TestCluster.start({ agents: { usage: async () => [], customMetrics } });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await client.create('Deployment', deployment('web', { replicas: 1 }));
  const external = {
    metric: { name: 'jobs' },
    target: { type: 'AverageValue', averageValue: '1' },
  };
  const key = { namespace: 'default', name: 'web' };
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  const spec = { scaleTargetRef, maxReplicas: 3, metrics: [{ type: 'External', external }] };
  await client.create('HorizontalPodAutoscaler', { metadata: key, spec });
  await cluster.lead('autoscaler');
  const generationsAfter = async (body: object) => {
    await client.patch('HorizontalPodAutoscaler', key, { type: 'merge', body });
    await cluster.pass(16_000);
    const { metadata, status } = await client.get('HorizontalPodAutoscaler', key);
    const conditions = (status?.conditions ?? []).map((one) => one.observedGeneration);
    return [metadata.generation, status?.observedGeneration, conditions];
  };
  t.strictSame(await generationsAfter({ metadata: { labels: { a: 'b' } } }), [1, 1, [1, 1, 1]]);
  t.strictSame(await generationsAfter({ spec: { maxReplicas: 4 } }), [2, 2, [2, 2, 2]]);
  t.strictSame(
    await generationsAfter({ spec: { scaleTargetRef: { name: 'missing' } } }),
    [3, 3, [3, 2, 2]],
    'without its target, only AbleToScale is computed again',
  );
});

t.test('autoscaler: hanging metrics delay only their own namespace', async (t) => {
  const answer = Promise.withResolvers<void>();
  let hanging = 0;
  const customMetrics: CustomMetrics = async (_, { namespace }) => {
    if (namespace === 'slow') {
      hanging++;
      await answer.promise;
    }
    return [{ name: '', milli: 1000 }];
  };
  const cluster = await TestCluster.start({ agents: { usage: async () => [], customMetrics } });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  const external = {
    metric: { name: 'jobs' },
    target: { type: 'AverageValue', averageValue: '1' },
  };
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  const spec = { scaleTargetRef, maxReplicas: 3, metrics: [{ type: 'External', external }] };
  const evaluated = () =>
    cluster.list('HorizontalPodAutoscaler').filter(({ status }) => status?.conditions).length;
  await cluster.lead('autoscaler');
  for (const [namespace, count] of Object.entries({ slow: 32, other: 1 })) {
    await client.create('Namespace', { metadata: { name: namespace } });
    await client.create('Deployment', {
      ...deployment('web', { replicas: 1 }),
      metadata: { namespace, name: 'web' },
    });
    for (let index = 0; index < count; index++)
      await client.create('HorizontalPodAutoscaler', {
        metadata: { namespace, name: `a${index}` },
        spec,
      });
  }
  await cluster.pass(1000);
  t.same([evaluated(), hanging], [1, 8]);
  answer.resolve();
  await cluster.until('the waiting ones are evaluated', () => evaluated() === 33, 5000);
});

t.test('autoscaler: two for the same pods report that, until one is deleted', async (t) => {
  const customMetrics = async () => [{ name: '', milli: 2000 }];
  const cluster = await TestCluster.start({ agents: { usage: async () => [], customMetrics } });
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await client.create('Deployment', deployment('web', { replicas: 2 }));
  await client.create('Pod', pod('web', {}, { app: 'web' }));
  const external = {
    metric: { name: 'jobs' },
    target: { type: 'AverageValue', averageValue: '1' },
  };
  const scaleTargetRef = { apiVersion: 'apps/v1', kind: 'Deployment', name: 'web' };
  const spec = { scaleTargetRef, maxReplicas: 3, metrics: [{ type: 'External', external }] };
  const keyOf = (name: string) => ({ namespace: 'default', name });
  await cluster.lead('autoscaler');
  for (const name of ['a', 'b']) {
    await client.create('HorizontalPodAutoscaler', { metadata: keyOf(name), spec });
    await cluster.pass(100);
  }
  const second = () => client.informer('HorizontalPodAutoscaler').get(keyOf('b'));
  const active = () => second()?.status?.conditions?.find(({ type }) => type === 'ScalingActive');
  t.match(active(), { status: 'False', reason: 'AmbiguousSelector', message: /also by a/ });
  t.equal(second()?.status?.currentReplicas, 2, 'spec.replicas of the target');
  await client.delete('HorizontalPodAutoscaler', keyOf('a'));
  await cluster.until('it works', () => active()?.status === 'True');
});
