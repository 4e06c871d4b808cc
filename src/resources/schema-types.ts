/**
 * Types that describe a kind's schema: the problems that decoding finds, the merge types of
 * server-side apply, and the compiled schema of a custom resource.
 */

import type { JSONSchemaProps, ValidationRule } from './generated/kinds.ts';
import type { Pattern } from './patterns/pattern.ts';

/** One structural problem of an object. */
export type StructureProblem =
  /** The object cannot be decoded: the request fails with 400. */
  | { readonly kind: 'type'; readonly path: string; readonly message: string }
  /**
   * An unknown field, dropped; an error or a warning, as `fieldValidation` asks. `message`:
   * `unknown field "spec.foo"`.
   */
  | { readonly kind: 'unknown'; readonly path: string; readonly message: string };

/** An object whose fields merge one by one: a struct, a map, or both. */
export type ObjectMerge = {
  readonly shape: 'object';
  /** The type of a declared field; undefined for an undeclared one. */
  readonly field: (name: string) => MergeType | undefined;
  /** The type of undeclared fields: a map's values. Absent: undeclared fields cannot be applied. */
  readonly others?: MergeType;
};

/** A list with `x-kubernetes-list-type: map`: keys identify its items. */
export type KeyedMerge = {
  readonly shape: 'keyed';
  /** Names of the key fields, sorted. */
  readonly keys: readonly string[];
  /** Defaults of key fields that an item omits. */
  readonly keyDefaults: Readonly<Record<string, string | number | bigint | boolean>>;
  readonly items: MergeType;
};

export type MergeType =
  /** Owned and replaced as a whole: scalars, and atomic objects and lists. */
  | { readonly shape: 'leaf' }
  /** No schema: objects merge field by field, everything else is atomic. */
  | { readonly shape: 'open' }
  /** A list of unique scalars. */
  | { readonly shape: 'set' }
  | KeyedMerge
  | ObjectMerge;

/** The schema of one field or item. */
export type SchemaNode = {
  /** The OpenAPI schema: limits, enumeration, messages. */
  readonly source: JSONSchemaProps;
  /** '' if any type is valid. */
  readonly type: string;
  readonly nullable: boolean;
  readonly properties: ReadonlyMap<string, SchemaNode>;
  /** Schema of `additionalProperties`; `any`: allowed without a schema; absent: none allowed. */
  readonly additional: SchemaNode | 'any' | undefined;
  /** False with `additionalProperties: false`. */
  readonly open: boolean;
  readonly items: SchemaNode | undefined;
  readonly preservesUnknown: boolean;
  /** `x-kubernetes-embedded-resource`: an object with apiVersion, kind and metadata. */
  readonly embedded: boolean;
  readonly intOrString: boolean;
  readonly pattern: Pattern | undefined;
  readonly required: readonly string[];
  readonly listType: 'atomic' | 'set' | 'map';
  readonly listMapKeys: readonly string[];
  readonly atomicMap: boolean;
  /** True if this schema or a subschema is an embedded resource. */
  readonly hasEmbedded: boolean;
  /** True if this schema or a subschema has CEL rules. */
  readonly hasRules: boolean;
  readonly rules: readonly ValidationRule[];
  readonly allOf: readonly SchemaNode[];
  readonly anyOf: readonly SchemaNode[];
  readonly oneOf: readonly SchemaNode[];
  readonly not: SchemaNode | undefined;
};
