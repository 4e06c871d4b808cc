/** TLS connections to webhooks and aggregated APIs, whose certificates are verified as Go does. */

import type { X509Certificate } from 'node:crypto';
import { Agent, type RequestOptions } from 'node:https';
import type { Duplex } from 'node:stream';
import { type ConnectionOptions, connect, type TLSSocket } from 'node:tls';
import type { Clock } from '../../lib/clock.ts';
import { chainFault, hostFault } from './verify-chain.ts';

/** Maximum timeout of a webhook. */
const HANDSHAKE_MS_MAX = 30_000;
/** Further certificates that a server sends are ignored. */
const SENT_MAX = 16;

type Created = (error: Error | null, stream: Duplex) => void;

/**
 * Keep-alive agent. `ca` in a request's options is the PEM of the trusted CAs; without it, OpenSSL
 * verifies the chain with those of the machine. A request gets only a connection that is verified.
 */
export class WebhookAgent extends Agent {
  readonly #clock: Clock;

  constructor(clock: Clock) {
    // Disable TLS session resumption: every connection must be verified, and a resumed session
    // presents no certificate.
    super({ keepAlive: true, maxCachedSessions: 0 });
    this.#clock = clock;
  }

  override createConnection(options: RequestOptions, created?: Created): undefined {
    const answer = created as (error: Error | null, stream?: Duplex) => void;
    // `path` is the URL's path in a request, but a Unix socket in connection options.
    const { path: _path, ...place } = options as ConnectionOptions;
    connectVerified(place, this.#clock).then((socket) => answer(null, socket), answer);
  }
}

async function connectVerified(options: ConnectionOptions, clock: Clock): Promise<TLSSocket> {
  const socket = await tlsHandshake({
    ...options,
    allowPartialTrustChain: Boolean(options.ca),
    // `serverFault` decides instead.
    rejectUnauthorized: false,
    checkServerIdentity: () => undefined,
  });
  try {
    const fault =
      options.rejectUnauthorized === false
        ? undefined
        : serverFault(socket, options, clock.nowMs());
    if (fault === undefined) return socket;
    throw new Error(`tls: failed to verify certificate: x509: ${fault}`);
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Resolves with the connection after the TLS handshake. */
function tlsHandshake(options: ConnectionOptions): Promise<TLSSocket> {
  return new Promise((resolve, reject) => {
    const socket = connect(options);
    const late = () => socket.destroy(new Error('TLS handshake timeout'));
    socket.setTimeout(HANDSHAKE_MS_MAX, late);
    socket.once('error', reject);
    socket.once('secureConnect', () => {
      socket.off('timeout', late);
      socket.setTimeout(0);
      socket.off('error', reject);
      resolve(socket);
    });
  });
}

/** Why the server is not to be trusted; undefined if it is. */
function serverFault(
  socket: TLSSocket,
  options: ConnectionOptions,
  nowMs: number,
): string | undefined {
  const sent: X509Certificate[] = [];
  // `issuerCertificate` is merely the next one that the server has sent.
  let next = socket.getPeerX509Certificate();
  for (; next !== undefined && sent.length < SENT_MAX; next = next.issuerCertificate) {
    sent.push(next);
  }
  const [leaf, ...intermediates] = sent;
  if (leaf === undefined) return 'the server has sent no certificate';
  const misnamed = hostFault(leaf, options.servername || options.host || '');
  if (misnamed !== undefined) return misnamed;
  const { authorized: isTrustedByOpenSsl, authorizationError } = socket;
  if (options.ca) {
    const bundle = String(options.ca);
    return chainFault(leaf, intermediates, { bundle, nowMs, isTrustedByOpenSsl });
  }
  return isTrustedByOpenSsl
    ? undefined
    : `certificate is not trusted by the machine's CAs (${authorizationError}); set caBundle`;
}
