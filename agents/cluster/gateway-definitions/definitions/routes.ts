/** HTTPRoute and GRPCRoute, and the routes of streams: TLSRoute, TCPRoute and UDPRoute. */

import { AGE_COLUMN } from '../../../../src/resources/declared/kind.ts';
import {
  about,
  asSet,
  checked,
  choice,
  type Fields,
  integer,
  keyedBy,
  list,
  object,
  orElse,
  rule,
  type Schema,
  text,
} from '../../../../src/resources/declared/schema.ts';
import { GRPC_FILTERS, HEADER_NAME, HTTP_FILTERS, METHODS } from './filters.ts';
import {
  backendReference,
  column,
  HOSTNAME,
  type KindSchema,
  PARENT_REFERENCES,
  ROUTE_STATUS,
  SECTION_NAME,
  WEIGHT,
} from './shared.ts';

const RULES_MAX = 16;
const MATCHES_OF_RULE_MAX = 64;
const MATCHES_OF_ROUTE_MAX = 128;

const DURATION = text(0, undefined, '^([0-9]{1,5}(h|m|s|ms)){1,4}$');
const MATCH_TYPE = orElse('Exact', choice('Exact', 'RegularExpression'));
const EVERY_PATH = { type: 'PathPrefix', value: '/' } as const;

function hostnames(maxItems: number, minItems?: number): Schema {
  return about('Only these hosts; each may begin with `*.`.', list(HOSTNAME, maxItems, minItems));
}

/** Matches of headers or query parameters. */
function namedMatches(valueLengthMax: number): Schema {
  const fields = { type: MATCH_TYPE, 'name!': HEADER_NAME, 'value!': text(1, valueLengthMax) };
  return keyedBy('name', list(object(fields), 16));
}

function matches(fields: Fields): Schema {
  const description = 'The rule applies to a request that fulfils all parts of any one match.';
  return about(description, list(object(fields), MATCHES_OF_RULE_MAX));
}

function backends(fields: Fields, minItems?: number): Schema {
  const backend = backendReference({ weight: WEIGHT, ...fields });
  return about('The Services that receive the traffic.', list(backend, 16, minItems));
}

/** The rules of a route, with a limit on the sum of their matches. */
function limitedRules(one: Schema, minItems?: number): Schema {
  // CEL's estimated cost is lower for a sum that is spelled out than for `map` and `sum`.
  const terms = Array.from(
    { length: RULES_MAX },
    (_, at) => `(size(self) > ${at} && has(self[${at}].matches) ? size(self[${at}].matches) : 0)`,
  );
  return checked(
    list(one, RULES_MAX, minItems),
    rule(
      `the rules of a route must have at most ${MATCHES_OF_ROUTE_MAX} matches in total`,
      `${terms.join(' + ')} <= ${MATCHES_OF_ROUTE_MAX}`,
    ),
  );
}

const literalPath = (demand: string, expression: string) =>
  rule(
    `the value of an Exact or PathPrefix match must ${demand}`,
    `self.type == 'RegularExpression' || ${expression}`,
  );

const PATH_MATCH = checked(
  object({
    type: orElse('PathPrefix', choice('Exact', 'PathPrefix', 'RegularExpression')),
    value: orElse('/', text(0, 1024)),
  }),
  literalPath("begin with '/'", "self.value.startsWith('/')"),
  literalPath(
    "not have an empty segment, '.', '..' or an encoded slash",
    "!self.value.matches('//|/[.][.]?(/|$)|%2[fF]')",
  ),
  literalPath(
    'have only the characters of a URL path; percent-encode others',
    `self.value.matches("^([-A-Za-z0-9/._~!$&'()*+,;=:@]|%[0-9a-fA-F]{2})+$")`,
  ),
);

const TIMEOUTS = checked(
  object({
    request: about('For the whole request; 0s is no limit.', DURATION),
    backendRequest: about('For each attempt; 0s is no limit.', DURATION),
  }),
  rule(
    'backendRequest must not be longer than request',
    "!has(self.request) || !has(self.backendRequest) || duration(self.request) == duration('0s') || duration(self.backendRequest) <= duration(self.request)",
  ),
);

const RETRY = object({
  codes: about('The statuses of responses that are retried.', asSet(list(integer(400, 599)))),
  attempts: about('The most retries of one request.', integer(0)),
  backoff: about('The wait between attempts.', DURATION),
});

/**
 * CEL rules: if the filter in `field` uses replacePrefixMatch, the route rule must have exactly one
 * match, of type PathPrefix.
 */
function prefixRules(field: string) {
  const replaces = (owner: string) =>
    `has(${owner}.filters) && ${owner}.filters.exists(f, has(f.${field}) && has(f.${field}.path) && has(f.${field}.path.replacePrefixMatch))`;
  const hasOnePrefix = "size(self.matches) == 1 && self.matches[0].path.type == 'PathPrefix'";
  const message = `${field} with replacePrefixMatch needs exactly one match, of type PathPrefix`;
  // As upstream, the second rule applies only if exactly one backend replaces a prefix.
  return [
    replaces('self'),
    `has(self.backendRefs) && self.backendRefs.exists_one(b, ${replaces('b')})`,
  ].map((condition) => rule(message, `!(${condition}) || ${hasOnePrefix}`));
}

const HTTP_RULE = checked(
  object({
    name: SECTION_NAME,
    matches: orElse(
      [{ path: EVERY_PATH }],
      matches({
        path: orElse(EVERY_PATH, PATH_MATCH),
        headers: namedMatches(4096),
        queryParams: namedMatches(1024),
        method: choice(...METHODS),
      }),
    ),
    filters: HTTP_FILTERS,
    backendRefs: backends({ filters: HTTP_FILTERS }),
    timeouts: TIMEOUTS,
    retry: RETRY,
  }),
  rule(
    'a rule with a RequestRedirect filter must not have backendRefs',
    '!has(self.backendRefs) || size(self.backendRefs) == 0 || !has(self.filters) || self.filters.all(f, !has(f.requestRedirect))',
  ),
  ...prefixRules('requestRedirect'),
  ...prefixRules('urlRewrite'),
);

const HTTP_SPEC = object({
  parentRefs: PARENT_REFERENCES,
  hostnames: hostnames(16),
  rules: orElse([{ matches: [{ path: EVERY_PATH }] }], limitedRules(HTTP_RULE, 1)),
});

export const HTTPRoute: KindSchema = {
  description: 'Routes HTTP requests from listeners to Services.',
  columns: [column('Hostnames', '.spec.hostnames'), AGE_COLUMN],
  specs: { v1: HTTP_SPEC, v1beta1: HTTP_SPEC },
  status: ROUTE_STATUS,
};

const exactName = (field: string, pattern: string) =>
  rule(
    `the ${field} of an Exact match must be a name as in Protocol Buffers`,
    `self.type != 'Exact' || !has(self.${field}) || self.${field}.matches('${pattern}')`,
  );

const METHOD_MATCH = checked(
  object({ type: MATCH_TYPE, service: text(0, 1024), method: text(0, 1024) }),
  rule('set service, method or both', 'has(self.service) || has(self.method)'),
  exactName('service', '^(?i)[.]?[a-z_][a-z_0-9]*([.][a-z_][a-z_0-9]*)*$'),
  exactName('method', '^[A-Za-z_][A-Za-z_0-9]*$'),
);

const GRPC_RULE = object({
  name: SECTION_NAME,
  matches: matches({ method: METHOD_MATCH, headers: namedMatches(4096) }),
  filters: GRPC_FILTERS,
  backendRefs: backends({ filters: GRPC_FILTERS }),
});

export const GRPCRoute: KindSchema = {
  description: 'Routes gRPC calls from listeners to Services.',
  columns: [column('Hostnames', '.spec.hostnames'), AGE_COLUMN],
  specs: {
    v1: object({
      parentRefs: PARENT_REFERENCES,
      hostnames: hostnames(16),
      rules: limitedRules(GRPC_RULE),
    }),
  },
  status: ROUTE_STATUS,
};

/** v1alpha2 allows several rules, and has `olderFields` in place of `fields`. */
function streamRoute(description: string, fields: Fields = {}, olderFields = fields): KindSchema {
  const one = object({ name: SECTION_NAME, 'backendRefs!': backends({}, 1) });
  const spec = (rulesMax: number, more: Fields) =>
    object({ parentRefs: PARENT_REFERENCES, 'rules!': list(one, rulesMax, 1), ...more });
  return {
    description,
    specs: { v1: spec(1, fields), v1alpha2: spec(RULES_MAX, olderFields) },
    status: ROUTE_STATUS,
  };
}

export const TLSRoute = streamRoute(
  'Routes TLS connections from listeners to Services, by server name.',
  {
    'hostnames!': checked(
      hostnames(1024, 1),
      rule('a hostname must not be an IP address', 'self.all(name, !isIP(name))'),
    ),
  },
  { hostnames: hostnames(1024) },
);
export const TCPRoute = streamRoute('Routes TCP connections from listeners to Services.');
export const UDPRoute = streamRoute('Routes UDP datagrams from listeners to Services.');
