/** The events of pods that make the endpoint controllers look at a Service. */

import t from 'tap';
import { podWatch } from '../../../../agents/cluster/common/endpoint-pods.ts';
import type { Pod } from '../../../../agents/common/kinds.ts';
import { pod, TestCluster } from '../support.ts';

t.test('endpoints: a pod matters only while it has an address', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { filter } = podWatch(cluster.client);
  const key = { namespace: 'default', name: 'web' };
  const pending = pod('web');
  const bound: Pod = { ...pending, spec: { ...pending.spec, nodeName: 'n1' } };
  const running: Pod = { ...bound, status: { phase: 'Running', podIP: '10.244.0.2' } };
  const finished: Pod = { ...running, status: { ...running.status, phase: 'Succeeded' } };
  const changes = (previous: Pod, object: Pod) =>
    filter?.({ type: 'modified', key, object, previous });
  t.strictSame(
    [changes(pending, bound), changes(bound, running), changes(running, finished)],
    [false, true, true],
  );
  for (const type of ['added', 'deleted'] as const) {
    const matters = [pending, running, finished].map((object) => filter?.({ type, key, object }));
    t.strictSame(matters, [false, true, false], type);
  }
});
