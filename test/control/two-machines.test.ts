import t from 'tap';
import { twoMachinesAdvice } from '../../src/control/two-machines.ts';
import type { MemberStatus, NodeStatusReport, WitnessStatus } from '../../src/control/types.ts';

function causeFor(roles: MemberStatus['role'][], more: Partial<NodeStatusReport> = {}) {
  const members = roles.map((role, at) => ({ node: `node${at + 1}`, role }) as MemberStatus);
  return twoMachinesAdvice({ role: 'follower', members, ...more })?.cause;
}

t.test('two machines: the advice names the voter, whatever workers there are', async (t) => {
  t.match(causeFor(['learner', 'voter']), 'if node2 fails');
  t.match(causeFor(['voter', 'member', 'untrusted-worker', 'worker']), 'if node1 fails');
});

t.test('two machines: no other cluster gets the advice', async (t) => {
  t.equal(causeFor(['voter']), undefined);
  t.equal(causeFor(['voter', 'untrusted-worker']), undefined);
  t.equal(causeFor(['voter', 'learner', 'learner']), undefined);
  t.equal(causeFor(['voter', 'voter'], { witnesses: [{} as WitnessStatus] }), undefined);
  t.equal(causeFor(['voter', 'voter'], { role: 'worker' }), undefined);
});
