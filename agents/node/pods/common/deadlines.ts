/** Timeouts for calls to the runtime, CNI and the API, and detection of wall clock steps. */

import { withDeadline } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';

const DEADLINE_MS = {
  create: 60_000,
  start: 60_000,
  /** The creation and the start of a sandbox. */
  sandbox: 120_000,
  inspect: 10_000,
  list: 20_000,
  remove: 30_000,
  /** Added to the grace period. */
  stop: 15_000,
  kill: 10_000,
  resize: 10_000,
  attach: 30_000,
  detach: 30_000,
  /** git clones, NFS mounts and fsGroup changes can be slow. */
  volumes: 120_000,
  groups: 15_000,
  logsTail: 5_000,
  api: 15_000,
} as const;

export type CallContext = { readonly clock: Clock; readonly signal: AbortSignal };

/**
 * How long `withPatience` waits beyond a timeout. Only a call that will never be answered should
 * take this long.
 */
const PATIENCE_MS = 180_000;

/** Smaller changes of the wall clock are treated as NTP slewing, not as steps. */
const STEP_MS_MIN = 1_000;

/** Runs `work` under the timeout for its kind of call. Rejects with deadline-exceeded. */
export function withTimeout<T>(
  call: keyof typeof DEADLINE_MS,
  { clock, signal }: CallContext,
  work: (signal: AbortSignal) => Promise<T>,
  extraMs = 0,
): Promise<T> {
  const deadlineMs = DEADLINE_MS[call] + extraMs;
  return withDeadline(work, { deadlineMs, clock, what: `the ${call} call`, signal });
}

/**
 * Like `withTimeout`, for a call that a slow runtime would never finish if it were restarted at
 * each timeout. At the usual timeout `onOverdue` gets a message and the call continues.
 * `PATIENCE_MS` later the call rejects with deadline-exceeded.
 */
export function withPatience<T>(
  call: keyof typeof DEADLINE_MS,
  context: CallContext,
  work: (signal: AbortSignal) => Promise<T>,
  onOverdue?: (problem: string) => void,
): Promise<T> {
  const problem = `the ${call} call did not end within ${DEADLINE_MS[call]} ms`;
  const timer = onOverdue && context.clock.after(DEADLINE_MS[call], () => onOverdue(problem));
  return withTimeout(call, context, work, PATIENCE_MS).finally(() => timer?.cancel());
}

/** `take` returns how many milliseconds the wall clock was stepped since the last call, or 0. */
export class ClockSteps {
  readonly #clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  #offsetMs: number;

  constructor(clock: Pick<Clock, 'nowMs' | 'monotonicMs'>) {
    this.#clock = clock;
    this.#offsetMs = clock.nowMs() - clock.monotonicMs();
  }

  take(): number {
    const offsetMs = this.#clock.nowMs() - this.#clock.monotonicMs();
    const stepMs = offsetMs - this.#offsetMs;
    if (Math.abs(stepMs) < STEP_MS_MIN) return 0;
    this.#offsetMs = offsetMs;
    return stepMs;
  }
}
