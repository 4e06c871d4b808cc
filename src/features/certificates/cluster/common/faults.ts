/** What keeps a certificate from being issued, and how long to wait after it. Pure. */

import { ApiError, isAlreadyExists, isConflict, isTransient } from '../../../../client/errors.ts';
import { backoffMs } from '../../../../lib/backoff.ts';
import { hasCode, SkeinError } from '../../../../lib/errors.ts';
import type { Random } from '../../../../lib/random.ts';
import type { Pause } from '../../kinds/common.ts';

/** The reason and message of a condition or an event. */
export type Note = { readonly reason: string; readonly message: string };

export type FaultOptions = {
  /**
   * The current order cannot succeed any more. The backoff is then longer, because the server
   * rate-limits new orders. Default false.
   */
  readonly endsOrder?: boolean;
  /** The shortest wait. Default 0. */
  readonly retryAfterMs?: number;
};

type Counts = { readonly errors?: number | undefined; readonly failedOrders?: number | undefined };

const MINUTE_MS = 60_000;
const ERROR_BACKOFF = { initialMs: 2_000, maxMs: 10 * MINUTE_MS };
/** Allows four orders in the first hour. Let's Encrypt allows five failed validations an hour. */
const ORDER_BACKOFF = { initialMs: MINUTE_MS, factor: 4, maxMs: 6 * 60 * MINUTE_MS };
/** Caps every pause. No known rate limit has a period of more than a week. */
const PAUSE_MS_MAX = 8 * 24 * 60 * MINUTE_MS;
const CLOCK_SKEW_MS_MAX = 10 * MINUTE_MS;
/** Messages are truncated, because they may quote text from the server. */
const MESSAGE_CHARACTERS_MAX = 1000;

/** An error that is reported in the status. Its message says what the operator should do. */
export class Fault extends SkeinError {
  readonly reason: string;
  readonly options: FaultOptions;

  constructor(reason: string, message: string, options: FaultOptions = {}) {
    super('remote-failed', message.replace(/\p{Cc}+/gu, ' ').slice(0, MESSAGE_CHARACTERS_MAX));
    this.reason = reason;
    this.options = options;
  }
}

/**
 * Converts an error into a Fault for the status. Rethrows errors that the reconciler should simply
 * retry, such as conflicts and transient API errors.
 */
export function faultOf(error: unknown): Fault {
  if (error instanceof Fault) return error;
  if (hasCode(error, 'deadline-exceeded'))
    return new Fault('ServerUnreachable', `${error.message}; check the uplink`);
  if (
    !(error instanceof ApiError) ||
    isConflict(error) ||
    isAlreadyExists(error) ||
    isTransient(error)
  )
    throw error;
  return new Fault(
    'WriteRefused',
    `${error.message}; check the namespace's quota and admission policies`,
  );
}

/** The counts and the pause after one more fault. */
export function afterFault(
  { errors = 0, failedOrders = 0 }: Counts,
  fault: Fault,
  { nowMs, random }: { readonly nowMs: number; readonly random: Random },
): Counts & { readonly pause: Pause } {
  const { endsOrder = false, retryAfterMs = 0 } = fault.options;
  const ownMs = endsOrder
    ? backoffMs(failedOrders, ORDER_BACKOFF, random)
    : backoffMs(errors, ERROR_BACKOFF, random);
  const pause = pauseOf(fault, nowMs, Math.max(ownMs, retryAfterMs));
  return endsOrder
    ? { pause, errors: undefined, failedOrders: failedOrders + 1 }
    : { pause, errors: errors + 1 };
}

/** A pause that begins at the wall time `nowMs`. */
export function pauseOf({ reason, message }: Note, nowMs: number, lengthMs: number): Pause {
  const until = new Date(nowMs + Math.min(lengthMs, PAUSE_MS_MAX)).toISOString();
  return { since: new Date(nowMs).toISOString(), until, reason, message };
}

/**
 * The time left of a pause. A pause that begins in the future was written by a clock that was
 * ahead, and counts as over.
 */
export function remainingMs(pause: Pause | undefined, nowMs: number): number {
  if (pause === undefined || Date.parse(pause.since) > nowMs + CLOCK_SKEW_MS_MAX) return 0;
  return Math.max(0, Date.parse(pause.until) - nowMs);
}

/** The wait that a Retry-After header asks for (RFC 9110, 10.2.3); 0 if it is absent or malformed. */
export function retryAfterMs(header: string | undefined, nowMs: number): number {
  const text = header?.trim() ?? '';
  return /^\d+$/.test(text) ? Number(text) * 1000 : Math.max(0, Date.parse(text) - nowMs || 0);
}
