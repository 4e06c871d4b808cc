/** Finds every declared message and order, and sends each over real meshes in every wrong way. */

import { globSync, readFileSync } from 'node:fs';
import t, { type Test } from 'tap';
import { createInbox } from '../../../src/actors/messages/inbox.ts';
import { BYTES_MAX, type Message } from '../../../src/actors/messages/message.ts';
import { CONFIRM_TERM, DELIVER_ORDER, type Order } from '../../../src/actors/orders/order.ts';
import { OrderReceiver } from '../../../src/actors/orders/receiver.ts';
import { createActorSystem } from '../../../src/actors/system.ts';
import { SkeinError } from '../../../src/lib/errors.ts';
import { isRecord } from '../../../src/lib/is-record.ts';
import { silentLogger as logger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { PeerRole } from '../../../src/mesh/types.ts';
import { startNode } from '../../mesh/support.ts';
import { inboxOn } from '../../support/inbox.ts';
import { pacedClock as clock } from '../../support/paced-clock.ts';
import { MESSAGES, ORDERS } from './examples.ts';

const ROOT = new URL('../../..', import.meta.url).pathname;
const ROLES: readonly PeerRole[] = ['replica', 'worker', 'witness'];
const MIB = 1024 * 1024;
/** Above every message's limit, so that the test reaches those limits and not the mesh's own. */
const FRAME_BYTES_MAX = 20 * MIB;

const SOURCES = globSync('{src,agents}/**/*.ts', { cwd: ROOT }).map((file) => ({
  file,
  text: readFileSync(`${ROOT}/${file}`, 'utf8'),
}));

/** Imports the results of all calls of the function `declare`, which have to be exported. */
async function declared<T>(declare: string): Promise<T[]> {
  const call = new RegExp(`(?:export const (\\w+) = )?\\b${declare}\\(`, 'g');
  const found: T[] = [];
  for (const { file, text } of SOURCES.filter((source) => source.text.includes(declare))) {
    for (const [, name] of text.matchAll(call)) {
      if (name === undefined) throw new Error(`${file} does not export a declaration`);
      found.push((await import(`${ROOT}/${file}`))[name]);
    }
  }
  return found;
}

/** Yields copies of `value` in which one part, or the whole, has another type. */
function* malformed(value: unknown): Iterable<unknown> {
  if (value === undefined) return;
  yield typeof value === 'string' ? 7 : 'text';
  if (typeof value === 'number') yield* [Number.NaN, -1];
  if (Array.isArray(value)) {
    for (const [at, item] of value.entries())
      for (const other of malformed(item)) yield value.with(at, other);
  } else if (isRecord(value) && !(value instanceof Uint8Array)) {
    for (const [key, field] of Object.entries(value))
      for (const other of malformed(field)) yield { ...value, [key]: other };
  }
}

/** A receiver, and a sender of each role. `send` resolves with `answered` or an error's code. */
async function startScene(t: Test) {
  const limits = { rpcFrameBytesMax: FRAME_BYTES_MAX, workerFrameBytesMax: FRAME_BYTES_MAX };
  const start = () => startNode(t, { limits });
  const receiver = await start();
  const senders = { replica: await start(), worker: await start(), witness: await start() };
  const { replica, worker, witness } = senders;
  const members = new Map([receiver, replica, witness].map((one) => [one.self, one.addresses()]));
  for (const node of [receiver, replica, witness]) node.admit(members, new Set([witness.self]));
  receiver.admitOnDemand(worker.self, { role: 'worker', addresses: [] });
  worker.admitOnDemand(receiver.self, { role: 'replica', addresses: receiver.addresses() });
  const random = seededRandom(1);
  const actors = createActorSystem({ clock, logger, random }, { node: receiver.self });
  t.teardown(() => actors.shutdown());
  const send = (role: PeerRole, method: string, body: unknown) =>
    senders[role].request(receiver.self, method, body, { deadlineMs: 60_000 }).then(
      () => 'answered',
      (error: unknown) => (error instanceof SkeinError ? error.code : String(error)),
    );
  return { mesh: receiver, actors, inbox: createInbox(receiver, actors), replica, send };
}

type Trial = {
  readonly senders: readonly PeerRole[];
  readonly body: unknown;
  readonly bytesMax: number | undefined;
  readonly send: (role: PeerRole, body: unknown) => Promise<string>;
  /** The bodies that the handler has got. */
  readonly handled: readonly unknown[];
};

async function tryEveryWay(t: Test, trial: Trial): Promise<void> {
  const { senders, body, bytesMax = BYTES_MAX, send, handled } = trial;
  for (const role of ROLES.filter((one) => !senders.includes(one)))
    t.equal(await send(role, body), 'not-admitted', `from a ${role}`);
  for (const role of senders) {
    for (const other of malformed(body))
      t.equal(await send(role, other), 'message-invalid', JSON.stringify(other));
    t.equal(await send(role, new Uint8Array(bytesMax)), 'frame-too-large', 'oversized');
  }
  t.strictSame(handled, [], 'none has reached the handler');
  for (const role of senders) t.equal(await send(role, body), 'answered', `from a ${role}`);
  t.equal(
    JSON.stringify(handled),
    JSON.stringify(
      senders.map(() => body),
      withBuffers,
    ),
  );
}

/** The mesh delivers bytes as a Buffer. */
const withBuffers = (_key: string, value: unknown) =>
  value instanceof Uint8Array ? Buffer.from(value).toJSON() : value;

t.setTimeout(0);
const messages = await declared<Message>('declareMessage');
const orders = await declared<Order>('declareOrder');

t.test('messages: each has an example, under a name of its own', async (t) => {
  const names = (all: readonly { method: string }[]) => all.map(({ method }) => method).sort();
  t.strictSame(names(messages), names(MESSAGES));
  t.strictSame(orders.map(({ actor }) => actor).sort(), Object.keys(ORDERS).sort());
});

t.test('messages: only a well-formed one of an allowed role reaches its actor', async (t) => {
  const { inbox, send } = await startScene(t);
  for (const message of messages) {
    const { method, bytesMax } = message;
    const example = MESSAGES.find((one) => one.method === method);
    const handled: unknown[] = [];
    inbox.serve(message, (body) => void handled.push(body));
    await t.test(method, (t) =>
      tryEveryWay(t, {
        senders: example?.senders ?? [],
        body: example?.body,
        bytesMax,
        handled,
        send: (role, body) => send(role, method, body),
      }),
    );
  }
});

t.test('orders: only a well-formed one of a replica reaches its actor', async (t) => {
  const { replica, send, ...node } = await startScene(t);
  inboxOn(replica).serve(CONFIRM_TERM, () => true);
  const receiver = new OrderReceiver({ ...node, isReplica: () => true }, 'node');
  for (const order of orders) {
    const { actor, bytesMax } = order;
    const handled: unknown[] = [];
    receiver.serve(order, async (body) => void handled.push(body));
    await t.test(actor, (t) =>
      tryEveryWay(t, {
        senders: ['replica'],
        body: ORDERS[actor],
        bytesMax,
        handled,
        send: (role, message) => send(role, DELIVER_ORDER.method, { actor, term: 1, message }),
      }),
    );
  }
});

t.test('orders: the same holds for the methods of release 0.4.0', async (t) => {
  const { replica: _oldLeader, send, ...node } = await startScene(t);
  const receiver = new OrderReceiver({ ...node, isReplica: () => true }, 'node');
  for (const order of orders) {
    const { actor, bytesMax, formerly } = order;
    if (formerly === undefined) continue;
    const handled: unknown[] = [];
    receiver.serve(order, async (body) => void handled.push(body));
    const withTerm = (body: unknown) =>
      formerly.hasTerm && isRecord(body) && !(body instanceof Uint8Array)
        ? { ...body, term: 1 }
        : body;
    await t.test(formerly.method, (t) =>
      tryEveryWay(t, {
        senders: ['replica'],
        body: ORDERS[actor],
        bytesMax,
        handled,
        send: (role, body) => send(role, formerly.method, withTerm(body)),
      }),
    );
  }
});
