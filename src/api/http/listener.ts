/**
 * The listener of the API and of the kubelet API: HTTPS on one address, with HTTP/1.1 or HTTP/2.
 * Client certificates are requested but not required, since tokens are accepted as well.
 */

import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import type { Clock } from '../../lib/clock.ts';
import { checkOnlyWhileConnected } from '../../lib/connection-checks.ts';
import { InFlightMap } from '../../lib/in-flight-map.ts';
import { setTcpUserTimeout } from '../../lib/linux/tcp-user-timeout.ts';
import type { Logger } from '../../lib/logger.ts';
import { http } from '../../lib/node-http.ts';
import { createRefusalLog, type LogRefusal } from '../refusal-log.ts';
import type { HttpRequest } from '../types.ts';
import type { Exchange } from './exchange.ts';
import { HEAD_BYTES_MAX, HEADERS_MAX, HeadBudget } from './head-limits.ts';
import { Http2Connections } from './http2.ts';
import { refuseConnection } from './malformed-requests.ts';
import { byServerName, type CertificateFor } from './named-certificates.ts';
import { endPause, UNACKNOWLEDGED_MS } from './paused-readers.ts';
import { bodyStreamOf, isStillSending } from './request.ts';

export type ListenerOptions = {
  /** Default all addresses. */
  readonly host?: string;
  /** 0 for any free port. */
  readonly port: number;
  readonly tls: {
    readonly certificatePem: string;
    readonly keyPem: string;
    /** CAs that are named to clients, so that they choose the right certificate. */
    readonly authorityPems: readonly string[];
  };
  /** Another certificate for some of the server's names. Default: none. */
  readonly certificateFor?: CertificateFor | undefined;
  /** Default 60 s; watches and streams excepted. */
  readonly requestTimeoutMs?: number;
  /** Default 10 s. */
  readonly handshakeTimeoutMs?: number;
  /** Default 25 000. */
  readonly connectionsMax?: number;
};

/** Receives the requests of a listener. */
export type Handler = {
  /** Handles one request; `upgrade` is set if the client asked for one. Never rejects. */
  handle(
    request: HttpRequest,
    response: ServerResponse,
    upgrade?: Exchange['upgrade'],
  ): Promise<void>;
  /** Ends watches and streams; short requests may still finish. */
  close(): void;
  /** Aborts every wait. */
  cut(): void;
};

type ListenerComponents = { readonly logger: Logger; readonly clock: Clock };

export interface Listener {
  /** Starts to listen. Rejects with the system's error if the address is not available. */
  listen(): Promise<void>;
  /**
   * Ends watches and streams, lets short requests finish for `graceMs` (default 2 s), then closes
   * all connections.
   */
  close(graceMs?: number): Promise<void>;
  /**
   * Serves a connection that did not arrive on the listening port, starting with its TLS handshake.
   */
  accept(connection: Duplex): void;
  /** Serves HTTP/1.1 without TLS on a connection that is secured otherwise. */
  acceptPlain(connection: Duplex): void;
  /** Changes the serving certificate for new connections. */
  renew(tls: ListenerOptions['tls']): void;
  /** Ends all connections, with their watches and streams, and goes on listening. */
  disconnect(): void;
  /**
   * Makes clients open new connections, which may lead to another server. Each present connection is
   * closed when its requests have ended.
   */
  shed(): void;
  /** Calls `listener` with each new connection, before its TLS handshake. */
  onConnection(listener: (socket: Socket) => void): void;
  /** The listening address; valid after listen. */
  readonly address: { readonly host: string; readonly port: number };
}

/** Default deadline of a request. */
export const REQUEST_TIMEOUT_MS = 60_000;
const HEADERS_TIMEOUT_MS = 20_000;
const HANDSHAKE_TIMEOUT_MS = 10_000;
/**
 * Interval of the check for slow connections. Node's default of 30 s would more than double the
 * time that a slow connection can stay open.
 */
const CONNECTIONS_CHECK_MS = 5_000;
/**
 * Longer than Go's 90 s, so that the client closes first and never sends into a closing connection.
 */
const KEEP_ALIVE_MS = 180_000;
const TCP_KEEP_ALIVE_MS = 15_000;
const UPGRADES = /^(websocket|spdy\/3\.1)$/i;
const GRACE_MS = 2_000;
const TOO_MANY_LARGE_HEADS = 'too many connections are sending headers of more than 64 KiB at once';

/** Builds the listener; call listen() to start it. */
export function createListener(
  components: ListenerComponents,
  handler: Handler,
  options: ListenerOptions,
): Listener {
  const { logger, clock } = components;
  const { requestTimeoutMs = REQUEST_TIMEOUT_MS } = options;
  let { authorityPems } = options.tls;
  const logRefusal = createRefusalLog({ clock, log: logger }, 'a request is refused unread');
  const server = createTlsServer({ ...components, logRefusal }, options, () => authorityPems);
  const heads = new HeadBudget((socket) => {
    logRefusal({ problem: TOO_MANY_LARGE_HEADS }, (socket as Socket).remoteAddress);
    socket.destroy();
  });
  let closing = false;
  /** The responses of HTTP/1.1 in progress, by a running number. */
  const responses = new InFlightMap<number, ServerResponse>();
  let [lastId, lastShedId] = [0, 0];
  const answer = async (request: HttpRequest, response: ServerResponse) => {
    try {
      await handler.handle(request, response);
    } catch (error) {
      logger.error({ error }, 'a request was dropped');
      response.destroy();
    }
    discardUpload(request);
    if (isStillSending(request)) disconnectLater(request, clock, requestTimeoutMs);
  };
  server.on('request', async (request, response) => {
    const id = ++lastId;
    const { socket } = request;
    heads.arrived(request);
    endPause(socket);
    responses.set(id, response);
    await answer(request, response);
    responses.delete(id);
    // A keep-alive connection would delay the server's shutdown, or keep a client that was shed.
    const maybeEnd = () => {
      if (closing || id <= lastShedId) socket.end();
    };
    // A large or compressed body is still being written after its handler has returned.
    if (response.writableEnded || response.destroyed) maybeEnd();
    else response.once('close', maybeEnd);
  });
  const http2 = new Http2Connections({
    idleMs: KEEP_ALIVE_MS,
    onRequest: answer,
    logRefusal,
    clock,
  });
  const sockets = routeByProtocol(server, http2, heads);
  server.on('upgrade', (request, socket, head) => {
    heads.arrived(request);
    upgrade(handler, request, socket, head).catch((error) => {
      logger.error({ error }, 'an upgrade was dropped');
      socket.destroy();
    });
  });
  let address = { host: options.host ?? '0.0.0.0', port: options.port };

  return {
    get address() {
      return address;
    },
    async listen() {
      address = await listen(server, options, logger);
    },
    accept: (connection) => void server.emit('connection', connection),
    acceptPlain: (connection) => void server.emit('secureConnection', connection),
    renew(tls) {
      server.setSecureContext(tlsOptions(tls));
      authorityPems = tls.authorityPems;
    },
    disconnect() {
      for (const socket of sockets) socket.destroy();
    },
    shed() {
      lastShedId = lastId;
      // Tell the clients in a header, or their next request would race with the connection's end.
      for (const response of responses.values()) response.shouldKeepAlive = false;
      http2.close();
      server.closeIdleConnections();
    },
    onConnection: (listener) => void server.on('connection', listener),
    close: (graceMs = GRACE_MS) =>
      new Promise((resolve) => {
        closing = true;
        handler.close();
        http2.close();
        const timer = clock.after(graceMs, () => {
          handler.cut();
          for (const socket of sockets) socket.destroy();
        });
        server.close(() => {
          timer.cancel();
          resolve();
        });
        server.closeIdleConnections();
      }),
  };
}

/** The listener with its limits and its answers to malformed connections. */
function createTlsServer(
  { logger, clock, logRefusal }: ListenerComponents & { readonly logRefusal: LogRefusal },
  options: ListenerOptions,
  authorityPems: () => readonly string[],
): Server {
  const { requestTimeoutMs = REQUEST_TIMEOUT_MS, connectionsMax = 25_000 } = options;
  const server = createServer({
    ...tlsOptions(options.tls),
    ...(options.certificateFor && byServerName(options.certificateFor, authorityPems)),
    requestCert: true,
    rejectUnauthorized: false,
    minVersion: 'TLSv1.2',
    ALPNProtocols: ['h2', 'http/1.1'],
    handshakeTimeout: options.handshakeTimeoutMs ?? HANDSHAKE_TIMEOUT_MS,
    maxHeaderSize: HEAD_BYTES_MAX,
    headersTimeout: Math.min(HEADERS_TIMEOUT_MS, requestTimeoutMs),
    // The handler has a deadline of its own, which exempts long requests such as an upload to a
    // pod.
    requestTimeout: 0,
    connectionsCheckingInterval: Math.min(CONNECTIONS_CHECK_MS, requestTimeoutMs),
    keepAliveTimeout: KEEP_ALIVE_MS,
    keepAlive: true,
    keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
    noDelay: true,
    // Other upgrades (h2c) may be ignored; accepting them would lose the request's body.
    shouldUpgradeCallback: (request) => UPGRADES.test(request.headers.upgrade ?? ''),
  });
  checkOnlyWhileConnected(server);
  server.maxConnections = connectionsMax;
  server.maxHeadersCount = HEADERS_MAX;
  server.on('connection', (socket: Socket) => setTcpUserTimeout(socket, UNACKNOWLEDGED_MS));
  server.on('clientError', (error: NodeJS.ErrnoException, socket) =>
    refuseConnection({ clock, logRefusal }, socket, error),
  );
  server.on('tlsClientError', (error) =>
    logger.debug({ error: error.message }, 'a TLS handshake failed'),
  );
  return server;
}

/** Hands each connection to HTTP/2 or HTTP/1.1 by ALPN. Returns the live set of open connections. */
function routeByProtocol(
  server: Server,
  http2: Http2Connections,
  heads: HeadBudget,
): ReadonlySet<Duplex> {
  const sockets = new Set<Duplex>();
  // Node's own listener would read HTTP/1.1 from every connection.
  const http1 = server.listeners('secureConnection');
  server.removeAllListeners('secureConnection');
  server.on('secureConnection', (socket: TLSSocket) => {
    sockets.add(socket);
    socket.once('close', () => sockets.delete(socket));
    if (socket.alpnProtocol === 'h2') return http2.serve(socket);
    for (const listener of http1) listener.call(server, socket);
    heads.watch(socket);
  });
  return sockets;
}

async function listen(
  server: Server,
  { host, port }: ListenerOptions,
  logger: Logger,
): Promise<Listener['address']> {
  await once(server.listen(port, host), 'listening');
  server.on('error', (error) => logger.error({ error }, 'the API listener failed'));
  const bound = server.address() as AddressInfo;
  const address = { host: bound.address, port: bound.port };
  logger.info(address, 'API server listens');
  return address;
}

/**
 * Discards the rest of a body that a proxied server has not taken. Some clients read no response
 * until they have finished sending, and an HTTP/2 stream with unread data is never released. Node
 * itself disposes of a body that nothing has started to read.
 */
function discardUpload(request: HttpRequest): void {
  const body = bodyStreamOf(request);
  if (body.readableFlowing !== null && !body.readableEnded) body.unpipe().resume();
}

/**
 * A client that still sends after its response may finish, so that it reads the response, but only
 * until a deadline.
 */
function disconnectLater(request: HttpRequest, clock: Clock, afterMs: number): void {
  const body = bodyStreamOf(request);
  const timer = clock.after(afterMs, () => isStillSending(request) && body.destroy());
  body.once('close', () => timer.cancel());
}

function tlsOptions(tls: ListenerOptions['tls']) {
  return { cert: tls.certificatePem, key: tls.keyPem, ca: [...tls.authorityPems] };
}

/**
 * Upgrade requests are handled like all others, with a response object on the raw connection:
 * refusals are ordinary responses, and a successful upgrade takes the connection over.
 */
async function upgrade(
  handler: Handler,
  request: IncomingMessage,
  socket: Duplex,
  head: Buffer,
): Promise<void> {
  socket.on('error', () => socket.destroy());
  const response = new http.ServerResponse(request);
  response.shouldKeepAlive = false;
  response.assignSocket(socket as Socket);
  response.on('finish', () => {
    response.detachSocket(socket as Socket);
    socket.end();
  });
  await handler.handle(request, response, { socket, head });
}
