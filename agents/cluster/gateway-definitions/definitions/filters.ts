/** The filters of HTTPRoutes and GRPCRoutes. */

import {
  about,
  annotated,
  asSet,
  checked,
  choice,
  flag,
  int32,
  integer,
  keyedBy,
  list,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../../src/resources/declared/schema.ts';
import { memberOf } from './rules.ts';
import { backendReference, LOCAL_REFERENCE, PORT, PRECISE_HOSTNAME } from './shared.ts';

type Filter = { readonly field: string; readonly schema: Schema; readonly mayRepeat?: true };

export const HEADER_NAME = text(1, 256, "^[A-Za-z0-9!#$%&'*+\\-.^_\\x60|~]+$");
export const METHODS = 'GET HEAD POST PUT DELETE CONNECT OPTIONS TRACE PATCH'.split(' ');

const HEADERS = keyedBy(
  'name',
  list(object({ 'name!': HEADER_NAME, 'value!': text(1, 4096) }), 16),
);
const HEADER_CHANGES = object({
  set: HEADERS,
  add: HEADERS,
  remove: asSet(list(text(), 16)),
});

const MIRROR = checked(
  object({
    'backendRef!': backendReference(),
    percent: int32(0, 100),
    fraction: checked(
      object({ 'numerator!': int32(0), denominator: orElse(100, int32(1)) }),
      rule('numerator must not exceed denominator', 'self.numerator <= self.denominator'),
    ),
  }),
  rule('set percent or fraction, not both', '!has(self.percent) || !has(self.fraction)'),
);

const NEW_PATH = checked(
  object({
    'type!': choice('ReplaceFullPath', 'ReplacePrefixMatch'),
    replaceFullPath: text(0, 1024),
    replacePrefixMatch: text(0, 1024),
  }),
  memberOf('ReplaceFullPath', 'replaceFullPath'),
  memberOf('ReplacePrefixMatch', 'replacePrefixMatch'),
);

const REDIRECT = object({
  scheme: choice('http', 'https'),
  hostname: PRECISE_HOSTNAME,
  path: NEW_PATH,
  port: PORT,
  statusCode: orElse(302, annotated({ enum: [301, 302, 303, 307, 308] }, integer())),
});

/** A set of values, or `*` alone. */
function valuesOrAll(items: Schema, maxItems: number): Schema {
  const alone = rule("'*' must be the only item", "size(self) == 1 || !('*' in self)");
  return checked(asSet(list(items, maxItems)), alone);
}

const ORIGIN = String.raw`(^\*$)|(^(http(s)?):\/\/(((\*\.)?([a-zA-Z0-9\-]+\.)*[a-zA-Z0-9-]+|\*)(:([0-9]{1,5}))?)$)`;

const CORS = object({
  allowOrigins: valuesOrAll(text(1, 253, ORIGIN), 64),
  allowCredentials: flag,
  allowMethods: valuesOrAll(choice(...METHODS, '*'), 9),
  allowHeaders: valuesOrAll(HEADER_NAME, 64),
  exposeHeaders: asSet(list(HEADER_NAME, 64)),
  maxAge: about('Seconds for which a preflight holds.', orElse(5, int32(1))),
});

/** By `type`. */
const COMMON: Readonly<Record<string, Filter>> = {
  RequestHeaderModifier: { field: 'requestHeaderModifier', schema: HEADER_CHANGES },
  ResponseHeaderModifier: { field: 'responseHeaderModifier', schema: HEADER_CHANGES },
  RequestMirror: { field: 'requestMirror', schema: MIRROR, mayRepeat: true },
  ExtensionRef: { field: 'extensionRef', schema: object(LOCAL_REFERENCE), mayRepeat: true },
};

export const GRPC_FILTERS = filterList(COMMON);

export const HTTP_FILTERS = checked(
  filterList({
    ...COMMON,
    RequestRedirect: { field: 'requestRedirect', schema: REDIRECT },
    URLRewrite: {
      field: 'urlRewrite',
      schema: object({ hostname: PRECISE_HOSTNAME, path: NEW_PATH }),
    },
    CORS: { field: 'cors', schema: CORS },
  }),
  rule(
    'use a RequestRedirect or a URLRewrite filter, not both',
    "!self.exists(f, f.type == 'RequestRedirect') || !self.exists(f, f.type == 'URLRewrite')",
  ),
);

function filterList(filters: Readonly<Record<string, Filter>>): Schema {
  const all = Object.entries(filters);
  const filter = checked(
    object({
      'type!': choice(...Object.keys(filters)),
      ...Object.fromEntries(all.map(([, { field, schema }]) => [field, schema])),
    }),
    ...all.map(([type, { field }]) => memberOf(type, field)),
  );
  const once = all
    .filter(([, { mayRepeat }]) => !mayRepeat)
    .map(([type]) =>
      rule(`only one ${type} filter is allowed`, `self.filter(f, f.type == '${type}').size() <= 1`),
    );
  return checked(about('Changes of requests and responses.', list(filter, 16)), ...once);
}
