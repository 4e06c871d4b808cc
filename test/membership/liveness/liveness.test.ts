import t from 'tap';
import { DOUBT } from '../../../src/consensus/messages.ts';
import { SilenceNotice } from '../../../src/consensus/silence-notice.ts';
import { Group } from './group.ts';

const NOT_READY = { status: 'False', reason: 'KubeletNotReady', message: 'no runtime' } as const;
const kinds = (seen: readonly (readonly [string | undefined, number])[]) => seen.map(([it]) => it);

t.test('liveness: an idle cluster sends nothing', async (t) => {
  const group = await Group.of('abc');
  const { length } = group.requests;
  t.strictSame(await group.pass(10_000, 'b'), [['present', 0]]);
  t.strictSame([group.requests.length, group.heartbeats], [length, []]);
});

t.test('liveness: a single node is present, and reports to itself', async (t) => {
  const group = await Group.of('a');
  group.node('a').readiness = NOT_READY;
  await group.pass(1000);
  t.strictSame(group.presence('a'), { kind: 'present', ready: NOT_READY });
  t.strictSame(group.requests, []);
});

for (const names of ['ab', 'abc', 'abcdefg']) {
  t.test(`liveness: a dead host among ${names.length} is lost after 2.5 s`, async (t) => {
    const group = await Group.of(names);
    group.cut('b', names.replace('b', ''));
    t.strictSame(await group.pass(5000, 'b'), [
      ['present', 0],
      ['suspect', 1750],
      ['lost', 2500],
    ]);
    const { length } = group.requests;
    await group.pass(5000);
    t.equal(group.requests.length, length, 'nobody asks about it any more');
    group.heal();
    t.strictSame((await group.pass(100, 'b')).at(-1), ['present', 20]);
  });
}

t.test('liveness: a dead process is lost after 2.5 s, unless it is back by then', async (t) => {
  const group = await Group.of('abc');
  group.kill('b');
  t.strictSame(await group.pass(2400, 'b'), [['suspect', 0]]);
  group.start('b', 'starting');
  t.strictSame(await group.pass(10_000, 'b'), [['suspect', 0]], 'however long its start takes');
  group.node('b').readiness = undefined;
  t.strictSame(kinds(await group.pass(600, 'b')), ['suspect', 'present']);
  group.kill('b');
  t.strictSame((await group.pass(3000, 'b')).at(-1), ['lost', 2500]);
});

t.test('liveness: a node that withholds its report is lost until it gives one', async (t) => {
  const group = await Group.of('ab');
  group.node('b').isWithheld = true;
  t.strictSame(kinds(await group.pass(10_000, 'b')), ['present', 'suspect', 'lost']);
  group.node('b').isWithheld = false;
  t.equal(kinds(await group.pass(1100, 'b')).at(-1), 'present');
});

t.test('liveness: a joining node is not lost while it is starting', async (t) => {
  const group = await Group.of('abc');
  await group.add('d');
  await group.pass(5000);
  group.start('d', 'starting');
  t.strictSame(kinds(await group.pass(5000, 'd')), ['lost', 'suspect']);
});

for (const [what, cut] of [
  ['both ways', (group: Group) => group.cut('a', 'b')],
  ['towards the node', (group: Group) => group.drop('a', 'b')],
  ['towards the leader', (group: Group) => group.drop('b', 'a')],
  ['with all but one intermediary', (group: Group) => group.cut('acdef', 'b')],
] as const) {
  t.test(`liveness: a node whose link to the leader is cut ${what} is not lost`, async (t) => {
    const group = await Group.of('abcdefg');
    cut(group);
    t.strictSame(kinds(await group.pass(15_000, 'b')), ['present', 'suspect']);
    group.kill('b');
    t.equal(kinds(await group.pass(2500, 'b')).at(-1), 'lost', 'until it dies');
  });
}

t.test('liveness: a partition loses the minority, whose members vouch for nobody', async (t) => {
  const group = await Group.of('abcde');
  group.cut('abc', 'de');
  await group.pass(2500);
  t.strictSame(
    [...'abcde'].map((name) => group.presence(name)?.kind),
    ['present', 'present', 'present', 'lost', 'lost'],
  );
});

t.test('liveness: a new leader learns all reports, and loses its dead predecessor', async (t) => {
  const group = await Group.of('abc');
  group.cut('a', 'bc');
  group.node('c').readiness = NOT_READY;
  await group.pass(600);
  group.elect('b');
  t.strictSame(await group.pass(5000, 'a'), [
    ['suspect', 0],
    ['lost', 2500],
  ]);
  t.strictSame(group.presence('c'), { kind: 'present', ready: NOT_READY });
  t.ok(group.node('a').liveness.presenceOf('c'), 'controllers that still end keep their verdicts');
});

t.test('liveness: a change that was told to a former leader reaches the new one', async (t) => {
  const group = await Group.of('abc');
  group.elect('b');
  await group.pass(100);
  Object.assign(group.node('c'), { leader: 'a', readiness: NOT_READY });
  await group.pass(1000);
  group.node('c').leader = 'b';
  await group.pass(1100);
  t.strictSame(group.presence('c'), { kind: 'present', ready: NOT_READY });
});

t.test('liveness: a frozen main thread is lost after 2.5 s although its links hold', async (t) => {
  const group = await Group.of('abc');
  const notice = new SilenceNotice({
    self: 'b',
    request: (peer, method, body) => group.request('b', peer, method, body, 1000),
  });
  for (const round of ['at first', 'and again']) {
    group.node('b').frozen = true;
    // Its last answer came just now, and the next probe of the consensus thread follows in 500 ms.
    for (let ms = 0; ms <= 2600; ms += 100) {
      group.clock.after(ms, () => notice.observe('a', Math.max(0, ms - 500)));
    }
    t.strictSame((await group.pass(2600, 'b')).at(-1), ['lost', 2510], round);
    group.node('b').frozen = false;
    t.equal(kinds(await group.pass(2000, 'b')).at(-1), 'present');
  }
});

t.test('liveness: heartbeats go on until a leader at level 4 asks the node', async (t) => {
  const group = await Group.of('abc', 3);
  const beating = async () => {
    group.heartbeats.length = 0;
    await group.pass(1000);
    return [...new Set(group.heartbeats)].sort().join('');
  };
  t.equal(await beating(), 'abc');
  t.strictSame(group.requests, [], 'a node of release 0.3.0 gets no request that it does not know');
  t.equal(group.presence('b'), undefined);
  group.node('b').level = 4;
  t.equal(await beating(), 'abc', 'also from a node that has applied the level before the leader');
  group.node('a').level = 4;
  await group.pass(1100);
  t.equal(await beating(), '');
  t.equal(group.presence('c')?.kind, 'present', 'also one that has not applied it yet');
});

t.test('liveness: a malformed doubt is refused', async (t) => {
  const group = await Group.of('ab');
  for (const body of [null, { silentMs: -1 }, { silentMs: Number.NaN }, { silentMs: '1' }]) {
    const refused = t.rejects(group.request('b', 'a', DOUBT.method, body, 1000), {
      code: 'message-invalid',
    });
    t.strictSame(await group.pass(50, 'b'), [['present', 0]]);
    await refused;
  }
});
