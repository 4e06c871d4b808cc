/**
 * The single port of a sandbox's API and console. It forwards to a running replica, so it keeps
 * working when a replica is killed.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';

export type Upstream = { readonly host: string; readonly port: number };

export type FrontSources = {
  /** The replica for a new connection; undefined if none runs. */
  upstream(): Upstream | undefined;
  /** The cluster's CA, as PEM. */
  authority(): string;
};

export type Listening = { readonly port: number; close(): void };

/** The only loopback address that macOS has. */
export const LOOPBACK = '127.0.0.1';
const TLS_HANDSHAKE = 0x16;
const FIRST_BYTE_MS = 30_000;

/** Forwards TLS as it is, and wraps anything else in TLS. */
export function openFront(sources: FrontSources): Promise<Listening> {
  return listen(
    createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      client.on('error', () => {});
      client.setTimeout(FIRST_BYTE_MS, () => client.destroy());
      client.once('data', (first: Buffer) => forward(client.setTimeout(0), first, sources));
    }),
  );
}

/** Listens on loopback, by default on any free port. `close` ends the connections too. */
export async function listen(server: Server, port = 0): Promise<Listening> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
  });
  await once(server.listen(port, LOOPBACK), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function forward(client: Socket, first: Buffer, sources: FrontSources): void {
  const upstream = sources.upstream();
  if (upstream === undefined) return void client.destroy();
  const replica =
    first[0] === TLS_HANDSHAKE
      ? connect(upstream)
      : connectTls({ ...upstream, ca: sources.authority() });
  replica.setNoDelay().write(first);
  replica.on('error', () => client.destroy());
  client.on('close', () => replica.destroy());
  client.pipe(replica).pipe(client);
}
