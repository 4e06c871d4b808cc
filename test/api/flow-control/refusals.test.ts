/** Clients that come back at once do not fill the server's time with refusals. */

import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { Refusals } from '../../../src/api/flow-control/refusals.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

t.test('refusals: the first are sent at once, further ones at a limited rate', async (t) => {
  const clock = new VirtualClock();
  const refusals = new Refusals(clock);
  const { signal } = new AbortController();
  let told = 0;
  let isOver = false;
  const client = async () => {
    while (!isOver) await refusals.reject(new Error('no'), signal).catch(() => told++);
  };
  const clients = Array.from({ length: 300 }, client);
  await setImmediate();
  t.equal(told, 20);
  for (let step = 0; step < 200; step++) {
    clock.advance(10);
    await setImmediate();
  }
  t.ok(told > 900 && told < 1100, `${told} refusals in two seconds`);
  isOver = true;
  clock.advance(2_000);
  await Promise.all(clients);
});

t.test('refusals: a cancelled request is not delayed', async (t) => {
  const refusals = new Refusals(new VirtualClock());
  const controller = new AbortController();
  const heard = Array.from({ length: 30 }, () =>
    refusals.reject(new Error('no'), controller.signal),
  );
  const all = Promise.allSettled(heard);
  controller.abort();
  t.equal((await all).length, 30);
});
