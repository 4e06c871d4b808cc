/** The question for a machine's clocks, and its answer. */

import { isRecord } from '../../lib/is-record.ts';
import type { Reading } from './decide-time.ts';

/** Served by replicas, workers and witnesses. */
export const CLOCK_METHOD = 'node.clock';
/** The same question from a worker, which may call only methods named `worker.*`. */
export const WORKER_CLOCK_METHOD = 'worker.clock';

/**
 * The answer is a `Reading`. Release 0.5.0 asks with an empty object, and both expects and gives
 * the machine's time as a bare number.
 */
export type ClockQuestion = {
  /** True if the asker has started, or one of its clocks has jumped: compare again. */
  readonly hasChanged: boolean;
};

/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15;

/** Undefined for the question of release 0.5.0. */
export function parseQuestion(body: unknown): ClockQuestion | undefined {
  const hasChanged = isRecord(body) ? body['hasChanged'] : undefined;
  return typeof hasChanged === 'boolean' ? { hasChanged } : undefined;
}

/** Undefined for an answer without a valid time. */
export function parseReading(body: unknown): Reading | undefined {
  const { machineMs, agreedMs, isSynchronized, isUnconfirmed } = isRecord(body)
    ? body
    : { machineMs: body };
  if (!isTime(machineMs)) return undefined;
  return {
    machineMs,
    ...(isTime(agreedMs) && { agreedMs }),
    ...(typeof isSynchronized === 'boolean' && { isSynchronized }),
    ...(isUnconfirmed === true && { isUnconfirmed }),
  };
}

const isTime = (value: unknown): value is number =>
  typeof value === 'number' && Math.abs(value) < TIME_MS_MAX;
