/**
 * Determines which page a browser's request comes from. A browser presents its client certificate
 * whichever page makes the request, so another site could otherwise act as the certificate's user
 * (cross-site request forgery).
 */

import type { IncomingHttpHeaders } from 'node:http';

/**
 * True if a proxy such as `kubectl proxy` relays the request, with credentials of its own. A page
 * can set this header only after a CORS preflight, which is granted to the cluster's origins alone.
 */
export const isRelayed = (headers: IncomingHttpHeaders): boolean =>
  headers['x-forwarded-for'] !== undefined;

/**
 * Where a browser's request comes from: a page of this server or the address bar (`own`), or any
 * other page (`foreign`). Undefined for other clients.
 */
export function browserSite(headers: IncomingHttpHeaders): 'own' | 'foreign' | undefined {
  const { origin, host, 'sec-fetch-site': site } = headers;
  if ((site === undefined && origin === undefined) || isRelayed(headers)) return undefined;
  if (site !== undefined) return site === 'same-origin' || site === 'none' ? 'own' : 'foreign';
  // A WebSocket request may have an Origin header but no Sec-Fetch-Site. Client libraries also send
  // an invented Origin, so recognize browsers by the User-Agent, which a page cannot change.
  if (!headers['user-agent']?.startsWith('Mozilla/')) return undefined;
  return origin === `https://${host}` ? 'own' : 'foreign';
}
