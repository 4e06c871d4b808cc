/**
 * Messages that are not objects in JSON: a time is a string, a set of verbs a list, embedded JSON
 * is inlined. One table for both directions.
 */

import { parseDurationNanos } from '../../lib/duration.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { WireError } from '../../lib/protobuf.ts';

/** Fields of a message by name. Those of type bytes are base64 when read, and may be bytes when written. */
export type Fields = Record<string, unknown>;

export type Form = {
  /** The JSON value; undefined if the field is absent. */
  readonly toJson: (fields: Fields) => unknown;
  readonly toFields: (value: unknown) => Fields;
};

const META = 'k8s.io.apimachinery.pkg.apis.meta.v1';

const items: Form = {
  toJson: ({ items = [] }) => items,
  toFields: (value) => ({ items: value }),
};

const rawJson: Form = {
  toJson: ({ raw }) => parseRaw(raw),
  toFields: (value) => ({ raw: Buffer.from(JSON.stringify(value)) }),
};

const FORMS: ReadonlyMap<string, Form> = new Map<string, Form>([
  [`${META}.Time`, timeForm(() => '')],
  [`${META}.MicroTime`, timeForm(microseconds)],
  [
    `${META}.Duration`,
    {
      toJson: ({ duration = 0 }) => durationText(Number(duration)),
      toFields: (value) => ({ duration: durationNanos(String(value)) }),
    },
  ],
  [`${META}.FieldsV1`, rawJson],
  [`${META}.Verbs`, items],
  ['k8s.io.api.authentication.v1.ExtraValue', items],
  ['k8s.io.api.authentication.v1beta1.ExtraValue', items],
  ['k8s.io.api.authorization.v1.ExtraValue', items],
  ['k8s.io.api.authorization.v1beta1.ExtraValue', items],
  ['k8s.io.api.certificates.v1.ExtraValue', items],
  ['k8s.io.api.certificates.v1beta1.ExtraValue', items],
  [
    'k8s.io.apimachinery.pkg.api.resource.Quantity',
    { toJson: ({ string = '0' }) => string, toFields: (value) => ({ string: String(value) }) },
  ],
  [
    'k8s.io.apimachinery.pkg.util.intstr.IntOrString',
    {
      toJson: ({ type = 0, intVal = 0, strVal = '' }) => (type === 0 ? intVal : strVal),
      toFields: (value) =>
        typeof value === 'number' ? { type: 0, intVal: value } : { type: 1, strVal: value },
    },
  ],
  ['k8s.io.apimachinery.pkg.runtime.RawExtension', rawJson],
  ...['v1', 'v1beta1'].flatMap(schemaForms),
]);

/** The JSON form of a message by its full name, if it is not an object. */
export function formOf(message: string): Form | undefined {
  return FORMS.get(message);
}

/**
 * RFC 3339; Go writes the zero time as an empty message, which means absent. `fraction` formats the
 * fraction of a second.
 */
function timeForm(fraction: (nanos: number) => string): Form {
  return {
    toJson: ({ seconds, nanos }) => {
      if (seconds === undefined && nanos === undefined) return undefined;
      const date = new Date(Number(seconds ?? 0) * 1000);
      if (Number.isNaN(date.getTime())) throw new WireError('proto: a time is out of range');
      return `${date.toISOString().slice(0, -5)}${fraction(Number(nanos ?? 0))}Z`;
    },
    toFields: (value) => {
      const text = String(value);
      const milliseconds = Date.parse(text);
      if (Number.isNaN(milliseconds)) return {};
      const digits = /\.(\d+)/.exec(text)?.[1] ?? '';
      return {
        seconds: Math.floor(milliseconds / 1000),
        nanos: Number(digits.padEnd(9, '0').slice(0, 9)),
      };
    },
  };
}

function microseconds(nanos: number): string {
  return `.${String(Math.floor(nanos / 1000)).padStart(6, '0')}`;
}

/** Fields that hold a JSON schema or another value, in custom resource definitions. */
function schemaForms(version: string): readonly (readonly [string, Form])[] {
  const scope = `k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.${version}.JSON`;
  return [
    [scope, rawJson],
    [
      `${scope}SchemaPropsOrBool`,
      {
        toJson: ({ allows = false, schema = allows }) => schema,
        toFields: (value) =>
          typeof value === 'boolean' ? { allows: value } : { allows: true, schema: value },
      },
    ],
    [`${scope}SchemaPropsOrArray`, schemaOrList('jSONSchemas')],
    [`${scope}SchemaPropsOrStringArray`, schemaOrList('property')],
  ];
}

function schemaOrList(list: string): Form {
  return {
    toJson: ({ schema, [list]: items = [] }) => schema ?? items,
    toFields: (value) => (Array.isArray(value) ? { [list]: value } : { schema: value }),
  };
}

function parseRaw(raw: unknown): unknown {
  const text = Buffer.from(String(raw ?? ''), 'base64').toString();
  if (text === '') return undefined;
  try {
    return parseJson(text);
  } catch {
    throw new WireError('an embedded object is not JSON');
  }
}

/** Parses a duration into nanoseconds; 0 if it is malformed. */
export function durationNanos(text: string): number {
  const nanos = parseDurationNanos(text, 'go');
  return typeof nanos === 'bigint' ? Number(nanos) : 0;
}

/** Formats nanoseconds. */
export function durationText(nanos: number): string {
  if (nanos < 0) return `-${durationText(-nanos)}`;
  if (nanos > 0 && nanos < 1e9) return belowASecond(nanos);
  const seconds = nanos / 1e9;
  const hours = Math.floor(seconds / 3600);
  const minutes = Math.floor(seconds / 60) % 60;
  const rest = `${Number((seconds % 60).toFixed(9))}s`;
  if (hours > 0) return `${hours}h${minutes}m${rest}`;
  return minutes > 0 ? `${minutes}m${rest}` : rest;
}

function belowASecond(nanos: number): string {
  if (nanos >= 1e6) return `${nanos / 1e6}ms`;
  return nanos >= 1e3 ? `${nanos / 1e3}µs` : `${nanos}ns`;
}
