import t from 'tap';
import type { StoredObject } from '../../src/store/types.ts';
import { keyOf } from '../../src/workers/followed.ts';
import { sharedProjection } from '../../src/workers/replica/shared-view.ts';

function reduced(ready: string, taints: readonly string[]): string {
  const node = {
    metadata: { name: 'a', labels: { 'topology.kubernetes.io/zone': 'east', rack: '7' } },
    spec: { taints: taints.map((key) => ({ key, effect: 'NoSchedule' })) },
    status: { conditions: [{ type: 'Ready', status: ready, message: `${taints}` }] },
  };
  const stored = { glance: () => node } as unknown as StoredObject;
  return String(sharedProjection(keyOf('Node', 'a'))?.(stored)?.bytes);
}

t.test('shared view: the loss of a node is one change, of a small object', async (t) => {
  t.not(reduced('Unknown', []), reduced('True', []));
  t.equal(reduced('Unknown', ['node.kubernetes.io/unreachable']), reduced('Unknown', []));
  t.not(reduced('True', ['dedicated']), reduced('True', []));
  t.match(reduced('True', []), '"labels":{"topology.kubernetes.io/zone":"east"}');
});
