/** The memory of concurrent lists: who waits, who is refused, and who is disconnected. */

import { EventEmitter, once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { ListBudget, type ListTicket } from '../../../src/api/http/list-budget.ts';
import { PIECE_BYTES, send } from '../../../src/api/http/respond.ts';
import { put } from '../../support/store-values.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { startServer } from './harness.ts';

const MIB = 1024 ** 2;
/** A list of this many objects is charged 2 MiB. */
const MANY = MIB / 16;

class Response extends EventEmitter {
  writableLength = 0;
  destroyed = false;

  destroy(): void {
    this.destroyed = true;
    this.emit('close');
  }
}

/** A budget for four lists of MANY objects, of which one user may have three. */
function setUp() {
  const clock = new VirtualClock();
  const budget = new ListBudget(clock, 8 * MIB);
  const enter = (name: string, objects = MANY) => {
    const response = new Response();
    const controller = new AbortController();
    const list = { response, controller, state: 'waiting' as unknown, ticket: {} as ListTicket };
    const user = { name, groups: [] };
    const { signal } = controller;
    const asked = { response: response as unknown as ServerResponse, user, signal };
    Promise.resolve(budget.enter(asked, objects)).then(
      (ticket) => Object.assign(list, { state: 'admitted', ticket }),
      (error) => Object.assign(list, { state: error.status ?? 'aborted' }),
    );
    return list;
  };
  const statesOf = async (...lists: { state: unknown }[]) => {
    await nextTurn();
    return lists.map(({ state }) => state);
  };
  return { clock, enter, statesOf, fill: () => ['a', 'b', 'c', 'd'].map((name) => enter(name)) };
}

t.test('list budget: lists without room wait, and continue in their order', async (t) => {
  const { clock, enter, statesOf, fill } = setUp();
  const [first] = fill();
  const [gone, next, last] = [enter('e'), enter('f'), enter('g')];
  t.strictSame(await statesOf(gone, next, last), ['waiting', 'waiting', 'waiting']);
  gone.controller.abort();
  first?.response.emit('close');
  t.strictSame(await statesOf(gone, next, last), ['aborted', 'admitted', 'waiting']);
  t.strictSame(await statesOf(enter('h', 100)), ['admitted'], 'a short list does not wait');
  clock.advance(15_000);
  t.match(await statesOf(last), [{ code: 429, details: { retryAfterSeconds: 1 } }]);
  t.equal(clock.msToNext(), undefined, 'no timer runs while no list waits');
});

t.test('list budget: a full queue refuses at once', async (t) => {
  const { enter, statesOf, fill } = setUp();
  fill();
  const queued = Array.from({ length: 1_001 }, () => enter('e'));
  t.match(await statesOf(...queued.slice(-2)), ['waiting', { code: 429 }]);
});

t.test('list budget: a list larger than the budget is served', async (t) => {
  const { enter, statesOf } = setUp();
  t.strictSame(await statesOf(enter('a', 100 * MANY)), ['admitted']);
});

t.test("list budget: one user's lists leave room for another user", async (t) => {
  const { enter, statesOf } = setUp();
  const flood = Array.from({ length: 10 }, () => enter('a'));
  t.equal((await statesOf(...flood)).lastIndexOf('admitted'), 2);
  t.strictSame(await statesOf(enter('b')), ['admitted']);
});

t.test("list budget: one user's full queue refuses no list that has room", async (t) => {
  const { enter, statesOf } = setUp();
  const flood = Array.from({ length: 1_004 }, () => enter('a'));
  t.match(await statesOf(...flood.slice(-2), enter('b')), ['waiting', { code: 429 }, 'admitted']);
});

t.test('list budget: a user who waits for their own share disconnects no other user', async (t) => {
  const { clock, enter, statesOf } = setUp();
  const [other, own] = [enter('b', 0), enter('a')];
  const [, , waiting] = [enter('a'), enter('a'), enter('a')];
  for (const { response } of [other, own]) response.writableLength = PIECE_BYTES;
  clock.advance(5_000);
  t.strictSame(await statesOf(waiting), ['admitted']);
  t.strictSame([other.response.destroyed, own.response.destroyed], [false, true]);
});

t.test(
  'list budget: only a silent client is disconnected, and only for a waiting list',
  async (t) => {
    const { clock, enter, statesOf, fill } = setUp();
    const responses = fill().map(({ response }) => response);
    const [_computing, reading, ...silent] = responses;
    for (const response of [reading, ...silent])
      if (response) response.writableLength = PIECE_BYTES;
    clock.advance(20_000);
    const waiting = enter('e');
    for (let second = 0; second < 5; second++) {
      clock.advance(1_000);
      reading?.emit('drain');
    }
    t.strictSame(await statesOf(waiting), ['admitted']);
    const disconnected = responses.map(({ destroyed }) => destroyed);
    t.strictSame(disconnected, [false, false, true, false]);
  },
);

t.test('list budget: bodies are built whole only in half of the budget', async (t) => {
  const { enter, statesOf } = setUp();
  const lists = Array.from({ length: 16 }, () => enter('a', 0));
  await statesOf();
  t.notOk(lists[0]?.ticket.mayBuild(MIB), 'a large body is streamed');
  const built = lists.filter(({ ticket }) => ticket.mayBuild(MIB / 2));
  t.equal(built.length, 4);
  built[0]?.response.emit('close');
  t.ok(lists[7]?.ticket.mayBuild(MIB / 2), 'the room returns when a response closes');
});

t.test('response: a connection gets a large body piece by piece', async (t) => {
  const chunks: Buffer[] = [];
  let unsentMax = 0;
  const connection = new Writable({
    highWaterMark: PIECE_BYTES,
    write(chunk, _encoding, done) {
      unsentMax = Math.max(unsentMax, this.writableLength);
      chunks.push(chunk);
      setImmediate(done);
    },
  });
  const response = Object.assign(connection, { writeHead() {} }) as unknown as ServerResponse;
  const parts = [Buffer.from('head'), Buffer.alloc(MIB + 1, 'body')];
  send(response, 200, 'application/json', parts);
  await once(connection, 'finish');
  t.ok(Buffer.concat(chunks).equals(Buffer.concat(parts)));
  t.ok(unsentMax < 2 * PIECE_BYTES, `${unsentMax} bytes waited in the connection`);
});

const CM = '/api/v1/namespaces/default/configmaps';

async function serverWith(t: Parameters<typeof startServer>[0], count: number, bytes: number) {
  const server = await startServer(t, { listBytesMax: 3 * MIB });
  await server.createNamespace();
  for (let n = 0; n < count; n++) {
    const value = { metadata: { name: `c${n}` }, data: { text: 'x'.repeat(bytes) } };
    const operations = [put(`/core/configmaps/default/c${n}`, value)];
    await server.store.transact({ checks: [], operations });
  }
  return server;
}

t.test('lists: clients that do not read keep no other list from being served', async (t) => {
  // Each list is larger than what the kernel buffers, and the budget has room for two lists.
  const server = await serverWith(t, 120, 250_000);
  const stuck = await Promise.all([server.open(CM), server.open(CM)]);
  const { code, body } = await server.ask(CM);
  t.same([code, body.items.length], [200, 120]);
  const reads = await Promise.allSettled(stuck.map((response) => buffer(response)));
  t.equal(reads.filter(({ status }) => status === 'rejected').length, 1, 'one was disconnected');
});

t.test('lists: a list without room for its body is streamed in each format', async (t) => {
  const server = await serverWith(t, 20, 10_000);
  for (const accept of [
    'application/json',
    'application/yaml',
    'application/vnd.kubernetes.protobuf',
    'application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io',
  ]) {
    const { code, headers, text } = await server.ask(CM, { headers: { accept } });
    t.same([code, headers['content-length']], [200, undefined], accept);
    t.equal(new Set(text.match(/c\d+/g)).size, 20);
  }
});
