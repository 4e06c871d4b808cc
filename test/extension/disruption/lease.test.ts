/** The lease against the real API and store, with the roles of its controllers. */

import t, { type Test } from 'tap';
import { CLUSTER_FENCE } from '../../../agents/cluster/common/controller.ts';
import { identityOf } from '../../../agents/common/identity.ts';
import { REBOOT_ANNOTATION } from '../../../agents/common/node-maintenance.ts';
import { isAlreadyExists, isConflict } from '../../../src/client/errors.ts';
import type { Claim } from '../../../src/extension/disruption/decide-claim.ts';
import { GRANT_MS } from '../../../src/extension/disruption/holds.ts';
import {
  type LeaseContext,
  observeLease,
  release,
  take,
} from '../../../src/extension/disruption/lease.ts';
import { LEASE } from '../../../src/extension/disruption/rules.ts';
import { FakeNodes, node, TestCluster } from '../../agents/cluster/support.ts';

const claimOf = (name: string, more: Partial<Claim> = {}): Claim => ({
  holder: { kind: 'NodeChaos', name: `on-${name}`, uid: name },
  nodes: [name],
  stops: ['vote'],
  care: 'experiment',
  ...more,
});

async function start(t: Test) {
  const cluster = await TestCluster.start({ namespaces: ['kube-system'] });
  t.teardown(() => cluster.stop());
  await new FakeNodes(cluster).register(node('a'), node('b'));
  const down: string[] = [];
  const lead = async (term: number): Promise<LeaseContext> => {
    await cluster.store.claimFence(CLUSTER_FENCE, term);
    const { user, groups } = identityOf('reboot-controller');
    const client = cluster.client.fenced(CLUSTER_FENCE, term).as(user, groups);
    const observeVoters = async () => ({ leader: 'a', groups: [['a', 'b', 'witness']], down });
    return {
      client,
      clock: cluster.clock,
      signal: new AbortController().signal,
      ports: { observeVoters },
    };
  };
  // Work in a time budget may wait for the clock's next turn.
  const turns = setInterval(() => cluster.clock.advance(0), 1);
  t.teardown(() => clearInterval(turns));
  const context = await lead(1);
  return {
    cluster,
    down,
    lead,
    context,
    grant: async (claim: Claim) => take(context, claim, await observeLease(context)),
    held: async () =>
      (await observeLease(context)).holds
        .map(({ node }) => node)
        .sort()
        .join(),
  };
}

t.test('lease: of two that decide at once, or of two leaders, one is granted', async (t) => {
  const { context, lead, held } = await start(t);
  for (const fails of [isAlreadyExists, isConflict]) {
    const observed = await observeLease(context);
    await take(context, claimOf('a'), observed);
    t.ok(await take(context, claimOf('b'), observed).catch(fails));
    t.equal(await held(), 'a');
    await release(context, 'NodeChaos', () => false);
  }
  const observed = await observeLease(context);
  await lead(2);
  await t.rejects(take(context, claimOf('b'), observed), /the newest term is 2/);
});

t.test(
  'lease: it does not exist before the first grant, and a repeated one writes nothing',
  async (t) => {
    const { cluster, context, grant } = await start(t);
    await release(context, 'NodeChaos', () => true);
    t.same(cluster.list('Lease'), []);
    await grant(claimOf('a'));
    const first = await cluster.client.get('Lease', LEASE);
    t.equal(first.spec.holderIdentity, 'NodeChaos/on-a');
    cluster.clock.advance(1000);
    await grant(claimOf('a'));
    t.same(await cluster.client.get('Lease', LEASE), first);
  },
);

t.test('lease: a hold outlasts its holder while its node is down, and no longer', async (t) => {
  const { context, down, grant, held } = await start(t);
  await grant(claimOf('witness'));
  down.push('witness');
  t.ok(await release(context, 'NodeChaos', () => true));
  t.equal(await held(), 'witness');
  down.pop();
  t.notOk(await release(context, 'NodeChaos', () => true));
  down.push('witness');
  t.equal(await held(), '', 'a later failure is not its doing');
});

t.test(
  'lease: an irrevocable order keeps its grant, which runs out without a controller',
  async (t) => {
    const { cluster, context, grant, held } = await start(t);
    await grant(claimOf('a', { isIrrevocable: true }));
    await release(context, 'Upgrade', () => true);
    t.ok(await release(context, 'NodeChaos', () => false));
    cluster.clock.advance(GRANT_MS - 1);
    t.equal(await held(), 'a');
    cluster.clock.advance(1);
    t.equal(await held(), '');
    await grant(claimOf('a', { isIrrevocable: true }));
    t.notOk(await release(context, 'NodeChaos', () => true));
  },
);

t.test('lease: a trace counts whatever has become of the object', async (t) => {
  const { cluster, context, held } = await start(t);
  const note = {
    policy: 'p',
    phase: 'Rebooting',
    since: '2026-01-01',
    bootId: '1/77',
    wasCordoned: false,
  };
  const annotate = (kind: 'Node' | 'Lease', annotations: object) =>
    cluster.client.patch(kind, kind === 'Node' ? { name: 'b' } : LEASE, {
      type: 'merge',
      body: { metadata: { annotations } },
    });
  await annotate('Node', { [REBOOT_ANNOTATION]: JSON.stringify(note) });
  t.equal(await held(), 'b', 'there is none, as under release 0.4.0');
  await release(context, 'RebootPolicy', () => true);
  const future = [{ ...claimOf('a'), untilMs: cluster.clock.nowMs() + 2 * GRANT_MS }];
  for (const text of ['{', '[{"nodes":7}]', JSON.stringify(future)]) {
    await annotate('Lease', { 'skein.io/holds': text });
    t.equal(await held(), 'b', text);
  }
  await cluster.client.delete('Lease', LEASE);
  await release(context, 'RebootPolicy', () => true);
  t.equal((await cluster.client.get('Lease', LEASE)).spec.holderIdentity, 'RebootPolicy/p');
  const stopsIn = async (bootID: string) => {
    const body = { status: { nodeInfo: { bootID } } };
    await cluster.client.patch(
      'Node',
      { name: 'b' },
      { type: 'merge', body },
      { subresource: 'status' },
    );
    return (await observeLease(context)).holds[0]?.stops;
  };
  t.same(await stopsIn('1'), ['vote', 'copies'], "a Node has only the kernel's part of the id");
  t.same(
    await stopsIn('2'),
    ['copies'],
    'a node that has booted stays up, but its copies are stale',
  );
});

t.test('lease: a hold that is over stops the vote only of a voter that is down', async (t) => {
  const { cluster, context, down, grant } = await start(t);
  await grant(claimOf('b', { stops: ['vote', 'copies'] }));
  const body = { status: { conditions: [{ type: 'Ready', status: 'False' }] } };
  await cluster.client.patch(
    'Node',
    { name: 'b' },
    { type: 'merge', body },
    { subresource: 'status' },
  );
  down.push('b');
  await release(context, 'NodeChaos', () => true);
  const stops = async () => (await observeLease(context)).holds.map((hold) => hold.stops);
  t.same(await stops(), [['vote', 'copies']]);
  down.pop();
  t.same(await stops(), [['copies']]);
});

t.test('lease: a node cannot write it', async (t) => {
  const { cluster } = await start(t);
  const worker = cluster.client.as('system:node:a', ['system:nodes']);
  await t.rejects(worker.create('Lease', { metadata: LEASE, spec: {} }), /kube-node-lease/);
});
