/** Fills a node's history, once in every step. */

import { withDeadline } from '../../lib/async.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { CounterReader } from './counter-reader.ts';
import type { NodeHistory } from './node-history.ts';
import { SAMPLE_MS } from './track.ts';

type Components = {
  readonly reader: Pick<CounterReader, 'machine' | 'pods'>;
  readonly history: NodeHistory;
  readonly clock: Clock;
  readonly log: Logger;
};

const RUNTIME_DEADLINE_MS = 10_000;
/** A timer may fire a little early, and the sample would then fall into the previous step. */
const MARGIN_MS = 50;

/**
 * Starts sampling, and returns the function that stops it. A failed or late sample leaves a gap.
 */
export function startSampler(
  { reader, history, clock, log }: Components,
  { nodeName, directory }: { readonly nodeName: string; readonly directory: string },
): () => void {
  const stopped = new AbortController();
  let timer: Timer | undefined;

  async function sample(): Promise<void> {
    const machine = await reader.machine(directory);
    history.recordNode(clock.monotonicMs(), machine);
    const pods = await withDeadline((signal) => reader.pods(nodeName, signal), {
      deadlineMs: RUNTIME_DEADLINE_MS,
      clock,
      signal: stopped.signal,
      what: 'reading the usage of pods',
    });
    history.recordPods(clock.monotonicMs(), pods);
  }

  function schedule(): void {
    if (stopped.signal.aborted) return;
    timer = clock.after(SAMPLE_MS - (clock.monotonicMs() % SAMPLE_MS) + MARGIN_MS, () => {
      sample()
        // Debug level is enough, since the pod agent already reports a runtime that is down.
        .catch((error) => log.debug({ error: messageOf(error) }, 'usage history has a gap'))
        .finally(schedule);
    });
  }

  schedule();
  return () => {
    stopped.abort();
    timer?.cancel();
  };
}
