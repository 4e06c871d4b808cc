/**
 * Pages of pods are served from the API's origin, where the console keeps its session. A sandbox
 * gives each an origin of its own, without access to storage, other tabs or a client certificate.
 */

import type { OutgoingHttpHeaders } from 'node:http';
import { isRelayed } from '../auth/browsers.ts';
import type { Exchange } from '../http/exchange.ts';

const POLICY = 'content-security-policy';
const SANDBOX = 'sandbox allow-scripts allow-forms allow-popups allow-modals allow-downloads';

/** Adds the sandbox to the headers of a pod's response. */
export function sandbox(headers: OutgoingHttpHeaders, { request, user, link }: Exchange): void {
  // Behind `kubectl proxy` a page has the proxy's origin and credentials, as in Kubernetes.
  const isBehindProxy = isRelayed(request.headers) && user.groups.includes('system:authenticated');
  if (isBehindProxy && link === undefined) return;
  // A browser enforces every policy of a list. The sandbox comes first, so that nothing in the
  // pod's own header value can affect how it is parsed.
  headers[POLICY] = [SANDBOX, headers[POLICY] ?? []].flat().join(', ');
  delete headers['clear-site-data'];
  if (link === undefined) return;
  // A port link's URL is a credential, so it must not leak in a Referer. And the sandboxed page's
  // own files count as cross-origin for it, so drop the pod's headers that could block them.
  headers['referrer-policy'] = 'no-referrer';
  delete headers['access-control-allow-origin'];
  delete headers['cross-origin-resource-policy'];
}
