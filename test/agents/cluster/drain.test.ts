/** The budgets that hold up a drain. */

import t from 'tap';
import { blockingBudgets } from '../../../agents/cluster/common/drain.ts';
import { FakeInformers } from '../../support/fake-informers.ts';
import { pod } from './support.ts';

t.test('drain: a budget blocks only the pods that the API would not evict', async (t) => {
  const blocks = (phase: string, ready: string, unhealthyPodEvictionPolicy?: string): boolean => {
    const informers = new FakeInformers();
    informers.put('PodDisruptionBudget', {
      metadata: { name: 'db', namespace: 'default' },
      spec: { selector: { matchLabels: { app: 'db' } }, unhealthyPodEvictionPolicy },
      status: { disruptionsAllowed: 0, currentHealthy: 0, desiredHealthy: 1 },
    } as never);
    const status = { phase, conditions: [{ type: 'Ready', status: ready }] };
    const db = { ...pod('db', {}, { app: 'db' }), status };
    return blockingBudgets(informers.client, [db as never]).length > 0;
  };
  t.ok(blocks('Running', 'True', 'AlwaysAllow'));
  t.ok(blocks('Running', 'False'));
  t.notOk(blocks('Running', 'False', 'AlwaysAllow'));
  t.notOk(blocks('Pending', 'False'));
});
