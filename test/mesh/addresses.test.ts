import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t, { type Test } from 'tap';
import { silentLogger } from '../../src/lib/logger.ts';
import { AddressBook } from '../../src/mesh/address-book.ts';
import {
  isSigned as isGenuine,
  readAddresses,
  signAddresses,
} from '../../src/mesh/address-record.ts';
import { createIdentity, type Identity } from '../../src/mesh/identity.ts';
import { LocalDiscovery, lacksMajority, type OpenBeacon } from '../../src/mesh/local-discovery.ts';
import type { JoinableMesh } from '../../src/mesh/mesh.ts';
import { sendBeacons } from '../../src/workers/worker/beacons.ts';
import { until } from '../support/until.ts';
import { VirtualClock } from '../support/virtual-clock.ts';
import { startNode } from './support.ts';

const HERE = ['/ip4/10.0.0.1/tcp/7946'];
const THERE = ['/ip4/10.0.0.2/tcp/7946'];

t.test(
  'address records: a decoded record equals the signed one, and a modified one is refused',
  async (t) => {
    const identity = await createIdentity();
    const record = await signAddresses(identity, [`${HERE[0]}/p2p/${identity.id}`], 7);
    t.match(record, { peer: identity.id, addresses: HERE, sequence: 7 });
    const read = readAddresses(record.envelope);
    t.strictSame(read, record);
    t.ok(read && (await isGenuine(read)));
    for (let at = 0; at < record.envelope.length; at++) {
      const changed = Uint8Array.from(record.envelope);
      changed[at] = (changed[at] ?? 0) ^ 1;
      const forged = readAddresses(changed);
      if (!forged || !(await isGenuine(forged))) continue;
      // Framing of fields may be written in more than one way.
      t.strictSame({ ...forged, envelope: record.envelope }, record, `byte ${at} changes nothing`);
    }
    t.equal(readAddresses(Buffer.from('nonsense')), undefined);
    t.equal(readAddresses(Buffer.alloc(5000)), undefined);
  },
);

/** The address book of `identity`, with its file at `path`. */
async function bookOf(
  identity: Identity,
  options: { path?: string; members?: Set<string>; nowMs?: number; addresses?: string[] } = {},
) {
  const { path, members = new Set<string>(), nowMs = 1000, addresses = HERE } = options;
  const clock = new VirtualClock(nowMs);
  const isMember = (peer: string) => members.has(peer);
  const book = new AddressBook({ identity, clock, log: silentLogger, isMember }, path);
  await book.open(addresses);
  return { book, clock };
}

t.test('address book: the newest record of a member counts, whatever its source', async (t) => {
  const [self, peer, stranger] = await Promise.all([1, 2, 3].map(() => createIdentity()));
  if (!self || !peer || !stranger) return;
  const { book } = await bookOf(self, { members: new Set([peer.id]) });
  const [older, newer] = [await signAddresses(peer, HERE, 5), await signAddresses(peer, THERE, 6)];
  t.strictSame(await book.learn([newer.envelope]), [newer]);
  t.strictSame(await book.learn([older.envelope, newer.envelope]), [], 'no news');
  t.strictSame(book.addressesOf(peer.id), THERE);
  const foreign = await signAddresses(stranger, THERE, 9);
  const own = await signAddresses(self, THERE, Number.MAX_SAFE_INTEGER);
  t.strictSame(await book.learn([foreign.envelope, own.envelope]), [], 'of others, and of us');
  t.strictSame(await book.follow(new Set()), []);
  t.strictSame(book.addressesOf(peer.id), [], 'who left is forgotten');
});

t.test('address book: records are kept across a restart, for members only', async (t) => {
  const directory = await mkdtemp(`${tmpdir()}/skein-addresses-`);
  t.teardown(() => rm(directory, { recursive: true }));
  const path = `${directory}/addresses`;
  const [self, peer, former] = await Promise.all([1, 2, 3].map(() => createIdentity()));
  if (!self || !peer || !former) return;
  const members = new Set([peer.id, former.id]);
  const first = await bookOf(self, { path, members });
  await first.book.learn([(await signAddresses(peer, THERE, 5)).envelope]);
  await first.book.learn([(await signAddresses(former, THERE, 5)).envelope]);
  await first.book.close();
  const second = await bookOf(self, { path, members: new Set([peer.id]), nowMs: 500 });
  const envelopes = [first, second].map(({ book }) => Buffer.from(book.own?.envelope ?? []));
  t.ok(envelopes[0]?.equals(envelopes[1] ?? Buffer.alloc(0)), 'our own record still holds');
  t.equal((await second.book.follow(new Set([peer.id]))).length, 1);
  t.strictSame(second.book.addressesOf(peer.id), THERE);
  t.strictSame(second.book.addressesOf(former.id), []);
  await second.book.close();
  const third = await bookOf(self, { path, nowMs: 10, addresses: THERE });
  const { sequence = 0 } = third.book.own ?? {};
  t.ok(sequence > (first.book.own?.sequence ?? 0), 'a clock that was set back makes nobody older');
  await third.book.close();
  const text = await readFile(path, 'utf8');
  await writeFile(path, `nonsense\n\n${text.slice(0, 100)}\n`);
  const fourth = await bookOf(self, { path, members });
  t.strictSame(await fourth.book.follow(members), [], 'a damaged file is no failure');
  await fourth.book.close();
});

/** True when all nodes are connected with each other. */
const whole = (nodes: readonly JoinableMesh[]) => () =>
  nodes.every((node) => {
    const peers = node.peers();
    return peers.length === nodes.length - 1 && peers.every(({ connected }) => connected);
  });

/** Admits all nodes to each other, with no addresses but those in `hints`. */
function admit(nodes: readonly JoinableMesh[], hints: ReadonlyMap<string, readonly string[]>) {
  for (const node of nodes) {
    node.admit(new Map(nodes.map(({ self }) => [self, hints.get(self) ?? []])));
  }
}

t.test(
  'addresses: a node that reaches one member learns the addresses of all others',
  async (t) => {
    const nodes = await Promise.all([1, 2, 3, 4].map(() => startNode(t)));
    const [known] = nodes;
    if (!known) return;
    admit(nodes, new Map([[known.self, known.addresses()]]));
    await until(whole(nodes));
    t.pass('everybody found everybody, though all knew of one only');
  },
);

t.test('addresses: they are kept when all nodes restart', async (t) => {
  const directory = await mkdtemp(`${tmpdir()}/skein-addresses-`);
  t.teardown(() => rm(directory, { recursive: true }));
  const keys = await Promise.all([1, 2, 3].map(() => createIdentity()));
  const start = (listen: ReadonlyMap<string, readonly string[]>) =>
    Promise.all(
      keys.map(({ bytes: identity, id }) => {
        const addressBook = `${directory}/${id}`;
        return startNode(t, { identity, addressBook, listen: listen.get(id) ?? ANY });
      }),
    );
  const first = await start(new Map());
  const addresses = new Map(first.map((node) => [node.self, node.addresses()]));
  admit(first, addresses);
  // Signed addresses do not end with the peer id; the hints above do.
  const isSigned = (address: string) => !address.includes('/p2p/');
  await until(() =>
    first.every((node) => node.peers().every(({ addresses }) => addresses.some(isSigned))),
  );
  await Promise.all(first.map((node) => node.stop()));
  const bare = [...addresses].map(([id, [at = '']]) => [id, [at.replace(/\/p2p.*/, '')]] as const);
  const second = await start(new Map(bare));
  admit(second, new Map());
  await until(whole(second));
  t.pass('no address was given');
});

const ANY = ['/ip4/127.0.0.1/tcp/0'];

/** A link on which every node receives all beacons, its own included. */
function link(): { readonly open: OpenBeacon; readonly packets: Uint8Array[] } {
  const receivers = new Set<(packet: Uint8Array) => void>();
  const packets: Uint8Array[] = [];
  const open: OpenBeacon = async (onPacket) => {
    receivers.add(onPacket);
    return {
      send: (packet) => {
        packets.push(packet);
        for (const deliver of receivers) deliver(packet);
      },
      close: () => void receivers.delete(onPacket),
    };
  };
  return { open, packets };
}

t.test('discovery: members without any address find each other on the link', async (t) => {
  const { open, packets } = link();
  const discovery = { open, patienceMs: 0 };
  const nodes = await Promise.all([1, 2, 3].map(() => startNode(t, { discovery })));
  const stranger = await startNode(t, { discovery });
  admit(nodes, new Map());
  stranger.admit(new Map(nodes.map(({ self }) => [self, []])));
  await until(whole(nodes));
  t.ok(
    stranger.peers().every(({ connected }) => !connected),
    'and nobody who is none of them',
  );
  t.ok(packets.every((packet) => packet.length < 1200));
});

/** The discovery of one node, and the beacons it sends. */
async function caller(t: Test, members: number) {
  const identity = await createIdentity();
  const own = await signAddresses(identity, HERE, 1);
  const clock = new VirtualClock();
  const { open, packets } = link();
  const reach = { members, connected: 0 };
  const calls: string[] = [];
  const known = new Set<string>();
  const discovery = new LocalDiscovery({
    clock,
    log: silentLogger,
    open,
    own: () => own,
    role: 'member',
    isLost: () => lacksMajority(reach.members, reach.connected),
    receiver: { accepts: (peer) => known.has(peer), onBeacon: ({ peer }) => calls.push(peer) },
  });
  await discovery.start();
  t.teardown(() => discovery.stop());
  const socket = await open(() => {});
  return { clock, packets, reach, calls, known, socket, discovery };
}

t.test(
  'discovery: only a node without a majority sends beacons, soon at first, then seldom',
  async (t) => {
    const { clock, packets, reach, discovery } = await caller(t, 4);
    clock.advance(2500);
    t.equal(packets.length, 0, 'a restart of the others is waited for');
    clock.advance(2500);
    t.ok(packets.length >= 1);
    clock.advance(60_000);
    const minute = packets.length;
    t.ok(minute >= 10 && minute <= 20, `${minute} calls in the first minute`);
    reach.connected = 2;
    clock.advance(60_000);
    t.equal(packets.length, minute, 'a majority needs no call, though two are missing');
    t.equal(clock.msToNext(), undefined, 'and no timer');
    reach.connected = 1;
    discovery.reachChanged();
    clock.advance(5000);
    t.ok(packets.length > minute);
  },
);

t.test('discovery: a single-node cluster sends no beacons', async (t) => {
  const { clock, packets } = await caller(t, 0);
  clock.advance(60_000);
  t.equal(packets.length, 0);
});

t.test(
  'discovery: garbage and beacons of non-members are ignored, floods are limited',
  async (t) => {
    const { clock, calls, known, socket } = await caller(t, 2);
    const member = await createIdentity();
    const { envelope } = await signAddresses(member, THERE, 1);
    const call = Buffer.concat([Buffer.from('skein-call-1\n'), envelope]);
    for (const packet of [Buffer.alloc(0), Buffer.from('skein-call-1\n'), Buffer.alloc(60_000)]) {
      socket.send(packet);
    }
    socket.send(call);
    t.strictSame(calls, [], 'of a stranger');
    known.add(member.id);
    for (let at = 0; at < 1000; at++) socket.send(call);
    t.ok(calls.length > 0 && calls.length < 100, `${calls.length} of 1000 were looked at`);
    clock.advance(1000);
    const before = calls.length;
    socket.send(call);
    t.equal(calls.length, before + 1, 'and then again');
  },
);

t.test('discovery: the beacons of many workers do not crowd out that of a member', async (t) => {
  const { calls, known, socket } = await caller(t, 2);
  const [member, worker] = [await createIdentity(), await createIdentity()];
  known.add(member.id).add(worker.id);
  const beaconOf = async (magic: string, identity: Identity) =>
    Buffer.concat([Buffer.from(magic), (await signAddresses(identity, THERE, 1)).envelope]);
  const ofWorker = await beaconOf('skein-worker-1\n', worker);
  for (let at = 0; at < 1000; at++) socket.send(ofWorker);
  socket.send(await beaconOf('skein-call-1\n', member));
  t.strictSame([...new Set(calls)], [worker.id, member.id]);
});

t.test('discovery: a replica dials a worker that has lost its home', async (t) => {
  const { open, packets } = link();
  const [identity, clock] = [await createIdentity(), new VirtualClock()];
  const replica = await startNode(t, { discovery: { open } });
  const mesh = await startNode(t, { identity: identity.bytes });
  replica.admitOnDemand(mesh.self, { role: 'worker', addresses: [] });
  mesh.admitOnDemand(replica.self, { role: 'replica', addresses: [] });
  replica.serve('worker.ping', async () => true, { senders: ['worker'] });
  let reportLoss = () => {};
  const uplink = {
    home: replica.self as string | undefined,
    onLoss(listener: () => void) {
      reportLoss = listener;
      return () => {};
    },
  };
  t.teardown(await sendBeacons({ identity, mesh, uplink, clock, log: silentLogger }, { open }));
  clock.advance(60_000);
  t.strictSame([packets.length, clock.msToNext()], [0, undefined], 'with a home it is idle');
  const ping = () => mesh.request(replica.self, 'worker.ping', null, { deadlineMs: 5000 });
  await t.rejects(ping(), /no address is known/);
  uplink.home = undefined;
  reportLoss();
  clock.advance(5000);
  await until(() => ping().then(Boolean, () => false));
});
