/** The question for a machine's clocks, and its answer. */

import * as v from 'valibot';
import { declareMessage } from '../../actors/messages/message.ts';
import type { Infer } from '../../lib/schema.ts';
import type { Reading } from './decide-time.ts';

export type ClockMessage = typeof CLOCK;
export type ClockQuestion = Infer<ClockMessage['body']>;
export type ClockAnswer = Infer<ClockMessage['answer']>;

/** The latest time that a `Date` can hold. */
const TIME_MS_MAX = 8.64e15;

const TIME = v.pipe(v.number(), v.gtValue(-TIME_MS_MAX), v.ltValue(TIME_MS_MAX));

/**
 * Served by replicas, workers and witnesses. The answer is a `Reading`. Release 0.5.0 asks with an
 * empty object, and both expects and gives the machine's time as a bare number.
 */
export const CLOCK = declareMessage({
  method: 'node.clock',
  senders: ['replica', 'witness'],
  body: v.object({
    /** True if the asker has started, or one of its clocks has jumped: compare again. */
    hasChanged: v.optional(v.boolean()),
  }),
  answer: v.union([
    TIME,
    v.object({
      machineMs: TIME,
      agreedMs: v.exactOptional(TIME),
      isSynchronized: v.exactOptional(v.boolean()),
      isUnconfirmed: v.exactOptional(v.literal(true)),
    }),
  ]),
  // The error of a measurement is at most half of this time.
  deadlineMs: 1500,
});

/** The same question from a worker, which makes a replica compare again only if it needs workers. */
export const WORKER_CLOCK = declareMessage({
  ...CLOCK,
  method: 'worker.clock',
  senders: ['worker'],
});

export const readingOf = (answer: ClockAnswer): Reading =>
  typeof answer === 'number' ? { machineMs: answer } : answer;
