/** One priority level on virtual time: who is served when, who waits and who is rejected. */

import t from 'tap';
import {
  dealHand,
  hashFlow,
  PriorityLevel,
  type Ticket,
} from '../../../src/api/flow-control/priority-level.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const QUEUING = { queues: 64, handSize: 6, queueLengthLimit: 50 };

type Client = { readonly name: string; readonly workMs: number; readonly seats?: number };

/** Runs clients that each keep `parallel` requests in the level, for `forMs`; returns seat-milliseconds by client. */
function run(level: PriorityLevel, clients: readonly Client[], parallel: number, forMs: number) {
  const clock = new VirtualClock();
  const owners = new Map<Ticket, Client>();
  const served = new Map(clients.map((client) => [client, 0]));
  const dispatch = () => {
    for (
      let ticket = level.next(clock.monotonicMs());
      ticket;
      ticket = level.next(clock.monotonicMs())
    ) {
      begin(ticket);
    }
  };
  const begin = (ticket: Ticket) => {
    const client = owners.get(ticket);
    if (client === undefined) throw new Error('a ticket of nobody');
    clock.after(client.workMs, () => {
      level.finish(ticket, clock.monotonicMs());
      owners.delete(ticket);
      served.set(client, (served.get(client) ?? 0) + client.workMs * ticket.seats);
      dispatch();
      ask(client);
    });
  };
  const ask = (client: Client) => {
    const hand = level.hand(hashFlow('test', client.name));
    const offer = level.offer(hand, client.seats ?? 1, clock.monotonicMs());
    if (offer.kind === 'reject') throw new Error(`${client.name} was rejected`);
    owners.set(offer.ticket, client);
    if (offer.kind === 'execute') begin(offer.ticket);
  };
  for (const client of clients) for (let i = 0; i < parallel; i++) ask(client);
  clock.advance(forMs);
  return [...served.values()];
}

t.test(
  'priority level: flows get equal shares, however long or wide their requests are',
  async (t) => {
    const level = new PriorityLevel('test', { nominalSeats: 8, queuing: QUEUING }, 0);
    const clients = [
      { name: 'short', workMs: 2 },
      { name: 'long', workMs: 20 },
      { name: 'wide', workMs: 5, seats: 4 },
    ];
    const served = run(level, clients, 40, 20_000);
    const mean = served.reduce((a, b) => a + b) / served.length;
    for (const [index, one] of served.entries()) {
      t.ok(
        Math.abs(one / mean - 1) < 0.15,
        `${clients[index]?.name}: ${(one / mean).toFixed(2)} of an equal part`,
      );
    }
    t.ok(mean * 3 > 0.85 * 8 * 20_000, 'no seats are left empty while somebody waits');
  },
);

t.test('priority level: a new flow precedes a flood', async (t) => {
  const level = new PriorityLevel('test', { nominalSeats: 2, queuing: QUEUING }, 0);
  const flood = level.hand(hashFlow('test', 'flood'));
  const offers = Array.from({ length: 100 }, () => level.offer(flood, 1, 0));
  t.same(
    offers.slice(0, 3).map(({ kind }) => kind),
    ['execute', 'execute', 'wait'],
  );
  const calm = level.offer(level.hand(hashFlow('test', 'calm')), 1, 0);
  if (calm.kind !== 'wait') throw new Error('there was a seat');
  const [first] = offers;
  if (first?.kind === 'execute') level.finish(first.ticket, 3);
  const order = [level.next(3)];
  for (let at = 4; order.at(-1) !== calm.ticket && at < 200; at++) {
    const last = order.at(-1);
    if (last !== undefined) level.finish(last, at);
    order.push(level.next(at));
  }
  t.ok(order.length <= 7, `served as number ${order.length}, with 98 before it`);
});

t.test(
  'priority level: full queues reject, and without queues a request without a seat is rejected',
  async (t) => {
    const level = new PriorityLevel(
      'test',
      { nominalSeats: 1, queuing: { ...QUEUING, queueLengthLimit: 2 } },
      0,
    );
    const hand = level.hand(hashFlow('test', 'flood'));
    const kinds = Array.from({ length: 14 }, () => level.offer(hand, 1, 0));
    t.equal(
      kinds.filter(({ kind }) => kind === 'wait').length,
      12,
      'two in each queue of the hand',
    );
    t.match(kinds.at(-1), { kind: 'reject', reason: 'queue-full' });
    const other = level.offer(level.hand(hashFlow('test', 'calm')), 1, 0);
    t.equal(other.kind, 'wait');

    const rejecting = new PriorityLevel('test', { nominalSeats: 1 }, 0);
    t.equal(rejecting.offer([], 1, 0).kind, 'execute');
    t.match(rejecting.offer([], 1, 0), { kind: 'reject', reason: 'concurrency-limit' });
  },
);

t.test('priority level: a request wider than the level runs alone', async (t) => {
  const level = new PriorityLevel('test', { nominalSeats: 2, queuing: QUEUING }, 0);
  const hand = level.hand(hashFlow('test', 'ann'));
  const narrow = level.offer(hand, 1, 0);
  const wide = level.offer(hand, 5, 0);
  t.equal(wide.kind, 'wait');
  t.equal(level.next(0), undefined);
  if (narrow.kind === 'execute') level.finish(narrow.ticket, 1);
  t.equal(level.next(1), wide.kind === 'wait' && wide.ticket);
  t.equal(level.offer(hand, 1, 1).kind, 'wait');
});

t.test('priority level: removing queues keeps their waiting requests', async (t) => {
  const level = new PriorityLevel('test', { nominalSeats: 1, queuing: QUEUING }, 0);
  const hand = level.hand(hashFlow('test', 'ann'));
  const [first, ...waiting] = Array.from({ length: 20 }, () => level.offer(hand, 1, 0));
  level.configure({ nominalSeats: 1 });
  if (first?.kind === 'execute') level.finish(first.ticket, 1);
  const served = new Set<Ticket>();
  for (let ticket = level.next(1); ticket !== undefined; ticket = level.next(1)) {
    served.add(ticket);
    level.finish(ticket, 1);
  }
  t.equal(served.size, waiting.length);
  t.equal(level.waiting, 0);
  t.equal(level.seatsUsed, 0);
});

t.test('shuffle sharding: hands are different queues, dealt evenly', async (t) => {
  const dealt = new Array<number>(64).fill(0);
  for (let flow = 0; flow < 2000; flow++) {
    const hand = dealHand(hashFlow('test', `user-${flow}`), 64, 6);
    if (new Set(hand).size !== 6) t.fail(`${hand} has a queue twice`);
    for (const queue of hand) dealt[queue] = (dealt[queue] ?? 0) + 1;
  }
  const mean = (2000 * 6) / 64;
  t.ok(
    dealt.every((count) => Math.abs(count / mean - 1) < 0.4),
    `${dealt}`,
  );
});

t.test('level: ten million queues are not allocated', async (t) => {
  const queuing = { queues: 10_000_000, handSize: 1, queueLengthLimit: 1 };
  const level = new PriorityLevel('test', { nominalSeats: 1, queuing }, 0);
  const hands = Array.from({ length: 10_000 }, (_, hash) => level.hand(BigInt(hash)));
  t.equal(new Set(hands.flat()).size, 4096);
});
