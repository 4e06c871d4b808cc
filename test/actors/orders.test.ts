import { readFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import * as v from 'valibot';
import { DELIVER_ORDER, declareOrder } from '../../src/actors/orders/order.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { MEMBERS_PREFIX } from '../../src/membership/members.ts';
import type { Mesh } from '../../src/mesh/types.ts';
import { createOrderSender } from '../../src/node/agents/order-sender.ts';
import { startCluster } from '../mesh/support.ts';
import { withInbox } from '../support/inbox.ts';
import { createLocalStore } from '../support/local-store.ts';
import { receiverOn } from '../support/orders.ts';
import { put } from '../support/store-values.ts';
import { until } from '../support/until.ts';

const REBOOT = declareOrder({
  actor: 'rebooter',
  body: v.object({ boot: v.string() }),
  answer: v.object({ ended: v.string() }),
  deadlineMs: 10_000,
  formerly: { method: 'test.reboot', hasTerm: true },
});
const { signal } = new AbortController();
const OPTIONS = { deadlineMs: 10_000 };

/** The replicas a and b, `old` of release 0.4.0, the receiver `c`, and a peer that is no replica. */
async function startScene(t: Test) {
  const store = createLocalStore();
  const [a, b, c, old, stranger] = (await startCluster(t, 5)) as unknown as [
    Mesh,
    Mesh,
    Mesh,
    Mesh,
    Mesh,
  ];
  const operations = Object.entries({ a, b, c, old }).map(([node, { self: peer }]) =>
    put(`${MEMBERS_PREFIX}/${peer}`, { node, peer, addresses: [] }),
  );
  await store.transact({ checks: [], operations });
  const cluster = { term: 1 };
  /** Like a replica that was paused: it learns the cluster's term only by a read barrier. */
  const leader = (mesh: Mesh, afterBarrier = async () => {}) => {
    let known = cluster.term;
    const readBarrier = async () => {
      known = cluster.term;
      await afterBarrier();
      return store.revision();
    };
    const ownStore = Object.assign(Object.create(store), { readBarrier });
    const sender = createOrderSender({ ...withInbox(mesh), store: ownStore, ownTerm: () => known });
    return (term: number, boot: string, node = 'c') =>
      sender.send(REBOOT, { node, body: { boot } }, { term, signal });
  };
  const obeyed: string[] = [];
  const { actors, orders } = receiverOn(t, { mesh: c, store });
  orders.serve(REBOOT, async ({ boot }) => {
    if (boot === 'bug') throw new TypeError('a bug');
    if (boot === 'refused') throw new SkeinError('config-invalid', 'it may not');
    if (boot === 'missing') await readFile('/no/such/file');
    if (boot === 'nested') throw new SkeinError('remote-failed', 'another node failed');
    obeyed.push(boot);
    return { ended: boot === 'garbled' ? (7 as never) : boot };
  });
  const actor = () => actors.tree().children.find(({ path }) => path.endsWith('/rebooter'));
  return { a, b, c, old, stranger, cluster, leader, obeyed, actor };
}

t.test("orders: the leader's order reaches an actor that `skein actors` shows", async (t) => {
  const { a, leader, obeyed, actor } = await startScene(t);
  t.strictSame(await leader(a)(1, 'one'), { ended: 'one' });
  t.strictSame(obeyed, ['one']);
  t.ok((actor()?.processed ?? 0) > 0);
});

t.test('orders: a deposed leader is refused, though no successor has given an order', async (t) => {
  const { a, b, cluster, leader, obeyed } = await startScene(t);
  const deposed = leader(a);
  await deposed(1, 'first');
  cluster.term = 2;
  await t.rejects(deposed(1, 'late'), { code: 'fenced' });
  await leader(b)(2, 'second');
  t.strictSame(obeyed, ['first', 'second']);
});

t.test("orders: one whose confirmation a successor's order overtakes is refused", async (t) => {
  const { a, b, cluster, leader, obeyed } = await startScene(t);
  const slow = leader(a, async () => {
    cluster.term = 2;
    await leader(b)(2, 'successor');
  });
  await t.rejects(slow(1, 'late'), { code: 'fenced' });
  t.strictSame(obeyed, ['successor']);
});

t.test('orders: a leader that cannot reach a quorum is not obeyed', async (t) => {
  const { a, leader, obeyed } = await startScene(t);
  const cutOff = leader(a, () => Promise.reject(new SkeinError('no-leader', 'no quorum')));
  await t.rejects(cutOff(1, 'one'), { code: 'no-leader' });
  t.strictSame(obeyed, []);
});

t.test('orders: a cluster that was rolled back to a lower term is obeyed', async (t) => {
  const { a, cluster, leader, obeyed } = await startScene(t);
  const send = leader(a);
  for (const term of [9, 3]) {
    cluster.term = term;
    await send(term, `term ${term}`);
  }
  t.strictSame(obeyed, ['term 9', 'term 3']);
});

t.test('orders: only a replica gives them, in their declared form', async (t) => {
  const { a, c, stranger, leader, obeyed } = await startScene(t);
  await t.rejects(leader(stranger)(1, 'one'), { code: 'not-admitted' });
  await t.rejects(stranger.request(c.self, 'test.reboot', { boot: 'one' }, OPTIONS), {
    code: 'not-admitted',
  });
  const send = leader(a);
  await t.rejects(send(1, 7 as never), {
    code: 'message-invalid',
    message: /rebooter is malformed at boot/,
  });
  t.strictSame(obeyed, []);
  await t.rejects(send(1, 'garbled'), {
    code: 'message-invalid',
    message: /report of c is malformed at ended/,
  });
});

t.test('orders: a refusal is an answer, and a bug restarts the actor', async (t) => {
  const { a, leader, actor } = await startScene(t);
  const send = leader(a);
  await t.rejects(send(1, 'refused'), { code: 'config-invalid' });
  await t.rejects(send(1, 'nested'), { code: 'command-failed' }, 'and is not sent once more');
  await t.rejects(send(1, 'missing'), { code: 'command-failed', message: /ENOENT/ });
  await send(1, 'after them');
  t.equal(actor()?.restarts, 0);
  await t.rejects(send(1, 'bug'), { code: 'command-failed', message: /a bug/ });
  await until(() => actor()?.restarts === 1);
  t.match(actor()?.lastFailure, 'a bug');
  t.strictSame(await send(1, 'again'), { ended: 'again' });
});

t.test('orders: the methods of release 0.4.0 are served to that release alone', async (t) => {
  const { a, c, old, leader, obeyed } = await startScene(t);
  leader(a);
  t.strictSame(await old.request(c.self, 'test.reboot', { boot: 'old', term: 2 }, OPTIONS), {
    ended: 'old',
  });
  await t.rejects(a.request(c.self, 'test.reboot', { boot: 'new', term: 2 }, OPTIONS), {
    code: 'fenced',
  });
  await t.rejects(old.request(c.self, 'test.reboot', { boot: 'late', term: 1 }, OPTIONS), {
    code: 'fenced',
  });
  const envelope = { actor: 'rebooter', term: 1, message: { boot: 'unconfirmed' } };
  await t.rejects(old.request(c.self, DELIVER_ORDER.method, envelope, OPTIONS), { code: 'fenced' });
  t.strictSame(obeyed, ['old']);
});

t.test(
  'orders: a node of release 0.4.0 gets its own method, but not from a deposed leader',
  async (t) => {
    const { a, old, cluster, leader } = await startScene(t);
    const bodies: unknown[] = [];
    old.serve('test.reboot', async (body) => {
      bodies.push(body);
      return { ended: 'there' };
    });
    const send = leader(a);
    t.strictSame(await send(1, 'one', 'old'), { ended: 'there' });
    cluster.term = 2;
    await t.rejects(send(1, 'late', 'old'), { code: 'fenced' });
    t.strictSame(bodies, [{ boot: 'one', term: 1 }]);
  },
);
