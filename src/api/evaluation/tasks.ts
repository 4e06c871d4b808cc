/** The tasks that may run on the event loop or in the worker thread: pure functions of JSON. */

import {
  compileAuditAnnotations,
  compileMutations,
  compileValidations,
} from '../../resources/admissionregistration/policy-evaluation.ts';
import {
  bindFacts,
  compileConditions,
  type RequestFacts,
} from '../../resources/admissionregistration/request-expressions.ts';
import type { TypeCheck } from '../../resources/admissionregistration/type-checking.ts';
import { forbidden } from '../../resources/common/field-errors.ts';
import { validateObjectMetaUpdate } from '../../resources/common/metadata-validation.ts';
import type { MatchCondition } from '../../resources/generated/kinds.ts';
import type { CustomSource, FieldError, KubeObject, Validators } from '../../resources/types.ts';

/** Each compiles the expressions of its source to a function of a request. */
export const COMPILERS = {
  conditions: (conditions: readonly MatchCondition[]) => {
    const match = compileConditions(conditions);
    return (facts: RequestFacts) => match(bindFacts(facts));
  },
  validations: compileValidations,
  auditAnnotations: compileAuditAnnotations,
  mutation: compileMutations,
};

export type CompilerName = keyof typeof COMPILERS;

/** One call of a kind's validator; `old` for those of updates. */
export type Validation = {
  readonly validator: keyof Validators;
  readonly object: KubeObject;
  readonly old?: KubeObject;
};

/** A built-in kind, in the version of the request. */
type Resource = { readonly group: string; readonly version: string; readonly plural: string };

export type Task =
  | { readonly do: 'definition'; readonly definition: KubeObject }
  | { readonly do: 'type-check'; readonly check: TypeCheck }
  | { readonly do: 'built-in'; readonly resource: Resource; readonly validation: Validation }
  | { readonly do: 'custom'; readonly source: CustomSource; readonly validation: Validation }
  | {
      readonly do: 'expressions';
      readonly compiler: CompilerName;
      readonly source: object;
      readonly facts: RequestFacts;
    };

/** The errors that a validator finds. A kind without one for updates gets the generic checks. */
export function runValidator(
  validators: Validators,
  { validator, object, old = object }: Validation,
): readonly FieldError[] {
  return collectErrors(
    () =>
      validators[validator]?.(object, old) ?? [
        ...validateObjectMetaUpdate(object.metadata, old.metadata),
        ...(validator === 'validateUpdate' ? validators.validate(object) : []),
      ],
  );
}

/**
 * Runs `find`, and turns a stack overflow into a single error. Validators spread lists of errors as
 * function arguments, and a hundred thousand arguments exceed the stack.
 */
export function collectErrors(find: () => readonly FieldError[]): readonly FieldError[] {
  try {
    return find();
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return [forbidden('', 'the object has more faults than can be listed')];
  }
}
