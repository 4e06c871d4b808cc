/** Translates the matches of HTTPRoutes and GRPCRoutes, and ranks them by precedence. */

import type { Condition, PathMatch, Regex } from '../model.ts';
import { isFieldValue, isToken, whyNoRegex } from '../references.ts';
import { Problem } from './conditions.ts';
import { type Rank, rankOf } from './route.ts';
import { listOf, oneOf, read, type Shaped, struct, text, textThat, unsupported } from './shapes.ts';

export type Match = {
  readonly path: PathMatch;
  readonly conditions: readonly Condition[];
  readonly rank: Rank;
};

export const token = textThat("a token: letters, digits and !#$%&'*+-.^_`|~", isToken);
export const fieldValue = textThat('text without control characters', isFieldValue);

const COMPARISON = oneOf('Exact', 'RegularExpression');
const VALUE_MATCHES = listOf(struct({ name: token, value: fieldValue }, { type: COMPARISON }), 16);
const HTTP_MATCH = struct(
  {},
  {
    path: struct({}, { type: oneOf('Exact', 'PathPrefix', 'RegularExpression'), value: text }),
    method: token,
    headers: VALUE_MATCHES,
    queryParams: VALUE_MATCHES,
  },
);
const GRPC_MATCH = struct(
  {},
  { method: struct({}, { type: COMPARISON, service: text, method: text }), headers: VALUE_MATCHES },
);
const PATH = /^\/(?:[\w/.~!$&'()*+,;=:@-]|%[\dA-Fa-f]{2})*$/;
const NOT_NORMALIZED = /\/\/|\/\.\.?(?:\/|$)|%2f/i;
const GRPC_NAME = /^[\w.]*$/;
/**
 * The specification does not say how regular expressions rank. They rank above prefixes here, since
 * the prefix `/` would otherwise hide them all.
 */
const PATH_RANKS = { exact: 2, regex: 1, prefix: 0, begins: 0 } as const;

/** An item of an HTTPRoute's `matches`. */
export function readHttpMatch(stored: unknown, field: string): Match | Problem {
  const match = read(HTTP_MATCH, stored, field);
  if (match instanceof Problem) return match;
  const path = httpPath(match.path ?? {}, `${field}.path.value`);
  if (path instanceof Problem) return path;
  const headers = conditionsOn('header', match.headers, `${field}.headers`);
  if (headers instanceof Problem) return headers;
  const query = conditionsOn('query', match.queryParams, `${field}.queryParams`);
  if (query instanceof Problem) return query;
  const method: Condition[] = match.method ? [{ on: 'method', method: match.method }] : [];
  return {
    path,
    conditions: [...method, ...headers, ...query],
    rank: rankOf(
      PATH_RANKS[path.type],
      path.value.length,
      method.length,
      headers.length,
      query.length,
    ),
  };
}

/** An item of a GRPCRoute's `matches`. A call's path is `/<service>/<method>`. */
export function readGrpcMatch(stored: unknown, field: string): Match | Problem {
  const match = read(GRPC_MATCH, stored, field);
  if (match instanceof Problem) return match;
  const { type = 'Exact', service = '', method = '' } = match.method ?? {};
  const path = (type === 'Exact' ? grpcPath : grpcPattern)(service, method, `${field}.method`);
  if (path instanceof Problem) return path;
  const conditions = conditionsOn('header', match.headers, `${field}.headers`);
  if (conditions instanceof Problem) return conditions;
  return { path, conditions, rank: rankOf(service.length, method.length, conditions.length) };
}

function httpPath(
  { type = 'PathPrefix', value: given = '/' }: NonNullable<Shaped<typeof HTTP_MATCH>['path']>,
  field: string,
): PathMatch | Problem {
  if (type === 'RegularExpression') return wholeMatch(given, field);
  const value = given.replace(/%[\da-f]{2}/gi, normalizeEscape);
  if (!PATH.test(value) || NOT_NORMALIZED.test(value))
    return unsupported(`${field} must be an absolute path without "//", "." and ".." or "%2F".`);
  if (type === 'Exact') return { type: 'exact', value };
  return { type: 'prefix', value: value.replace(/(?<=.)\/$/, '') };
}

/** Normalizes a percent escape the way the proxy does in requests (RFC 3986, 6.2.2). */
function normalizeEscape(escaped: string): string {
  const character = String.fromCharCode(Number.parseInt(escaped.slice(1), 16));
  return /[\w.~-]/.test(character) ? character : escaped.toUpperCase();
}

function grpcPath(service: string, method: string, field: string): PathMatch | Problem {
  if (!GRPC_NAME.test(service + method))
    return unsupported(`${field} may hold only letters, digits, "_" and ".".`);
  // A leading dot marks a fully qualified name, and is no part of the path.
  const name = service.replace(/^\./, '');
  if (method === '') return { type: 'prefix', value: `/${name}` };
  if (name === '') return wholeMatch(`/[^/]+/${method.replaceAll('.', '\\.')}`, field);
  return { type: 'exact', value: `/${name}/${method}` };
}

function grpcPattern(service: string, method: string, field: string): Regex | Problem {
  const why = whyNoRegex(service) ?? whyNoRegex(method);
  if (why !== undefined) return unsupported(`${field} ${why}.`);
  // Strip `^` and `$` from each part, since they would end up in the middle of the path.
  const part = (source: string) => `(?:${source.replace(/^\^|(?<!\\)\$$/g, '') || '[^/]+'})`;
  return wholeMatch(`/${part(service)}/${part(method)}`, field);
}

/** Of several entries with one name, only the first counts. */
function conditionsOn(
  on: 'header' | 'query',
  entries: Shaped<typeof VALUE_MATCHES> | undefined,
  field: string,
): Condition[] | Problem {
  if (entries === undefined) return [];
  const conditions = new Map<string, Condition>();
  for (const [index, { type = 'Exact', name: given, value }] of entries.entries()) {
    const name = on === 'header' ? given.toLowerCase() : given;
    if (conditions.has(name)) continue;
    const match =
      type === 'Exact'
        ? ({ type: 'exact', value } as const)
        : wholeMatch(value, `${field}[${index}].value`);
    if (match instanceof Problem) return match;
    conditions.set(name, { on, name, match });
  }
  return [...conditions.values()];
}

function wholeMatch(source: string, field: string): Regex | Problem {
  const value = `^(?:${source})$`;
  // Check the source by itself too: `a)|(b` is invalid, but becomes valid inside the parentheses.
  const why = whyNoRegex(source) ?? whyNoRegex(value);
  return why === undefined ? { type: 'regex', value } : unsupported(`${field} ${why}.`);
}
