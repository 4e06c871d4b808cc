/** Sessions between a worker and its home: malformed frames, refusals, and moves to another home. */

import t, { type Test } from 'tap';
import {
  currentPodCidrs,
  followPodRanges,
  POD_RANGE_KIND,
} from '../../agents/common/pod-ranges.ts';
import { decode, encode } from '../../src/lib/codec.ts';
import { nodeRoles } from '../../src/membership/node-roles.ts';
import { POD_RANGES_PREFIX } from '../../src/membership/pod-ranges.ts';
import { workerOfNode } from '../../src/membership/worker-records.ts';
import { deleteWorker, putWorker } from '../../src/membership/workers.ts';
import { TOKEN_KEY_ID } from '../../src/workers/followed.ts';
import { type Attendance, SESSION_PROTOCOL, WORKER_PING } from '../../src/workers/protocol.ts';
import { put } from '../support/store-values.ts';
import { recordOf, World } from './support.ts';

const RUNNING = { kind: 'running' };
const HELLO = { kind: 'hello', record: recordOf('w'), report: RUNNING };
const HELD = { kind: 'held', held: [], last: true };

async function setUp(t: Test, options?: { restrictsNodes: boolean }) {
  const world = new World(t);
  const gateway = await world.startReplica('a', options);
  const attendance: Attendance[] = [];
  gateway.followAttendance((list) => attendance.push(...list));
  const mesh = await world.admit('w');
  /** Sends the frames in a new session. Returns what arrives within two seconds, and `end`. */
  const converse = async (...frames: readonly unknown[]): Promise<object[]> => {
    const stream = await mesh.openStream('a', SESSION_PROTOCOL, { deadlineMs: 30_000 });
    const answers: object[] = [];
    const read = async () => {
      for await (const frame of stream.frames) answers.push(decode(frame) as object);
    };
    void Promise.allSettled([read()]).then(() => answers.push({ kind: 'end' }));
    for (const frame of frames) {
      stream.send(frame instanceof Uint8Array ? frame : encode(frame)).catch(() => {});
    }
    await world.pass(2000);
    return answers;
  };
  return { world, attendance, converse };
}

t.test('sessions: a malformed frame ends its session, and no other', async (t) => {
  const { world, converse } = await setUp(t);
  const other = await world.startWorker('v');
  const held = (pairs: unknown) => ({ ...HELD, held: pairs });
  const conversations = [
    [Uint8Array.of(0xdc, 0xff)],
    [null],
    [HELD],
    [{ ...HELLO, report: { kind: 'running', ready: 1 } }],
    [HELLO, HELLO],
    [HELLO, held(null)],
    [HELLO, held([null])],
    [HELLO, held([[1, 1]])],
    [HELLO, held([['k'.repeat(2000), 1]])],
    [HELLO, held(Array.from({ length: 100_001 }, (_, n) => [`/${n}`, 1]))],
    [HELLO, HELD, { kind: 'report' }],
    [HELLO, HELD, HELD],
  ];
  for (const [at, frames] of conversations.entries()) {
    t.strictSame((await converse(...frames)).at(-1), { kind: 'end' }, `conversation ${at}`);
  }
  t.match((await converse(HELLO, HELD)).at(-1), { kind: 'changes', last: true });
  await t.resolves(world.finish(other.copy.readBarrier()));
});

t.test('sessions: naming a Secret as held yields only its deletion', async (t) => {
  const { world, converse } = await setUp(t);
  const keys = ['/core/secrets/default/a', '/skein/join-tokens//t'];
  await world.store.transact({ checks: [], operations: keys.map((key) => put(key, {})) });
  const held = keys.map((key, at) => [key, at === 0 ? world.store.get(key)?.checksum : 0]);
  const [, batch] = await converse(HELLO, { ...HELD, held });
  const { changes } = batch as { changes: [string, unknown][] };
  t.strictSame(
    changes.filter(([key]) => keys.includes(key)),
    keys.map((key) => [key, null]),
  );
});

t.test(
  'sessions: a hello message changes the addresses, but not name, peer or trust',
  async (t) => {
    const { world, converse } = await setUp(t);
    const api = '[fd00::9]:6443';
    const place = {
      api,
      addresses: ['/ip6/fd00::9/tcp/7443/p2p/w'],
      nodeAddresses: ['fd00::9', '10.0.0.9'],
    };
    await converse({ ...HELLO, record: { ...place, node: 'a', peer: 'a', trusted: true } });
    t.strictSame(workerOfNode(world.store, 'w'), {
      ...place,
      node: 'w',
      peer: 'w',
      trusted: false,
    });
  },
);

t.test(
  "sessions: addresses that would break other nodes' nftables rules are refused",
  async (t) => {
    const { world, converse } = await setUp(t);
    const faults = [
      { api: '10.0.0.9:99999' },
      { api: '10.0.0.9' },
      { addresses: ['/ip4/10.0.0.9/tcp/70000'] },
      { addresses: ['/ip6/fe80::1%eth0/tcp/7443'] },
      { nodeAddresses: [['10.0.0.9'], 'fd00::9'] },
    ];
    for (const fault of faults) {
      const [verdict] = await converse({ ...HELLO, record: { ...HELLO.record, ...fault } });
      t.match(
        verdict,
        { kind: 'unavailable', why: /invalid address or port/ },
        JSON.stringify(fault),
      );
    }
    t.strictSame(workerOfNode(world.store, 'w'), { ...recordOf('w'), trusted: false });
  },
);

t.test(
  'sessions: the leader hears few and short reports, however many a worker sends',
  async (t) => {
    const { attendance, converse } = await setUp(t);
    const ready = { status: 'False', reason: 'r'.repeat(5000), message: 'm'.repeat(5000) };
    const report = { kind: 'report', report: { ...RUNNING, ready } };
    await converse(HELLO, HELD, ...Array.from({ length: 20 }, () => report));
    t.ok(attendance.length >= 2 && attendance.length <= 6, `${attendance.length} reports`);
    t.ok(JSON.stringify(attendance.at(-1)).length < 1200);
  },
);

t.test('sessions: without NodeRestriction only trusted workers are served', async (t) => {
  const { world, converse } = await setUp(t, { restrictsNodes: false });
  t.match((await converse(HELLO))[0], { kind: 'unavailable', why: /NodeRestriction/ });
  await putWorker(world.store, { ...recordOf('w'), trusted: true });
  t.strictSame(await converse(HELLO), [{ kind: 'accepted' }]);
});

t.test(
  'sessions: promotion and removal end the session, and the next hello message learns which',
  async (t) => {
    const { world, converse } = await setUp(t);
    const first = await converse(HELLO, HELD);
    await deleteWorker(world.store, recordOf('w'));
    t.strictSame((await converse(HELLO))[0], { kind: 'removed' });
    t.strictSame(first.at(-1), { kind: 'end' });
    await putWorker(world.store, { ...recordOf('w'), trusted: true });
    const second = await converse(HELLO, HELD);
    await nodeRoles(world.store).promote('w');
    t.strictSame((await converse(HELLO))[0], { kind: 'promoted' });
    t.strictSame(second.at(-1), { kind: 'end' });
  },
);

t.test(
  'sessions: a worker stays during an election, and leaves a home that finds no leader',
  async (t) => {
    const world = new World(t);
    for (const name of ['a', 'b']) await world.startReplica(name);
    const { uplink, copy } = await world.startWorker('w');
    await world.until(() => uplink.home === 'a');
    world.leaderless.add('a');
    await world.pass(1900);
    world.leaderless.clear();
    await world.pass(6000);
    t.equal(uplink.home, 'a');
    world.leaderless.add('a');
    await world.pass(4500);
    t.equal(uplink.home, 'b');
    world.leaderless.add('b');
    await world.until(() => uplink.home === undefined);
    await t.rejects(world.finish(copy.readBarrier()), { code: 'no-leader', message: /no leader/ });
  },
);

t.test('sessions: a worker behind NAT tries its home again before the next replica', async (t) => {
  const world = new World(t);
  for (const name of ['a', 'b']) await world.startReplica(name);
  const workers = [
    await world.startWorker('v'),
    await world.startWorker('w', { isBehindNat: true }),
  ];
  const homes = () => workers.map(({ uplink }) => uplink.home).join();
  await world.until(() => homes() === 'a,a');
  world.network.cut(['v', 'w'], ['a'], { notice: true });
  world.network.heal();
  await world.pass(3000);
  t.equal(homes(), 'b,a');
  world.network.kill('a');
  await world.until(() => homes() === 'b,b');
});

t.test('sessions: a worker behind NAT leaves a home that is too slow to answer', async (t) => {
  const world = new World(t);
  for (const name of ['a', 'b']) await world.startReplica(name);
  const { uplink } = await world.startWorker('w', { isBehindNat: true });
  await world.until(() => uplink.home === 'a');
  world.network.delay('a', 'w', 6000);
  await t.rejects(world.finish(uplink.request(WORKER_PING, { deadlineMs: 100 })));
  await world.until(() => uplink.home === undefined);
  world.network.delay('a', 'w', 0);
  await world.until(() => uplink.home !== undefined);
  t.equal(uplink.home, 'b');
});

t.test('sessions: a worker learns of a new key of tokens', async (t) => {
  const world = new World(t);
  const gateway = await world.startReplica('a');
  const { copy } = await world.startWorker('w');
  await world.finish(copy.readBarrier());
  t.strictSame(copy.get(TOKEN_KEY_ID)?.object, { id: 'first' });
  world.tokenKeyId = 'second';
  gateway.keysChanged();
  await world.pass(50);
  t.strictSame(copy.get(TOKEN_KEY_ID)?.object, { id: 'second' });
});

t.test("sessions: a worker's agents learn of an added pod range", async (t) => {
  const { world } = await setUp(t);
  const { client } = await world.startWorker('v');
  await world.finish(client.informer(POD_RANGE_KIND).whenSynced());
  let known: readonly string[] = [];
  followPodRanges(client, () => {
    known = currentPodCidrs(client, ['10.244.0.0/16']);
  });
  const range = put(`${POD_RANGES_PREFIX}/more`, { spec: { cidr: '10.245.0.0/16' } });
  await world.store.transact({ checks: [], operations: [range] });
  await world.until(() => known.length > 0);
  t.same(known, ['10.244.0.0/16', '10.245.0.0/16']);
});
