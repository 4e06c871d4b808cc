/** The heartbeat of consoles, on a virtual clock. */

import { setImmediate as turn } from 'node:timers/promises';
import t from 'tap';
import { heartbeats } from '../../../src/diagnostics/routes/heartbeat.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

t.test('heartbeat: streams beat together, tell of the quorum, and end', async (t) => {
  const clock = new VirtualClock();
  let problem: string | undefined;
  const health = [{ name: 'quorum', of: 'ready', check: () => problem } as const];
  const open = (signal = new AbortController().signal) => {
    const seen: string[] = [];
    void (async () => {
      for await (const line of heartbeats({ clock, health }, signal)) {
        seen.push(`${clock.monotonicMs()} ${line}`);
      }
      seen.push('end');
    })();
    return seen;
  };
  const pass = async (seconds: number) => {
    for (let left = seconds; left > 0; left--) {
      await turn();
      clock.advance(1000);
    }
    await turn();
  };

  const first = open();
  await pass(1);
  const leaving = new AbortController();
  const second = open(leaving.signal);
  await pass(3);
  problem = 'no leader is known';
  await pass(3);
  leaving.abort();
  await pass(60);
  const [sound, cutOff] = ['{"quorum":true}\n', '{"quorum":false}\n'];
  t.same(second, [`1000 ${sound}`, `3000 ${sound}`, `6000 ${cutOff}`, 'end']);
  t.same(first.slice(0, 3), [`0 ${sound}`, `3000 ${sound}`, `6000 ${cutOff}`]);
  t.same(first.slice(-2), [`60000 ${cutOff}`, 'end']);
});
