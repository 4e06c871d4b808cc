/**
 * Structural check of an incoming object against its schema: types and unknown fields. Upstream
 * gets this from Go's decoder; the messages follow it, since clients show them. One pass does all:
 * it can also drop unknown fields and nulls, and make quantities canonical, as decoding into a Go
 * struct does.
 */

import { base64Problem, canonicalBase64 } from '../../lib/base64.ts';
import { INT64_MAX, INT64_MIN, isJsonNumber } from '../../lib/exact-json.ts';
import { isRecord } from '../../lib/is-record.ts';
import type { StructureProblem } from '../schema-types.ts';
import { parseGoTime, repairedTime, type TimeType, ZERO_TIMES } from './go-time.ts';
import { INEFFECTIVE_FIELDS, type Ineffective } from './ineffective-fields.ts';
import { isAlwaysWritten, isPointer, isZero, keepsZero } from './pointers.ts';
import { canonicalQuantity, QUANTITY_SYNTAX_MESSAGE } from './quantity.ts';
import { type FieldSchema, typeSchema } from './schema.ts';
import { INT32_MAX } from './values-validation.ts';

export type StructureOptions = {
  /** Whether unknown fields are dropped: `keep` does not modify the object. Default `drop`. */
  readonly onUnknown?: 'keep' | 'drop';
  /** Receives a warning for each field that is set and that Skein does not obey, or corrects. */
  readonly warn?: (text: string) => void;
};

/**
 * Maximum of reported problems of each kind. Unknown fields do not end the pass, since the rest
 * must still be checked and normalized.
 */
const PROBLEMS_MAX = 20;

/** Go reads a quantity without digits, such as `.` or `Gi`, as zero. */
const NO_DIGITS = /^\s*[+-]?\.?([numkMGTPE]|[KMGT]i|[eE][+-]?\d)?\s*$/;
const INT32_MIN = -(2 ** 31);
/**
 * 2^63, which is what JavaScript clients and earlier releases round the largest int64 to. Go cannot
 * read that value, so it is accepted here and normalized to the exact limit.
 */
const INT64_END = 2 ** 63;

type Compiled = {
  readonly name: string;
  readonly fields: ReadonlyMap<string, FieldSchema & { readonly ineffective?: Ineffective }>;
  /**
   * Fields that get their zero value if a client omits them, as in a Go struct: the required ones,
   * and the counts of a status that Go always writes.
   */
  readonly filled: readonly (readonly [field: string, schema: FieldSchema])[];
  /** Fields with `omitempty` semantics: a zero value is dropped, as from a Go struct. */
  readonly silent: ReadonlySet<string>;
};

/**
 * The types of required fields that get their zero value if they are omitted. Objects do not, since
 * their presence has a meaning. Times do not, since they have no zero value on the wire.
 */
const FILLED_TYPES: ReadonlySet<FieldSchema['type']> = new Set([
  'string',
  'integer',
  'number',
  'boolean',
  'int-or-string',
  'array',
]);

const PLAIN_TYPES: ReadonlySet<FieldSchema['type']> = new Set([
  'string',
  'integer',
  'number',
  'boolean',
]);

/** Go omits an empty field of these types, unless the field is required. */
const CONTAINER_TYPES: ReadonlySet<FieldSchema['type']> = new Set(['array', 'map', 'bytes']);

const compiledTypes = new Map<string, Compiled>();

/**
 * Checks `object` against the type `schemaName`. Returns the problems; empty if there are none.
 * Unless `onUnknown` is `keep`, it removes unknown fields and nulls, makes quantities, times and
 * bytes canonical, and sets absent required plain fields to their zero values, in place:
 * afterwards, objects are what their types say.
 */
export function checkStructure(
  object: unknown,
  schemaName: string,
  options: StructureOptions = {},
): readonly StructureProblem[] {
  const walk = new Walk(options);
  const type = compiledSchema(schemaName);
  if (!isRecord(object)) {
    walk.addType(
      '',
      `json: cannot unmarshal ${jsonType(object)} into Go value of type ${type.name}`,
    );
  } else {
    walk.object(object, type, '');
  }
  return walk.problems;
}

/** The message if an object cannot be decoded; undefined if it can be. */
export function decodeFailure(problems: readonly StructureProblem[]): string | undefined {
  return problems.find(({ kind }) => kind === 'type')?.message;
}

type Position = { readonly owner: Compiled; readonly path: string };
type Holder = Record<string, unknown> | unknown[];

class Walk {
  readonly problems: StructureProblem[] = [];
  readonly #normalize: boolean;
  readonly #warn: StructureOptions['warn'];
  #types = 0;
  #unknown = 0;

  constructor({ onUnknown, warn }: StructureOptions) {
    this.#normalize = onUnknown !== 'keep';
    this.#warn = warn;
  }

  object(object: Record<string, unknown>, type: Compiled, path: string): void {
    for (const key in object) {
      const value = object[key];
      const field = type.fields.get(key);
      if (field === undefined) {
        this.#addUnknown(join(path, key));
        if (this.#normalize) delete object[key];
      } else if (value === null || value === undefined) {
        if (this.#normalize) delete object[key];
      } else {
        this.#value(object, key, field, { owner: type, path: join(path, key) });
        const { ineffective } = field;
        if (ineffective !== undefined && value !== ineffective.harmless && !isNothing(value)) {
          // Replace list indexes with `[*]`, so that a ResourceSlice with 128 devices gets one
          // warning for the field instead of 128.
          const at = ineffective.isDropped ? path.replaceAll(/\[\d+\]/g, '[*]') : path;
          this.#warn?.(`${join(at, key)}: ${ineffective.why}`);
        }
        if (this.#normalize && type.silent.has(key) && isNothing(value)) delete object[key];
        if (this.#normalize && isTime(field.type) && ZERO_TIMES.has(object[key]))
          delete object[key];
      }
      if (this.#types >= PROBLEMS_MAX) return;
    }
    if (!this.#normalize) return;
    for (const [key, schema] of type.filled) {
      if (object[key] === undefined) object[key] = zeroOf(schema);
    }
  }

  addType(path: string, message: string): void {
    this.#types += 1;
    this.problems.push({ kind: 'type', path, message });
  }

  #addUnknown(path: string): void {
    this.#unknown += 1;
    if (this.#unknown > PROBLEMS_MAX) return;
    this.problems.push({ kind: 'unknown', path, message: `unknown field ${JSON.stringify(path)}` });
  }

  /** Checks the value that `holder` has at `key`. */
  #value(holder: Holder, key: string | number, field: FieldSchema, position: Position): void {
    const value = (holder as Record<string | number, unknown>)[key];
    switch (field.type) {
      case 'string':
        if (typeof value !== 'string') this.#mismatch(value, field, position);
        return;
      case 'boolean':
        if (typeof value !== 'boolean') this.#mismatch(value, field, position);
        return;
      case 'integer':
        if (!fitsInteger(value, field.format)) this.#mismatch(value, field, position);
        else if (this.#normalize && (value === INT64_END || value === -INT64_END)) {
          (holder as Record<string | number, unknown>)[key] = value > 0 ? INT64_MAX : INT64_MIN;
        }
        return;
      case 'number':
        if (!isJsonNumber(value)) this.#mismatch(value, field, position);
        else if (this.#normalize) (holder as Record<string | number, unknown>)[key] = Number(value);
        return;
      case 'int-or-string':
        if (typeof value !== 'string' && !fitsInteger(value, 'int32')) {
          this.#mismatch(value, field, position);
        }
        return;
      case 'object':
        if (!isRecord(value)) this.#mismatch(value, field, position);
        else if (field.ref !== undefined)
          this.object(value, compiledSchema(field.ref), position.path);
        return;
      case 'array':
        if (!Array.isArray(value)) this.#mismatch(value, field, position);
        else this.#array(value, field.items, position);
        return;
      case 'map':
        if (!isRecord(value)) this.#mismatch(value, field, position);
        else this.#map(value, field.values, position);
        return;
      case 'any':
        return;
      default:
        this.#text(holder, key, field, position);
    }
  }

  #array(items: unknown[], field: FieldSchema | undefined, { owner, path }: Position): void {
    if (field === undefined) return;
    for (let index = 0; index < items.length; index += 1) {
      if (items[index] === null) {
        // A null item decodes to the zero value.
        if (this.#normalize) items[index] = zeroOf(field);
        // The zero value of a structure still needs its required fields.
        if (!this.#normalize || field.type !== 'object') continue;
      }
      this.#value(items, index, field, { owner, path: `${path}[${index}]` });
      if (this.#types >= PROBLEMS_MAX) return;
    }
  }

  #map(map: Record<string, unknown>, field: FieldSchema | undefined, position: Position): void {
    if (field === undefined) return;
    const plain = field.type === 'string';
    for (const key in map) {
      const value = map[key];
      if (plain && typeof value === 'string') continue;
      if (value === null || value === undefined) {
        if (this.#normalize) map[key] = zeroOf(field);
        continue;
      }
      // Go's errors name the map, not the key.
      this.#value(map, key, field, position);
      if (this.#types >= PROBLEMS_MAX) return;
    }
  }

  /** Strings with a grammar. A quantity may also be a number, and bytes a list of numbers. */
  #text(holder: Holder, key: string | number, field: FieldSchema, position: Position): void {
    const value = (holder as Record<string | number, unknown>)[key];
    let canonical: string | undefined;
    if (field.type === 'quantity') canonical = this.#quantity(value, position);
    else if (field.type === 'bytes') canonical = this.#bytes(value, field, position);
    else if (typeof value !== 'string') this.#mismatch(value, field, position);
    else if (isTime(field.type)) canonical = this.#time(value, field.type, position);
    if (this.#normalize && canonical !== undefined) {
      (holder as Record<string | number, unknown>)[key] = canonical;
    }
  }

  #quantity(value: unknown, { path }: Position): string | undefined {
    const text = typeof value === 'string' || isJsonNumber(value) ? String(value) : '';
    const canonical = canonicalQuantity(text);
    if (canonical !== undefined) return canonical;
    if (text.trim() !== '' && NO_DIGITS.test(text)) return '0';
    this.addType(path, QUANTITY_SYNTAX_MESSAGE);
    return undefined;
  }

  #bytes(value: unknown, field: FieldSchema, position: Position): string | undefined {
    if (typeof value === 'string') {
      const problem = base64Problem(value);
      if (problem === undefined) return canonicalBase64(value);
      this.addType(position.path, problem);
    } else if (Array.isArray(value)) {
      const wrong = value.findIndex((item) => item !== null && !isByte(item));
      if (wrong === -1) return Buffer.from(value).toString('base64');
      this.#mismatch(value[wrong], { type: 'integer', format: 'uint8' }, position);
    } else {
      this.#mismatch(value, field, position);
    }
    return undefined;
  }

  #time(value: string, type: TimeType, { path }: Position): string | undefined {
    const parsed = parseGoTime(value, type);
    if ('text' in parsed) return parsed.text;
    const repaired = repairedTime(value, type);
    if (repaired === undefined) this.addType(path, parsed.fault);
    else {
      const meaning = ZERO_TIMES.has(repaired) ? 'not set' : repaired;
      this.#warn?.(`${path}: ${JSON.stringify(value)} is not a valid time; read as ${meaning}`);
    }
    return repaired;
  }

  #mismatch(value: unknown, field: FieldSchema, { owner, path }: Position): void {
    const dotted = path.replaceAll(/\[\d+\]/g, '');
    const found = isJsonNumber(value) && isNumeric(field) ? `number ${value}` : jsonType(value);
    this.addType(
      path,
      `json: cannot unmarshal ${found} into Go struct field ${owner.name}.${dotted} of type ${goType(field)}`,
    );
  }
}

const isTime = (type: FieldSchema['type']): type is TimeType =>
  type === 'time' || type === 'micro-time';

const isByte = (value: unknown): boolean => typeof value === 'number' && value === (value & 0xff);

function compiledSchema(schemaName: string): Compiled {
  const known = compiledTypes.get(schemaName);
  if (known !== undefined) return known;
  const typeName = schemaName.slice(schemaName.lastIndexOf('.') + 1);
  const fields: Compiled['fields'] = new Map(
    Object.entries(typeSchema(schemaName).fields).map(([name, field]) => {
      const ineffective = INEFFECTIVE_FIELDS.get(`${typeName}.${name}`);
      return [name, ineffective === undefined ? field : { ...field, ineffective }];
    }),
  );
  const filled = [...fields].filter(
    ([name, { required, type }]) =>
      (required || (typeName.endsWith('Status') && isAlwaysWritten(schemaName, name))) &&
      FILLED_TYPES.has(type) &&
      !isPointer(schemaName, name),
  );
  const silent = [...fields].flatMap(([name, { type }]) => {
    const canBeZero = PLAIN_TYPES.has(type) || CONTAINER_TYPES.has(type);
    return canBeZero && !keepsZero(schemaName, name) ? [name] : [];
  });
  const made = {
    name: typeName,
    fields,
    filled,
    silent: new Set(silent),
  };
  compiledTypes.set(schemaName, made);
  return made;
}

/** True for the zero value of a scalar, and for an empty list or map. */
function isNothing(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return isZero(value);
  for (const _member in value) return false;
  return true;
}

function join(path: string, key: string): string {
  return path === '' ? key : `${path}.${key}`;
}

/** Go's name of the type of a JSON value. */
export function jsonType(value: unknown): string {
  if (Array.isArray(value)) return 'array';
  if (isJsonNumber(value)) return 'number';
  return typeof value === 'boolean' ? 'bool' : value === null ? 'null' : typeof value;
}

function isNumeric(field: FieldSchema): boolean {
  return field.type === 'integer' || field.type === 'int-or-string';
}

function fitsInteger(value: unknown, format: string | undefined): boolean {
  if (typeof value === 'bigint') return format !== 'int32';
  if (typeof value !== 'number' || !Number.isInteger(value)) return false;
  if (format !== 'int32') return Math.abs(value) <= INT64_END;
  return value >= INT32_MIN && value <= INT32_MAX;
}

function goType(field: FieldSchema): string {
  switch (field.type) {
    case 'integer':
      return field.format ?? 'int64';
    case 'number':
      return 'float64';
    case 'boolean':
      return 'bool';
    case 'array':
      return `[]${field.items === undefined ? 'interface {}' : goType(field.items)}`;
    case 'map':
      return `map[string]${field.values === undefined ? 'interface {}' : goType(field.values)}`;
    case 'object':
      return goName(field.ref ?? '');
    // Go decodes an IntOrString that is not a string as a number.
    case 'int-or-string':
      return 'int32';
    case 'bytes':
      return '[]uint8';
    default:
      return 'string';
  }
}

/** Go's name of a type: `io.k8s.api.core.v1.Container` is `v1.Container`. */
function goName(ref: string): string {
  return ref.split('.').slice(-2).join('.');
}

function zeroOf(field: FieldSchema): unknown {
  switch (field.type) {
    case 'any':
      return null;
    case 'array':
      return [];
    case 'object':
    case 'map':
      return {};
    case 'quantity':
      return '0';
    case 'integer':
    case 'number':
    case 'int-or-string':
      return 0;
    case 'boolean':
      return false;
    default:
      return '';
  }
}
