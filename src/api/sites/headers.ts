/** The headers that pass between a hub's client and a site, which may be stolen. Pure. */

import type { IncomingHttpHeaders, OutgoingHttpHeaders } from 'node:http';

const OF_UPGRADES = [
  'connection',
  'upgrade',
  'sec-websocket-protocol',
  'x-stream-protocol-version',
] as const;
const TO_SITE: ReadonlySet<string> = new Set([
  ...OF_UPGRADES,
  'accept',
  'accept-encoding',
  'audit-id',
  'content-length',
  'content-type',
  'if-none-match',
  'kubectl-command',
  'sec-websocket-key',
  'sec-websocket-version',
  'transfer-encoding',
  'user-agent',
  'x-forwarded-for',
]);
const FROM_SITE: ReadonlySet<string> = new Set([
  'content-encoding',
  'content-length',
  'etag',
  'retry-after',
  'vary',
  'warning',
  'x-accepted-stream-protocol-versions',
]);
const FROM_SITE_UPGRADED: ReadonlySet<string> = new Set([
  ...OF_UPGRADES,
  'sec-websocket-accept',
  'warning',
]);

/**
 * Content types that no browser runs or renders. The pattern allows no comma, because a browser
 * takes the last type of a list.
 */
const INERT_TYPE =
  /^(text\/plain|application\/(json|yaml|octet-stream|vnd\.kubernetes\.protobuf|com\.github\.proto-openapi\.spec\.v[23][.@]v1\.0\+protobuf))(;[\w ;=.-]*)?$/;

/**
 * The request headers to send to a site. Only known headers pass, because a proxy in front of the
 * hub may have put a credential into any other.
 */
export function headersToSite(given: OutgoingHttpHeaders): OutgoingHttpHeaders {
  return only(TO_SITE, given);
}

/**
 * The response headers to send to the client. The response is served from the origin of the hub's
 * console, so a browser must treat it as plain data and never run it.
 */
export function headersFromSite(given: IncomingHttpHeaders): IncomingHttpHeaders {
  const type = given['content-type'];
  return {
    ...only(FROM_SITE, given),
    // A 304 has no content type. Adding one would replace the type in the client's cache.
    ...(type !== undefined && {
      'content-type': INERT_TYPE.test(type) ? type : 'text/plain; charset=utf-8',
    }),
    'cache-control': 'no-cache, private',
    'content-security-policy': "sandbox; default-src 'none'",
    'x-content-type-options': 'nosniff',
  };
}

/** The headers of a 101 for the client, in the form of `rawHeaders`. */
export function upgradeHeadersFromSite(given: IncomingHttpHeaders): string[] {
  return Object.entries(only(FROM_SITE_UPGRADED, given)).flat().map(String);
}

function only<T>(names: ReadonlySet<string>, headers: Record<string, T>): Record<string, T> {
  return Object.fromEntries(Object.entries(headers).filter(([name]) => names.has(name)));
}
