/** Upgrades: from an exchange to the raw connection or a WebSocket on it. */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type ServerOptions, WebSocketServer } from 'ws';
import type { Clock } from '../../lib/clock.ts';
import { type Exchange, observerOf } from '../http/exchange.ts';
import { allowPauses, READER_PATIENCE_MS } from '../http/paused-readers.ts';
import { warningValues } from '../http/respond.ts';
import { badRequest } from '../status.ts';
import type { HttpRequest } from '../types.ts';
import { ClientWebSocket } from './websocket.ts';

/** Largest message taken from a client; kubectl sends 32 KiB. */
const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;

/** The extra headers of the handshake response, for each WebSocket request. */
const handshakes = new WeakMap<HttpRequest, readonly string[]>();

/** The library's types lack `closeTimeout`. */
const SERVER_OPTIONS: ServerOptions & { readonly closeTimeout: number } = {
  noServer: true,
  clientTracking: false,
  perMessageDeflate: false,
  // `ClientWebSocket` answers pings. The library would cut a paused client at its 61st ping.
  autoPong: false,
  maxPayload: MESSAGE_BYTES_MAX,
  // The close message waits behind the output that a paused client has not read.
  closeTimeout: READER_PATIENCE_MS,
};

const webSocketServer = new WebSocketServer(SERVER_OPTIONS).on('headers', (headers, request) =>
  headers.push(...(handshakes.get(request) ?? [])),
);

/** The requested protocol. Throws 400 for a missing or unknown upgrade. */
export function upgradeOf(exchange: Exchange): 'websocket' | 'spdy' {
  const wanted = exchange.request.headers.upgrade?.toLowerCase();
  if (exchange.upgrade !== undefined && wanted === 'websocket') return 'websocket';
  if (exchange.upgrade !== undefined && wanted === 'spdy/3.1') return 'spdy';
  throw badRequest('Upgrade request required');
}

/** Takes the connection over from HTTP and sends 101 with the given headers. */
export function takeConnection(exchange: Exchange, headers: readonly string[]): Duplex {
  const socket = detach(exchange);
  const lines = [...headers, ...warningLines(exchange)];
  socket.write(`HTTP/1.1 101 Switching Protocols\r\n${lines.join('\r\n')}\r\n\r\n`);
  return socket;
}

/** Completes a WebSocket handshake with the chosen subprotocol ('' for none). */
export function acceptWebSocket(
  exchange: Exchange,
  protocol: string,
  clock: Clock,
): Promise<ClientWebSocket> {
  const head = exchange.upgrade?.head ?? Buffer.alloc(0);
  // Only HTTP/1.1 has upgrades.
  const request = exchange.request as IncomingMessage;
  // The library must not see the offer: it refuses the slash in the name of kubectl's tunnel.
  delete request.headers['sec-websocket-protocol'];
  const chosen = protocol === '' ? [] : [`Sec-WebSocket-Protocol: ${protocol}`];
  handshakes.set(request, [...chosen, ...warningLines(exchange)]);
  const socket = detach(exchange);
  return new Promise((resolve, reject) => {
    const onClose = () => reject(badRequest('the WebSocket handshake failed'));
    if (socket.destroyed) return onClose();
    socket.once('close', onClose);
    webSocketServer.handleUpgrade(request, socket, head, (webSocket) =>
      resolve(new ClientWebSocket(webSocket, socket, protocol, clock)),
    );
  });
}

function warningLines({ warnings }: Exchange): string[] {
  return warningValues(warnings).map((value) => `Warning: ${value}`);
}

function detach(exchange: Exchange): Duplex {
  const { upgrade } = exchange;
  if (upgrade === undefined) throw badRequest('Upgrade request required');
  const response: ServerResponse = exchange.response;
  allowPauses(exchange.request);
  response.statusCode = 101;
  observerOf(response)?.onBegun(101);
  response.detachSocket(upgrade.socket as Socket);
  return upgrade.socket;
}

/** The first of `supported` that the client offers in a comma-separated header; undefined if none. */
export function chooseProtocol(
  offered: string | undefined,
  supported: readonly string[],
): string | undefined {
  const wanted = (offered ?? '').split(',').map((one) => one.trim());
  return wanted.find((one) => supported.includes(one));
}

/** The error for a client that offers no supported subprotocol. */
export function noProtocol(supported: readonly string[]): Error {
  return badRequest(
    `unable to upgrade: no supported WebSocket subprotocol was offered, the server accepts [${supported.join(', ')}]`,
  );
}
