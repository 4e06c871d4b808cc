/**
 * Upgrades: from an exchange to the raw connection or a WebSocket on it, and sending on that with
 * backpressure.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type WebSocket, WebSocketServer } from 'ws';
import { SkeinError } from '../../lib/errors.ts';
import { type Exchange, observerOf } from '../http/exchange.ts';
import { warningValues } from '../http/respond.ts';
import { badRequest } from '../status.ts';

/** Largest message taken from a client; kubectl sends 32 KiB. */
const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;

/** High-water mark of the socket's buffer: writers wait above it. */
const BUFFERED_BYTES_HIGH = 256 * 1024;

/**
 * The subprotocol and extra headers to send in the handshake response, for each WebSocket request.
 */
const handshakes = new WeakMap<IncomingMessage, { protocol: string; headers: string[] }>();

const webSocketServer = new WebSocketServer({
  noServer: true,
  clientTracking: false,
  perMessageDeflate: false,
  maxPayload: MESSAGE_BYTES_MAX,
  handleProtocols: (_offered, request) => handshakes.get(request)?.protocol || false,
}).on('headers', (headers, request) => headers.push(...(handshakes.get(request)?.headers ?? [])));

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
export function acceptWebSocket(exchange: Exchange, protocol: string): Promise<WebSocket> {
  const head = exchange.upgrade?.head ?? Buffer.alloc(0);
  const { request } = exchange;
  handshakes.set(request, { protocol, headers: warningLines(exchange) });
  const socket = detach(exchange);
  return new Promise((resolve, reject) => {
    socket.once('close', () => reject(badRequest('the WebSocket handshake failed')));
    webSocketServer.handleUpgrade(request, socket, head, (webSocket) => {
      webSocket.on('error', () => webSocket.terminate());
      resolve(webSocket);
    });
  });
}

/** A signal that fires when the connection closes or the server stops. */
export function connectionSignal(exchange: Exchange, socket: Duplex | WebSocket): AbortSignal {
  const controller = new AbortController();
  const abort = () => controller.abort();
  socket.once('close', abort);
  exchange.signal.addEventListener('abort', abort, { once: true });
  return controller.signal;
}

function warningLines({ warnings }: Exchange): string[] {
  return warningValues(warnings).map((value) => `Warning: ${value}`);
}

function detach(exchange: Exchange): Duplex {
  const { upgrade } = exchange;
  if (upgrade === undefined) throw badRequest('Upgrade request required');
  const response: ServerResponse = exchange.response;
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

/** Sends one message, text or bytes by its type; resolves when there is room for the next. Rejects with stream-closed. */
export function pacedSend(socket: WebSocket, message: Uint8Array | string): Promise<void> {
  return new Promise((resolve, reject) => {
    if (socket.readyState !== socket.OPEN) {
      reject(new SkeinError('stream-closed', 'the client closed the connection'));
      return;
    }
    const wait = socket.bufferedAmount > BUFFERED_BYTES_HIGH;
    socket.send(message, { binary: typeof message !== 'string' }, (error) => {
      if (!wait) return;
      if (error === undefined || error === null) resolve();
      else reject(new SkeinError('stream-closed', error.message));
    });
    if (!wait) resolve();
  });
}
