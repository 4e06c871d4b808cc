/**
 * The compiled schema of a custom resource: one node for each field. Definitions carry it as
 * OpenAPI v3; the rules of structural schemas (see apiextensions/structure.ts) ensure that every
 * field has exactly one node with a type, beside which `allOf`, `anyOf` and the like only restrict
 * values.
 */
import type { JSONSchemaProps, ValidationRule } from '../generated/kinds.ts';
import { type Pattern, patternOf } from '../patterns/pattern.ts';
import type { SchemaNode } from '../schema-types.ts';

/** Fields that every object has, whatever its schema says. */
export const META_FIELDS: ReadonlySet<string> = new Set(['apiVersion', 'kind', 'metadata']);

/**
 * Compiles a schema lazily, node by node: one object touches a few of the tens of thousands of
 * fields that a large schema has. The source must not change afterwards. A malformed pattern throws
 * SyntaxError when it is used.
 */
export function compileSchema(source: JSONSchemaProps): SchemaNode {
  return new LazyNode(source, undefined);
}

/**
 * The schemas of one tree that contain rare features (embedded resources, rules).
 * Traversals skip all others.
 */
type Marks = {
  readonly embedded: ReadonlySet<JSONSchemaProps>;
  readonly rules: ReadonlySet<JSONSchemaProps>;
};

class LazyNode implements SchemaNode {
  readonly source: JSONSchemaProps;
  #marks: Marks | undefined;
  #properties: ReadonlyMap<string, SchemaNode> | undefined;
  #items: SchemaNode | undefined;
  #additional: SchemaNode | undefined;
  #combinations: Partial<Record<'allOf' | 'anyOf' | 'oneOf', readonly SchemaNode[]>> = {};
  #not: SchemaNode | undefined;

  constructor(source: JSONSchemaProps, marks: Marks | undefined) {
    this.source = source;
    this.#marks = marks;
  }

  get type(): string {
    return this.source.type ?? '';
  }
  get nullable(): boolean {
    return this.source.nullable === true;
  }
  get properties(): ReadonlyMap<string, SchemaNode> {
    this.#properties ??= new Map(
      Object.entries(this.source.properties ?? {}).map(([name, inner]) => [name, this.#of(inner)]),
    );
    return this.#properties;
  }
  get additional(): SchemaNode | 'any' | undefined {
    const { additionalProperties } = this.source;
    if (additionalProperties === true) return 'any';
    if (!isSchema(additionalProperties)) return undefined;
    this.#additional ??= this.#of(additionalProperties);
    return this.#additional;
  }
  get open(): boolean {
    return this.source.additionalProperties !== false;
  }
  get items(): SchemaNode | undefined {
    const { items } = this.source;
    if (!isSchema(items)) return undefined;
    this.#items ??= this.#of(items);
    return this.#items;
  }
  get preservesUnknown(): boolean {
    return this.source['x-kubernetes-preserve-unknown-fields'] === true;
  }
  get embedded(): boolean {
    return this.source['x-kubernetes-embedded-resource'] === true;
  }
  get intOrString(): boolean {
    return this.source['x-kubernetes-int-or-string'] === true;
  }
  get pattern(): Pattern | undefined {
    const { pattern = '' } = this.source;
    return pattern === '' ? undefined : patternOf(pattern);
  }
  get required(): readonly string[] {
    return this.source.required ?? [];
  }
  get listType(): SchemaNode['listType'] {
    const listType = this.source['x-kubernetes-list-type'];
    return listType === 'set' || listType === 'map' ? listType : 'atomic';
  }
  get listMapKeys(): readonly string[] {
    return this.source['x-kubernetes-list-map-keys'] ?? [];
  }
  get atomicMap(): boolean {
    return this.source['x-kubernetes-map-type'] === 'atomic';
  }
  get hasEmbedded(): boolean {
    return this.#marked.embedded.has(this.source);
  }
  get hasRules(): boolean {
    return this.#marked.rules.has(this.source);
  }
  get rules(): readonly ValidationRule[] {
    return this.source['x-kubernetes-validations'] ?? [];
  }
  get allOf(): readonly SchemaNode[] {
    return this.#list('allOf');
  }
  get anyOf(): readonly SchemaNode[] {
    return this.#list('anyOf');
  }
  get oneOf(): readonly SchemaNode[] {
    return this.#list('oneOf');
  }
  get not(): SchemaNode | undefined {
    if (this.source.not === undefined) return undefined;
    this.#not ??= this.#of(this.source.not);
    return this.#not;
  }

  get #marked(): Marks {
    this.#marks ??= marksOf(this.source);
    return this.#marks;
  }

  #of(source: JSONSchemaProps): SchemaNode {
    return new LazyNode(source, this.#marked);
  }

  #list(name: 'allOf' | 'anyOf' | 'oneOf'): readonly SchemaNode[] {
    const sources = this.source[name];
    if (sources === undefined || sources.length === 0) return NONE;
    // Schemas under `allOf` and the like cannot have rules, and `marksOf` does not visit them. So
    // they are compiled as separate trees, without this tree's marks.
    this.#combinations[name] ??= sources.map(compileSchema);
    return this.#combinations[name];
  }
}

const NONE: readonly SchemaNode[] = [];

/** Traverses a whole schema once. */
function marksOf(root: JSONSchemaProps): Marks {
  const embedded = new Set<JSONSchemaProps>();
  const rules = new Set<JSONSchemaProps>();
  /** Returns the features of a schema and its subschemas, as bits. */
  const look = (schema: JSONSchemaProps): number => {
    let found = 0;
    if (schema['x-kubernetes-embedded-resource'] === true) found |= 1;
    if ((schema['x-kubernetes-validations']?.length ?? 0) > 0) found |= 2;
    const { properties, items, additionalProperties } = schema;
    for (const name in properties) found |= look(properties[name] as JSONSchemaProps);
    if (isSchema(items)) found |= look(items);
    if (isSchema(additionalProperties)) found |= look(additionalProperties);
    if ((found & 1) !== 0) embedded.add(schema);
    if ((found & 2) !== 0) rules.add(schema);
    return found;
  };
  look(root);
  return { embedded, rules };
}

/** The node of an object's member; undefined if the schema has none. */
export function memberNode(node: SchemaNode, key: string): SchemaNode | undefined {
  const known = node.properties.get(key);
  if (known !== undefined) return known;
  return node.additional === 'any' ? undefined : node.additional;
}

/** True if `value`, which may be a schema or another value, is a schema. */
export function isSchema(value: unknown): value is JSONSchemaProps {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

const COMBINATIONS = ['allOf', 'anyOf', 'oneOf'] as const;

/**
 * Calls `visit` with every direct subschema of the schema at `path`, and with the subschema's own
 * path. Allocates no lists: large definitions have tens of thousands of schemas.
 */
export function forEachSubschema(
  schema: JSONSchemaProps,
  path: string,
  visit: (inner: JSONSchemaProps, path: string) => void,
): void {
  const { items, additionalProperties, not, properties } = schema;
  if (isSchema(additionalProperties)) visit(additionalProperties, `${path}.additionalProperties`);
  for (const name in properties) {
    visit(properties[name] as JSONSchemaProps, `${path}.properties[${name}]`);
  }
  if (not !== undefined) visit(not, `${path}.not`);
  for (const name of COMBINATIONS) {
    const list = schema[name];
    for (let at = 0; list !== undefined && at < list.length; at += 1) {
      visit(list[at] as JSONSchemaProps, `${path}.${name}[${at}]`);
    }
  }
  if (isSchema(items)) visit(items, `${path}.items`);
}
