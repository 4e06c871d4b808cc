/** Helpers for the declarations of kinds. */

import { METADATA_PARTS, type MetadataPart } from '../object-meta.ts';
import type {
  FieldError,
  KubeObject,
  ObjectMeta,
  ResourceKind,
  ScaleDeclaration,
  Validators,
} from '../types.ts';
import { sameMeaning } from './equality.ts';
import { nextCount } from './int64.ts';
import {
  validateAddedFinalizers,
  validateObjectMeta,
  validateObjectMetaUpdate,
} from './metadata-validation.ts';

/** Verbs of the proxy subresources: one for each HTTP method that maps to an API verb. */
export const PROXY_VERBS = ['create', 'delete', 'get', 'patch', 'update'] as const;

/** Defaults of most declarations: no subresources, and names that are DNS subdomains. */
export const PLAIN = {
  shortNames: [],
  categories: [],
  served: [],
  hasStatus: false,
  subresources: [],
  createOnUpdate: false,
  nameRule: 'dns-subdomain',
  countsGeneration: false,
} as const;

/** A declaration before `declareKind` adds the metadata checks. */
export type KindDeclaration<T extends KubeObject> = Omit<
  ResourceKind<T>,
  'listKind' | 'singular' | keyof Validators
> &
  ValidatorsDeclaration<T>;

type ValidatorsDeclaration<T extends KubeObject> = Pick<
  ResourceKind<T>,
  'nameRule' | 'namespaced'
> & {
  /** True if custom finalizers need no domain. Default: false. */
  readonly plainFinalizers?: boolean;
  readonly validate?: ResourceKind<T>['validate'];
  /** Validation at creation only. */
  readonly validateCreate?: ResourceKind<T>['validate'];
  readonly validateUpdate?: ResourceKind<T>['validateUpdate'];
  readonly validateStatusUpdate?: ResourceKind<T>['validateStatusUpdate'];
};

/**
 * Completes a declaration. `validate` covers metadata and the kind's own checks; `validateUpdate`
 * covers immutable metadata, the whole object, and the kind's immutable fields.
 */
export function declareKind<T extends KubeObject>(
  declaration: KindDeclaration<T>,
): ResourceKind<T> {
  const { validateCreate: _create, plainFinalizers: _plain, ...rest } = declaration;
  return {
    ...rest,
    listKind: `${declaration.kind}List`,
    singular: declaration.kind.toLowerCase(),
    ...validatorsOf(declaration),
  };
}

/** Validators of metadata and content, from a declaration's own checks. */
export function validatorsOf<T extends KubeObject>(
  declaration: ValidatorsDeclaration<T>,
): Required<Validators<T>> {
  const { validateCreate, plainFinalizers = false } = declaration;
  const validate = (object: T, old?: T): FieldError[] => [
    ...validateObjectMeta(object.metadata, declaration),
    ...(plainFinalizers ? [] : validateAddedFinalizers(object.metadata, old?.metadata)),
    ...(declaration.validate?.(object) ?? []),
  ];
  return {
    validate: (object) => [...validate(object), ...(validateCreate?.(object) ?? [])],
    validateUpdate: (object, old) => [
      ...validateObjectMetaUpdate(object.metadata, old.metadata),
      ...validate(object, old),
      ...(declaration.validateUpdate?.(object, old) ?? []),
    ],
    validateStatusUpdate: (object, old) => [
      ...validateObjectMetaUpdate(object.metadata, old.metadata),
      ...validateObjectMeta(object.metadata, declaration),
      ...(plainFinalizers ? [] : validateAddedFinalizers(object.metadata, old.metadata)),
      ...(declaration.validateStatusUpdate?.(object, old) ?? []),
    ],
  };
}

/** An object whose spec changes are counted in metadata.generation. */
type WithGeneration = KubeObject & { spec?: object | undefined };

/** Sets the generation of a new object. Mutates. */
export function startGeneration(object: KubeObject): void {
  object.metadata.generation = 1;
}

/** Increments the generation if the spec changed. Mutates. */
export function countGeneration<T extends WithGeneration>(object: T, old: T): void {
  const before = old.metadata.generation ?? 0;
  object.metadata.generation = sameMeaning(object.spec, old.spec) ? before : nextCount(before);
  if (object.metadata.generation === 0) delete object.metadata.generation;
}

type Replicated = KubeObject & {
  spec: { replicas?: number | undefined };
  status?: { readonly replicas?: number | undefined } | undefined;
};

/** The status subresource and generation of kinds with spec and status. */
export function specAndStatus<T extends WithGeneration & { status?: unknown }>(
  initialStatus: () => T['status'],
): Pick<
  KindDeclaration<T>,
  'hasStatus' | 'countsGeneration' | 'createOnUpdate' | 'prepareCreate' | 'prepareUpdate'
> {
  return {
    hasStatus: true,
    countsGeneration: true,
    createOnUpdate: false,
    prepareCreate: (object) => {
      startGeneration(object);
      object.status = initialStatus();
    },
    prepareUpdate: (object, old) => {
      assignOptional(object, 'status', old.status);
      countGeneration(object, old);
    },
  };
}

/**
 * The scale subresource of a kind whose spec and status count replicas. `selectorOf`: the selector
 * text by which autoscalers find its pods.
 */
export function replicaScale<T extends Replicated>(
  selectorOf: (object: T) => string,
): ScaleDeclaration<T> {
  return {
    getReplicas: ({ spec }) => spec.replicas ?? 1,
    setReplicas: ({ spec }, replicas) => {
      spec.replicas = replicas;
    },
    getStatusReplicas: ({ status }) => status?.replicas ?? 0,
    getSelector: selectorOf,
  };
}

/** Sets an optional field, or deletes it if the value is undefined. Mutates. */
export function assignOptional<T extends object, K extends keyof T>(
  target: T,
  key: K,
  value: T[K] | undefined,
): void {
  if (value === undefined) delete target[key];
  else target[key] = value;
}

/** Removes an annotation and returns its value; deletes an empty map. Mutates. */
export function takeAnnotation({ metadata }: KubeObject, annotation: string): string | undefined {
  const { [annotation]: text, ...others } = metadata.annotations ?? {};
  if (text === undefined) return undefined;
  if (Object.keys(others).length === 0) delete metadata.annotations;
  else metadata.annotations = others;
  return text;
}

/** The metadata fields that a status update can change. */
export function statusParts({ custom, statusKeeps = [] }: StatusRules): readonly MetadataPart[] {
  return custom === undefined ? METADATA_PARTS.filter((part) => !statusKeeps.includes(part)) : [];
}

type StatusRules = Pick<ResourceKind, 'custom' | 'statusKeeps'>;

/** Copies metadata fields from `given`; absent ones are deleted. Mutates. */
export function takeMetadata(
  metadata: ObjectMeta,
  given: ObjectMeta,
  parts: readonly MetadataPart[] = METADATA_PARTS,
): void {
  for (const part of parts) {
    if (given[part] === undefined) delete metadata[part];
    else Object.assign(metadata, { [part]: given[part] });
  }
}

/** Returns a copy of the object without its undefined members. */
export function withoutUndefined<T extends object>(object: T): T {
  const present = Object.entries(object).filter(([, value]) => value !== undefined);
  return Object.fromEntries(present) as T;
}
