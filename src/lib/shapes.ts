/** Checks the form of values that an untrusted node has sent. Pure. */

import { isRecord } from './is-record.ts';

export type Shape = (value: unknown) => boolean;

export const isText: Shape = (value) => typeof value === 'string';

/** A finite number that is not negative. */
export const isAmount: Shape = (value) => Number.isFinite(value) && (value as number) >= 0;

export const optional =
  (fits: Shape): Shape =>
  (value) =>
    value === undefined || fits(value);

export const listOf =
  (fits: Shape, lengthMax = Infinity): Shape =>
  (value) =>
    Array.isArray(value) && value.length <= lengthMax && value.every((one) => fits(one));

/** An object with these fields; it may have others, as one of a later release may. */
export const withFields =
  (fields: Readonly<Record<string, Shape>>): Shape =>
  (value) =>
    isRecord(value) && Object.entries(fields).every(([name, fits]) => fits(value[name]));

/** An object with these fields and no others. */
export const shaped =
  (fields: Readonly<Record<string, Shape>>): Shape =>
  (value) =>
    withFields(fields)(value) &&
    Object.keys(value as object).every((name) => Object.hasOwn(fields, name));
