import t from 'tap';
import { Revocations } from '../../../../agents/cluster/node-lifecycle/revocations.ts';
import type { Node, Pod } from '../../../../agents/common/kinds.ts';
import { TAINT_OUT_OF_SERVICE, TAINT_UNREACHABLE } from '../../../../agents/common/taints.ts';
import {
  type FencingLease,
  LEASE_ANNOTATION,
  leasePatch,
  nodeInstance,
} from '../../../../src/resources/core/pod/fencing-lease.ts';

const tainted = (...keys: string[]): Node => ({
  metadata: { name: 'n1' },
  spec: { taints: keys.map((key) => ({ key, effect: 'NoExecute' })) },
});
const LOST = tainted(TAINT_UNREACHABLE);

/** A pod whose node has armed 20 s, while its annotation says 5 s. */
function pod(changes: Partial<FencingLease> = {}): Pod {
  const annotations = { [LEASE_ANNOTATION]: '5' };
  const metadata = { name: 'db', uid: 'u', resourceVersion: changes.revision ?? '1', annotations };
  const plain = { metadata, spec: { containers: [] } };
  const lease = { state: 'Revoked', seconds: 20, instance: nodeInstance(LOST) } as const;
  const { conditions } = leasePatch(plain, { ...lease, ...changes }, 0).body.status;
  return { ...plain, status: { conditions: [...conditions] } };
}

t.test('revocations: each leader waits out each revocation', (t) => {
  const leader = new Revocations();
  const step = (one: Pod, nowMs: number, by = leader) => by.decide(LOST, [one], nowMs).get(one);
  const whole = { kind: 'wait', inMs: 23_000 };
  t.match(step(pod({ state: 'Armed' }), 0), { kind: 'revoke', lease: { seconds: 20 } });
  t.same(step(pod(), 1000), whole);
  t.same(step(pod(), 23_999), { kind: 'wait', inMs: 1 });
  t.same(step(pod(), 24_000), { kind: 'delete' });
  t.same(step(pod(), 24_000, new Revocations()), whole, 'a new leader');
  t.same(step(pod({ revision: '9' }), 24_000), whole, 'armed and revoked again in between');
  t.end();
});

t.test('revocations: other pods are left to their tolerations', (t) => {
  const forEver = { containers: [], tolerations: [{ operator: 'Exists' }] };
  const cases: readonly (readonly [string, Node, Pod])[] = [
    ['never armed', LOST, { ...pod(), status: {} }],
    ['armed by another release or boot', LOST, pod({ instance: 'v1/other' })],
    ['terminated', LOST, { ...pod(), status: { ...pod().status, phase: 'Succeeded' } }],
    ['tolerates for ever', LOST, { ...pod(), spec: forEver }],
    ['reachable', tainted('maintenance'), pod()],
    ['out of service', tainted(TAINT_UNREACHABLE, TAINT_OUT_OF_SERVICE), pod()],
  ];
  for (const [name, node, one] of cases)
    t.equal(new Revocations().decide(node, [one], 0).size, 0, name);
  t.end();
});
