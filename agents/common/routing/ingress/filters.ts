/** The filters that annotations ask for, in the order in which they apply. */

import type { Settings } from '../../../../src/resources/networking/ingress-annotations.ts';
import type { Filter, Template } from '../model.ts';
import type { Unfit } from '../references.ts';
import { authenticationOf, type HostContext } from './authentication.ts';
import { findHeaders } from './header-maps.ts';
import type { Route } from './hosts.ts';
import { asksForRegex } from './paths.ts';
import type { ServedIngress } from './served-ingress.ts';

const CORS_METHODS = ['GET', 'PUT', 'POST', 'DELETE', 'PATCH', 'OPTIONS'];
const CORS_HEADERS =
  'DNT Keep-Alive User-Agent X-Requested-With If-Modified-Since Cache-Control Content-Type Range Authorization'.split(
    ' ',
  );
const CORS_MAX_AGE_SECONDS = 1_728_000;
const BURST_MULTIPLIER = 5;
const TIMEOUT_SECONDS = 60;
/** Each rule carries its filters, so long lists of addresses or users count once for each path. */
const FILTER_CHARACTERS_MAX = 4_000_000;
const SMALL_INGRESS = 16;

/** The filters of all paths of an Ingress on one host, or why they must answer 503. */
export function ingressFiltersOf(
  owner: ServedIngress,
  context: HostContext,
): readonly Filter[] | Unfit {
  const authentication = authenticationOf(owner, context);
  if ('problem' in authentication) return authentication;
  const { settings } = owner;
  const {
    'proxy-body-size': bytes,
    'x-forwarded-prefix': prefix,
    'upstream-vhost': host,
  } = settings;
  const authenticates = authentication.some(
    ({ type }) => type === 'basic-auth' || type === 'external-auth',
  );
  const filters: (Filter | undefined)[] = [
    sourcesOf(settings, settings.satisfy === 'any' && authenticates),
    ...responseRewritesOf(owner),
    customHeadersOf(owner),
    // CORS comes before authentication, since browsers send preflight requests without credentials.
    corsOf(settings),
    rateLimitOf(settings),
    bytes ? { type: 'body-limit', bytes } : undefined,
    ...authentication,
    host && { type: 'request-header-template', header: ['host', host] },
    prefix && { type: 'request-header-template', header: ['x-forwarded-prefix', prefix] },
    timeoutOf(settings),
  ];
  if (
    owner.size > SMALL_INGRESS &&
    owner.size * JSON.stringify(filters).length > FILTER_CHARACTERS_MAX
  )
    return {
      problem: 'its lists of addresses or users are too long for so many paths: shorten them',
    };
  return filters.filter((filter) => filter !== undefined);
}

/** The filters that depend on the path and the socket. */
export function routeFiltersOf(route: Route, isTls: boolean): readonly Filter[] {
  const filters = [rewriteOf(route), affinityOf(route, isTls)];
  return filters.filter((filter) => filter !== undefined);
}

/** True for a `rewrite-target` that nginx answers with a redirect. */
export function isUrl([first]: Template): boolean {
  if (typeof first === 'string') return /^[a-z]+:\/\//.test(first);
  return first !== undefined && 'variable' in first && first.variable === 'scheme';
}

function sourcesOf(settings: Settings, hasAlternative: boolean): Filter | undefined {
  const { 'allowlist-source-range': given = [], 'denylist-source-range': deny = [] } = settings;
  const allow = given.includes('0.0.0.0/0') && given.includes('::/0') ? [] : given;
  if (allow.length + deny.length === 0) return undefined;
  // Only an allow list can replace authentication (`satisfy: any`). Being absent from a deny list
  // is not enough.
  return {
    type: 'sources',
    allow,
    deny,
    ...(hasAlternative && allow.length > 0 && { suffices: true }),
  };
}

function corsOf(settings: Settings): Filter | undefined {
  if (!settings['enable-cors']) return undefined;
  const origins = settings['cors-allow-origin']?.valid ?? ['*'];
  return {
    type: 'cors',
    origins,
    methods: settings['cors-allow-methods'] ?? CORS_METHODS,
    headers: settings['cors-allow-headers'] ?? CORS_HEADERS,
    exposeHeaders: settings['cors-expose-headers'] ?? [],
    // ingress-nginx answers with the origin `*`, which browsers refuse for requests with
    // credentials. This proxy echoes the origin, which they would accept, so credentials are
    // switched off for `*`.
    credentials: !origins.includes('*') && (settings['cors-allow-credentials'] ?? true),
    maxAgeSeconds: settings['cors-max-age'] ?? CORS_MAX_AGE_SECONDS,
  };
}

function rateLimitOf(settings: Settings): Filter | undefined {
  const {
    'limit-rpm': perMinute,
    'limit-rps': perSecond,
    'limit-connections': connections,
  } = settings;
  if (!perMinute && !perSecond && !connections) return undefined;
  const multiplier = settings['limit-burst-multiplier'] ?? BURST_MULTIPLIER;
  const rate = (requests: number | undefined, periodMs: number) =>
    requests ? [{ requests, periodMs, burst: requests * multiplier }] : [];
  return {
    type: 'rate-limit',
    rates: [...rate(perMinute, 60_000), ...rate(perSecond, 1000)],
    ...(connections ? { connections } : {}),
    exempt: settings['limit-allowlist'] ?? [],
  };
}

/** The proxy has one timer for both directions, so the longer of the two timeouts applies. */
function timeoutOf(settings: Settings): Filter | undefined {
  const { 'proxy-read-timeout': read, 'proxy-send-timeout': send } = settings;
  const seconds = Math.max(read || TIMEOUT_SECONDS, send ?? 0);
  return seconds === TIMEOUT_SECONDS ? undefined : { type: 'timeout', ms: seconds * 1000 };
}

function customHeadersOf(owner: ServedIngress): Filter | undefined {
  const { headers, problems } = findHeaders(owner, 'custom-headers');
  for (const problem of problems)
    owner.warn('InvalidAnnotation', `custom-headers: ${problem}; it is ignored`);
  return headers.length === 0
    ? undefined
    : { type: 'response-headers', set: headers, add: [], remove: [] };
}

function responseRewritesOf({ settings, warn }: ServedIngress): Filter[] {
  const filters = (['domain', 'path'] as const).flatMap((attribute): Filter[] => {
    const pair = settings[`proxy-cookie-${attribute}`] ?? 'off';
    return pair === 'off'
      ? []
      : [{ type: 'rewrite-cookie', attribute, from: pair[0], to: pair[1] }];
  });
  const { 'proxy-redirect-from': from = 'off', 'proxy-redirect-to': to } = settings;
  // nginx's `default` stands for the name of its upstream, which no backend knows.
  const replaces = from !== 'off' && from !== 'default';
  const hasTarget = to !== undefined && to[0] !== 'off';
  if (replaces && hasTarget) return [...filters, { type: 'rewrite-location', from, to }];
  if (replaces || hasTarget)
    warn(
      'InvalidAnnotation',
      'set both proxy-redirect-from and proxy-redirect-to; one alone is ignored',
    );
  return filters;
}

function rewriteOf({ owner, path, match }: Route): Filter | undefined {
  const target = owner.settings['rewrite-target'];
  if (target === undefined || path === '' || (target.length === 1 && target[0] === path))
    return undefined;
  if (!owner.rewritesPrefix || match.type === 'exact')
    return { type: 'rewrite-path', path: { type: 'full', value: target } };
  return { type: 'rewrite-path', path: { type: 'prefix', value: target.join('') } };
}

function affinityOf({ owner, path, match }: Route, isTls: boolean): Filter | undefined {
  const { settings } = owner;
  if (settings.affinity === undefined) return undefined;
  const isLiteral = !asksForRegex(path, owner) && /^[\w/.~%-]+$/.test(match.value);
  const maxAge = settings['session-cookie-max-age'] ?? settings['session-cookie-expires'];
  const { 'session-cookie-domain': domain, 'session-cookie-samesite': sameSite } = settings;
  const attributes = [
    `Path=${settings['session-cookie-path'] ?? (isLiteral ? match.value : '/')}`,
    domain && `Domain=${domain}`,
    maxAge !== undefined && `Max-Age=${maxAge}`,
    sameSite && `SameSite=${sameSite}`,
    (isTls || settings['session-cookie-secure']) && 'Secure',
    'HttpOnly',
  ];
  return {
    type: 'affinity',
    cookie: settings['session-cookie-name'] ?? 'INGRESSCOOKIE',
    attributes: attributes.filter((attribute) => typeof attribute === 'string'),
  };
}
