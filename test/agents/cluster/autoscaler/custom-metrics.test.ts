import t from 'tap';
import { NO_HISTORY } from '../../../../agents/cluster/autoscaler/behavior.ts';
import { proposeCustom } from '../../../../agents/cluster/autoscaler/custom-metrics.ts';
import { decideSize } from '../../../../agents/cluster/autoscaler/decide-autoscaler.ts';
import type { MetricSpec, Pod } from '../../../../agents/common/kinds.ts';

const metric = { name: 'load' };
const EACH = { type: 'AverageValue', averageValue: '10' };
const describedObject = { kind: 'Service', name: 'web' };
const PODS: MetricSpec = { type: 'Pods', pods: { metric, target: EACH } };
const EXTERNAL: MetricSpec = { type: 'External', external: { metric, target: EACH } };
const OBJECT: MetricSpec = {
  type: 'Object',
  object: { describedObject, metric, target: { type: 'Value', value: '10' } },
};

/** One letter for each pod: ready, unready or pending. */
function inputsOf(states: string) {
  const pods = [...states].map(
    (state, index): Pod => ({
      metadata: { name: `p${index}` },
      spec: { containers: [] },
      status: {
        phase: state === 'p' ? 'Pending' : 'Running',
        conditions: [{ type: 'Ready', status: state === 'r' ? 'True' : 'False' }],
      },
    }),
  );
  return { pods, replicas: pods.length, present: pods.length, figures: new Map(), nowMs: 0 };
}

const valuesOf = (units: readonly number[]) =>
  units.map((value, index) => ({ name: `p${index}`, milli: value * 1000 }));

t.test('autoscaler: replicas for Pods, Object and External metrics', async (t) => {
  const rows: readonly [string, MetricSpec, string, number[], number, string][] = [
    ['the average of the pods', PODS, 'rr', [10, 31], 5, '20500m'],
    ['the edge of the tolerance', PODS, 'rr', [11, 11], 2, '11'],
    ['unready pods count', PODS, 'ru', [10, 30], 4, '20'],
    ['a pending pod counts as idle', PODS, 'rp', [20, 90], 2, '20'],
    ['missing pods count as on target', PODS, 'rrrr', [1, 1], 3, '1'],
    ['a value scales the ready pods', OBJECT, 'rru', [30], 6, '30'],
    ['a value within the tolerance', OBJECT, 'rru', [10.5], 3, '10500m'],
    ['a value scales from zero', OBJECT, '', [25], 3, '25'],
    ['series are added', EXTERNAL, 'ru', [30, 21], 6, '25500m'],
    ['an average within the tolerance', EXTERNAL, 'rr', [21], 2, '10500m'],
    ['an average scales from zero', EXTERNAL, '', [1], 1, '1'],
    ['and stays there', EXTERNAL, '', [0], 0, '0'],
  ];
  for (const [what, spec, states, values, replicas, shown] of rows) {
    const current = spec.object ? { value: shown } : { averageValue: shown };
    const status = { [spec.type.toLowerCase()]: { metric, current } };
    t.hasStrict(
      proposeCustom(spec, valuesOf(values), inputsOf(states)),
      { replicas, status },
      what,
    );
  }
});

t.test('autoscaler: a failed metric allows scaling up only, and keeps its index', async (t) => {
  const spec = {
    scaleTargetRef: { kind: 'Deployment', name: 'web' },
    maxReplicas: 9,
    metrics: [OBJECT, EXTERNAL],
    behavior: { scaleDown: { stabilizationWindowSeconds: 0 } },
  };
  const common = { ...inputsOf('rr'), wanted: 2, history: NO_HISTORY };
  const autoscaler = { metadata: { name: 'web' }, spec };
  const decide = (value: number) =>
    decideSize({ ...common, autoscaler, fetched: ['down', valuesOf([value])] });
  t.hasStrict(decide(40), {
    rescale: { replicas: 4, reason: 'external metric load above target' },
    failures: [{ reason: 'FailedGetObjectMetric' }],
    status: { currentMetrics: [{ type: '' }, { type: 'External' }] },
  });
  t.equal(decide(1).rescale, undefined);
});
