/** The static types of CEL, and the inference of type variables. */

import { spend } from '../../lib/event-loop/work-budget.ts';

export type Type = {
  readonly name: string;
  /** The type parameters of a list, map, optional or type. */
  readonly params: readonly Type[];
  /** Only for object types: returns a field's type, or undefined if there is no such field. */
  readonly fields?: (name: string) => Type | undefined;
  /** For cost estimates: the maximum of characters, items or entries. Default: 0. */
  readonly sizeMax?: number;
  /** A type variable; it is identified by the object, not by the name. */
  readonly isVariable?: true;
};

export const TIMESTAMP = 'google.protobuf.Timestamp';
export const DURATION = 'google.protobuf.Duration';
export const OPTIONAL = 'optional_type';
export const DYN = namedType('dyn');
export const ANY = namedType('google.protobuf.Any');
export const BOOL = namedType('bool');
export const INT = namedType('int');
export const STRING = namedType('string');
/** The type of an expression whose error was already reported. It is compatible with any type. */
export const FAULTY = namedType('!error!');

const SHORT_NAMES = new Map([
  [TIMESTAMP, 'timestamp'],
  [DURATION, 'duration'],
  ['null_type', 'null'],
  [ANY.name, 'any'],
]);
const LONG_NAMES = new Map([...SHORT_NAMES].map(([long, short]) => [short, long]));
const NEVER_NULL = new Set('bool int uint double string bytes list map type'.split(' '));
/**
 * The work charged to the work budget for each part of a type that is visited, because a short
 * expression can have a type of exponential size.
 */
const STEPS_PER_TYPE = 4;

/** A type by its name and parameters. */
export function namedType(name: string, ...params: readonly Type[]): Type {
  return { name, params };
}

/** An object type with fixed fields. */
export function objectType(name: string, fields: Readonly<Record<string, Type>>): Type {
  return {
    name,
    params: [],
    fields: (field) => (Object.hasOwn(fields, field) ? fields[field] : undefined),
  };
}

/** A new type variable. */
export function typeVariable(name = 'dyn'): Type {
  return { name, params: [], isVariable: true };
}

/** Parses the types in a text such as `list(A), int: bool`. A single capital is a type variable. */
export function parseTypes(text: string): Type[] {
  const words = text.match(/[\w.]+|[()]/g) ?? [];
  const sequence = (): Type[] => {
    const types: Type[] = [];
    for (let word = words.shift(); word !== undefined && word !== ')'; word = words.shift()) {
      const params = words[0] === '(' && words.shift() ? sequence() : [];
      types.push(
        word.length === 1 ? typeVariable(word) : { name: LONG_NAMES.get(word) ?? word, params },
      );
    }
    return types;
  };
  return sequence();
}

/** `list(timestamp)`, as the checker's messages have it, or with the full names. */
export function typeText({ name, params }: Type, names: 'short' | 'full' = 'short'): string {
  spend(STEPS_PER_TYPE);
  if (params.length > 0) return `${name}(${params.map((one) => typeText(one, names)).join(', ')})`;
  return names === 'short' ? (SHORT_NAMES.get(name) ?? name) : name;
}

/** True for the types that are only known at run time. */
export function isDynamic({ name }: Type): boolean {
  return name === DYN.name || name === ANY.name || name === FAULTY.name;
}

/** True if the types are equal. */
export function isSameType(a: Type, b: Type): boolean {
  if (a.isVariable || b.isVariable) return a === b;
  return matchParams(a, b, isSameType);
}

/** Returns the less specific of two compatible types. */
export function moreGeneral(a: Type, b: Type): Type {
  const covers = (one: Type, other: Type): boolean =>
    isDynamic(one) ||
    (one.name === 'type' && other.name === 'type') ||
    matchParams(one, other, covers);
  return covers(a, b) ? a : b;
}

function matchParams(a: Type, b: Type, match: (a: Type, b: Type) => boolean): boolean {
  spend(STEPS_PER_TYPE);
  if (a.name !== b.name || a.params.length !== b.params.length) return false;
  return a.params.every((one, index) => match(one, b.params[index] as Type));
}

/** The types that the variables of one expression stand for. */
export class Inference {
  readonly #bound = new Map<Type, Type | undefined>();
  #undo: [variable: Type, before: Type | undefined][] = [];

  /** Binds variables so that each of `given` fits its `wanted`; if that fails, binds none. */
  unify(given: readonly Type[], wanted: readonly Type[]): boolean {
    this.#undo = [];
    if (given.every((one, index) => this.#fits(one, wanted[index] as Type))) return true;
    for (const [variable, before] of this.#undo.reverse()) this.#bound.set(variable, before);
    return false;
  }

  /** The type with bound variables replaced, and the others by `unbound` if that is given. */
  resolve(type: Type, unbound?: Type): Type {
    spend(STEPS_PER_TYPE);
    const bound = this.#bound.get(type);
    if (bound !== undefined) return this.resolve(bound, unbound);
    if (type.isVariable) return unbound ?? type;
    if (type.params.length === 0) return type;
    return { ...type, params: type.params.map((one) => this.resolve(one, unbound)) };
  }

  #fits(a: Type, b: Type): boolean {
    if (a === b || (b.isVariable && this.#bind(b, a))) return true;
    if (this.#bound.get(b) !== undefined) return false;
    if (a.isVariable) return this.#bind(a, b);
    if (b.isVariable) return false;
    if (isDynamic(a) || isDynamic(b)) return true;
    if (a.name === 'null_type') return !NEVER_NULL.has(b.name);
    if (b.name === 'null_type') return !NEVER_NULL.has(a.name);
    if (a.name === 'type') return b.name === 'type';
    return matchParams(a, b, (one, other) => this.#fits(one, other));
  }

  #bind(variable: Type, type: Type): boolean {
    const before = this.#bound.get(variable);
    if (before !== undefined && !this.#fits(type, before)) return false;
    const after = before === undefined ? type : moreGeneral(type, before);
    if (this.#occurs(variable, after)) return before !== undefined;
    this.#undo.push([variable, before]);
    this.#bound.set(variable, after);
    return true;
  }

  #occurs(variable: Type, type: Type): boolean {
    spend(STEPS_PER_TYPE);
    const bound = this.#bound.get(type);
    const inside = bound === undefined ? type.params : [bound];
    return type === variable || inside.some((one) => this.#occurs(variable, one));
  }
}
