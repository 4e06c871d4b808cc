/** The interface through which admission checks a kind beyond its schema. */

import type { FieldError } from '../../../resources/types.ts';
import type { ExperimentKind } from './kinds.ts';

/** A right that the author of a spec must have. */
export type Access = {
  /** The path of the field that needs the right. */
  readonly field: string;
  readonly verb: string;
  readonly group: string;
  /** With its subresource, if any: `pods/exec`. */
  readonly resource: string;
  /** Absent if the right is needed in the whole cluster. */
  readonly namespace?: string;
  readonly name?: string;
  /** What the field does that needs the right: `it reads the Secret`. */
  readonly why: string;
};

/** `path` is relative to the spec. */
export type IgnoredField = { readonly path: string; readonly why: string };

/** A spec of some kind, and its path in the object. */
export type EmbeddedSpec = {
  readonly kind: ExperimentKind;
  readonly spec: unknown;
  readonly field: string;
};

/**
 * Each method gets a spec that has the defaults of its schema and fits it. `field` is the path of
 * the spec: `spec`, or where it is embedded.
 */
export type SpecRules<Spec> = {
  validate(spec: Spec, field: string): FieldError[];
  /**
   * The fields that are set but have no effect, as in Chaos Mesh. The author gets a warning for
   * each.
   */
  ignored?(spec: Spec): readonly IgnoredField[];
  /** The specs inside this one. Each is admitted like an object of its kind by the same author. */
  embedded?(spec: Spec, field: string): readonly EmbeddedSpec[];
  /** Further rights that the author of a valid spec needs. `namespace` is the object's. */
  needs?(spec: Spec, field: string, namespace: string): readonly Access[];
};

/** The right to do everything. */
export function asAdministrator(field: string, why: string): Access {
  return { field, verb: '*', group: '*', resource: '*', why };
}
