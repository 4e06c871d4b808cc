/** What keeps a certificate from being issued, and how long to wait after it. Pure. */

import { ApiError, isAlreadyExists, isConflict, isTransient } from '../../../../client/errors.ts';
import { backoffMs } from '../../../../lib/backoff.ts';
import { hasCode, SkeinError } from '../../../../lib/errors.ts';
import type { Random } from '../../../../lib/random.ts';
import type { Pause } from '../../kinds/common.ts';

/** Of a condition or an event. */
export type Note = { readonly reason: string; readonly message: string };

export type FaultOptions = {
  /** Only a new order can succeed, and the server counts those. Default false. */
  readonly endsOrder?: boolean;
  /** The shortest wait. Default 0. */
  readonly retryAfterMs?: number;
};

type Counts = { readonly errors?: number | undefined; readonly failedOrders?: number | undefined };

const MINUTE_MS = 60_000;
const ERROR_BACKOFF = { initialMs: 2_000, maxMs: 10 * MINUTE_MS };
/** Four orders in the first hour: Let's Encrypt allows five failed validations. */
const ORDER_BACKOFF = { initialMs: MINUTE_MS, factor: 4, maxMs: 6 * 60 * MINUTE_MS };
/** The longest period of known rate limits is a week. */
const PAUSE_MS_MAX = 8 * 24 * 60 * MINUTE_MS;
const CLOCK_SKEW_MS_MAX = 10 * MINUTE_MS;
/** A part of a message may be the server's. */
const MESSAGE_CHARACTERS_MAX = 1000;

/** Its message names the remedy. */
export class Fault extends SkeinError {
  readonly reason: string;
  readonly options: FaultOptions;

  constructor(reason: string, message: string, options: FaultOptions = {}) {
    super('remote-failed', message.replace(/\p{Cc}+/gu, ' ').slice(0, MESSAGE_CHARACTERS_MAX));
    this.reason = reason;
    this.options = options;
  }
}

/** The error as a fault for the status. Throws those that the reconciler's own retry is for. */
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

/** What is left of a pause. One that has not begun yet was written by a wrong clock, and is over. */
export function remainingMs(pause: Pause | undefined, nowMs: number): number {
  if (pause === undefined || Date.parse(pause.since) > nowMs + CLOCK_SKEW_MS_MAX) return 0;
  return Math.max(0, Date.parse(pause.until) - nowMs);
}

/** The wait that a Retry-After header asks for (RFC 9110, 10.2.3); 0 if it is absent or malformed. */
export function retryAfterMs(header: string | undefined, nowMs: number): number {
  const text = header?.trim() ?? '';
  return /^\d+$/.test(text) ? Number(text) * 1000 : Math.max(0, Date.parse(text) - nowMs || 0);
}
