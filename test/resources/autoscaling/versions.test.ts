/** The status of an autoscaler in autoscaling/v1. */

import t from 'tap';
import { autoscalerVersions } from '../../../src/resources/autoscaling/versions.ts';
import type {
  HorizontalPodAutoscaler,
  MetricStatus,
} from '../../../src/resources/generated/kinds.ts';

function inV1(currentMetrics: MetricStatus[]): HorizontalPodAutoscaler {
  const autoscaler: HorizontalPodAutoscaler = {
    metadata: { name: 'a' },
    spec: { scaleTargetRef: { kind: 'Deployment', name: 'a' }, maxReplicas: 2 },
    status: { desiredReplicas: 1, currentMetrics },
  };
  const served = autoscalerVersions.find(({ version }) => version === 'v1');
  return served?.fromStorage(autoscaler) as HorizontalPodAutoscaler;
}

t.test('autoscaling/v1: the percentage is that of the last Resource metric of CPU', async (t) => {
  const cpu = (type: string, averageUtilization?: number): MetricStatus => ({
    type,
    resource: { name: 'cpu', current: { averageUtilization } },
  });
  const metrics = [cpu('Resource', 10), cpu('Resource', 20), cpu('Resource'), cpu('Pods', 30)];
  t.has(inV1(metrics).status, { currentCPUUtilizationPercentage: 20 });
});

t.test('autoscaling/v1: a current metric has the fields of its source', async (t) => {
  const source = { metric: { name: 'm' }, current: { averageValue: '2', averageUtilization: 5 } };
  const target = { kind: 'Service', name: 'a' };
  const { metadata } = inV1([
    { type: 'Pods', pods: source },
    { type: 'External', external: source },
    { type: 'Object', object: { ...source, describedObject: target } },
  ]);
  const text = metadata.annotations?.['autoscaling.alpha.kubernetes.io/current-metrics'] ?? '';
  const metricName = 'm';
  t.strictSame(JSON.parse(text), [
    { type: 'Pods', pods: { metricName, currentAverageValue: '2' } },
    { type: 'External', external: { metricName, currentValue: '0', currentAverageValue: '2' } },
    { type: 'Object', object: { metricName, target, currentValue: '0', averageValue: '2' } },
  ]);
});
