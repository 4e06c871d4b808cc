/** Translates the filters of a rule or of one of its backends. */

import type { Action, Filter, HeaderChanges, PathChange } from '../model.ts';
import { BACKEND_REF, type Backends } from './backends.ts';
import { Problem } from './conditions.ts';
import { patternOf, preciseHostname } from './hostnames.ts';
import { fieldValue, type Match, token } from './matches.ts';
import {
  anything,
  flag,
  integer,
  listOf,
  oneOf,
  portNumber,
  type Shape,
  type Shaped,
  struct,
  textThat,
  unsupported,
} from './shapes.ts';

export type Filtering = {
  readonly filters: Filter[];
  /** If set, this action answers the request instead of the backends. */
  readonly action?: Action | undefined;
};

type Scope = {
  readonly field: string;
  readonly backends: Backends;
  readonly matches: readonly Match[];
};

const INT32_MAX = 2 ** 31 - 1;
/**
 * Headers that delimit a message. A route that changed them could split one request into two
 * (request smuggling) on connections that others share.
 */
const FRAMING = /^(?:content-length|transfer-encoding)$/i;
const ORIGIN = /^(https?):\/\/(\*|(?:\*\.)?[a-z\d-]+(?:\.[a-z\d-]+)*)(?::(\d{1,5}))?$/i;
const DEFAULT_PORTS: Readonly<Record<string, string>> = { http: '80', https: '443' };

const headerName: Shape<string> = (value) =>
  token(value) ?? (FRAMING.test(String(value)) ? ' frames messages, and must stay' : undefined);
const HEADERS = listOf(struct({ name: headerName, value: fieldValue }, {}), 16);
const HEADER_CHANGES = struct({}, { set: HEADERS, add: HEADERS, remove: listOf(headerName, 16) });
const newPath = textThat(
  'empty or an absolute path, with "?", "#", spaces and other than ASCII percent-encoded',
  (path) => /^(?:\/[!-~]*)?$/.test(path) && !/[?#]/.test(path),
);
const PATH_CHANGE = struct(
  { type: oneOf('ReplaceFullPath', 'ReplacePrefixMatch') },
  { replaceFullPath: newPath, replacePrefixMatch: newPath },
);
const redirectStatus: Shape<number> = (value) =>
  [301, 302, 303, 307, 308].includes(value as number)
    ? undefined
    : ' must be 301, 302, 303, 307 or 308';
const REDIRECT = struct(
  {},
  {
    scheme: oneOf('http', 'https'),
    hostname: preciseHostname,
    port: portNumber,
    path: PATH_CHANGE,
    statusCode: redirectStatus,
  },
);
const REWRITE = struct({}, { hostname: preciseHostname, path: PATH_CHANGE });
const MIRROR = struct(
  { backendRef: BACKEND_REF },
  {
    percent: integer(0, 100),
    fraction: struct({ numerator: integer(0, INT32_MAX) }, { denominator: integer(1, INT32_MAX) }),
  },
);
const origin = textThat('"*" or scheme://host[:port]', (text) => text === '*' || ORIGIN.test(text));
const CORS = struct(
  {},
  {
    allowOrigins: listOf(origin, 64),
    allowMethods: listOf(token, 64),
    allowHeaders: listOf(token, 64),
    exposeHeaders: listOf(token, 64),
    allowCredentials: flag,
    maxAge: integer(0, INT32_MAX),
  },
);
/** By `type`: the field with the settings. */
const SETTINGS = {
  RequestHeaderModifier: 'requestHeaderModifier',
  ResponseHeaderModifier: 'responseHeaderModifier',
  RequestRedirect: 'requestRedirect',
  URLRewrite: 'urlRewrite',
  RequestMirror: 'requestMirror',
  CORS: 'cors',
  ExtensionRef: 'extensionRef',
} as const;
const FILTER = struct(
  { type: oneOf(...(Object.keys(SETTINGS) as (keyof typeof SETTINGS)[])) },
  {
    requestHeaderModifier: HEADER_CHANGES,
    responseHeaderModifier: HEADER_CHANGES,
    requestRedirect: REDIRECT,
    urlRewrite: REWRITE,
    requestMirror: MIRROR,
    cors: CORS,
    extensionRef: anything,
  },
);
export const FILTERS = listOf(FILTER, 16);

/**
 * Translates the filters at `scope.field`. A filter that cannot be resolved makes requests answer
 * 500, since it may be meant to restrict access.
 */
export function translateFilters(list: Shaped<typeof FILTERS>, scope: Scope): Filtering | Problem {
  const filters: Filter[] = [];
  let action: Action | undefined;
  const types = list.map(({ type }) => type);
  if (types.includes('RequestRedirect') && types.includes('URLRewrite'))
    return new Problem('IncompatibleFilters', `${scope.field} may redirect or rewrite, not both.`);
  for (const [index, filter] of list.entries()) {
    const field = `${scope.field}[${index}].${SETTINGS[filter.type]}`;
    if (filter[SETTINGS[filter.type]] === undefined || Object.keys(filter).length > 2)
      return unsupported(`${field} must be the only setting of a filter of type ${filter.type}.`);
    const path = pathChange((filter.requestRedirect ?? filter.urlRewrite)?.path, {
      ...scope,
      field,
    });
    if (path instanceof Problem) return path;
    if (filter.type === 'ExtensionRef') {
      const message = `${field} names an unknown kind: there are no extensions. Its requests get 500.`;
      scope.backends.fail(new Problem('InvalidKind', message));
      return { filters: [], action: { type: 'respond', status: 500 } };
    }
    if (filter.requestRedirect) action ??= redirect(filter.requestRedirect, path);
    else filters.push(...modelFilters(filter, path, scope.backends));
  }
  return { filters, action };
}

function modelFilters(
  filter: Shaped<typeof FILTER>,
  path: PathChange | undefined,
  backends: Backends,
): Filter[] {
  const { requestHeaderModifier: request, responseHeaderModifier: response } = filter;
  if (request) return [{ type: 'request-headers', ...headerChanges(request) }];
  if (response) return [{ type: 'response-headers', ...headerChanges(response) }];
  if (filter.requestMirror) return mirror(filter.requestMirror, backends);
  if (filter.cors) return [cors(filter.cors)];
  const host = filter.urlRewrite?.hostname;
  return [
    ...(host === undefined ? [] : [{ type: 'rewrite-host', host } as const]),
    ...(path === undefined ? [] : [{ type: 'rewrite-path', path } as const]),
  ];
}

/** Of several entries with one name, only the first counts. */
function headerChanges({ set, add, remove = [] }: Shaped<typeof HEADER_CHANGES>): HeaderChanges {
  const pairs = (headers: Shaped<typeof HEADERS> = []) =>
    headers
      .map(({ name, value }) => [name.toLowerCase(), value] as const)
      .filter(([name], index, all) => all.findIndex(([first]) => first === name) === index);
  return { set: pairs(set), add: pairs(add), remove: remove.map((name) => name.toLowerCase()) };
}

function pathChange(
  change: Shaped<typeof PATH_CHANGE> | undefined,
  { field, matches }: Scope,
): PathChange | Problem | undefined {
  if (change === undefined) return undefined;
  const name = change.type === 'ReplaceFullPath' ? 'replaceFullPath' : 'replacePrefixMatch';
  const value = change[name];
  if (value === undefined) return unsupported(`${field}.path.${name} is required.`);
  if (name === 'replaceFullPath') return { type: 'full', value: [value || '/'] };
  if (matches.every(({ path }) => path.type === 'prefix'))
    return { type: 'prefix', value: value || '/' };
  return unsupported(`${field}.path.${name} needs matches of type PathPrefix.`);
}

function redirect(settings: Shaped<typeof REDIRECT>, path: PathChange | undefined): Action {
  const { statusCode = 302, path: _translated, ...location } = settings;
  return { type: 'redirect', status: statusCode, ...location, ...(path && { path }) };
}

/** A mirror whose backend cannot be resolved is left out, and the request is still served. */
function mirror(settings: Shaped<typeof MIRROR>, backends: Backends): Filter[] {
  const { backendRef, percent = 100, fraction } = settings;
  const backend = backends.forRequests(backendRef);
  const share = fraction ? fraction.numerator / (fraction.denominator ?? 100) : percent / 100;
  return backend && share > 0 ? [{ type: 'mirror', backend, share: Math.min(share, 1) }] : [];
}

function cors(settings: Shaped<typeof CORS>): Filter {
  return {
    type: 'cors',
    origins: (settings.allowOrigins ?? []).map(modelOrigin),
    methods: settings.allowMethods ?? [],
    headers: settings.allowHeaders ?? [],
    exposeHeaders: settings.exposeHeaders ?? [],
    credentials: settings.allowCredentials ?? false,
    maxAgeSeconds: settings.maxAge ?? 5,
  };
}

/** Browsers leave a scheme's default port out. */
function modelOrigin(text: string): string {
  const [, scheme, host, port] = ORIGIN.exec(text.toLowerCase()) ?? [];
  if (scheme === undefined) return text;
  const suffix = port === undefined || port === DEFAULT_PORTS[scheme] ? '' : `:${port}`;
  return `${scheme}://${patternOf(host)}${suffix}`;
}
