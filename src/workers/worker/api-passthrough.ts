/**
 * A worker's API port: passes each TCP connection on to a replica. TLS runs between the client and that
 * replica, so the worker sees no content.
 */

import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';

export type Endpoint = { readonly host: string; readonly port: number };

const CONNECT_DEADLINE_MS = 2000;
const CONNECTIONS_MAX = 4096;
/** Finds a dead replica or client behind a silent watch. */
const KEEP_ALIVE_MS = 30_000;

/** Listens until the returned function is called. `replicas` are tried in order. */
export async function passApiThrough(
  listening: Endpoint,
  replicas: () => readonly Endpoint[],
): Promise<() => Promise<void>> {
  const clients = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, async (client) => {
    clients.add(client);
    client.on('error', () => {}).once('close', () => clients.delete(client));
    const upstream = await connectToAny(replicas());
    if (upstream === undefined) return void client.destroy();
    for (const socket of [client, upstream]) socket.setKeepAlive(true, KEEP_ALIVE_MS);
    // A failure of either socket destroys both.
    pipeline(client, upstream, client, () => {
      client.destroy();
      upstream.destroy();
    });
  });
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(listening), 'listening');
  return async () => {
    const closed = once(server.close(), 'close');
    for (const client of clients) client.destroy();
    await closed;
  };
}

async function connectToAny(endpoints: readonly Endpoint[]): Promise<Socket | undefined> {
  for (const endpoint of endpoints) {
    const socket = connect({ ...endpoint, allowHalfOpen: true, noDelay: true });
    socket.on('error', () => {});
    try {
      await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_DEADLINE_MS) });
      return socket;
    } catch {
      socket.destroy();
    }
  }
  return undefined;
}
