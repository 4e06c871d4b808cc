/**
 * Small changes of a sample: every field that the published schema knows is set to a few values, fit and unfit, and each one that is
 * there is taken away.
 */

/** A JSON pointer (RFC 6901) and its new value; `undefined` removes it. */
export type Change = { readonly pointer: string; readonly value?: unknown };

/** A part of an OpenAPI v2 document. */
export type Schema = {
  readonly $ref?: string;
  readonly type?: string;
  readonly format?: string;
  readonly enum?: readonly string[];
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: Schema;
  readonly required?: readonly string[];
  readonly 'x-kubernetes-int-or-string'?: boolean;
  readonly 'x-kubernetes-patch-merge-key'?: string;
  readonly 'x-kubernetes-group-version-kind'?: readonly {
    readonly group: string;
    readonly version: string;
    readonly kind: string;
  }[];
};
export type Definitions = Readonly<Record<string, Schema>>;
type Json = Readonly<Record<string, unknown>>;

export type WalkOptions = {
  /** Maximum depth below fields that the sample lacks. */
  readonly depth: number;
  /** Fields that are left alone wherever they are. */
  readonly skip: ReadonlySet<string>;
};

const UNFIT = 'Bad Value!';
const QUANTITIES = ['1500m', '-1', 'x'];
const PORTS = ['x', '50%', UNFIT, 1, 0, -1, 70_000];
const TIMES = ['2024-01-01T00:00:00Z'];
const INTEGERS = [1, 0, -1, 70_000];
const ADDRESS_FIELD = /ip$|ips$|cidr|address/i;

/** The changes of an object, in the order of its schema. */
export function* changesOf(
  definitions: Definitions,
  object: Json,
  options: WalkOptions,
): Generator<Change> {
  const root = schemaOf(definitions, object);
  if (root === undefined)
    throw new Error(`no schema for ${object['apiVersion']} ${object['kind']}`);
  yield* new Walk(definitions, options).around(root, object, '');
}

const kindsOf = new WeakMap<Definitions, ReadonlyMap<string, Schema>>();

/** The schema of an object's apiVersion and kind. */
export function schemaOf(definitions: Definitions, { apiVersion, kind }: Json): Schema | undefined {
  const kinds =
    kindsOf.get(definitions) ??
    new Map(
      Object.values(definitions).flatMap((schema) =>
        (schema['x-kubernetes-group-version-kind'] ?? []).map(
          (of) =>
            [`${[of.group, of.version].filter(Boolean).join('/')} ${of.kind}`, schema] as const,
        ),
      ),
    );
  kindsOf.set(definitions, kinds);
  return kinds.get(`${apiVersion} ${kind}`);
}

/** The schema that a reference names; any other schema itself. */
export function resolved(definitions: Definitions, schema: Schema): Schema {
  const name = schema.$ref?.split('/').at(-1);
  return name === undefined ? schema : (definitions[name] ?? {});
}

class Walk {
  readonly #definitions: Definitions;
  readonly #options: WalkOptions;

  constructor(definitions: Definitions, options: WalkOptions) {
    this.#definitions = definitions;
    this.#options = options;
  }

  /** Changes of existing fields. */
  *around(schema: Schema, value: unknown, pointer: string): Generator<Change> {
    const { properties, items, additionalProperties } = resolved(this.#definitions, schema);
    if (Array.isArray(value) && items !== undefined) {
      yield { pointer: `${pointer}/${value.length}`, value: value[0] };
      yield* this.around(items, value[0], `${pointer}/0`);
    } else if (isObject(value) && properties !== undefined) {
      for (const [name, field] of Object.entries(properties)) {
        if (this.#options.skip.has(name)) continue;
        const place = `${pointer}/${name}`;
        if (value[name] === undefined) {
          yield* this.#fresh(field, place, this.#options.depth);
        } else {
          yield { pointer: place };
          yield* this.around(field, value[name], place);
        }
      }
    } else if (isObject(value) && additionalProperties !== undefined) {
      yield { pointer, value: { [UNFIT]: Object.values(value)[0] } };
      for (const name of Object.keys(value).slice(0, 1)) {
        yield* this.around(additionalProperties, value[name], `${pointer}/${escaped(name)}`);
      }
    } else {
      yield* this.#fresh(schema, pointer, this.#options.depth);
    }
  }

  /** Values for a place that has none. */
  *#fresh(schema: Schema, pointer: string, depth: number): Generator<Change> {
    for (const value of this.#values(schema, pointer, depth)) yield { pointer, value };
  }

  *#values(schema: Schema, pointer: string, depth: number): Generator<unknown> {
    const { type, format, items, properties, additionalProperties, ...rest } = resolved(
      this.#definitions,
      schema,
    );
    const name = schema.$ref?.split('.').at(-1) ?? '';
    if (name === 'Quantity') yield* QUANTITIES;
    else if (name === 'IntOrString') yield* PORTS;
    else if (format === 'date-time') yield* TIMES;
    else if (format === 'byte') yield 'eA==';
    else if (rest.enum !== undefined) yield* [...rest.enum, UNFIT, ''];
    else if (type === 'string') {
      yield* ADDRESS_FIELD.test(pointer) ? ['x', '1.2.3.4', ''] : ['x', UNFIT, ''];
    } else if (type === 'integer') yield* INTEGERS;
    else if (type === 'number') yield* [0.5, -1];
    else if (type === 'boolean') yield* [true, false];
    else if (type === 'array' && items !== undefined) {
      if (depth === 0) return;
      for (const value of this.#values(items, pointer, depth - 1)) yield [value];
    } else if (additionalProperties !== undefined) {
      if (depth === 0) return;
      const [first, ...others] = this.#values(additionalProperties, pointer, depth - 1);
      yield* [{ a: first }, { [UNFIT]: first }, ...others.map((value) => ({ a: value }))];
    } else {
      yield {};
      if (depth === 0) return;
      for (const [field, of] of Object.entries(properties ?? {})) {
        if (this.#options.skip.has(field)) continue;
        const place = `${pointer}/${field}`;
        for (const value of this.#values(of, place, depth - 1)) yield { [field]: value };
      }
    }
  }
}

const isObject = (value: unknown): value is Json =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
export const escaped = (name: string): string => name.replaceAll('~', '~0').replaceAll('/', '~1');

/** The object with the change made; the object itself stays. */
export function changed<T extends object>(object: T, { pointer, value }: Change): T {
  const copy = structuredClone(object);
  const steps = pointer
    .split('/')
    .slice(1)
    .map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));
  const last = steps.pop() ?? '';
  // biome-ignore lint/suspicious/noExplicitAny: whatever is at the place
  let place: any = copy;
  for (const step of steps) place = place[step] ??= {};
  if (value === undefined) delete place[last];
  else place[last] = value;
  return copy;
}
