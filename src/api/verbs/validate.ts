/**
 * Validation before an object is stored: the kind's validators, and warnings about deprecated
 * versions and fields.
 */

import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { checkStructure } from '../../resources/common/decode.ts';
import { sameJson } from '../../resources/common/equality.ts';
import {
  fieldErrorsMessage,
  fieldErrorText,
  listedErrors,
} from '../../resources/common/field-errors.ts';
import type { FieldError, KubeObject, ResourceKind, Validators } from '../../resources/types.ts';
import { isDerivedWrite } from '../admission/derived-writes.ts';
import type { VerbRequest } from '../admission/types.ts';
import { findErrors } from '../evaluation/evaluate.ts';
import { collectErrors } from '../evaluation/tasks.ts';
import { warnOnce } from '../objects/context.ts';
import { cloneJson } from '../objects/json.ts';
import { invalid, subjectOf } from '../status.ts';

/** Rejects with 422, one cause per error of a new object. */
export async function validateNew(request: VerbRequest, object: KubeObject): Promise<void> {
  const { context, target } = request;
  const errors = await findErrors(context.user, target, { validator: 'validate', object });
  refuse(request, object, errors);
  warn(request, object);
}

/**
 * Rejects with 422, one cause per error that a change introduces. A kind's validateUpdate covers
 * metadata and the whole object.
 */
export async function validateChange(request: VerbRequest, change: ObjectChange): Promise<void> {
  await refuseChange(request, 'validateUpdate', change);
  warn(request, change.object);
}

/** As validateChange, for a change through the status subresource. */
export async function validateStatusChange(
  request: VerbRequest,
  change: ObjectChange,
): Promise<void> {
  await refuseChange(request, 'validateStatusUpdate', change);
}

/** A validator of the kind by its name, or that of a subresource. */
type ChangeValidator =
  | keyof Validators
  | ((object: KubeObject, old: KubeObject) => readonly FieldError[]);

/** An object before and after a change. */
export type ObjectChange = { readonly object: KubeObject; readonly old: KubeObject };

/**
 * Rejects with 422, one cause per error that `validator` finds in the change and would not find without
 * it (ratcheting). Rules become stricter over time; without this, an object that an older version
 * accepted could not even lose its finalizers. An error with `onUpdate` is treated as that says.
 */
export async function refuseChange(
  request: VerbRequest,
  validator: ChangeValidator,
  { object, old }: ObjectChange,
): Promise<void> {
  const errors = await addedErrors(request, validator, { object, old });
  if (errors.length === 0) return;
  // Decoding corrects some values that earlier releases stored, such as invalid times. The client
  // did not ask for that, so it must not count as a change of an immutable field.
  const corrected = correctedForm(request.target.kind, old);
  if (corrected !== undefined) {
    const remaining = await addedErrors(request, validator, { object, old: corrected });
    if (remaining.length === 0) return;
  }
  refuse(request, object, errors);
}

/** A stored object of a built-in kind as it would be decoded today; undefined if it is the same. */
function correctedForm(kind: ResourceKind, stored: KubeObject): KubeObject | undefined {
  if (kind.custom !== undefined) return undefined;
  const copy = cloneJson(stored);
  checkStructure(copy, kind.schema);
  kind.defaults?.(copy);
  return sameJson(copy, stored) ? undefined : copy;
}

/** The errors that refuse a change. Warns of the excused ones. */
async function addedErrors(
  { verbs, context, target }: VerbRequest,
  validator: ChangeValidator,
  { object, old }: ObjectChange,
): Promise<readonly FieldError[]> {
  const timeBudget = new TimeBudget(verbs.clock);
  const errorsOf = (state: KubeObject) =>
    typeof validator === 'string'
      ? findErrors(context.user, target, { validator, object: state, old })
      : collectErrors(() => validator(state, old));
  const found = await errorsOf(object);
  const excused = found.filter(({ onUpdate }) => onUpdate === 'excused');
  for (const error of listedErrors(excused)) warnOnce(context, fieldErrorText(error));
  const errors = found.filter(({ onUpdate }) => onUpdate !== 'excused');
  if (errors.every(({ onUpdate }) => onUpdate === 'refused')) return errors;
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  const before = new Set((await errorsOf(old)).map(fieldErrorText));
  return errors.filter(
    (error) => error.onUpdate === 'refused' || !before.has(fieldErrorText(error)),
  );
}

/** Throws 422 with one cause per error, if there are any. */
function refuse(request: VerbRequest, object: KubeObject, errors: readonly FieldError[]): void {
  const { context, target } = request;
  if (errors.length === 0) return;
  if (errors.every(({ isOfAddedRule }) => isOfAddedRule) && isDerivedWrite(request, object)) {
    warnOnce(context, fieldErrorsMessage(errors));
    return;
  }
  // Objects are validated in the storage version, and upstream names its group.
  const subject = { ...subjectOf(target), group: target.kind.group };
  throw invalid(subject, object.metadata.name ?? '', errors);
}

function warn({ context, target }: VerbRequest, object: KubeObject): void {
  const { warnings } = target.kind;
  if (warnings === undefined) return;
  for (const text of warnings(object)) warnOnce(context, text);
}
