/** The Leases of nodes: the controller on the leader, and readers on a second node. */

import t, { type Test } from 'tap';
import type { Consensus } from '../../../../src/consensus/types.ts';
import { isoSeconds } from '../../../../src/lib/iso-seconds.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import type { Mesh, RequestHandler } from '../../../../src/mesh/types.ts';
import { connectNodeLeases, type NodeLeases } from '../../../../src/node/agents/node-leases.ts';
import { withInbox } from '../../../support/inbox.ts';
import { FakeNodes, node, TestCluster } from '../support.ts';

const namespace = 'kube-node-lease';

/** Nodes `a` and `b`, with rounds of 3 s. */
async function start(t: Test, level: number) {
  const agents = {};
  const cluster = await TestCluster.start({ namespaces: [namespace], agents });
  t.teardown(() => cluster.stop());
  const { client, clock, store } = cluster;
  const facts = { level, leader: 'a' as string | undefined };
  const consensus = { status: () => facts, levels: () => facts } as unknown as Consensus;
  const handlers = new Map<string, RequestHandler>();
  const connect = (self: string, seconds: number): NodeLeases => {
    const mesh = {
      self,
      serve: (_: string, handler: RequestHandler) => handlers.set(self, handler),
      request: (to: string) => handlers.get(to)?.(null, self, new AbortController().signal),
    } as unknown as Mesh;
    return connectNodeLeases(
      { ...withInbox(mesh), consensus, store, clock, log: silentLogger },
      seconds,
    );
  };
  const [leader, { readers }] = [connect('a', 4), connect('b', 400)];
  Object.assign(agents, { nodeLeases: { leaseDurationSeconds: 4, requests: leader.requests } });
  await cluster.lead('node-leases');
  for (const name of ['a', 'b']) {
    await new FakeNodes(cluster).register(node(name));
    await cluster.pass(700);
  }
  const lease = (name: string) => client.informer('Lease').get({ namespace, name });
  const ageMs = (name: string) => clock.nowMs() - Date.parse(lease(name)?.spec?.renewTime ?? '');
  return {
    cluster,
    facts,
    leader,
    readers,
    lease,
    ageMs,
    async setReady(status: string) {
      const lastTransitionTime = isoSeconds(clock.nowMs());
      const body = { status: { conditions: [{ type: 'Ready', status, lastTransitionTime }] } };
      await client.patch('Node', { name: 'b' }, { type: 'merge', body }, { subresource: 'status' });
    },
    async writesIn(ms: number) {
      const before = store.revision();
      await cluster.pass(ms);
      return store.revision() - before;
    },
    /** The age of a's Lease as a reader finds it, and how long that has waited. */
    async read(on = readers) {
      const startMs = clock.monotonicMs();
      let found: { ageMs: number; waitedMs: number } | undefined;
      void on.serve(async () => {
        found = { ageMs: ageMs('a'), waitedMs: clock.monotonicMs() - startMs };
      });
      await cluster.until('the read', () => found !== undefined);
      return found as NonNullable<typeof found>;
    },
    /** Returns the function that ends the watch. */
    watch() {
      const { promise, resolve } = Promise.withResolvers<void>();
      void readers.serve(() => promise);
      return resolve;
    },
  };
}

t.test('node leases: live nodes are renewed together, and a lost one expires', async (t) => {
  const { cluster, lease, ageMs, setReady, writesIn } = await start(t, 3);
  t.match(lease('a'), {
    metadata: { ownerReferences: [{ kind: 'Node', name: 'a' }] },
    spec: { holderIdentity: 'a', leaseDurationSeconds: 4 },
  });
  t.equal(await writesIn(6000), 4, 'two rounds, below level 4 also without a reader');
  t.equal(ageMs('a'), ageMs('b'));
  await setReady('Unknown');
  await cluster.pass(4100);
  t.ok(ageMs('a') <= 3000 && ageMs('b') > 4000);
  await setReady('False');
  await cluster.until('its renewal', () => ageMs('b') < 100, 100);
});

t.test('node leases: from level 4 on only a reader causes writes', async (t) => {
  const { cluster, leader, read, watch, writesIn } = await start(t, 4);
  for (const on of [undefined, leader.readers]) {
    t.equal(await writesIn(7000), 0);
    t.ok((await read(on)).ageMs < 100, 'a reader finds them renewed');
  }
  const end = watch();
  t.equal(await writesIn(6000), 4, "two rounds of the leader's length");
  end();
  await cluster.pass(5);
  t.equal(await writesIn(7000), 0);
});

t.test('node leases: a watch sees no gap when the cluster reaches level 4', async (t) => {
  const { facts, watch, writesIn } = await start(t, 3);
  t.teardown(watch());
  t.equal(await writesIn(3000), 2);
  facts.level = 4;
  t.equal(await writesIn(9000), 6);
});

t.test('node leases: that of a lost node shows its last round, also without readers', async (t) => {
  const { cluster, ageMs, setReady, read } = await start(t, 4);
  await cluster.pass(10_000);
  await setReady('Unknown');
  await cluster.pass(5000);
  await read();
  t.ok(ageMs('b') >= 5000 && ageMs('b') <= 9000, `${ageMs('b')} ms`);
});

t.test('node leases: a reader waits for an election, but not for a lost quorum', async (t) => {
  const { cluster, facts, read } = await start(t, 4);
  await cluster.pass(5000);
  facts.leader = undefined;
  cluster.clock.after(1000, () => Object.assign(facts, { leader: 'a' }));
  t.ok((await read()).ageMs < 100);
  facts.leader = undefined;
  await cluster.pass(5000);
  t.equal((await read()).waitedMs, 3000);
  t.equal((await read()).waitedMs, 0);
});

t.test("node leases: a node that is lost or back causes no write of another's", async (t) => {
  const { cluster, ageMs, setReady } = await start(t, 4);
  await cluster.pass(10_000);
  await setReady('Unknown');
  await cluster.pass(4000);
  await setReady('True');
  await cluster.until('its renewal', () => ageMs('b') < 100, 100);
  t.ok(ageMs('a') > 10_000);
});
