/** Large bodies under way share a limited amount of memory. */

import { EventEmitter } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import t from 'tap';
import { readBody } from '../../../src/api/http/body.ts';
import { RequestBodyBudget } from '../../../src/api/http/request-body-budget.ts';

function begin(budget: RequestBodyBudget, length: number) {
  const headers = { 'content-length': String(length) };
  const request = Object.assign(new EventEmitter(), { headers }) as unknown as IncomingMessage;
  const response = new EventEmitter() as unknown as ServerResponse;
  const arrival = budget.arrival({ request, response });
  const send = (bytes: number) => void request.emit('data', Buffer.alloc(bytes));
  return { request, response, arrival, send };
}

t.test('bodies: at the memory limit, the slowest is refused', async (t) => {
  const budget = new RequestBodyBudget(1_000_000);
  const [first, second, third] = [600_000, 600_000, 600_000].map((size) => begin(budget, size));
  const small = begin(budget, 2_000);
  first?.send(400_000);
  second?.send(600_000);
  second?.request.emit('end');
  await second?.arrival;
  small.send(2_000);
  small.request.emit('end');
  third?.send(100_000);
  await first?.arrival;
  await t.rejects(readBody(first?.request as IncomingMessage), {
    status: { code: 429 },
  } as object as Error);
  t.equal((await readBody(second?.request as IncomingMessage)).length, 600_000);
  t.equal((await readBody(small.request)).length, 2_000);
  second?.response.emit('close');
  third?.send(500_000);
  third?.request.emit('end');
  t.equal((await readBody(third?.request as IncomingMessage)).length, 600_000);
});
