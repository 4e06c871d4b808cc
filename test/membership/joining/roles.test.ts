/** Joins by role, promotion and the removal of workers, also at the same time. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import fc from 'fast-check';
import t from 'tap';
import type { ClusterFile } from '../../../src/data-directory/data-dir.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import { clusterAddressesOf } from '../../../src/membership/cluster-addresses.ts';
import { acceptJoin } from '../../../src/membership/joining/accept-join.ts';
import { workerJoinKey } from '../../../src/membership/joining/join-tokens.ts';
import {
  CONFLICTS_MAX,
  deleteMember,
  putMember,
  readAllNodes,
} from '../../../src/membership/members.ts';
import { nodeRoles } from '../../../src/membership/node-roles.ts';
import { removeNode } from '../../../src/membership/removal.ts';
import type { Store } from '../../../src/store/types.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { put } from '../../support/store-values.ts';

const CLUSTER: ClusterFile = {
  clusterId: 'c',
  clusterCidr: '10.244.0.0/16',
  serviceCidr: '10.96.0.0/16',
  caCertificatePem: 'cert',
  caKeyPem: 'key',
  tokenKeyPem: 'token',
  members: [],
  node: 'first',
  peer: 'first',
  founder: true,
  settled: true,
};
const PLACE = { api: '10.0.0.2:6443', addresses: ['/ip4/10.0.0.2/tcp/7443'] };

type Options = {
  readonly level?: number;
  /** Called before each transaction and read barrier. */
  readonly delay?: () => Promise<unknown>;
};

/** The replica `first`, room for one more, and the tokens `any` and `worker`. All nodes are dead. */
async function setUp({ level = 4, delay = async () => {} }: Options = {}) {
  const direct = createLocalStore();
  const tokens = [
    put('/skein/join-tokens//any', {}),
    put('/skein/join-tokens//worker', { role: 'worker' }),
  ];
  await direct.transact({ checks: [], operations: tokens });
  await putMember(direct, { ...PLACE, node: 'first', peer: 'first' });
  const store: Store = {
    ...direct,
    transact: (...args) => delay().then(() => direct.transact(...args)),
    readBarrier: async () => void (await delay()),
  };
  const group = new Set(['first']);
  const withPods = new Set<string>();
  const consensus = {
    addMember: async (peer: string) => void group.add(peer),
    removeMember: async (peer: string) => void group.delete(peer),
    levels: () => ({ level, members: new Map() }),
  };
  const client = {
    get: async () => ({}),
    list: async () => ({ items: [] }),
    delete: async () => {},
  };
  const mesh = { self: 'first', request: async () => undefined };
  const remove = (node: string) =>
    removeNode({ store, consensus, mesh, client: client as never, clusterId: 'c', log }, node);
  const components = {
    cluster: CLUSTER,
    keyring: { keys: CLUSTER },
    store,
    consensus,
    log,
    remove,
    replicasMax: 2,
    isAlive: async () => false,
    hasPods: async (node: string) => withPods.has(node),
  };
  const join = (
    tokenId: string,
    node: string,
    { peer = node, ...place }: { readonly peer?: string; readonly [field: string]: unknown } = {},
  ) => {
    const request = { ...PLACE, ...place, node, peer, levels: { min: 1, max: 4 } };
    return acceptJoin(components, { peer, tokenId }, request);
  };
  const roles = nodeRoles(store);
  const census = () =>
    Object.fromEntries(readAllNodes(store).map(({ node, peer }) => [peer, roles.roleOf(node)]));
  return { store, direct, group, withPods, join, remove, roles, census };
}

t.test(
  'roles: replicas first, then workers; a token of --role worker takes no free place',
  async (t) => {
    const { join, census, group } = await setUp();
    const grants = [await join('worker', 'u'), await join('any', 'r'), await join('any', 'w')];
    t.strictSame(census(), { first: 'replica', r: 'replica', u: 'untrusted-worker', w: 'worker' });
    t.strictSame([...group], ['first', 'r']);
    const fields = [
      'caCertificatePem',
      'clusterCidr',
      'clusterId',
      'members',
      'role',
      'serviceCidr',
    ];
    for (const grant of [grants[0], grants[2]])
      t.strictSame(Object.keys(grant ?? {}).sort(), fields);
    t.match(grants[1], { caKeyPem: 'key' });
  },
);

t.test('roles: a machine that is too small for the store joins as a worker', async (t) => {
  const { join, census, direct, roles } = await setUp();
  for (let n = 0; n < 35; n++) {
    const operations = [put(`/core/configmaps/n/a${n}`, { text: 'x'.repeat(1024 ** 2) })];
    await direct.transact({ checks: [], operations });
  }
  t.match(await join('any', 'board', { memoryMib: 490 }), {
    role: 'worker',
    warning: /board joins as a worker .* memory is too small/,
  });
  await join('any', 'large', { memoryMib: 1024 });
  t.strictSame(census(), { first: 'replica', board: 'worker', large: 'replica' });
  t.notOk(roles.canHoldStore('board'));
});

t.test('roles: below feature level 4 every node joins as a replica', async (t) => {
  const { join, census } = await setUp({ level: 3 });
  for (const node of ['a', 'b']) await join('any', node);
  t.strictSame(census(), { a: 'replica', b: 'replica', first: 'replica' });
});

t.test(
  'roles: a machine that repeats its join keeps its role, and gets no second name',
  async (t) => {
    const { join, census } = await setUp();
    await join('worker', 'u');
    t.notMatch(await join('any', 'u'), { caKeyPem: 'key' });
    for (const token of ['any', 'worker']) {
      await t.rejects(join(token, 'second', { peer: 'u' }), { message: /has joined as "u"/ });
    }
    t.strictSame(census(), { first: 'replica', u: 'untrusted-worker' });
  },
);

t.test(
  'roles: a token of --role worker takes no name of a trusted node, of a Node, or with pods',
  async (t) => {
    const { store, join, census, withPods } = await setUp();
    for (const node of ['r', 'w']) await join('any', node);
    await store.transact({ checks: [], operations: [put('/core/nodes//left', {})] });
    withPods.add('removed');
    const before = census();
    for (const node of ['r', 'w', 'left', 'removed']) {
      await t.rejects(
        join('worker', node, { peer: 'u' }),
        { code: 'not-admitted', message: /--role worker cannot/ },
        node,
      );
    }
    t.strictSame(census(), before);
  },
);

t.test('roles: an untrusted worker that is off keeps its name until it is removed', async (t) => {
  const { join, remove, census } = await setUp();
  await join('worker', 'u');
  const again = () => join('worker', 'u', { peer: 'new', former: 'u' });
  await t.rejects(again(), { code: 'not-admitted', message: /cannot replace.*skein remove u$/ });
  await join('worker', 'u');
  t.strictSame(census(), { first: 'replica', u: 'untrusted-worker' });
  await remove('u');
  await again();
  t.strictSame(census(), { first: 'replica', new: 'untrusted-worker' });
});

t.test("roles: an untrusted worker's ports reserve nothing, and must be valid", async (t) => {
  const { store, join } = await setUp();
  await t.rejects(join('worker', 'u', { api: '10.0.0.3:99999' }), { message: /invalid address/ });
  await join('worker', 'u', { api: '10.0.0.3:443' });
  const config = { nodeName: 'first', nodeAddresses: ['10.0.0.1'], apiPort: 6443, meshPort: 7443 };
  const [own, worker] = clusterAddressesOf(store, config, CLUSTER)().nodes;
  t.strictSame(worker, {
    name: 'u',
    addresses: ['10.0.0.3', '10.0.0.2'],
    ports: own?.ports,
    isUntrusted: true,
  });
});

t.test('roles: only a trusted worker is promoted', async (t) => {
  const { join, roles, census } = await setUp();
  for (const [token, node] of [
    ['any', 'r'],
    ['any', 'w'],
    ['worker', 'u'],
  ] as const)
    await join(token, node);
  const promoted = [];
  for (const node of ['u', 'r', 'nobody', 'w', 'w']) promoted.push(await roles.promote(node));
  t.strictSame(promoted, [false, false, false, true, false]);
  t.strictSame(census(), { first: 'replica', r: 'replica', u: 'untrusted-worker', w: 'replica' });
});

t.test(
  'roles: a replica that is removed as its record is written gets no grant of a worker',
  async (t) => {
    const { store, direct, join } = await setUp();
    const transact: Store['transact'] = (...args) =>
      direct.transact(...args).finally(() => deleteMember(direct, 'r'));
    Object.assign(store, { transact });
    await t.rejects(join('any', 'r'), { code: 'not-admitted', message: /removed as it joined/ });
  },
);

t.test('roles: a join whose every write meets a conflict is given up', async (t) => {
  for (const role of ['any', 'worker', 'witness']) {
    const { store, direct, join } = await setUp();
    const write = (key: string, value: object) =>
      direct.transact({ checks: [], operations: [put(key, value)] });
    await write('/skein/join-tokens//witness', { role: 'witness' });
    let attempts = 0;
    const transact: Store['transact'] = async (...args) => {
      if (++attempts <= CONFLICTS_MAX) await write(workerJoinKey('n'), { attempts });
      return direct.transact(...args);
    };
    Object.assign(store, { transact });
    await t.rejects(
      join(role, 'n', role === 'witness' ? { role } : {}),
      { code: 'overloaded', retryable: true, message: /record of n changes too fast/ },
      role,
    );
    t.equal(attempts, CONFLICTS_MAX);
  }
});

/** Runs `race` with 200 orders of its transactions and barriers. */
function inAnyOrder(race: (options: Options) => Promise<void>): Promise<void> {
  const turns = fc.array(fc.nat(6), { minLength: 30, maxLength: 30 });
  const property = fc.asyncProperty(turns, ([...left]) =>
    race({
      async delay() {
        for (let turn = left.pop() ?? 0; turn > 0; turn--) await nextTurn();
      },
    }),
  );
  return fc.assert(property, { numRuns: 200 });
}

t.test('roles: of concurrent joins exactly one takes the last place', async (t) => {
  const outcomes = new Set<string>();
  await inAnyOrder(async (options) => {
    const { join, census, group } = await setUp(options);
    const grants = await Promise.all(['a', 'b', 'c'].map((node) => join('any', node)));
    const withKeys = grants.filter((grant) => 'caKeyPem' in grant).length;
    outcomes.add(`${Object.values(census())}; ${withKeys} with keys; ${group.size} in the group`);
  });
  t.strictSame([...outcomes], ['replica,replica,worker,worker; 1 with keys; 2 in the group']);
});

t.test(
  'roles: an untrusted machine never displaces a trusted one that joins at the same time',
  async (t) => {
    const outcomes = new Set<string>();
    await inAnyOrder(async (options) => {
      const { join, census } = await setUp(options);
      const joins = [join('any', 'x', { peer: 'r' }), join('worker', 'x', { peer: 'u' })];
      await Promise.allSettled(joins);
      outcomes.add(JSON.stringify(census()));
    });
    t.strictSame([...outcomes], ['{"first":"replica","r":"replica"}']);
  },
);

t.test('roles: a worker that is removed during its promotion is gone', async (t) => {
  const outcomes = new Set<string>();
  await inAnyOrder(async (options) => {
    const { join, remove, roles, census } = await setUp(options);
    for (const node of ['r', 'w']) await join('any', node);
    const [promoted, { wasWorker }] = await Promise.all([roles.promote('w'), remove('w')]);
    outcomes.add(`${promoted}, ${wasWorker}: ${Object.keys(census())}`);
  });
  t.strictSame([...outcomes].sort(), ['false, true: first,r', 'true, false: first,r']);
});

t.test('roles: one identity that joins under two names at once gets one record', async (t) => {
  for (const tokens of [
    ['worker', 'worker'],
    ['worker', 'any'],
    ['any', 'any'],
  ]) {
    const counts = new Set<number>();
    await inAnyOrder(async (options) => {
      const { store, join } = await setUp(options);
      await Promise.allSettled(tokens.map((token, at) => join(token, `n${at}`, { peer: 'p' })));
      counts.add(readAllNodes(store).filter(({ peer }) => peer === 'p').length);
    });
    t.strictSame([...counts], [1], `${tokens}`);
  }
});
