/**
 * The worker thread that validates large definitions. It is started for the first one and kept for
 * a while, since they come in series: with compiled code it is several times as fast. It ends when
 * idle, and frees its memory.
 */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { Worker } from 'node:worker_threads';
import { noteErrors } from '../../../resources/apiextensions/known-errors.ts';
import { eachPart } from '../../../resources/apiextensions/parts.ts';
import { validateAroundSpec } from '../../../resources/apiextensions/validate.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import type {
  CustomResourceDefinition,
  JSONSchemaProps,
} from '../../../resources/generated/kinds.ts';
import type { FieldError } from '../../../resources/types.ts';
import { failure } from '../../status.ts';

const IDLE_MS = 10_000;
/** For one definition, without the time in the queue. */
const DEADLINE_MS = 30_000;
const WAITING_MAX = 64;
const MEMORY_MB_MAX = 512;

/** The worker's response to a definition's text. */
export type ThreadAnswer = { readonly errors: readonly FieldError[] } | { readonly why: string };

/** Definitions with fewer schema nodes are validated at once: a few milliseconds. */
const INLINE_PLACES_MAX = 300;
/** Compiling a rule takes as long as the other checks of this many schema nodes. */
const PLACES_PER_RULE = 20;

let worker: Worker | undefined;
let idle: NodeJS.Timeout | undefined;
let waiting = 0;
/** Resolves when the worker is free. */
let turn: Promise<unknown> = Promise.resolve();

/**
 * The validation errors of the definition whose JSON is `text`. Throws ApiError if the worker
 * fails.
 */
async function errorsFromThread(text: string): Promise<readonly FieldError[]> {
  if (waiting >= WAITING_MAX) {
    const why = 'too many custom resource definitions are being validated, please try again later';
    throw failure(429, 'TooManyRequests', why, { retryAfterSeconds: 1 });
  }
  waiting += 1;
  clearTimeout(idle);
  try {
    const answered = turn.then(() => ask(text));
    turn = answered;
    const answer = await answered;
    if ('errors' in answer) return answer.errors;
    throw failure(500, 'InternalError', `the definition could not be validated: ${answer.why}`);
  } finally {
    waiting -= 1;
    if (waiting === 0) idle = setTimeout(end, IDLE_MS).unref();
  }
}

function ask(text: string): Promise<ThreadAnswer> {
  return new Promise((resolve) => {
    const thread = worker ?? start();
    worker = thread;
    const answer = (given: ThreadAnswer): void => {
      clearTimeout(deadline);
      thread.removeAllListeners();
      // Later failures of the thread concern no request.
      thread.on('error', end).on('exit', end).unref();
      resolve(given);
    };
    const broken = (why: string) => {
      end();
      answer({ why });
    };
    const deadline = setTimeout(
      () => broken(`it takes longer than ${DEADLINE_MS / 1000} s`),
      DEADLINE_MS,
    );
    thread.ref();
    thread.removeAllListeners();
    thread.once('message', answer);
    thread.once('error', ({ message }: Error) => broken(message));
    thread.once('exit', () => broken('its thread ended'));
    thread.postMessage(text);
  });
}

function start(): Worker {
  return new Worker(new URL('./worker.ts', import.meta.url), {
    resourceLimits: { maxOldGenerationSizeMb: MEMORY_MB_MAX },
  });
}

function end(): void {
  void worker?.terminate();
  worker = undefined;
}

/**
 * Validates large CustomResourceDefinitions in advance, in a worker thread: a schema of a megabyte
 * with its rules takes a second on a small machine, during which this node would not respond.
 * Computes the errors that validation will return for `definition`, and for `old`, its state before
 * an update. Throws ApiError 429 if too many requests wait for that already.
 */
export async function validateAhead(
  definition: CustomResourceDefinition,
  old: CustomResourceDefinition | undefined,
): Promise<void> {
  if (!isLarge(definition)) return;
  // Parsing such a definition takes long, and so does storing it: yield to other requests in
  // between.
  await nextTurn();
  if (old !== undefined && sameJson(definition.spec, old.spec)) {
    // The spec is unchanged: its errors do not block other updates (ratcheting).
    noteErrors(definition, validateAroundSpec(definition));
    return;
  }
  const errors = await errorsFromThread(JSON.stringify(definition));
  noteErrors(definition, errors);
  // For an invalid update, only errors that the old state does not have count.
  if (errors.length > 0 && old !== undefined) {
    noteErrors(old, await errorsFromThread(JSON.stringify(old)));
  }
}

/** True if validation takes long; stops as soon as that is known. */
function isLarge({ spec }: CustomResourceDefinition): boolean {
  let left = INLINE_PLACES_MAX;
  const look = (schema: JSONSchemaProps): void => {
    left -= 1 + PLACES_PER_RULE * (schema['x-kubernetes-validations']?.length ?? 0);
    if (left > 0) eachPart(schema, '', look);
  };
  for (const { schema } of spec.versions) look(schema?.openAPIV3Schema ?? {});
  return left <= 0;
}
