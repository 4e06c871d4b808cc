/** Requests that wait: how a wait ends without seats, and how little is begun in one turn of the event loop. */

import { setImmediate } from 'node:timers/promises';
import t from 'tap';
import { FlowControl, type Pass } from '../../../src/api/flow-control/flow-control.ts';
import { Registry } from '../../../src/lib/metrics.ts';
import type { StoredObject, StoreReader } from '../../../src/store/types.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const SCHEMA = {
  metadata: { name: 'all' },
  spec: {
    priorityLevelConfiguration: { name: 'all' },
    distinguisherMethod: { type: 'ByUser' },
    rules: [
      {
        subjects: [{ kind: 'Group', group: { name: '*' } }],
        nonResourceRules: [{ verbs: ['*'], nonResourceURLs: ['*'] }],
      },
    ],
  },
};
const QUEUING = { queues: 64, handSize: 1, queueLengthLimit: 200 };
const LEVEL = {
  metadata: { name: 'all' },
  spec: {
    type: 'Limited',
    limited: { nominalConcurrencyShares: 995, limitResponse: { type: 'Queue', queuing: QUEUING } },
  },
};

/** A store that holds the one schema and the one level. */
const store: Pick<StoreReader, 'view' | 'watch'> = {
  view: (prefix) => {
    const object = prefix.includes('flowschemas') ? SCHEMA : LEVEL;
    const values = () => [{ object } as unknown as StoredObject].values();
    return { revision: 1 as ReturnType<StoreReader['revision']>, size: 1, values };
  },
  watch: () => ({ kind: 'watching', watch: { close: () => undefined } }),
};

function start(options: { readonly seats: number; readonly waitingMax?: number }) {
  const clock = new VirtualClock();
  const control = new FlowControl({ store, clock, metrics: new Registry() }, options);
  const enter = async (name: string, signal = new AbortController().signal): Promise<Pass> => {
    const flow = control.classify({ user: { name, groups: [] }, verb: 'get', path: '/' });
    return control.enter(flow, 1, signal);
  };
  return { clock, control, enter };
}

const tooMany = { message: 'Too many requests, please try again later.' };

t.test('flow control: a long wait ends with 429, and a cancelled request is removed', async (t) => {
  const { clock, enter } = start({ seats: 1 });
  const first = await enter('ann');
  const leaving = new AbortController();
  const left = enter('ben', leaving.signal);
  const late = enter('ann');
  leaving.abort(new Error('gone'));
  await t.rejects(left, { message: 'gone' });
  const outcome = t.rejects(late, tooMany);
  clock.advance(14_000);
  const next = enter('cem');
  clock.advance(2_000);
  await outcome;
  first.leave();
  (await next).leave();
});

t.test(
  'flow control: at the limit of waiting requests, the longest queue loses its newest',
  async (t) => {
    const { enter } = start({ seats: 1, waitingMax: 10 });
    const first = await enter('flood');
    const codes: Record<string, string[]> = { flood: [], ann: [] };
    const ask = async (name: string) => {
      const answer = await enter(name).then(
        (pass) => pass.leave() ?? 'served',
        () => 'rejected',
      );
      codes[name]?.push(answer);
    };
    const all = [...Array.from({ length: 10 }, () => ask('flood')), ask('ann')];
    await setImmediate();
    t.same(codes, { flood: ['rejected'], ann: [] });
    first.leave();
    await Promise.all(all);
    t.same(codes['ann'], ['served']);
    t.equal(codes['flood']?.filter((code) => code === 'served').length, 9);
  },
);

t.test(
  'flow control: waiting requests are dispatched a few per turn, however many seats are free',
  async (t) => {
    const { enter } = start({ seats: 20 });
    const passes = await Promise.all(Array.from({ length: 20 }, () => enter('flood')));
    let begun = 0;
    const flood = Array.from({ length: 60 }, async () => {
      const pass = await enter('flood');
      begun++;
      pass.leave();
    });
    await setImmediate();
    t.equal(begun, 0);
    for (const pass of passes) pass.leave();
    const turns: number[] = [];
    while (begun < 60 && turns.length < 100) {
      const before = begun;
      await setImmediate();
      turns.push(begun - before);
    }
    t.ok(Math.max(...turns) <= 4, `begun by turn: ${turns.join(' ')}`);
    await Promise.all(flood);
  },
);

t.test('flow control: a flooded queue is paced, and others do not wait for it', async (t) => {
  const { clock, enter } = start({ seats: 1 });
  const served: string[] = [];
  const ask = async (name: string) => {
    (await enter(name)).leave();
    served.push(name);
  };
  const turns = async () => {
    for (let turn = 0; turn < 20; turn++) await setImmediate();
  };
  const first = await enter('flood');
  const flood = Array.from({ length: 150 }, () => ask('flood'));
  first.leave();
  await turns();
  await ask('ann');
  t.same(served, ['flood', 'ann']);
  clock.advance(2);
  await turns();
  t.same(served, ['flood', 'ann', 'flood']);
  clock.advance(1_000);
  await Promise.all(flood);
  t.equal(served.length, 151, 'a second after the flood, the rest is served without pauses');
});
