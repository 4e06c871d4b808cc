/**
 * Type-checks a ValidatingAdmissionPolicy for its controller. A long check moves to a worker
 * thread, so that it does not block the event loop.
 */

import { attempt } from '../api/evaluation/evaluate.ts';
import { asFailed, evaluationThread } from '../api/evaluation/thread.ts';
import { type TypeCheck, typeWarnings } from '../resources/admissionregistration/type-checking.ts';
import type { ExpressionWarning } from '../resources/generated/kinds.ts';

/**
 * The warnings of `typeWarnings`, or one that says why the worker thread gave up. Rejects with
 * ApiError 429 if too many tasks wait for that thread.
 */
export function findTypeWarnings(
  user: { readonly name: string },
  check: TypeCheck,
): Promise<ExpressionWarning[]> {
  return attempt(
    () => typeWarnings(check),
    () => evaluationThread.run<ExpressionWarning[]>(user.name, { do: 'type-check', check }),
  ).catch((error: unknown) => [
    { fieldRef: 'spec.validations', warning: `type checking error: ${asFailed(error).why}\n` },
  ]);
}
