/**
 * Common parts of the gnostic protobuf messages for both OpenAPI versions: maps are lists of named
 * values, and members without a field, above all extensions, are YAML text, of which JSON is a
 * subset.
 */

import { ProtoWriter } from '../../lib/protobuf.ts';

export type Json = { readonly [key: string]: unknown };

/** Writes one document. */
export class GnosticWriter extends ProtoWriter {
  /** A map as field `number`; `write` writes the fields of a value. */
  named(number: number, values: unknown, write: (value: Json) => void): void {
    for (const [name, value] of Object.entries(record(values))) {
      this.nested(number, () => {
        this.string(1, name);
        this.nested(2, () => write(record(value)));
      });
    }
  }

  /** The members of `holder` whose names begin with `x-`. */
  extensions(number: number, holder: Json): void {
    for (const [name, value] of Object.entries(holder)) {
      if (!name.startsWith('x-')) continue;
      this.nested(number, () => {
        this.string(1, name);
        this.any(2, value);
      });
    }
  }

  /** Any value, as text. */
  any(number: number, value: unknown): void {
    this.nested(number, () => this.string(2, `${JSON.stringify(value)}\n`));
  }
}

export function record(value: unknown): Json {
  return (value ?? {}) as Json;
}

export function list(value: unknown): readonly Json[] {
  return (value ?? []) as readonly Json[];
}

export function texts(value: unknown): readonly string[] {
  return (value ?? []) as readonly string[];
}

export function text(value: unknown): string | undefined {
  return typeof value === 'string' ? value : undefined;
}

/** False is the default of an absent field. */
export function flag(value: unknown): true | undefined {
  return value === true ? true : undefined;
}
