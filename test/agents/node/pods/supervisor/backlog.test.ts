import t from 'tap';
import { Backlog, SLOT_MS, SLOTS } from '../../../../../agents/node/pods/supervisor/backlog.ts';

function backlogOf(counts: Readonly<Record<string, number>>): Backlog {
  const backlog = new Backlog();
  for (const [namespace, count] of Object.entries(counts)) {
    for (let n = 0; n < count; n++) {
      backlog.add({ uid: `${namespace}${n}`, namespace, containers: [] });
    }
  }
  return backlog;
}

const take = (backlog: Backlog, nowMs = 0) => Array.from(backlog.take(nowMs), ({ uid }) => uid);

t.test(
  'backlog: namespaces take turns, and a pod that is added again keeps its place',
  async (t) => {
    const backlog = backlogOf({ a: 3, b: 1, c: 2 });
    backlog.add({ uid: 'a0', namespace: 'a', containers: [] });
    t.strictSame(take(backlog), ['a0', 'b0', 'c0', 'a1', 'c1', 'a2']);
    t.ok(backlog.isEmpty);
  },
);

t.test('backlog: a slot is free again when it is released or has expired', async (t) => {
  const backlog = backlogOf({ a: 3 * SLOTS });
  t.equal(take(backlog).length, SLOTS);
  t.strictSame(take(backlog, SLOT_MS - 1), []);
  backlog.release('a5');
  t.strictSame(take(backlog, SLOT_MS - 1), [`a${SLOTS}`]);
  t.equal(take(backlog, SLOT_MS).length, SLOTS - 1);
});
