/** Recognizes the requests that are meant for a site. */

import type { TLSSocket } from 'node:tls';
import { SITES_DOMAIN, sitePath } from '../../contracts/site-access.ts';
import type { Exchange } from '../http/exchange.ts';
import type { ResourcePath } from '../http/path.ts';
import type { HttpRequest } from '../types.ts';

const SUFFIX = `.${SITES_DOMAIN}`;
const SELF_REVIEW = /^apis\/auth(entic|oriz)ation\.k8s\.io\/v1\/selfsubject(access|rules)?reviews$/;

/**
 * If the connection's TLS server name is that of a site, rewrites the request's URL to stay below
 * that site's path. kubectl drops the path of its server URL for `--raw`, and also leaves that path
 * if a site's discovery has `..` in the name of a group. Either request would otherwise act on the
 * hub.
 */
export function confineToSite(request: HttpRequest): void {
  const { servername } = request.socket as TLSSocket;
  if (typeof servername !== 'string' || !servername.endsWith(SUFFIX)) return;
  const prefix = `${sitePath(encodeURIComponent(servername.slice(0, -SUFFIX.length)))}/`;
  const { url = '' } = request;
  if (!url.startsWith(prefix)) request.url = prefix + url.replace(/^\//, '');
}

/** True for the subresource `sites/proxy`. */
export function isSiteProxy({ group, plural, subresource }: ResourcePath): boolean {
  return subresource === 'proxy' && plural === 'sites' && group === 'skein.io';
}

/**
 * The verb on `sites/proxy` that a request with `verb` needs. `get` should allow reading and
 * nothing else. So an upgrade such as exec by WebSocket needs `create` although it is a GET, and a
 * review of the user's own identity or permissions needs only `get` although it is a POST.
 */
export function siteVerb(verb: string, { rest = '' }: ResourcePath, { upgrade }: Exchange): string {
  if (upgrade !== undefined) return verb === 'get' ? 'create' : verb;
  return verb === 'create' && SELF_REVIEW.test(rest) ? 'get' : verb;
}
