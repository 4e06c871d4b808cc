import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t, { type Test } from 'tap';
import type { ConsensusStatus } from '../../../src/consensus/types.ts';
import {
  type ClusterFile,
  dataPaths,
  type MemberRecord,
  readClusterFile,
} from '../../../src/data-directory/data-dir.ts';
import { readReturnFile } from '../../../src/data-directory/return-file.ts';
import { Keyring } from '../../../src/encryption/keyring.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { usableMemoryMib } from '../../../src/lib/usable-memory.ts';
import { NEWER_MEMBERS, startMembership } from '../../../src/membership/joining/membership.ts';
import { Supersession } from '../../../src/membership/joining/superseded.ts';
import { deleteMember, putMember, readMembers } from '../../../src/membership/members.ts';
import { addFamily } from '../../../src/membership/second-family.ts';
import { REMOVED } from '../../../src/membership/witness-protocol.ts';
import type { JoinableMesh } from '../../../src/mesh/mesh.ts';
import type { Mesh, PeerEvent, RequestHandler } from '../../../src/mesh/types.ts';
import { resolveConfig } from '../../../src/settings/config.ts';
import { withInbox } from '../../support/inbox.ts';
import { createLocalStore } from '../../support/local-store.ts';
import { until } from '../../support/until.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const OWN: MemberRecord = {
  peer: 'p1',
  node: 'node1',
  addresses: ['/ip4/10.0.0.1/tcp/7946'],
  api: '10.0.0.1:6443',
};
const OTHER: MemberRecord = { ...OWN, peer: 'p2', node: 'node2', api: '10.0.0.2:6443' };

type WorldOptions = Partial<
  Pick<ClusterFile, 'founder' | 'settled' | 'members' | 'membersRevision' | 'starts'>
> & {
  /** False: no read barrier passes, as on a replica that is behind. Default true. */
  readonly isCurrent?: boolean;
  readonly records?: readonly MemberRecord[];
};

async function world(t: Test, options: WorldOptions = {}) {
  const {
    founder = false,
    settled = true,
    records = [OWN, OTHER],
    isCurrent = true,
    ...known
  } = options;
  const store = createLocalStore();
  for (const record of records) await putMember(store, record);
  const paths = dataPaths(await mkdtemp(`${tmpdir()}/skein-membership-`));
  t.teardown(() => rm(paths.root, { recursive: true }));
  t.teardown(() => rm(`${paths.root}-machine`, { recursive: true, force: true }));
  const clock = new VirtualClock();
  const cluster: ClusterFile = {
    clusterId: 'c',
    clusterCidr: '10.244.0.0/16',
    serviceCidr: '10.96.0.0/16',
    caCertificatePem: 'cert',
    caKeyPem: 'key',
    tokenKeyPem: 'token',
    node: 'node1',
    peer: 'p1',
    members: [],
    founder,
    settled,
    ...known,
  };
  const admitted: string[] = [];
  const handlers = new Map<string, RequestHandler>();
  const quorum = { here: isCurrent };
  const connected = {
    onEvent: (_event: PeerEvent): void => {},
    answer: (_method: string, _body: unknown): unknown => ({}),
  };
  const mesh = {
    self: 'p1',
    incarnation: 'now',
    addresses: () => OWN.addresses,
    peers: () => readMembers(store).filter(({ peer }) => peer !== 'p1'),
    admit: (members: ReadonlyMap<string, readonly string[]>) =>
      admitted.push([...members].map(([peer, hints]) => `${peer} at ${hints}`).join('; ')),
    serve: (method: string, handler: RequestHandler) => handlers.set(method, handler),
    onPeer: (listener: (event: PeerEvent) => void) => {
      connected.onEvent = listener;
      return () => {};
    },
    request: async (...[, method, body]: Parameters<Mesh['request']>) =>
      connected.answer(method, body),
  };
  const removed: SkeinError[] = [];
  const failed: Error[] = [];
  const leading: { leader: string | undefined } = { leader: undefined };
  const supersession = new Supersession();
  const flags = { nodeName: 'node1', advertiseAddress: '10.0.0.1', peers: 'seed.example' };
  const membership = startMembership({
    core: {
      nodeAddresses: ['10.0.0.1'],
      cluster,
      keyring: new Keyring(cluster),
      ...withInbox(mesh as unknown as JoinableMesh),
      store: {
        ...store,
        readBarrier: async () => {
          if (!quorum.here) throw new SkeinError('no-leader', 'nobody leads');
        },
      },
      consensus: { status: () => leading as ConsensusStatus },
      supersession,
    },
    config: resolveConfig({ flags, environment: {} }).config,
    paths,
    clock,
    random: seededRandom(1),
    log: silentLogger,
    onRemoved: (error) => removed.push(error),
    onFatal: (error) => failed.push(error),
  });
  t.teardown(() => membership.stop());
  const facts = { store, paths, clock, admitted, handlers, quorum, removed, failed, leading };
  return { ...facts, cluster, connected, supersession, membership };
}

/** Waits for pending work in memory. */
async function settle(): Promise<void> {
  for (let turn = 0; turn < 20; turn++) await new Promise((resolve) => setImmediate(resolve));
}

t.test(
  'membership: the mesh admits the members, with the hints of records and configuration',
  async (t) => {
    const { store, admitted } = await world(t);
    t.equal(admitted.at(-1), 'p2 at /ip4/10.0.0.1/tcp/7946,/dns4/seed.example/tcp/7946');
    await putMember(store, { ...OTHER, peer: 'p3', node: 'node3', addresses: [] });
    t.match(admitted.at(-1), /p3 at \/dns4\/seed\.example/);
    await deleteMember(store, 'p2');
    t.notMatch(admitted.at(-1), /p2/, 'a removal is an order to cut');
  },
);

t.test(
  'membership: a member that was left behind by a recovery ends, and says how to go on',
  async (t) => {
    const { supersession, failed, paths, leading } = await world(t);
    // As if the whole old majority returned: it elects a leader at once.
    leading.leader = 'p2';
    supersession.recordSuccessor('new-cluster');
    supersession.recordSuccessor('new-cluster');
    await until(() => failed.length > 0, 'it to fail');
    t.match(failed, [
      {
        code: 'not-admitted',
        message: /recovered elsewhere, as cluster new-cluster.*skein reset --yes --keep-pods/,
      },
    ]);
    const file = await readClusterFile(paths.cluster);
    t.equal(file?.supersededBy, 'new-cluster', 'and knows it at its next start');
  },
);

t.test('membership: a working cluster is not stopped by a former member', async (t) => {
  const { supersession, failed, paths, leading, clock } = await world(t);
  leading.leader = 'p2';
  await clock.advance(20_000);
  supersession.recordSuccessor('new-cluster');
  await settle();
  t.strictSame(failed, []);
  t.equal((await readClusterFile(paths.cluster))?.supersededBy, undefined);
  leading.leader = undefined;
  supersession.recordSuccessor('new-cluster');
  await until(() => failed.length > 0, 'it to fail, without a leader');
});

const offerFrom = (clusterId: string): string =>
  JSON.stringify({
    token: 't',
    fork: { clusterId, index: 1, term: 1, revision: 1, committedRevision: 1 },
  });

t.test('membership: the working voter of two machines accepts an offer to return', async (t) => {
  const { supersession, failed, paths, leading, clock } = await world(t);
  leading.leader = 'p1';
  await clock.advance(20_000);
  supersession.recordSuccessor('new-cluster', offerFrom('c'));
  await until(() => failed.length > 0, 'its restart');
  t.match(failed, [{ code: 'role-changed' }]);
  t.match(await readReturnFile(paths.root), { clusterId: 'new-cluster', peer: 'p1' });
});

t.test('membership: no offer stops a working cluster that has grown, or is another', async (t) => {
  const third = { ...OTHER, peer: 'p3', node: 'node3' };
  for (const [records, offer] of [
    [[OWN, OTHER, third], offerFrom('c')],
    [[OWN, OTHER], offerFrom('another')],
    [[OWN, OTHER], '{"token":"t"}'],
  ] as const) {
    const { supersession, failed, paths, leading, clock, membership } = await world(t, { records });
    leading.leader = 'p1';
    await clock.advance(20_000);
    supersession.recordSuccessor('new-cluster', offer);
    await membership.stop();
    t.strictSame([failed, await readReturnFile(paths.root)], [[], undefined]);
  }
});

t.test('membership: before the first record is applied, no connection is closed', async (t) => {
  const { admitted } = await world(t, { records: [] });
  t.strictSame(admitted, []);
});

t.test(
  'membership: a new member that replays the log does not disconnect the current leader',
  async (t) => {
    const leader = { ...OTHER, peer: 'p9', node: 'node9' };
    // The grant contains changes that its replica has not applied yet.
    const granted = { members: [OWN, leader], membersRevision: 10, settled: false };
    const { store, admitted } = await world(t, { ...granted, records: [], isCurrent: false });
    await putMember(store, OTHER);
    t.strictSame(admitted, [], 'a list without the leader is history');
    while (store.revision() < 10) await putMember(store, { ...OTHER, start: store.revision() });
    await putMember(store, leader);
    t.match(admitted.at(-1), /p9/, 'from there on it goes by its replica');
  },
);

t.test('membership: a returning node gets the current members from any member', async (t) => {
  const { store, admitted, connected, handlers, membership, paths } = await world(t, {
    isCurrent: false,
  });
  const successor = { ...OTHER, peer: 'p3', node: 'node3' };
  const list = { members: [OWN, OTHER, successor], membersRevision: 1_000 };
  connected.answer = (method) => (method === NEWER_MEMBERS.method ? list : {});
  connected.onEvent({ kind: 'connected', peer: 'p2' });
  await until(() => /p3/.test(admitted.at(-1) ?? ''), 'the successor to be admitted');
  await putMember(store, { ...OTHER, start: 7 });
  t.match(admitted.at(-1), /p3/, 'our replica is behind, and does not take it back');

  const { signal } = new AbortController();
  const ask = (membersRevision: number) =>
    handlers.get(NEWER_MEMBERS.method)?.({ membersRevision }, 'p2', signal);
  t.match(await ask(3), list, 'and it tells others in turn');
  t.strictSame(await ask(1_000), {}, 'who do not know it yet');
  await membership.stop();
  t.equal((await readClusterFile(paths.cluster))?.membersRevision, 1_000);
});

t.test('membership: the list of another history does not hide the members', async (t) => {
  const { admitted } = await world(t, { members: [OWN], membersRevision: 1_000 });
  await settle();
  t.match(admitted.at(-1), /p2/);
});

t.test(
  'membership: a start is counted only with a quorum, and before it is recorded',
  async (t) => {
    const alone = await world(t, { starts: 4, isCurrent: false });
    await alone.membership.stop();
    t.equal((await readClusterFile(alone.paths.cluster))?.starts, 4);
    const { store, paths } = await world(t, { starts: 4 });
    const onDisk = await new Promise<string>((resolve) =>
      store.watch('/skein/members/', undefined, () => resolve(readFileSync(paths.cluster, 'utf8'))),
    );
    t.equal(JSON.parse(onDisk).starts, 5);
  },
);

t.test('membership: an older copy that its peers admitted finds itself out', async (t) => {
  const records = [{ ...OWN, start: 5, incarnation: 'earlier' }, OTHER];
  const { store, failed } = await world(t, { starts: 4, records });
  await until(() => failed.length > 0, 'the node to end');
  t.match(failed[0], { code: 'rolled-back' });
  t.strictSame(readMembers(store), records);
});

t.test('membership: a copy is on disk for the next start', async (t) => {
  const { store, paths, membership } = await world(t, { settled: false });
  await putMember(store, { ...OTHER, addresses: ['/ip4/10.0.0.9/tcp/7946'] });
  await membership.stop();
  const file = await readClusterFile(paths.cluster);
  t.strictSame(file?.members, readMembers(store));
  t.equal(file?.settled, true, 'from now on an empty log is a lost log');
});

t.test('membership: a new address is announced as soon as there is a quorum', async (t) => {
  const { store, clock, quorum } = await world(t, {
    records: [{ ...OWN, addresses: ['/ip4/10.9.9.9/tcp/7946'] }, OTHER],
  });
  quorum.here = false;
  await settle();
  const told = () => readMembers(store).find(({ peer }) => peer === 'p1')?.addresses;
  quorum.here = true;
  clock.advance(10_000);
  await until(() => readMembers(store)[0]?.start === 1, 'the announcement');
  t.strictSame(told(), OWN.addresses);
});

t.test('membership: only the first node creates its own record', async (t) => {
  const founder = await world(t, { founder: true, settled: false, records: [] });
  await until(() => readMembers(founder.store).length > 0, 'the announcement');
  t.strictSame(readMembers(founder.store), [
    { ...OWN, memoryMib: usableMemoryMib(), start: 1, incarnation: 'now' },
  ]);
  t.strictSame(founder.removed, []);
});

t.test(
  'membership: a node that finds no record of itself was removed, and remembers it',
  async (t) => {
    for (const options of [
      { records: [OTHER] },
      { records: [OTHER], founder: true, settled: true },
    ]) {
      const { store, paths, removed } = await world(t, options);
      await until(() => removed.length > 0, 'the node to end');
      t.match(removed, [{ code: 'not-admitted', message: /removed from cluster c .*skein reset/ }]);
      t.equal((await readClusterFile(paths.cluster))?.removed, true);
      t.strictSame(readMembers(store), [OTHER], 'it does not write itself back');
    }
  },
);

t.test(
  'membership: a node that is told of its removal ends once, and only by its own cluster',
  async (t) => {
    const { paths, handlers, removed } = await world(t);
    const told = handlers.get(REMOVED.method);
    const { signal } = new AbortController();
    await told?.({ clusterId: 'another' }, 'p2', signal);
    await settle();
    t.strictSame(removed, []);
    await told?.({ clusterId: 'c' }, 'p2', signal);
    await told?.({ clusterId: 'c' }, 'p2', signal);
    await until(() => removed.length > 0, 'the node to end');
    await settle();
    t.equal(removed.length, 1);
    t.equal((await readClusterFile(paths.cluster))?.removed, true);
  },
);

t.test('membership: a second address family is saved for the next start', async (t) => {
  const { store, paths, cluster, membership } = await world(t);
  const consensus = { levels: () => ({ level: 3, members: new Map() }) };
  await addFamily({ store, clock: new VirtualClock(), consensus, cluster, nodes: [] }, {});
  await deleteMember(store, 'p2');
  await membership.stop();
  t.has(await readClusterFile(paths.cluster), {
    clusterCidr: '10.244.0.0/16,fd00:10:244::/56',
    serviceCidr: '10.96.0.0/16,fd00:10:96::/112',
  });
});
