import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { addStartProbes } from '../../../../../agents/node/pods/sandbox/start-probes.ts';
import { NodeEvidence } from '../../../../../src/health/node-evidence.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

/** Returns the seconds after which a test sandbox that never starts is a symptom. */
async function secondsUntilHung(isCrowded: () => boolean): Promise<number> {
  const clock = new VirtualClock();
  const evidence = new NodeEvidence({ clock, log: silentLogger });
  const runtime = { list: async () => [], ensureSandboxImage: () => new Promise(() => {}) };
  const ports = { evidence, clock, isCrowded, runtime, settings: {} };
  const remove = addStartProbes(ports as unknown as Parameters<typeof addStartProbes>[0]);
  evidence.doubt('sandbox');
  let seconds = 0;
  for (; seconds < 200 && evidence.symptoms().length === 0; seconds++) {
    clock.advance(1_000);
    await nextTurn();
  }
  remove();
  return seconds;
}

t.test('start probes: overloaded processors excuse a slow sandbox, but not for ever', async (t) => {
  t.equal(await secondsUntilHung(() => false), 16);
  t.equal(await secondsUntilHung(() => true), 64);
});
