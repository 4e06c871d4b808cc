/**
 * Runs the calls that create, start or remove the parts of a pod as a kubelet does:
 *
 * - A call is not cancelled when its pod is deleted. After a cancelled start, containerd leaves the
 *   OCI runtime's process and a shim behind.
 * - The calls of one pod run one at a time. If a container is created while its sandbox is being
 *   removed, containerd 2.1 crashes at the removal of that container.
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
      if (isDeadline(signal.reason)) own.abort(signal.reason);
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

  /** Resolves when the pod's running and queued calls have ended. */
  async settled(podUid: string, signal: AbortSignal): Promise<void> {
    (await this.#locks.take(podUid, signal))();
  }
}

/** True for the reason of `withDeadline`, and for that of `AbortSignal.timeout`. */
function isDeadline(reason: unknown): boolean {
  return (
    hasCode(reason, 'deadline-exceeded') || (reason as Error | undefined)?.name === 'TimeoutError'
  );
}
