/**
 * The run-time schema: the fields of each API type. One generated table, read on first use from a
 * file next to this one; nothing of the client package is loaded. Type names are those of the
 * published API (`io.k8s.api.core.v1.Pod`), so that OpenAPI documents and references agree with
 * upstream's.
 */
import { readFileSync } from 'node:fs';
import { invariant } from '../../lib/invariant.ts';

/** The type of a field's JSON value. `time` and the like are strings; `any` is not checked. */
export type ScalarType =
  | 'string'
  | 'integer'
  | 'number'
  | 'boolean'
  | 'int-or-string'
  | 'quantity'
  | 'bytes'
  | 'time'
  | 'micro-time'
  | 'any';

export type FieldSchema = {
  type: ScalarType | 'object' | 'array' | 'map';
  /** The format of an integer: int32 or int64. */
  format?: string;
  /** The values of a string enumeration, for documents only. The kind's validation checks them. */
  enum?: string[];
  /** The type name of an object. */
  ref?: string;
  /** The schema of an array's items. */
  items?: FieldSchema;
  /** The schema of a map's values. */
  values?: FieldSchema;
  required?: true;
  /** Strategic merge: `merge`, `replace`, `retainKeys`, `merge,retainKeys`. */
  patch?: string;
  mergeKey?: string;
  /** Server-side apply: `atomic`, `set` or `map`. */
  list?: string;
  listKeys?: string[];
  /** Server-side apply: `atomic` if it is owned whole; `granular` overrides an atomic type. */
  map?: string;
};

/** An object's apiVersion and kind. */
export type TypeMeta = {
  readonly group: string;
  readonly version: string;
  readonly kind: string;
};

export type TypeSchema = {
  fields: Record<string, FieldSchema>;
  gvk?: TypeMeta[];
  /** `atomic` if one field manager owns the whole object. */
  map?: string;
};

export type SchemaTable = Record<string, TypeSchema>;

let table: SchemaTable | undefined;
let publishedKinds: ReadonlySet<string> | undefined;
let descriptions: Record<string, Record<string, string>> | undefined;

/** All generated types by name. Loaded once (about a millisecond). Do not modify. */
export function schemaTable(): SchemaTable {
  table ??= load<SchemaTable>('schema.generated.json');
  return table;
}

/** The schema of one type. Throws for an unknown name, which is a programming error. */
export function typeSchema(name: string): TypeSchema {
  const found = schemaTable()[name];
  invariant(found !== undefined, 'every schema name used is generated', { name });
  return found;
}

/** True if the published API has a type for this kind, whether it is served or not. */
export function isPublishedKind({ group, version, kind }: TypeMeta): boolean {
  const nameOf = (one: TypeMeta): string => `${one.group}/${one.version} ${one.kind}`;
  publishedKinds ??= new Set(
    Object.values(schemaTable()).flatMap(({ gvk = [] }) => gvk.map(nameOf)),
  );
  return publishedKinds.has(nameOf({ group, version, kind }));
}

/**
 * The description of a field, or of the type itself without `field`; '' if there is none. Loaded
 * separately, since only `kubectl explain` and OpenAPI need it.
 */
export function describe(name: string, field = ''): string {
  descriptions ??= load<Record<string, Record<string, string>>>('descriptions.generated.json');
  return descriptions[name]?.[field] ?? '';
}

function load<T>(file: string): T {
  return JSON.parse(readFileSync(new URL(`../generated/${file}`, import.meta.url), 'utf8'));
}
