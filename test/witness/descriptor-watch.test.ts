import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { watchDescriptors } from '../../src/witness/descriptor-watch.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

t.test('witness: it reports a lack of descriptors while that lasts, and its end', async (t) => {
  const clock = new VirtualClock();
  const stopping = new AbortController();
  const sent: string[] = [];
  const mesh = {
    peers: () => [
      { peer: 'replica', connected: true, addresses: [] },
      { peer: 'away', connected: false, addresses: [] },
    ],
    request: async (peer: string, _: string, body: unknown) => {
      sent.push(`${clock.monotonicMs() / 1000} s: ${peer} ${JSON.stringify(body)}`);
    },
  };
  const run = async () => {
    if ([20_000, 30_000].includes(clock.monotonicMs())) throw new Error('EMFILE');
  };
  const watching = watchDescriptors({ mesh, clock, probe: { run } }, stopping.signal);
  for (let round = 0; round < 6; round++) {
    clock.advance(10_000);
    await nextTurn();
  }
  stopping.abort();
  await watching;
  t.strictSame(sent, [
    '20 s: replica {"isExhausted":true}',
    '30 s: replica {"isExhausted":true}',
    '40 s: replica {"isExhausted":false}',
  ]);
});
