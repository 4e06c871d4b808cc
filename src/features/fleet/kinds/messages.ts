/**
 * What the schemas of messages between a hub and its sites share. The peer is untrusted, and may run
 * a later release, so every object tolerates unknown fields. Pure.
 */

import * as v from 'valibot';

export type Labels = Readonly<Record<string, string>>;

/** The reason and message of a condition that is False. */
export type Fault = { readonly reason: string; readonly message: string };

/** A schema that only values of type `T` fit. */
export type SchemaOf<T> = v.GenericSchema<unknown, T>;

/** A named JSON value that one side keeps current at the other, where `schema` checks it. */
export type Section<T> = {
  readonly name: string;
  readonly schema: SchemaOf<T>;
  /**
   * For a report: returns the problem that it shows at the site, which makes the Site unhealthy.
   */
  fault?(value: T): Fault | undefined;
};

/** A safe integer that is not negative. */
export const count = v.pipe(v.number(), v.safeInteger(), v.minValue(0));

/** A type guard. Unlike parsing it makes no copy, so the value keeps its unknown fields. */
export const fits = <T>(schema: SchemaOf<T>, value: unknown): value is T => v.is(schema, value);

/** The size of a value as JSON. */
export const bytesOf = (value: unknown): number => Buffer.byteLength(JSON.stringify(value));
