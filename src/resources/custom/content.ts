/**
 * Validation of a custom resource's content: its values, its embedded resources, and duplicates in
 * lists of type set or map. CEL rules run last, because they rely on those checks.
 */
import { fieldErrorText, invalid } from '../common/field-errors.ts';
import type { CustomResourceSubresourceScale } from '../generated/kinds.ts';
import type { SchemaNode } from '../schema-types.ts';
import type { FieldError, KubeObject } from '../types.ts';
import { oldMember } from './correlation.ts';
import { embeddedErrors } from './embedded.ts';
import { Rules } from './rules/rules.ts';
import { replicaErrors } from './scale.ts';
import { findDuplicates, ROOT_FIELD, validateValue } from './validate.ts';

/** After an error of these types, CEL rules might read missing values. */
const BLOCKING: ReadonlySet<FieldError['type']> = new Set([
  'NotSupported',
  'Required',
  'TooLong',
  'TooMany',
  'TypeInvalid',
]);
const UNCHECKED =
  'some validation rules were not checked because the object was invalid; correct the existing errors to complete validation';

/**
 * Validates an object, and returns its errors after those of its metadata. If `old` is given,
 * unchanged values pass the schema, and their failed rules are marked as excused (ratcheting).
 * `written` is the part that the write can change. Default: the whole object.
 */
export type ContentCheck = (
  metadataErrors: (state: KubeObject) => readonly FieldError[],
  object: KubeObject,
  old?: KubeObject,
  written?: 'object' | 'status',
) => FieldError[];

/** Compiles the content validation of a schema and, with a scale subresource, of its replicas. */
export function contentCheck(
  root: SchemaNode,
  scale: CustomResourceSubresourceScale | undefined,
): ContentCheck {
  const rules = new Rules(root);
  return (metadataErrors, object, old, written = 'object') => {
    const isStatus = written === 'status';
    const errors = [
      ...metadataErrors(object),
      ...(isStatus ? statusErrors(root, object, old) : validateValue(object, root, '', old)),
      // `refuseChange` forgives invalid replicas in the spec, which a write of the status keeps.
      ...(scale === undefined ? [] : replicaErrors(scale, object)),
      ...(isStatus ? [] : embeddedErrors(object, root, '')),
      ...newDuplicates(root, object, old),
    ];
    if (!root.hasRules) return errors;
    let blocking = errors.filter(({ type }) => BLOCKING.has(type));
    if (blocking.length > 0 && old !== undefined) {
      // `refuseChange` forgives the errors of metadata and embedded resources that the stored
      // object has too. If those errors blocked the rules, the update would be stored unchecked.
      const stored = [...metadataErrors(old), ...embeddedErrors(old, root, '')];
      const forgiven = new Set(stored.map(fieldErrorText));
      blocking = blocking.filter((error) => !forgiven.has(fieldErrorText(error)));
    }
    if (blocking.length > 0) return [...errors, invalid(ROOT_FIELD, null, UNCHECKED)];
    return [...errors, ...rules.check(object, old)];
  };
}

/**
 * Validates the status against its own schema. A controller can then report on an object that lacks
 * a field which the root has come to require. As upstream, a message names a field relative to the
 * status.
 */
function statusErrors(root: SchemaNode, object: KubeObject, old?: KubeObject): FieldError[] {
  const { status } = object as { status?: unknown };
  const node = root.properties.get('status');
  if (status === undefined || node === undefined) return [];
  return validateValue(status, node, '', oldMember(old, 'status')).map((error) => {
    const isOfRoot = error.field === '' || error.field === ROOT_FIELD;
    return { ...error, field: isOfRoot ? 'status' : `status.${error.field}` };
  });
}

/** As upstream, an object that is stored with a duplicate is not checked for any (ratcheting). */
function newDuplicates(root: SchemaNode, object: KubeObject, old?: KubeObject): FieldError[] {
  const found = findDuplicates(object, root, '');
  if (found.length === 0 || old === undefined) return found;
  return findDuplicates(old, root, '').length > 0 ? [] : found;
}
