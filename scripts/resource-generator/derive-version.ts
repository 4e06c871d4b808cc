/**
 * Describes a group version for which the client package has no models, by its differences from
 * another version.
 */
import type { FieldSchema, SchemaTable, TypeSchema } from '../../src/resources/common/schema.ts';

/** Descriptions by type; the entry '' describes the type itself. */
export type Descriptions = Record<string, Record<string, string>>;

export type DerivedVersion = {
  readonly group: string;
  readonly version: string;
  /** Prefix of the types that it is derived from. */
  readonly from: string;
  /** The version's kinds; the types that they refer to are included. */
  readonly kinds: readonly string[];
  /** Fields that are optional in this version only: `DeploymentSpec.selector`. */
  readonly optional?: readonly string[];
  /**
   * The fields that differ, by type. null removes a field, and a schema adds or replaces it. A type
   * may also be new in this version.
   */
  readonly changes?: Readonly<Record<string, Readonly<Record<string, FieldSchema | null>>>>;
};

/** Adds the version's types to the schema and their descriptions. */
export function deriveVersion(
  schema: SchemaTable,
  descriptions: Descriptions,
  derived: DerivedVersion,
): void {
  const prefix = prefixOf(derived);
  for (const name of typesOf(schema, derived)) {
    const source = typeNamed(schema, derived.from + name);
    schema[prefix + name] ??= derive(name, source, derived);
    descriptions[prefix + name] ??= { ...descriptions[derived.from + name] };
  }
  for (const [name, fields] of Object.entries(derived.changes ?? {})) {
    schema[prefix + name] ??= { fields: {} };
    change(typeNamed(schema, prefix + name), fields, prefix);
  }
}

/** `io.k8s.api.rbac.v1.` and rbac.authorization.k8s.io/v1beta1 make `io.k8s.api.rbac.v1beta1.` */
function prefixOf({ from, group, version }: DerivedVersion): string {
  const family = from.split('.').slice(0, -3).join('.');
  return `${family}.${group.split('.')[0]}.${version}.`;
}

/** The kinds of a version and all types of the same group that they consist of. */
export function typesOf(schema: SchemaTable, derived: DerivedVersion): ReadonlySet<string> {
  const { from, kinds, changes } = derived;
  const found = new Set(kinds);
  for (const name of found) {
    for (const [key, field] of Object.entries(typeNamed(schema, from + name).fields)) {
      const ref = changes?.[name]?.[key] === undefined ? refOf(field) : undefined;
      if (ref?.startsWith(from) === true) found.add(ref.slice(from.length));
    }
  }
  return found;
}

function refOf(field: FieldSchema): string | undefined {
  const inner = field.items ?? field.values;
  return inner === undefined ? field.ref : refOf(inner);
}

function derive(name: string, current: TypeSchema, derived: DerivedVersion): TypeSchema {
  const fields: Record<string, FieldSchema> = {};
  for (const [field, shape] of Object.entries(current.fields)) {
    const copy = redirect(structuredClone(shape), derived);
    if (derived.optional?.includes(`${name}.${field}`) === true) delete copy.required;
    fields[field] = copy;
  }
  const type: TypeSchema = { ...current, fields };
  if (current.gvk !== undefined) {
    type.gvk = [{ group: derived.group, version: derived.version, kind: name }];
  }
  return type;
}

/** Makes references within the group point to the derived version. */
function redirect(shape: FieldSchema, derived: DerivedVersion): FieldSchema {
  if (shape.ref?.startsWith(derived.from) === true) {
    shape.ref = prefixOf(derived) + shape.ref.slice(derived.from.length);
  }
  if (shape.items !== undefined) shape.items = redirect(shape.items, derived);
  if (shape.values !== undefined) shape.values = redirect(shape.values, derived);
  return shape;
}

/** Applies the differences to one type; a reference without dots is to a type of the same version. */
function change(
  type: TypeSchema,
  fields: Readonly<Record<string, FieldSchema | null>>,
  prefix: string,
): void {
  for (const [name, shape] of Object.entries(fields)) {
    if (shape === null) delete type.fields[name];
    else type.fields[name] = localize(structuredClone(shape), prefix);
  }
}

function localize(shape: FieldSchema, prefix: string): FieldSchema {
  if (shape.ref !== undefined && !shape.ref.includes('.')) shape.ref = prefix + shape.ref;
  if (shape.items !== undefined) shape.items = localize(shape.items, prefix);
  return shape;
}

function typeNamed(schema: SchemaTable, name: string): TypeSchema {
  const type = schema[name];
  if (type === undefined) throw new Error(`no type ${name} to derive from`);
  return type;
}
