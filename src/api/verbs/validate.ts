/**
 * Validation before an object is stored: the kind's validators, and warnings about deprecated
 * versions and fields.
 */

import { Slices } from '../../lib/slices.ts';
import { fieldErrorText, forbidden } from '../../resources/common/field-errors.ts';
import { validateObjectMetaUpdate } from '../../resources/common/metadata-validation.ts';
import type { FieldError, KubeObject, Validators } from '../../resources/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import { warnOnce } from '../objects/context.ts';
import { invalid, subjectOf } from '../status.ts';
import type { Target } from '../types.ts';

/** Throws 422 with one cause per error of a new object; warns if the kind has no controller. */
export function validateNew(request: VerbRequest, object: KubeObject): void {
  const { context, target } = request;
  refuse(
    target,
    object,
    collectErrors(() => validatorsOf(target).validate(object)),
  );
  warn(request, object);
  const { unattended } = target.kind;
  if (unattended !== undefined) warnOnce(context, unattended);
}

/**
 * Rejects with 422, one cause per error that a change introduces. A kind's validateUpdate covers
 * metadata and the whole object.
 */
export async function validateChange(request: VerbRequest, change: ObjectChange): Promise<void> {
  const { validate, validateUpdate } = validatorsOf(request.target);
  const validator: ChangeValidator =
    validateUpdate ??
    ((object, old) => [
      ...validateObjectMetaUpdate(object.metadata, old.metadata),
      ...validate(object),
    ]);
  await refuseChange(request, validator, change);
  warn(request, change.object);
}

/** As validateChange, for a change through the status subresource. */
export async function validateStatusChange(
  request: VerbRequest,
  change: ObjectChange,
): Promise<void> {
  const validator: ChangeValidator =
    validatorsOf(request.target).validateStatusUpdate ??
    ((object, old) => validateObjectMetaUpdate(object.metadata, old.metadata));
  await refuseChange(request, validator, change);
}

const validatorsOf = ({ kind, served }: Target): Validators => served?.validators ?? kind;

type ChangeValidator = (object: KubeObject, old: KubeObject) => readonly FieldError[];

/** An object before and after a change. */
export type ObjectChange = { readonly object: KubeObject; readonly old: KubeObject };

/**
 * Rejects with 422, one cause per error that `validator` finds in the change and would not find without
 * it (ratcheting). Rules become stricter over time; without this, an object that an older version
 * accepted could not even lose its finalizers.
 */
export async function refuseChange(
  { verbs, target }: VerbRequest,
  validator: ChangeValidator,
  { object, old }: ObjectChange,
): Promise<void> {
  const slices = new Slices(verbs.clock);
  const errors = collectErrors(() => validator(object, old));
  if (errors.length === 0) return;
  if (slices.isOver) await slices.rest();
  const before = new Set(collectErrors(() => validator(old, old)).map(fieldErrorText));
  refuse(
    target,
    object,
    errors.filter((error) => !before.has(fieldErrorText(error))),
  );
}

/** Validators spread lists of errors as arguments; a hundred thousand of them exceed the stack. */
function collectErrors(find: () => readonly FieldError[]): readonly FieldError[] {
  try {
    return find();
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    return [forbidden('', 'the object has more faults than can be listed')];
  }
}

/** Throws 422 with one cause per error, if there are any. */
function refuse(target: Target, object: KubeObject, errors: readonly FieldError[]): void {
  if (errors.length === 0) return;
  // Objects are validated in the storage version, and upstream names its group.
  const subject = { ...subjectOf(target), group: target.kind.group };
  throw invalid(subject, object.metadata.name ?? '', errors);
}

function warn({ context, target }: VerbRequest, object: KubeObject): void {
  const { warnings } = target.kind;
  if (warnings === undefined) return;
  for (const text of warnings(object)) warnOnce(context, text);
}
