/**
 * Validation of CustomResourceDefinitions, with upstream's messages and order: names, versions,
 * schemas, subresources, columns, conversion.
 */

import { sameMeaning } from '../common/equality.ts';
import { immutable, invalid, required } from '../common/field-errors.ts';
import { dns1035LabelProblems, dnsSubdomainProblems } from '../common/names-validation.ts';
import { validateChoice } from '../common/values-validation.ts';
import type {
  CustomResourceDefinition,
  CustomResourceDefinitionNames,
  CustomResourceDefinitionSpec,
  CustomResourceDefinitionVersion,
} from '../generated/kinds.ts';
import type { FieldError } from '../types.ts';
import { completeDefinition } from './complete.ts';
import { conversionErrors } from './conversion.ts';
import { isEstablished } from './names.ts';
import { splitShared } from './v1beta1.ts';
import { partsErrors } from './versions.ts';

const WARNING_LENGTH_MAX = 256;
const APPROVAL = 'api-approved.kubernetes.io';

/** Validates a definition, except for its metadata. */
export function validateDefinition(definition: CustomResourceDefinition): FieldError[] {
  const known = takeErrors(definition);
  if (known !== undefined) return known;
  const errors = completeDefinition(definition);
  if (errors.length > 0) return errors;
  const { metadata, spec } = definition;
  if (metadata.name !== `${spec.names.plural}.${spec.group}`) {
    errors.push(
      invalid('metadata.name', metadata.name, 'must be spec.names.plural+"."+spec.group'),
    );
  }
  errors.push(...groupErrors(spec.group));
  errors.push(...validateChoice(spec.scope, ['Cluster', 'Namespaced'], 'spec.scope'));
  const { shared, own } = splitShared(spec.versions);
  errors.push(...versionsErrors(spec, own));
  for (const name of ['plural', 'singular', 'kind', 'listKind'] as const) {
    if ((spec.names[name] ?? '') === '') errors.push(required(`spec.names.${name}`));
  }
  errors.push(...namesErrors(spec.names, 'spec.names'));
  errors.push(
    ...partsErrors(shared, {
      path: 'spec',
      schemaPath: 'spec.validation',
      versions: spec.versions,
      isStructural: spec.preserveUnknownFields !== true,
    }),
  );
  errors.push(...conversionErrors(spec.conversion, 'spec.conversion'));
  return [...errors, ...storedVersionsErrors(definition)];
}

/** Validates the part of a definition that can change while its spec stays the same. */
export function validateAroundSpec(definition: CustomResourceDefinition): FieldError[] {
  return storedVersionsErrors(definition);
}

/** Validates an update against the stored definition. */
export function validateDefinitionUpdate(
  { spec }: CustomResourceDefinition,
  old: CustomResourceDefinition,
): FieldError[] {
  const errors: FieldError[] = [];
  const fixed = (field: string, value: string, before: string) => {
    if (value !== before) errors.push(immutable(field, value));
  };
  if (isEstablished(old)) {
    fixed('spec.scope', spec.scope, old.spec.scope);
    fixed('spec.names.kind', spec.names.kind, old.spec.names.kind);
  }
  fixed('spec.group', spec.group, old.spec.group);
  fixed('spec.names.plural', spec.names.plural, old.spec.names.plural);
  if (spec.preserveUnknownFields === true && old.spec.preserveUnknownFields !== true) {
    const detail =
      'must be false; set x-kubernetes-preserve-unknown-fields to true in spec.versions[*].schema instead';
    errors.push(invalid('spec.preserveUnknownFields', true, detail));
  }
  return errors;
}

function groupErrors(group: string): FieldError[] {
  if (group === '') return [required('spec.group')];
  const problems = dnsSubdomainProblems(group);
  if (problems.length > 0) return [invalid('spec.group', group, problems.join(','))];
  if (group.includes('.')) return [];
  return [invalid('spec.group', group, 'should be a domain with at least one dot')];
}

/**
 * Groups under `k8s.io` and `kubernetes.io` need the annotation `api-approved.kubernetes.io`. An
 * update may leave it as it was in `old`, even if it is missing.
 */
export function approvalErrors(
  definition: CustomResourceDefinition,
  old?: CustomResourceDefinition,
): FieldError[] {
  if (!/(^|\.)(k8s|kubernetes)\.io$/.test(definition.spec.group)) return [];
  const state = approvalOf(definition);
  if (old !== undefined && approvalOf(old) === state) return [];
  const field = `metadata.annotations[${APPROVAL}]`;
  const value = definition.metadata.annotations?.[APPROVAL] ?? '';
  if (state === 'missing') {
    const detail = `protected groups must have approval annotation "${APPROVAL}", see https://github.com/kubernetes/enhancements/pull/1111`;
    return [required(field, detail)];
  }
  if (state !== 'invalid') return [];
  const detail = `protected groups must have approval annotation "${APPROVAL}" with either a URL or a reason starting with "unapproved", see https://github.com/kubernetes/enhancements/pull/1111`;
  return [invalid(field, value, detail)];
}

/**
 * Validates `spec.versions`. `own` holds each version without the fields that all versions share,
 * which the caller validates.
 */
function versionsErrors(
  { versions, preserveUnknownFields }: CustomResourceDefinitionSpec,
  own: readonly CustomResourceDefinitionVersion[],
): FieldError[] {
  const isStructural = preserveUnknownFields !== true;
  const errors = isStructural ? missingSchemas(versions) : [];
  versions.forEach((version, index) => {
    const path = `spec.versions[${index}]`;
    const place = { path, schemaPath: `${path}.schema`, versions: [version], isStructural };
    errors.push(...versionErrors(version, path), ...partsErrors(own[index] ?? {}, place));
  });
  if (new Set(versions.map(({ name }) => name)).size < versions.length) {
    errors.push(invalid('spec.versions', versions, 'must contain unique version names'));
  }
  if (versions.filter(({ storage }) => storage).length !== 1) {
    const detail = 'must have exactly one version marked as storage version';
    errors.push(invalid('spec.versions', listed(versions), detail));
  }
  // v1beta1 also names the first version in `spec.version`, and upstream validates it there again.
  const first = versions[0]?.name ?? '';
  const problems = first === '' ? [] : dns1035LabelProblems(first);
  if (problems.length > 0) errors.push(invalid('spec.version', first, problems.join(',')));
  return errors;
}

function missingSchemas(versions: readonly CustomResourceDefinitionVersion[]): FieldError[] {
  return versions.flatMap(({ schema }, index) =>
    schema?.openAPIV3Schema === undefined
      ? [required(`spec.versions[${index}].schema.openAPIV3Schema`)]
      : [],
  );
}

function versionErrors(version: CustomResourceDefinitionVersion, path: string): FieldError[] {
  const problems = dns1035LabelProblems(version.name);
  const wrongName =
    problems.length === 0 ? [] : [invalid(`${path}.name`, version.name, problems.join(','))];
  return [...wrongName, ...warningErrors(version, path)];
}

function warningErrors(version: CustomResourceDefinitionVersion, path: string): FieldError[] {
  const { deprecated, deprecationWarning: text } = version;
  if (text === undefined) return [];
  const at = `${path}.deprecationWarning`;
  const wrong = (why: string) => [invalid(at, text, why)];
  if (deprecated !== true) return wrong('can only be set for deprecated versions');
  if (text === '') return wrong('must not be an empty string');
  const strange = text.search(/[^\P{C}]/u);
  return [
    ...(text.length > WARNING_LENGTH_MAX
      ? wrong(`must be <= ${WARNING_LENGTH_MAX} characters long`)
      : []),
    ...(strange < 0
      ? []
      : wrong(
          `must only contain printable UTF-8 characters; non-printable character found at index ${Buffer.byteLength(text.slice(0, strange))}`,
        )),
  ];
}

function namesErrors(names: CustomResourceDefinitionNames, path: string): FieldError[] {
  const errors: FieldError[] = [];
  const check = (field: string, value: string, prefix = '') => {
    const problems = dns1035LabelProblems(prefix === '' ? value : value.toLowerCase());
    if (problems.length === 0) return;
    errors.push(invalid(`${path}.${field}`, value, prefix + problems.join(',')));
  };
  const mixed = 'may have mixed case, but should otherwise match: ';
  const { plural, singular = '', kind, listKind = '', shortNames = [], categories = [] } = names;
  if (plural !== '') check('plural', plural);
  if (singular !== '') check('singular', singular);
  if (kind !== '') check('kind', kind, mixed);
  if (listKind !== '') check('listKind', listKind, mixed);
  shortNames.forEach((name, index) => {
    check(`shortNames[${index}]`, name);
  });
  if (kind !== '' && kind === listKind) {
    errors.push(invalid(`${path}.listKind`, listKind, 'kind and listKind may not be the same'));
  }
  categories.forEach((name, index) => {
    check(`categories[${index}]`, name);
  });
  return errors;
}

/** Prepares a list for an error message, in which an empty list is shown as null. */
function listed<T>(list: readonly T[]): readonly T[] | null {
  return list.length === 0 ? null : list;
}

/**
 * Every version in `status.storedVersions` must stay in the spec: stored objects could not be read
 * without it.
 */
function storedVersionsErrors({ spec, status }: CustomResourceDefinition): FieldError[] {
  const stored = status?.storedVersions ?? [];
  const field = 'status.storedVersions';
  if (stored.length === 0) return [invalid(field, null, 'must have at least one stored version')];
  const errors: FieldError[] = [];
  const missing = new Set(stored);
  for (const { name, storage } of spec.versions) {
    if (storage && !missing.has(name)) {
      errors.push(invalid(field, stored, `must have the storage version ${name}`));
    }
    missing.delete(name);
  }
  for (const name of missing) {
    const detail = `missing from spec.versions; ${name} was previously a storage version, and must remain in spec.versions until a storage migration ensures no data remains persisted in ${name} and removes ${name} from status.storedVersions`;
    errors.push(invalid(`${field}[${stored.indexOf(name)}]`, name, detail));
  }
  return errors;
}

/**
 * True if two definitions have equal specs and accepted names, so that the served kinds need not be
 * rebuilt.
 */
export function servesSameKinds(a: CustomResourceDefinition, b: CustomResourceDefinition): boolean {
  return (
    sameMeaning(a.spec, b.spec) && sameMeaning(a.status?.acceptedNames, b.status?.acceptedNames)
  );
}

function approvalOf({ metadata }: CustomResourceDefinition) {
  const value = metadata.annotations?.[APPROVAL] ?? '';
  if (value === '') return 'missing';
  if (value.startsWith('unapproved')) return 'bypassed';
  return URL.canParse(value) ? 'approved' : 'invalid';
}

/** Errors of large definitions that the worker thread has computed in advance. */
const known = new WeakMap<CustomResourceDefinition, readonly FieldError[]>();

/**
 * Stores the errors that validation will return for a definition, which must not change until then.
 */
export function noteErrors(
  definition: CustomResourceDefinition,
  errors: readonly FieldError[],
): void {
  known.set(definition, errors);
}

/**
 * Returns the stored errors and forgets them: the definition may change before it is validated
 * again.
 */
function takeErrors(definition: CustomResourceDefinition): FieldError[] | undefined {
  const errors = known.get(definition);
  known.delete(definition);
  return errors === undefined ? undefined : [...errors];
}
