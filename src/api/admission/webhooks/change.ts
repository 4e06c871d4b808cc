/** Applies a mutation by a webhook or policy to an object, in the version that it uses. */

import type { KubeObject } from '../../../resources/types.ts';
import { decodeObject, decodeTyped } from '../../objects/body.ts';
import { isRecord } from '../../objects/json.ts';
import { badRequest, toApiError } from '../../status.ts';
import { type Form, objectIn, type Subject, targetIn } from './subject.ts';

/**
 * Replaces `object` by the result of `change` on a copy in the version of `form`, with that
 * version's defaults. Mutates `object`. Throws ApiError if the result is not a valid object.
 */
export function changeIn(
  form: Form,
  subject: Subject,
  object: KubeObject,
  change: (present: object) => unknown,
): void {
  const { own } = subject;
  let changed: KubeObject;
  try {
    const made = change(objectIn(subject, form, object) ?? {});
    if (!isRecord(made)) throw badRequest('the patch makes something that is no object');
    // Warnings would reach the client, who did not write this change.
    const context = { ...subject.context, warnings: [], fieldValidation: 'Ignore' as const };
    changed =
      own === undefined
        ? decodeObject({ context, target: targetIn(subject, form) }, made)
        : decodeTyped(context, own, made);
  } catch (error) {
    throw toApiError(error);
  }
  const { name, namespace, uid } = object.metadata;
  for (const key of Object.keys(object)) delete (object as Record<string, unknown>)[key];
  Object.assign(object, changed);
  object.metadata = { ...changed.metadata, name };
  if (namespace !== undefined) object.metadata.namespace = namespace;
  if (uid !== undefined) object.metadata.uid = uid;
}
