/** Reads text with nginx's variables, as the values of some Ingress annotations have them. */

/** A parsed text: literal strings, regex groups such as `$1`, and variables of the request. */
export type Parts = readonly (
  | string
  | { readonly group: number }
  | { readonly variable: (typeof VARIABLES)[keyof typeof VARIABLES] }
  | { readonly field: (typeof FIELDS)[keyof typeof FIELDS]; readonly name: string }
)[];

const VARIABLES = {
  scheme: 'scheme',
  pass_access_scheme: 'scheme',
  host: 'host',
  server_name: 'host',
  http_host: 'authority',
  best_http_host: 'authority',
  server_port: 'port',
  pass_port: 'port',
  request_method: 'method',
  uri: 'path',
  document_uri: 'path',
  is_args: 'queryMark',
  args: 'query',
  query_string: 'query',
  request_uri: 'uri',
  escaped_request_uri: 'escapedUri',
  remote_addr: 'client',
  proxy_add_x_forwarded_for: 'client',
  namespace: 'namespace',
  ingress_name: 'name',
  service_name: 'service',
  service_port: 'servicePort',
} as const;

/**
 * The part of the request that a variable reads, by the variable's prefix: `$http_referer` reads a
 * header.
 */
const FIELDS = { http: 'header', arg: 'query', cookie: 'cookie' } as const;

/** The supported variables, as error messages list them after "no variables but". */
export const KNOWN_VARIABLES =
  '$1 to $9, $scheme, $host, $server_port, $request_method, $request_uri, $escaped_request_uri, $uri, $is_args, $args, $remote_addr, $request_id, $namespace, $ingress_name, $service_name, $service_port, $http_*, $arg_* and $cookie_*';

/** Splits a text into literal parts and variables. Undefined if it has an unsupported variable. */
export function parseParts(text: string): Parts | undefined {
  const pieces = text.split(/(\$(?:\d|\{\w+\}|\w*))/).filter((piece) => piece !== '');
  const parts = pieces.map(parsePart);
  return parts.every((part) => part !== undefined) ? parts : undefined;
}

function parsePart(piece: string): Parts[number] | undefined {
  if (!piece.startsWith('$')) return piece;
  const name = piece.replace(/[${}]/g, '').replace(/^req(uest)?_id$/, 'http_x_request_id');
  if (/^[1-9]$/.test(name)) return { group: Number(name) };
  if (Object.hasOwn(VARIABLES, name))
    return { variable: VARIABLES[name as keyof typeof VARIABLES] };
  const [, start, rest] = /^(http|arg|cookie)_(\w+)$/.exec(name) ?? [];
  if (rest === undefined) return undefined;
  const field = FIELDS[start as keyof typeof FIELDS];
  return { field, name: field === 'header' ? rest.toLowerCase().replaceAll('_', '-') : rest };
}
