/** Validation of metadata, at creation and at update. */

import type { FieldError, ObjectMeta, OwnerReference, ResourceKind } from '../types.ts';
import { forbidden, immutable, invalid, required, tooLong } from './field-errors.ts';
import { labelKeyProblems, labelValueProblems, objectNameProblems } from './names-validation.ts';
import { validateDnsLabel, validateGrammar, validateNonNegative } from './values-validation.ts';

/** Maximum size of an object's annotations, keys and values together. */
const ANNOTATIONS_BYTES_MAX = 256 * 1024;
const STANDARD_FINALIZERS: readonly string[] = ['kubernetes', 'orphan', 'foregroundDeletion'];
/** An apiVersion with a version. */
const VERSION = /^([^/]*\/)?[^/]+$/;

type MetaRules = {
  readonly nameRule: ResourceKind['nameRule'];
  readonly namespaced: boolean;
  /** Path of the metadata. Default `metadata`. */
  readonly field?: string;
};

/** Validates an object's metadata: names, labels, annotations, owner references, finalizers. */
export function validateObjectMeta(meta: ObjectMeta, rules: MetaRules): FieldError[] {
  const field = rules.field ?? 'metadata';
  const errors: FieldError[] = [];
  if (meta.generateName !== undefined && meta.generateName !== '') {
    for (const problem of objectNameProblems(meta.generateName, rules.nameRule, true)) {
      errors.push(invalid(`${field}.generateName`, meta.generateName, problem));
    }
  }
  if (meta.name === undefined || meta.name === '') {
    errors.push(required(`${field}.name`, 'name or generateName is required'));
  } else {
    for (const problem of objectNameProblems(meta.name, rules.nameRule)) {
      errors.push(invalid(`${field}.name`, meta.name, problem));
    }
  }
  errors.push(...namespaceErrors(meta.namespace ?? '', rules.namespaced, `${field}.namespace`));
  errors.push(...validateNonNegative(meta.generation, `${field}.generation`));
  errors.push(...validateLabels(meta.labels, `${field}.labels`));
  errors.push(...validateAnnotations(meta.annotations, `${field}.annotations`));
  errors.push(...ownerErrors(meta.ownerReferences ?? [], `${field}.ownerReferences`));
  errors.push(...finalizerErrors(meta.finalizers ?? [], `${field}.finalizers`));
  return errors;
}

/** Refuses changes of immutable metadata. */
export function validateObjectMetaUpdate(
  meta: ObjectMeta,
  old: ObjectMeta,
  field = 'metadata',
): FieldError[] {
  const errors: FieldError[] = [];
  const fixed = (name: 'name' | 'namespace' | 'uid' | 'creationTimestamp') => {
    if ((meta[name] ?? '') !== (old[name] ?? '')) {
      errors.push(immutable(`${field}.${name}`, meta[name] ?? ''));
    }
  };
  if (old.deletionTimestamp !== undefined) {
    const before = new Set(old.finalizers ?? []);
    const added = (meta.finalizers ?? []).filter((finalizer) => !before.has(finalizer));
    if (added.length > 0) {
      const found = `[]string{${added
        .sort()
        .map((one) => JSON.stringify(one))
        .join(', ')}}`;
      const why = `no new finalizers can be added if the object is being deleted, found new finalizers ${found}`;
      errors.push(forbidden(`${field}.finalizers`, why));
    }
  }
  if ((meta.generation ?? 0) < (old.generation ?? 0)) {
    errors.push(invalid(`${field}.generation`, meta.generation, 'must not be decremented'));
  }
  fixed('name');
  fixed('namespace');
  fixed('uid');
  fixed('creationTimestamp');
  if ((meta.deletionTimestamp ?? '') !== (old.deletionTimestamp ?? '')) {
    errors.push(immutable(`${field}.deletionTimestamp`, meta.deletionTimestamp));
  }
  if (meta.deletionGracePeriodSeconds !== old.deletionGracePeriodSeconds) {
    errors.push(immutable(`${field}.deletionGracePeriodSeconds`, meta.deletionGracePeriodSeconds));
  }
  return errors;
}

/**
 * Validates finalizers that a create (without `old`) or an update adds: only Kubernetes' own may
 * lack a domain. An existing one may stay until it is removed.
 */
export function validateAddedFinalizers(meta: ObjectMeta, old?: ObjectMeta): FieldError[] {
  const before = new Set(old?.finalizers);
  return (meta.finalizers ?? []).flatMap((finalizer, index) =>
    before.has(finalizer)
      ? []
      : validateFinalizerDomain(finalizer, `metadata.finalizers[${index}]`),
  );
}

/** The error for a finalizer without a domain, unless it is one of Kubernetes' own. */
export function validateFinalizerDomain(finalizer: string, field: string): FieldError[] {
  if (finalizer.includes('/') || STANDARD_FINALIZERS.includes(finalizer)) return [];
  const why = 'name is neither a standard finalizer name nor is it fully qualified';
  return [invalid(field, finalizer, why)];
}

/** Validates a map of labels. */
export function validateLabels(
  labels: Readonly<Record<string, string>> | undefined,
  field: string,
): FieldError[] {
  const errors: FieldError[] = [];
  for (const [key, value] of Object.entries(labels ?? {})) {
    for (const problem of labelKeyProblems(key)) errors.push(invalid(field, key, problem));
    for (const problem of labelValueProblems(value)) errors.push(invalid(field, value, problem));
  }
  return errors;
}

/** Validates a map of annotations. */
export function validateAnnotations(
  annotations: Readonly<Record<string, string>> | undefined,
  field: string,
): FieldError[] {
  const errors: FieldError[] = [];
  let bytes = 0;
  for (const [key, value] of Object.entries(annotations ?? {})) {
    // Upstream accepts uppercase letters in the prefix of annotation keys.
    for (const problem of labelKeyProblems(key.toLowerCase())) {
      errors.push(invalid(field, key, problem));
    }
    bytes += Buffer.byteLength(key) + Buffer.byteLength(value);
  }
  if (bytes > ANNOTATIONS_BYTES_MAX) errors.push(tooLong(field, ANNOTATIONS_BYTES_MAX));
  return errors;
}

function namespaceErrors(namespace: string, namespaced: boolean, field: string): FieldError[] {
  if (!namespaced) {
    return namespace === '' ? [] : [forbidden(field, 'not allowed on this type')];
  }
  return validateDnsLabel(namespace, field);
}

function ownerErrors(owners: readonly OwnerReference[], field: string): FieldError[] {
  const errors: FieldError[] = [];
  let controller: string | undefined;
  for (const owner of owners) {
    const { apiVersion = '', kind = '', name = '', uid = '' } = owner;
    const version = VERSION.test(apiVersion) ? apiVersion.replace(/^\//, '') : '';
    if (version === '') {
      errors.push(invalid(`${field}.apiVersion`, apiVersion, 'version must not be empty'));
    }
    if (kind === '') errors.push(invalid(`${field}.kind`, kind, 'must not be empty'));
    if (name === '') errors.push(invalid(`${field}.name`, name, 'must not be empty'));
    if (uid === '') errors.push(invalid(`${field}.uid`, uid, 'must not be empty'));
    if (version === 'v1' && kind === 'Event') {
      errors.push(invalid(field, owner, '/v1, Kind=Event is disallowed from being an owner'));
    }
    if (owner.controller !== true) continue;
    const named = `${kind}/${name}`;
    if (controller === undefined) controller = named;
    else {
      const why = `Only one reference can have Controller set to true. Found "true" in references for ${controller} and ${named}`;
      errors.push(invalid(field, owners, why));
    }
  }
  return errors;
}

function finalizerErrors(finalizers: readonly string[], field: string): FieldError[] {
  const errors = finalizers.flatMap((finalizer) =>
    validateGrammar(finalizer, labelKeyProblems, field),
  );
  if (finalizers.includes('orphan') && finalizers.includes('foregroundDeletion')) {
    const why = 'finalizer orphan and foregroundDeletion cannot be both set';
    errors.push(invalid(field, finalizers, why));
  }
  return errors;
}
