import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';

/**
 * A TCP port on loopback that refuses connections. The kernel never picks it for a listener, while
 * another test may get a port of `freePort` at any moment.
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
