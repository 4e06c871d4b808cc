/**
 * Types of the run-time schema as OpenAPI schemas, for both dialects. A `$ref` must have no sibling
 * keys, so version 3 wraps references in `allOf` to keep the description beside them. Version 2
 * writes the siblings anyway: its tools accept them, as upstream's documents show.
 */

import {
  describe,
  type FieldSchema,
  schemaTable,
  type TypeSchema,
} from '../../resources/common/schema.ts';
import type { Serving } from '../discovery/catalog.ts';
import { customSchema, type Dialect, type JsonSchema } from './custom-schemas.ts';

export type GroupVersionKind = {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
};

const META = 'io.k8s.apimachinery.pkg.apis.meta.v1';
const INT_OR_STRING = 'io.k8s.apimachinery.pkg.util.intstr.IntOrString';
const QUANTITY = 'io.k8s.apimachinery.pkg.api.resource.Quantity';
const TIME = `${META}.Time`;
const MICRO_TIME = `${META}.MicroTime`;
const PATCH = `${META}.Patch`;
/** Generated types that every document needs. */
const ALWAYS = [
  `${META}.DeleteOptions`,
  `${META}.ObjectMeta`,
  `${META}.ListMeta`,
  `${META}.Status`,
];

/** Types that are not objects with fields. */
const SPECIAL: Readonly<Record<string, Readonly<Record<Dialect, JsonSchema>>>> = {
  [INT_OR_STRING]: {
    v2: { type: 'string', format: 'int-or-string' },
    v3: { oneOf: [{ type: 'integer' }, { type: 'string' }], format: 'int-or-string' },
  },
  [QUANTITY]: {
    v2: { type: 'string' },
    v3: { oneOf: [{ type: 'string' }, { type: 'number' }] },
  },
  [TIME]: {
    v2: { type: 'string', format: 'date-time' },
    v3: { type: 'string', format: 'date-time' },
  },
  [MICRO_TIME]: {
    v2: { type: 'string', format: 'date-time' },
    v3: { type: 'string', format: 'date-time' },
  },
  [PATCH]: { v2: { type: 'object' }, v3: { type: 'object' } },
};

const SPECIAL_DESCRIPTIONS: Readonly<Record<string, string>> = {
  [INT_OR_STRING]: 'A whole number, or a string such as a port name or a percentage.',
  [QUANTITY]: 'An amount with an optional suffix: `100m`, `1.5`, `64Mi`.',
  [TIME]: 'A point in time, RFC 3339 with seconds.',
  [MICRO_TIME]: 'A point in time, RFC 3339 with microseconds.',
  [PATCH]: 'A patch to an object, in the form its media type says.',
};

/**
 * The fields of JSONSchemaProps that take values of several JSON types, with the names that
 * upstream gives these types. Their schemas have no `type`. Every other unchecked field is an
 * object.
 */
const UNTYPED: Readonly<Record<string, string>> = {
  additionalItems: 'JSONSchemaPropsOrBool',
  additionalProperties: 'JSONSchemaPropsOrBool',
  default: 'JSON',
  dependencies: 'JSONSchemaPropsOrStringArray',
  enum: 'JSON',
  example: 'JSON',
  items: 'JSONSchemaPropsOrArray',
};

const UNTYPED_DESCRIPTIONS: Readonly<Record<string, string>> = {
  JSON: 'Any JSON value.',
  JSONSchemaPropsOrArray: 'A schema, or a list of schemas.',
  JSONSchemaPropsOrBool: 'A schema, or a boolean.',
  JSONSchemaPropsOrStringArray: 'A schema, or a list of strings.',
};

/** Collects the schemas of one document: the given types and all that they refer to. */
export class SchemaCollector {
  readonly #dialect: Dialect;
  readonly #prefix: string;
  readonly #schemas = new Map<string, JsonSchema>();
  #custom: string[] = [];

  constructor(dialect: Dialect) {
    this.#dialect = dialect;
    this.#prefix = dialect === 'v2' ? '#/definitions/' : '#/components/schemas/';
    for (const name of ALWAYS) this.ref(name);
    this.ref(PATCH);
  }

  /** The collected schemas, by name. */
  schemas(): Iterable<readonly [name: string, schema: JsonSchema]> {
    return this.#schemas;
  }

  /**
   * Removes and returns the schemas of custom resources added since the last call, with their
   * lists. Nothing else refers to them.
   */
  takeCustom(): readonly (readonly [name: string, schema: JsonSchema])[] {
    const taken = this.#custom.map((name) => [name, this.#schemas.get(name) ?? {}] as const);
    for (const name of this.#custom) this.#schemas.delete(name);
    this.#custom = [];
    return taken;
  }

  /** Adds a served kind and its list; the kind's schema has `x-kubernetes-group-version-kind`. */
  addKind({ kind, served }: Serving): { readonly object: JsonSchema; readonly list: JsonSchema } {
    const { group, version } = served ?? kind;
    const name = (served ?? kind).schema;
    if (kind.custom !== undefined && !this.#schemas.has(name)) {
      const common = this.#commonFields('ObjectMeta');
      this.#schemas.set(name, customSchema(kind.custom.source(), this.#dialect, common));
      this.#custom.push(name, `${name}List`);
    }
    const object = this.ref(name);
    this.#mark(name, { group, version, kind: kind.kind });
    const listName = `${name}List`;
    if (!this.#schemas.has(listName)) this.#schemas.set(listName, this.#list(kind.kind, object));
    this.#mark(listName, { group, version, kind: kind.listKind });
    return { object, list: { $ref: this.#prefix + listName } };
  }

  /** Adds a built-in kind that is only sent, and so has no list. */
  addSentKind(gvk: GroupVersionKind): JsonSchema {
    const [word] = (gvk.group || 'core').split('.');
    const name = `io.k8s.api.${word}.${gvk.version}.${gvk.kind}`;
    const object = this.ref(name);
    this.#mark(name, gvk);
    return object;
  }

  /**
   * A reference to a type, which is added to the document. An unknown name refers to any object.
   */
  ref(name: string): JsonSchema {
    if (!this.#schemas.has(name)) this.#add(name);
    return { $ref: this.#prefix + name };
  }

  #add(name: string): void {
    const special = SPECIAL[name];
    if (special !== undefined) {
      const description = SPECIAL_DESCRIPTIONS[name] ?? '';
      this.#schemas.set(name, { description, ...special[this.#dialect] });
      return;
    }
    const type = schemaTable()[name];
    // Registered before its fields are visited, since types may be recursive.
    const schema: JsonSchema = {};
    this.#schemas.set(name, schema);
    if (type === undefined) schema['type'] = 'object';
    else Object.assign(schema, this.#type(name, type));
  }

  #type(name: string, type: TypeSchema): JsonSchema {
    const fields = Object.entries(type.fields);
    const required = fields.filter(([, field]) => field.required).map(([field]) => field);
    const properties = fields.map(([field, schema]) => [
      field,
      this.#field(this.#published(name, field, schema), describe(name, field)),
    ]);
    return {
      description: describe(name),
      type: 'object',
      ...(required.length === 0 ? {} : { required }),
      ...(fields.length === 0 ? {} : { properties: Object.fromEntries(properties) }),
      ...(type.map === undefined ? {} : { 'x-kubernetes-map-type': type.map }),
    };
  }

  /** The field's schema, in which a value of several JSON types is a reference to its type. */
  #published(owner: string, name: string, field: FieldSchema): FieldSchema {
    const untyped = owner.endsWith('.JSONSchemaProps') ? UNTYPED[name] : undefined;
    if (untyped === undefined) return field;
    const ref = owner.replace(/JSONSchemaProps$/, untyped);
    this.#schemas.set(ref, { description: UNTYPED_DESCRIPTIONS[untyped] ?? '' });
    const value: FieldSchema = { type: 'object', ref };
    if (field.type === 'array') return { ...field, items: value };
    return field.type === 'map' ? { ...field, values: value } : { ...field, ...value };
  }

  #field(field: FieldSchema, description: string): JsonSchema {
    const shape = this.#shape(field);
    const extensions: JsonSchema = {};
    if (field.list !== undefined) extensions['x-kubernetes-list-type'] = field.list;
    if (field.listKeys !== undefined) extensions['x-kubernetes-list-map-keys'] = field.listKeys;
    if (field.map !== undefined) extensions['x-kubernetes-map-type'] = field.map;
    if (field.mergeKey !== undefined) extensions['x-kubernetes-patch-merge-key'] = field.mergeKey;
    if (field.patch !== undefined) extensions['x-kubernetes-patch-strategy'] = field.patch;
    const about = description === '' ? {} : { description };
    if (shape['$ref'] === undefined) return { ...about, ...shape, ...extensions };
    if (this.#dialect === 'v2') return { ...about, ...shape, ...extensions };
    return { ...about, allOf: [shape], ...extensions };
  }

  #shape(field: FieldSchema): JsonSchema {
    switch (field.type) {
      case 'object':
        return field.ref === undefined ? { type: 'object' } : this.ref(field.ref);
      case 'array':
        return { type: 'array', items: this.#part(field.items) };
      case 'map':
        return { type: 'object', additionalProperties: this.#part(field.values) };
      case 'int-or-string':
        return this.ref(INT_OR_STRING);
      case 'quantity':
        return this.ref(QUANTITY);
      case 'time':
        return this.ref(TIME);
      case 'micro-time':
        return this.ref(MICRO_TIME);
      case 'bytes':
        return { type: 'string', format: 'byte' };
      case 'any':
        return { type: 'object' };
      case 'number':
        return { type: 'number', format: 'double' };
      case 'integer':
        return {
          type: field.type,
          ...(field.format === undefined ? {} : { format: field.format }),
        };
      case 'string':
        return { type: 'string', ...(field.enum === undefined ? {} : { enum: field.enum }) };
      case 'boolean':
        return { type: 'boolean' };
    }
  }

  #part(field: FieldSchema | undefined): JsonSchema {
    return field === undefined ? { type: 'object' } : this.#field(field, '');
  }

  #list(kind: string, object: JsonSchema): JsonSchema {
    const item = this.#dialect === 'v2' ? object : { allOf: [object] };
    return {
      description: `${kind}List is a list of ${kind} objects.`,
      type: 'object',
      required: ['items'],
      properties: { ...this.#commonFields('ListMeta'), items: { type: 'array', items: item } },
    };
  }

  /** `apiVersion`, `kind` and `metadata`, described as they are for the built-in kinds. */
  #commonFields(metadata: 'ObjectMeta' | 'ListMeta'): JsonSchema {
    const model = metadata === 'ObjectMeta' ? 'io.k8s.api.core.v1.ConfigMap' : `${META}.Status`;
    const field = (name: string, schema: FieldSchema) => this.#field(schema, describe(model, name));
    return {
      apiVersion: field('apiVersion', { type: 'string' }),
      kind: field('kind', { type: 'string' }),
      metadata: field('metadata', { type: 'object', ref: `${META}.${metadata}` }),
    };
  }

  #mark(name: string, gvk: GroupVersionKind): void {
    const schema = this.#schemas.get(name);
    if (schema === undefined) return;
    const known = (schema['x-kubernetes-group-version-kind'] ?? []) as GroupVersionKind[];
    const same = (one: GroupVersionKind) =>
      one.group === gvk.group && one.version === gvk.version && one.kind === gvk.kind;
    if (!known.some(same)) schema['x-kubernetes-group-version-kind'] = [...known, gvk];
  }
}
