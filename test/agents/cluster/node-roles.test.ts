import fc from 'fast-check';
import t, { type Test } from 'tap';
import {
  decidePromotion,
  type Promotion,
  type RoleFacts,
} from '../../../agents/cluster/node-roles/decide-promotion.ts';
import { type NodeRole, ROLE_LABEL } from '../../../agents/common/node-role.ts';
import { votersTarget } from '../../../src/consensus/membership.ts';
import { deleteMember, putMember, putRecord, ZONE_LABEL } from '../../../src/membership/members.ts';
import { nodeRoles } from '../../../src/membership/node-roles.ts';
import { putWorker } from '../../../src/membership/workers.ts';
import { node, TestCluster } from './support.ts';

const facts = (name: string, role: NodeRole, more: Partial<RoleFacts> = {}): RoleFacts => ({
  name,
  role,
  zone: undefined,
  isReady: true,
  lostForMs: 0,
  ...more,
});

const limitsOf = (replicasMax: number, votersMax = 5) => ({
  replicasMax,
  votersOf: (replicas: number) => votersTarget(replicas, votersMax),
});

t.test('promotion: decided by the replicas that count, and by the zones', async (t) => {
  const [a, w] = [facts('a', 'replica', { zone: 'east' }), facts('w', 'worker', { zone: 'east' })];
  const away = (lostForMs: number) => facts('b', 'replica', { lostForMs, zone: 'west' });
  const promote = (node: string): Promotion => ({ kind: 'promote', node, why: 'too-few' });
  const none: Promotion = { kind: 'none' };
  const cases: readonly (readonly [string, readonly RoleFacts[], Promotion])[] = [
    ['complete', [a, away(0), w], none],
    ['one is missing', [a, w], promote('w')],
    ['one is away', [a, away(20_000), w], { kind: 'wait', forMs: 100_000 }],
    ['one is lost', [a, away(120_000), w], promote('w')],
    ['it has been replaced', [a, away(120_000), facts('c', 'replica'), w], none],
    ['untrusted', [a, facts('u', 'untrusted-worker')], none],
    ['not ready', [a, { ...w, isReady: false }], none],
    ['by name', [a, { ...w, name: 'x' }, w], promote('w')],
    ['by zone', [a, away(120_000), w, facts('x', 'worker', { zone: 'west' })], promote('x')],
  ];
  for (const [name, nodes, expected] of cases)
    t.strictSame(decidePromotion(nodes, limitsOf(2)), expected, name);
});

/** Promotes until nothing is left to do. Zones are letters, `-` is none. Returns those of the replicas. */
function settle(replicas: string, workers: string, votersMax = 5): string {
  const of = (role: NodeRole) => (zone: string, at: number) =>
    facts(`${role}${at}`, role, { zone: zone === '-' ? undefined : zone });
  let nodes = [...[...replicas].map(of('replica')), ...[...workers].map(of('worker'))];
  for (;;) {
    const decision = decidePromotion(nodes, limitsOf(replicas.length, votersMax));
    if (decision.kind !== 'promote') break;
    nodes = nodes.map((one) => (one.name === decision.node ? { ...one, role: 'replica' } : one));
  }
  return nodes.flatMap(({ role, zone = '-' }) => (role === 'replica' ? zone : [])).join('');
}

t.test(
  'promotion: beyond --replicas-max only as far as the voters need it to spread',
  async (t) => {
    const cases: readonly (readonly [string, string, string, number?])[] = [
      ['aaaaaaaaa', 'aabbbccc', 'aaaaaaaaabbc'],
      ['aaaaaaaaa', 'bcdefg', 'aaaaaaaaabcd'],
      ['aaaaaaaaa', 'bbbb', 'aaaaaaaaabb'],
      ['aaaaaaaaa', 'bbcc', 'aaaaaaaaabc', 3],
      ['aaaaaaaaa', 'bbcc', 'aaaaaaaaa', 1],
      ['aaaaaaaaa', 'aa--', 'aaaaaaaaa'],
      ['aaaaaabbc', 'bcd', 'aaaaaabbc'],
      ['---------', 'abc', '---------'],
      ['abc', 'abcd', 'abc'],
      ['aab', 'abc', 'aabc'],
      ['a', 'bc', 'a'],
    ];
    for (const [replicas, workers, expected, votersMax] of cases)
      t.equal(settle(replicas, workers, votersMax), expected, `${replicas} + ${workers}`);
  },
);

t.test('promotion: with three zones no zone needs a majority of the voters', async () => {
  const zones = (minLength: number) =>
    fc.string({ unit: fc.constantFrom(...'abcd'), minLength, maxLength: 9 });
  const property = fc.property(zones(3), zones(0), fc.constantFrom(3, 5), (first, more, max) => {
    const replicas = [...settle(first, `${more}aabbcc`, max)];
    const voters = votersTarget(replicas.length, max);
    const chosen = [...Map.groupBy(replicas, String).values()].flatMap((zone) =>
      zone.slice(0, (voters - 1) / 2),
    );
    return chosen.length >= voters && replicas.length <= first.length + 3;
  });
  fc.assert(property);
});

/** Two replicas of two, two trusted workers and an untrusted one. */
async function setUp(t: Test) {
  let roles = nodeRoles({} as never);
  const options = {
    get roles() {
      return roles;
    },
    ...limitsOf(2),
    replaceAfterMs: 1000,
  };
  const cluster = await TestCluster.start({ agents: { nodeRoles: options } });
  t.teardown(() => cluster.stop());
  const { store, client } = cluster;
  roles = nodeRoles(store);
  for (const name of ['a', 'b', 'u', 'v', 'w']) {
    const record = { node: name, peer: name, api: '', addresses: [] };
    if (name < 'u') await putMember(store, record);
    else await putWorker(store, { ...record, trusted: name !== 'u' });
    await client.create('Node', node(name));
  }
  const setReady = (name: string, status: string) => {
    const body = { status: { conditions: [{ type: 'Ready', status }] } };
    return client.patch('Node', { name }, { type: 'merge', body }, { subresource: 'status' });
  };
  const labelsAfter = async (ms: number) => {
    await cluster.pass(ms);
    return cluster
      .list('Node')
      .map(({ metadata }) => metadata.labels?.[ROLE_LABEL])
      .join(' ');
  };
  await cluster.lead('node-roles');
  return { cluster, setReady, labelsAfter };
}

const AT_FIRST = 'replica replica untrusted-worker worker worker';

t.test('node roles: each Node is labelled, also after its label was changed', async (t) => {
  const { cluster, labelsAfter } = await setUp(t);
  t.equal(await labelsAfter(100), AT_FIRST);
  const body = { metadata: { labels: { [ROLE_LABEL]: 'replica' } } };
  await cluster.client.patch('Node', { name: 'u' }, { type: 'merge', body });
  t.equal(await labelsAfter(100), AT_FIRST);
});

t.test(
  'node roles: a removed replica is replaced by one worker, as soon as one is ready',
  async (t) => {
    const { cluster, setReady, labelsAfter } = await setUp(t);
    for (const name of ['v', 'w']) await setReady(name, 'False');
    await deleteMember(cluster.store, 'b');
    await cluster.client.delete('Node', { name: 'b' });
    t.equal(await labelsAfter(100), 'replica untrusted-worker worker worker');
    for (const name of ['w', 'v']) await setReady(name, 'True');
    t.match(await labelsAfter(100), /^replica untrusted-worker (worker replica|replica worker)$/);
    t.match(cluster.list('Event'), [{ reason: 'Promoted' }]);
  },
);

t.test('node roles: a worker is promoted only with the memory for the store', async (t) => {
  const { cluster, labelsAfter } = await setUp(t);
  const { store } = cluster;
  const setMemory = (name: string, memoryMib: number) =>
    putWorker(store, { node: name, peer: name, api: '', addresses: [], trusted: true, memoryMib });
  for (const name of ['v', 'w']) await setMemory(name, 256);
  for (let n = 0; n < 20; n++) {
    const operations = [putRecord(`/skein/filling//${n}`, { text: 'x'.repeat(1024 ** 2) })];
    await store.transact({ checks: [], operations });
  }
  await deleteMember(store, 'b');
  await cluster.client.delete('Node', { name: 'b' });
  t.equal(await labelsAfter(100), 'replica untrusted-worker worker worker');
  await setMemory('w', 1024);
  t.equal(await labelsAfter(100), 'replica untrusted-worker worker replica');
});

t.test(
  'node roles: a replica that reboots, or only lacks Docker, is not replaced; a lost one is',
  async (t) => {
    const { setReady, labelsAfter } = await setUp(t);
    await setReady('b', 'Unknown');
    t.equal(await labelsAfter(900), AT_FIRST);
    await setReady('b', 'False');
    t.equal(await labelsAfter(1500), AT_FIRST);
    await setReady('b', 'Unknown');
    t.equal(await labelsAfter(900), AT_FIRST);
    const replaced = 'replica replica untrusted-worker replica worker';
    t.equal(await labelsAfter(300), replaced);
    // The promoted node restarts.
    await setReady('v', 'Unknown');
    t.equal(await labelsAfter(500), replaced);
  },
);

t.test('node roles: a worker is promoted when its zone label shows that it helps', async (t) => {
  const { cluster, labelsAfter } = await setUp(t);
  const setZone = (name: string, zone: string) => {
    const body = { metadata: { labels: { [ZONE_LABEL]: zone } } };
    return cluster.client.patch('Node', { name }, { type: 'merge', body });
  };
  await putMember(cluster.store, { node: 'c', peer: 'c', api: '', addresses: [] });
  await cluster.client.create('Node', node('c'));
  for (const name of ['a', 'b', 'c', 'v']) await setZone(name, 'east');
  await setZone('u', 'west');
  t.equal(await labelsAfter(100), `replica ${AT_FIRST}`);
  await setZone('w', 'west');
  t.equal(await labelsAfter(100), 'replica replica replica untrusted-worker worker replica');
  t.match(cluster.list('Event'), [{ reason: 'Promoted', message: /spread over the zones/ }]);
});
