/** Usage history and actors of real containers, asked at `host`. */

import type { Test } from 'tap';
import type { ActorTree, Metric, UsageHistory } from '../../../src/contracts/views.ts';
import { type TestCluster, waitFor } from '../support/cluster.ts';
import { script, TestPods } from '../support/pods.ts';

const namespace = 'views';
const HISTORY_DEADLINE_MS = 120_000;

export async function viewsSuite(
  t: Test,
  { cluster, host }: { cluster: TestCluster; host: string },
): Promise<void> {
  const pods = await TestPods.start(t, cluster, namespace);
  const busy = script('while :; do :; done', { resources: { limits: { cpu: '50m' } } });
  const pod = await pods.create(t, busy, { terminationGracePeriodSeconds: 0 });
  await pod.ready();
  const where = ['get', 'pod', pod.name, '-n', namespace, '-o', 'jsonpath={.spec.nodeName}'];
  const node = await cluster.kubectl(where);
  const get = async <T>(path: string): Promise<T> =>
    JSON.parse(await cluster.kubectl(['get', '--raw', `/skein/v1/${path}`], { host }));
  const latestOf = async (query: string) => {
    const values = (await get<UsageHistory>(`history?${query}`)).series[0]?.values;
    return (metric: Metric) => values?.[metric]?.findLast((value) => value !== null) ?? -1;
  };

  const ofPod = await waitFor(
    'two samples of the pod',
    async () => {
      const latest = await latestOf(`kind=Pod&namespace=${namespace}&name=${pod.name}`);
      return latest('cpu') >= 0 && latest;
    },
    HISTORY_DEADLINE_MS,
  );
  t.ok(ofPod('cpu') > 0 && ofPod('cpu') < 0.1, `the pod uses ${ofPod('cpu')} cores`);
  t.ok(ofPod('memory') > 0, `and ${ofPod('memory')} bytes`);
  t.ok(ofPod('sent') >= 0 && ofPod('written') >= 0, 'its network and disk are measured');
  const ofNode = await latestOf(`kind=Node&name=${node}`);
  for (const metric of ['cpu', 'memory', 'diskUsed'] as const) {
    t.ok(ofNode(metric) > 0, `the node's ${metric} is ${ofNode(metric)}`);
  }
  t.ok(ofNode('received') >= 0, "the node's network is measured");
  t.ok(
    (await get<ActorTree>(`actors?node=${node}`)).children.some(({ processed }) => processed > 0),
    'actors work',
  );
}
