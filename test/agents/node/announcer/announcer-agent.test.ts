/** The announcer's crash, its start without a quorum, and its withdrawal at a shutdown and in a split. */

import t, { type Test } from 'tap';
import { writeDefaultPool } from '../../../../agents/common/default-pool.ts';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { StoreInformer } from '../../../../src/client/informer.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import { withInformers } from '../../../../src/node/autonomy/corrected-client.ts';
import { StoreState } from '../../../../src/store/state.ts';
import { start } from '../../cluster/load-balancer/two-nodes.ts';
import { restartsOf } from '../common/agent-deps.ts';

const [FIRST, SECOND, API] = ['192.0.2.10', '192.0.2.11', '192.0.2.50'];

/** Node a announces the address of one Service, and the API's. */
async function setUp(t: Test) {
  const world = await start(t, { address: API, port: 6443 });
  const { client, announced, tracked, settle, add } = world;
  world.kill('a');
  await settle();
  const a = world.run('a');
  await settle(writeDefaultPool(client, [`${FIRST}-${SECOND}`]));
  await add('web', 80);
  const held = () => ({ announced: announced['a']?.toSorted(), tracked: tracked.get('a') });
  t.strictSame(held(), { announced: [FIRST, API], tracked: API });
  return { ...world, ...a, held };
}

t.test('announcer: a crash restarts it alone, and no change is lost', async (t) => {
  const { cluster, deps, failures, add, held } = await setUp(t);
  await nodeAgent(deps, { name: 'bystander' }, () => {}).start();
  failures.set('a', new InvariantError('a bug', {}));
  await add('shop', 81);
  await cluster.pass(2000);
  t.strictSame(restartsOf(deps), { announcer: 1, bystander: 0 });
  t.strictSame(held(), { announced: [FIRST, SECOND, API], tracked: API });
});

t.test('announcer: withdrawn addresses stay withdrawn through a crash, until resume', async (t) => {
  const { cluster, deps, addresses, failures, add, held } = await setUp(t);
  failures.set('a', new InvariantError('a bug', {}));
  const withdrawn = addresses.withdraw().then(held);
  await cluster.pass(2000);
  t.strictSame(await withdrawn, { announced: [], tracked: undefined });
  await add('shop', 81);
  t.strictSame([held(), restartsOf(deps)], [await withdrawn, { announcer: 1 }]);
  addresses.resume();
  await cluster.pass(100);
  t.strictSame(held(), { announced: [FIRST, SECOND, API], tracked: API });
});

t.test('announcer: a withdrawal that fails says why, and is retried', async (t) => {
  const { cluster, addresses, failures, held } = await setUp(t);
  failures.set('a', new Error('no such device'));
  const refused = t.rejects(addresses.withdraw(), { message: 'no such device' });
  await cluster.pass(2000);
  await refused;
  t.strictSame(held(), { announced: [], tracked: undefined });
});

t.test(
  'announcer: a node that is cut off keeps only what the leader cannot announce',
  async (t) => {
    const { add, setSplit, held, lists } = await setUp(t);
    await add('shop', 81);
    await setSplit('a', { kind: 'cut-off', addresses: [FIRST, API] });
    t.strictSame(held(), { announced: [SECOND], tracked: undefined });
    for (const kind of ['leading', 'whole'] as const) {
      await setSplit('a', { kind });
      t.strictSame(held(), { announced: [FIRST, SECOND, API], tracked: API });
      t.equal(
        lists['a']?.filter(({ isContested }) => isContested).length,
        kind === 'whole' ? 0 : 3,
      );
    }
  },
);

t.test('announcer: it gives way also before it knows its Node', async (t) => {
  const { client, settle, setSplit, held } = await setUp(t);
  await settle(client.delete('Node', { name: 'a' }));
  await setSplit('a', { kind: 'cut-off', addresses: [API] });
  t.strictSame(held(), { announced: [FIRST], tracked: undefined });
});

t.test(
  'announcer: after a start without a quorum it takes the pool addresses that nobody has',
  async (t) => {
    const { cluster, client, deps, add, run, announced, taken } = await setUp(t);
    await add('shop', 81);
    const quorum = Promise.withResolvers<void>();
    const store = Object.assign(new StoreState(), { readBarrier: () => quorum.promise });
    const unsynced = new StoreInformer(
      { ...deps, store, logger: deps.log },
      '/discovery.k8s.io/endpointslices/',
    );
    const later = () => cluster.pass(3500).then(() => announced['a']?.toSorted());
    announced['a'] = [];
    taken.add(SECOND);
    run('a', true, withInformers(client, { EndpointSlice: unsynced }));
    t.strictSame(await later(), [FIRST]);
    taken.clear();
    taken.add(FIRST);
    t.strictSame(await later(), [SECOND], 'one machine has left, and another has come');
    quorum.resolve();
    t.strictSame(await later(), [FIRST, SECOND, API], 'with a quorum VRRP alone decides');
  },
);

const verdict = (isOut: boolean) => ({
  status: {
    conditions: [
      { type: 'Ready', status: isOut ? 'False' : 'True' },
      { type: 'Impaired', status: isOut ? 'True' : 'False' },
    ],
  },
});

t.test(
  'announcer: a node that is out of service leaves its addresses to a Ready one',
  async (t) => {
    const { patch, held } = await setUp(t);
    await patch('Node', 'a', verdict(true));
    t.strictSame(held(), { announced: [], tracked: undefined });
    await patch('Node', 'b', verdict(true));
    t.strictSame(held(), { announced: [FIRST, API], tracked: API }, 'unless there is none');
  },
);

t.test('announcer: a node with an outdated state asks another for its verdict', async (t) => {
  const { cluster, client, run, patch, held, evidence } = await setUp(t);
  const nodes = client.informer('Node');
  const outdated = nodes.list();
  const frozen = new Proxy(nodes, {
    get(target, member) {
      if (member === 'list') return () => outdated;
      if (member === 'get')
        return ({ name }: { name: string }) => outdated.find((one) => one.metadata.name === name);
      const value = Reflect.get(target, member);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  run('a', true, withInformers(client, { Node: frozen }));
  evidence.get('a')?.note('cluster-state', 'no leader');
  await cluster.pass(2500);
  t.strictSame(held(), { announced: [FIRST, API], tracked: API }, 'a symptom alone is no verdict');
  await patch('Node', 'a', verdict(true));
  await cluster.pass(2500);
  t.strictSame(held(), { announced: [], tracked: undefined });
  evidence.get('b')?.note('cluster-state', 'no leader');
  await cluster.pass(2500);
  t.strictSame(held(), { announced: [FIRST, API], tracked: API }, 'nor is an outdated one');
});

t.test('announcer: a node whose link loses large packets steps aside once', async (t) => {
  const { cluster, held, priorities, evidence } = await setUp(t);
  const usual = priorities();
  evidence.get('a')?.note('link', 'large packets are lost');
  await cluster.pass(2500);
  t.strictSame(held(), { announced: [], tracked: undefined });
  await cluster.pass(1000);
  t.strictSame(
    held(),
    { announced: [FIRST, API], tracked: API },
    'in case no other node took them',
  );
  t.strictSame(priorities(), [1, 1]);
  evidence.get('a')?.note('link', undefined);
  await cluster.pass(100);
  t.strictSame(priorities(), usual);
});
