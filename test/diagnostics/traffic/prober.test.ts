import t from 'tap';
import { Prober } from '../../../src/diagnostics/traffic/prober.ts';
import { type Outcome, PROBE_MS, PROBES_MAX } from '../../../src/diagnostics/traffic/protocol.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

/** The distinct outcomes of each of two full batches that arrive together. */
async function probeTwice(answer: 'open' | undefined): Promise<(Outcome | null)[][]> {
  const clock = new VirtualClock();
  const components = { clock, clusterAddresses: () => ({ nodes: [], ranges: [] }) };
  const prober = new Prober(components, () => ({ answer: () => answer, close() {} }));
  const batch = Array(PROBES_MAX).fill({ kind: 'port', address: '127.0.0.1', port: 80 });
  const answers = Promise.all([prober.probe(batch), prober.probe(batch)]);
  while (clock.monotonicMs() <= PROBE_MS) {
    await new Promise(setImmediate);
    clock.advance(50);
  }
  return (await answers).map((outcomes) => [...new Set(outcomes)]);
}

t.test(
  'prober: the probes of a second question wait for their turn, but not for long',
  async (t) => {
    t.strictSame(await probeTwice('open'), [['open'], ['open']]);
    t.strictSame(await probeTwice(undefined), [['timeout'], [null]]);
  },
);
