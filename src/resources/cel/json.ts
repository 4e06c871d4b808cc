/**
 * Converts JSON to CEL values and back. An object's members are converted only when an expression
 * reads them.
 */

import { spend } from '../../lib/event-loop/work-budget.ts';
import { toBigInt, toInt64 } from '../../lib/exact-json.ts';
import { DURATION, TIMESTAMP } from './types.ts';
import { CelMap, fail, isList, type List, Opaque, spendOn, Uint, type Value } from './values.ts';

export type JsonObject = Readonly<Record<string, unknown>>;

/**
 * The work charged to the event loop's work budget for converting one value, not counting its
 * members.
 */
export const STEPS_PER_CONVERSION = 6;

/** A JSON object as a map. */
export class JsonMap extends CelMap {
  readonly #source: JsonObject;
  readonly #convert: (member: unknown, name: string) => Value;
  #keys: readonly string[] | undefined;
  #converted: Map<Value, Value> | undefined;

  constructor(source: JsonObject, convert: (member: unknown, name: string) => Value) {
    super();
    this.#source = source;
    this.#convert = convert;
  }

  keys(): List {
    if (this.#keys === undefined) {
      const names = Object.keys(this.#source);
      spend(names.length * STEPS_PER_CONVERSION);
      this.#keys = names.filter((name) => this.#source[name] !== undefined);
    }
    return this.#keys;
  }

  get(key: Value): Value | undefined {
    const known = this.#converted?.get(key);
    if (known !== undefined || typeof key !== 'string') return known;
    const name = this.nameOf(key);
    if (!Object.hasOwn(this.#source, name) || this.#source[name] === undefined) return undefined;
    const value = this.#convert(this.#source[name], name);
    this.#converted ??= new Map();
    this.#converted.set(key, value);
    return value;
  }

  /** Returns the name of the JSON property that holds a map key's value. */
  protected nameOf(key: string): string {
    return key;
  }
}

/** JSON without a schema: whole numbers become ints. */
export function fromJson(json: unknown): Value {
  spend(STEPS_PER_CONVERSION);
  if (typeof json === 'number') return Number.isInteger(json) ? toBigInt(json) : json;
  if (Array.isArray(json)) return json.map(fromJson);
  if (typeof json === 'object' && json !== null) return new JsonMap(json as JsonObject, fromJson);
  return (json ?? null) as Value;
}

/** The JSON of a value. Throws Failure if it has none. */
export function toJson(value: Value): unknown {
  spendOn(value);
  if (typeof value === 'bigint') return toInt64(value);
  if (isList(value)) return value.map(toJson);
  if (value instanceof Uint) return toInt64(value.key);
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64');
  if (value instanceof CelMap) {
    return Object.fromEntries(
      value.keys().map((key) => [toJson(key), toJson(value.get(key) ?? null)]),
    );
  }
  if (!(value instanceof Opaque)) return value;
  if (value.type === TIMESTAMP || value.type === DURATION) return String(value);
  return fail(`a value of type ${value.type} has no form in JSON`);
}
