import { setImmediate as nextTurn } from 'node:timers/promises';
import t from 'tap';
import { NodeEvidence } from '../../src/health/node-evidence.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger } from '../../src/lib/logger.ts';
import { testPacketSizesIfOutdated } from '../../src/workers/worker/packet-sizes.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

t.test('worker: an outdated state leads to the finding of a wrong MTU', async (t) => {
  const clock = new VirtualClock();
  const evidence = new NodeEvidence({ clock, log: silentLogger });
  const request = async (_peer: string, _method: string, body: unknown) => {
    if ((body as Uint8Array).length > 1500) throw new SkeinError('deadline-exceeded', 'no answer');
  };
  const peers = () => ['a', 'b'];
  t.teardown(testPacketSizesIfOutdated({ mesh: { request }, clock, evidence, peers }));
  const partsAfter = async (seconds: number) => {
    for (let left = seconds; left > 0; left--) {
      clock.advance(1000);
      await nextTurn();
    }
    return evidence.symptoms().map(({ part }) => part);
  };
  evidence.note('clock', 'wrong');
  t.strictSame(await partsAfter(10), ['clock']);
  evidence.note('cluster-state', 'outdated');
  t.strictSame(await partsAfter(5), ['link', 'cluster-state', 'clock']);
});
