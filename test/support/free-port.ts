import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/**
 * A TCP port on loopback that refuses connections. Port 1 is outside the ephemeral range, so
 * `listen(0)` never gets it. A port from `freePort` is no substitute, because a parallel test may
 * take it. Do not use this port with `fetch`, which rejects port 1 without connecting.
 */
export const CLOSED_PORT = 1;

/** A TCP port on loopback on which nothing listens now, for a server that is about to start. */
export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/**
 * Keeps the port of a server that has closed from being given to another `listen(0)`. Connections
 * to the port are refused, and a server can still listen there by number. The port is held by a
 * socket that is connected to itself, until that socket is destroyed.
 */
export async function holdPort(port: number): Promise<Socket> {
  const host = '127.0.0.1';
  const holder = connect({ host, port, localAddress: host, localPort: port });
  await once(holder, 'connect');
  return holder.unref();
}
