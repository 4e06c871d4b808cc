/** What replicas accept from a witness: a stand-in on the in-memory mesh sends them bad input. */

import t, { type Test } from 'tap';
import { asIndex, asTerm, type Entry, type Message } from '../../../raft/types.ts';
import { encodeMessages, RAFT_PROTOCOL } from '../../../src/consensus/message-codec.ts';
import { CONTROL } from '../../../src/consensus/messages.ts';
import { PROPOSE } from '../../../src/consensus/proposals/by-request.ts';
import { encodeGroup, PROPOSALS_PROTOCOL } from '../../../src/consensus/proposals/wire.ts';
import {
  decodeAnswer,
  encodeChunk,
  encodeEnd,
  encodeHeader,
  SNAPSHOT_PROTOCOL,
  type SnapshotHeader,
} from '../../../src/consensus/snapshot/wire.ts';
import { WitnessKeyring, wrapEntry } from '../../../src/consensus/witness-boundary/cipher.ts';
import { crc32c } from '../../../src/lib/crc32c.ts';
import type { Mesh } from '../../../src/mesh/types.ts';
import { TestCluster } from '../../support/consensus-cluster.ts';
import { WitnessSite } from '../../support/witness-site.ts';

const DEADLINE = { deadlineMs: 1_000 };

/** Replaces the witness by a mesh that the test drives. */
function standIn({ cluster }: WitnessSite): Mesh {
  cluster.kill('w');
  return cluster.network.start('w');
}

async function send(site: WitnessSite, mesh: Mesh, message: Message): Promise<void> {
  const stream = await site.run(mesh.openStream(message.to, RAFT_PROTOCOL, DEADLINE));
  await site.run(stream.send(encodeMessages([message])));
  await site.pass(50);
}

function entriesOn(site: WitnessSite, name: string): Entry[] {
  return site.disk(name).records.flatMap((record) => (record.type === 'entry' ? record.entry : []));
}

function flipped(bytes: Uint8Array, at: number): Buffer {
  const copy = Buffer.from(bytes);
  copy.writeUInt8(copy.readUInt8(at) ^ 1, at);
  return copy;
}

/** Leaves `b` alone, and behind the witness by `work`. */
async function behind(t: Test, work: (site: WitnessSite) => Promise<unknown>) {
  const site = await WitnessSite.start(t, { consensus: { snapshots: { snapshotEntries: 20 } } });
  site.cluster.network.cut(['a'], ['b']);
  await work(site);
  await site.pass(500);
  site.cluster.kill('a');
  const mesh = standIn(site);
  const survivor = site.cluster.member('b');
  return { site, mesh, survivor, before: survivor.consensus.status() };
}

t.test('boundary: a replica takes only the entries that a replica made', async (t) => {
  const { site, mesh, survivor, before } = await behind(t, async (site) => {
    const leader = site.cluster.member('a');
    await site.writeMany(leader, 2);
    await site.run(leader.consensus.addMember('c'));
  });
  const later = (name: string) => entriesOn(site, name).filter((one) => one.index > before.applied);
  const [first, second, config] = later('w') as [Entry, Entry, Entry];
  const [plain] = later('a') as [Entry];
  const term = asTerm(before.term + 1);
  const append = (...entries: Entry[]) =>
    send(site, mesh, {
      type: 'append',
      from: 'w',
      to: 'b',
      term,
      entries,
      prevIndex: before.applied,
      prevTerm: before.term,
      commit: config.index,
    });
  const { current: otherKey } = new WitnessKeyring(() => [Buffer.alloc(32, 2)]);
  const refused: Record<string, Entry[]> = {
    plaintext: [plain],
    'another key': [wrapEntry(plain, otherKey as NonNullable<typeof otherKey>)],
    'a changed byte': [{ ...first, data: flipped(first.data, 30) }],
    'a cut end': [{ ...first, data: first.data.subarray(0, -1) }],
    'a bare head': [{ ...first, data: first.data.subarray(0, 11) }],
    'another index': [second],
    'another term': [{ ...first, term }],
    'another kind': [{ ...first, kind: 'config' }],
    'a changed membership': [
      ...[first, second],
      { ...config, data: flipped(config.data, config.data.length - 1) },
    ],
  };
  for (const [what, entries] of Object.entries(refused)) {
    await append(...entries);
    t.equal(later('b').length, 0, what);
  }
  await append(first, second, config);
  t.strictSame(
    later('b').map(({ data }) => Buffer.from(data)),
    later('a').map(({ data }) => Buffer.from(data)),
    'the unchanged ones',
  );
  t.strictSame(survivor.consensus.status().confState.learners, ['c']);
});

t.test('boundary: a replica takes only the snapshot that a replica made', async (t) => {
  const { site, mesh, survivor, before } = await behind(t, (site) =>
    site.writeMany(site.cluster.member('a'), 25, { text: 'x'.repeat(10_000) }),
  );
  const { snapshot } = site.disk('w');
  const plain = site.disk('a').snapshot;
  if (snapshot === undefined || plain === undefined) throw new Error('there is no snapshot');
  const { meta, bytes } = snapshot;
  const offer = async (payload: Buffer, changes: Partial<SnapshotHeader> = {}) => {
    const stream = await mesh.openStream('b', SNAPSHOT_PROTOCOL, DEADLINE);
    const checksum = crc32c(payload);
    const header = { term: asTerm(before.term + 1), meta, size: payload.length, checksum, from: 0 };
    const frames = [
      encodeHeader({ ...header, encrypted: true, ...changes }),
      ...[encodeChunk(payload), encodeEnd(checksum)],
    ];
    for (const frame of frames) stream.send(frame).catch(() => {});
    for await (const frame of stream.frames) return decodeAnswer(frame);
    return undefined;
  };
  const [head, block] = [46, 65_564];
  const part = (number: number) => bytes.subarray(head + number * block).subarray(0, block);
  const swapped = [bytes.subarray(0, head), part(1), part(0), bytes.subarray(head + 2 * block)];
  const altered = /not the one that a replica gave it/;
  for (const [what, reason, payload, changes] of [
    ['plaintext', /must be encrypted/, plain.bytes, { meta: plain.meta, encrypted: false }],
    ['another key', /unknown key/, flipped(bytes, 0)],
    ['a changed head', altered, flipped(bytes, 20)],
    ['a changed byte', altered, flipped(bytes, bytes.length - 100)],
    ['swapped blocks', altered, Buffer.concat(swapped)],
    ['missing blocks', altered, bytes.subarray(0, head + block)],
    ['more bytes', altered, Buffer.concat([bytes, Buffer.of(0)])],
    ['no bytes', altered, Buffer.alloc(0)],
    ['another index', altered, bytes, { meta: { ...meta, index: asIndex(meta.index + 1) } }],
    [
      'other members',
      altered,
      bytes,
      { meta: { ...meta, confState: { ...meta.confState, witnesses: ['a'] } } },
    ],
    ['an unknown level', /level 99/, bytes, { meta: { ...meta, level: 99 } }],
  ] as const) {
    t.match(await site.run(offer(payload, changes)), { kind: 'refused', reason }, what);
  }
  t.equal(survivor.consensus.status().applied, before.applied);
  t.strictSame(await site.run(offer(bytes)), { kind: 'done' });
  await site.until(() => survivor.consensus.status().applied === meta.index);
  t.ok(survivor.state.get('/test/things//0'));
});

t.test('boundary: an impossible message of a witness ends no replica', async (t) => {
  const site = await WitnessSite.start(t);
  const [leader, follower] = await site.pair();
  const mesh = standIn(site);
  const { term, commit } = leader.consensus.status();
  const far = asIndex(commit + 1_000);
  const toLeader = { from: 'w', to: leader.name, term };
  const hint = { hintIndex: asIndex(0), hintTerm: asTerm(0) };
  for (const message of [
    { type: 'heartbeat', ...toLeader, to: follower.name, commit: far, readContext: 0 },
    { type: 'heartbeat', ...toLeader, commit, readContext: 0 },
    { type: 'append', ...toLeader, prevIndex: commit, prevTerm: term, entries: [], commit },
    { type: 'append-response', ...toLeader, ...hint, index: far, reject: false },
  ] as const) {
    await send(site, mesh, message);
  }
  await site.write(follower);
  t.strictSame(site.fatal, []);
});

t.test('boundary: the level that a witness claims ends no replica', async (t) => {
  const site = await WitnessSite.start(t);
  let asked = 0;
  standIn(site).serve('consensus.levels', async () => {
    asked++;
    return { min: 1, max: 99, level: 99 };
  });
  await site.until(() => asked >= 2);
  await site.write(site.cluster.member('b'));
  t.strictSame(site.fatal, []);
});

t.test('boundary: a witness can neither write nor change the members', async (t) => {
  const site = await WitnessSite.start(t);
  const mesh = standIn(site);
  for (const [method, body] of [
    [PROPOSE.method, { deadlineMs: 1000, items: [Buffer.from('x')] }],
    [CONTROL.method, { order: 'remove', node: 'b' }],
  ] as const) {
    await t.rejects(site.run(mesh.request('a', method, body, DEADLINE)), /a witness may not/);
  }
  const leader = await site.leader();
  const stream = await site.run(mesh.openStream(leader.name, PROPOSALS_PROTOCOL, DEADLINE));
  const ended = stream.receive(() => t.fail('an answer')).catch(() => {});
  const group = { firstNumber: 0, deadlineMs: 1_000, items: [Buffer.from('x')] };
  await site.run(stream.send(encodeGroup(group)).catch(() => {}));
  await site.run(ended);
  t.ok(stream.closed.aborted, 'its stream of proposals is ended');
});

t.test('boundary: a leader without a key sends a witness nothing', async (t) => {
  const site = await WitnessSite.start(t);
  const { keys } = site;
  const leader = await site.leader();
  const stored = entriesOn(site, 'w').length;
  const received: string[] = [];
  site.keys = [];
  standIn(site).handle(RAFT_PROTOCOL, async ({ frames }) => {
    for await (const frame of frames) received.push(Buffer.from(frame).toString('latin1'));
  });
  const { key } = await site.write(leader);
  await site.pass(1_000);
  t.ok(received.length > 0, 'heartbeats');
  t.notOk(received.join().includes(key));
  site.cluster.network.kill('w');
  await site.startWitness('w');
  site.keys = keys;
  await site.until(() => entriesOn(site, 'w').length > stored);
});

t.test('boundary: no witness is added below its feature level', async (t) => {
  const cluster = await TestCluster.of(['a'], {
    consensus: { levels: { understood: { min: 1, max: 3 } } },
  });
  t.teardown(() => cluster.stop());
  const { consensus } = cluster.member('a');
  await t.rejects(consensus.addMember('w', 'witness'), {
    code: 'config-invalid',
    message: /at feature level 3, and this needs level 4/,
  });
  t.strictSame(consensus.status().confState.learners, []);
});
