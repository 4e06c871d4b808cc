/**
 * Runs the calls that create, start or remove the parts of a pod, one at a time for each pod and each
 * to its end, as a kubelet does. containerd relies on both rules. After a cancelled start it leaves
 * the OCI runtime's process and a shim behind. And if a container is created while its sandbox is
 * being removed, containerd 2.1 crashes at the removal of that container.
 */

import { abortableWait } from '../../../../../src/lib/async.ts';
import type { Clock, Timer } from '../../../../../src/lib/clock.ts';
import { hasCode } from '../../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';

/** How long a call may go on after its caller has stopped waiting. */
const ABANDONED_MS_MAX = 120_000;

export class PodTurns {
  readonly #clock: Clock;
  readonly #locks = new KeyedMutex();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Rejects as soon as `signal` fires. Work that has begun then goes on and keeps the pod's turn,
   * unless the reason is a deadline: a start that is reported as failed must not succeed later.
   */
  async run<T>(
    podUid: string,
    signal: AbortSignal,
    work: (signal: AbortSignal) => Promise<T>,
  ): Promise<T> {
    const release = await this.#locks.take(podUid, signal);
    const own = new AbortController();
    let timer: Timer | undefined;
    const onAbort = () => {
      if (hasCode(signal.reason, 'deadline-exceeded')) own.abort(signal.reason);
      else timer = this.#clock.after(ABANDONED_MS_MAX, () => own.abort());
    };
    if (signal.aborted) own.abort(signal.reason);
    else signal.addEventListener('abort', onAbort, { once: true });
    const working = (async () => work(own.signal))().finally(() => {
      signal.removeEventListener('abort', onAbort);
      timer?.cancel();
      release();
    });
    return abortableWait(working, signal);
  }

  /** Resolves when the work that the pod has by now is done. */
  async settled(podUid: string, signal: AbortSignal): Promise<void> {
    (await this.#locks.take(podUid, signal))();
  }
}
