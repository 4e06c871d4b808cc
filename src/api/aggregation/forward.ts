/** Proxies one authorized request to a backend: body up and response down, with backpressure. */

import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import { addAbortSignal } from 'node:stream';
import type { Clock } from '../../lib/clock.ts';
import { TOKEN_SUBPROTOCOL } from '../auth/authenticator.ts';
import { unknownPath } from '../http/errors.ts';
import { type Exchange, observerOf } from '../http/exchange.ts';
import { allowPauses } from '../http/paused-readers.ts';
import { relayBody } from '../http/relay.ts';
import { joinUpgraded, requestHeaders, responseHeaders } from '../proxy/transport.ts';
import { failure } from '../status.ts';
import type { Backend } from './backend.ts';

/**
 * Paths with dot segments, a backslash or `#`. A backend that normalizes such a path would serve a
 * different path from the one that was authorized.
 */
const AMBIGUOUS_PATH = /\/(\.|%2e){1,2}(\/|$)|[\\#]/i;

/** Resolves when the response has ended. Rejects with ApiError until it has started. */
export async function forward(
  backend: Pick<Backend, 'open'> & Partial<Pick<Backend, 'requireAvailable'>>,
  exchange: Exchange,
  isLongRunning: boolean,
  clock: Clock,
): Promise<void> {
  const { request, response, user, signal, upgrade } = exchange;
  if (AMBIGUOUS_PATH.test(exchange.path)) throw unknownPath();
  backend.requireAvailable?.();
  // The backend's own concurrency limit applies. Stop counting the request toward the server's
  // general limit, which all other requests need.
  exchange.underFlowControl();
  if (isLongRunning || upgrade !== undefined) exchange.withoutDeadline();
  const headers = forwardedHeaders(exchange);
  const hasBody = (headers['content-length'] ?? headers['transfer-encoding']) !== undefined;
  const { method, url: path = '' } = request;
  const body = hasBody ? request : undefined;
  const answer = await backend.open({ user, method, path, headers, body, signal });
  const { statusCode = 0, socket } = answer;
  if (statusCode === 101 && upgrade !== undefined) {
    return joinUpgraded(exchange, answer, { socket, head: Buffer.alloc(0) });
  }
  try {
    refuseRedirect(answer);
    response.writeHead(statusCode, responseHeaders(answer, ''));
  } catch (error) {
    answer.destroy();
    throw error;
  }
  if (isLongRunning) {
    allowPauses(request);
    response.flushHeaders();
    observerOf(response)?.onBegun(statusCode);
  }
  await relayBody(exchange, addAbortSignal(signal, answer), clock);
}

function forwardedHeaders({ request, response, path, upgrade }: Exchange): OutgoingHttpHeaders {
  const { 'sec-websocket-protocol': offered = '', ...headers } = requestHeaders(request, path);
  const protocols = String(offered)
    .split(',')
    .map((protocol) => protocol.trim())
    .filter((protocol) => protocol !== '' && !protocol.startsWith(TOKEN_SUBPROTOCOL));
  if (protocols.length > 0) headers['sec-websocket-protocol'] = protocols.join(', ');
  if (response.hasHeader('audit-id')) headers['audit-id'] = response.getHeader('audit-id');
  if (upgrade === undefined) return headers;
  // The body of an upgrade request is not forwarded. If its length headers were, the backend would
  // read the next request on the connection as that body.
  delete headers['content-length'];
  delete headers['transfer-encoding'];
  return { ...headers, connection: 'Upgrade', upgrade: request.headers.upgrade };
}

function refuseRedirect({ statusCode = 0, headers }: IncomingMessage): void {
  if (statusCode < 300 || statusCode > 399 || headers.location === undefined) return;
  const why = 'the backend attempted to redirect this request, which is not permitted';
  throw failure(502, 'BadGateway', why);
}
