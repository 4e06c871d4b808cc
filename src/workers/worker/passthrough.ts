/**
 * A worker's API port and kubelet port: they pass each TCP connection on to a replica. TLS runs between
 * the client and that replica, so the worker sees no content.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { type Duplex, pipeline } from 'node:stream';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { duplexOf } from '../../mesh/stream-duplex.ts';
import type { Mesh } from '../../mesh/types.ts';
import { KUBELET_PROTOCOL } from '../protocol.ts';
import type { Uplink } from './uplink.ts';

export type Endpoint = { readonly host: string; readonly port: number };
export type Passthrough = { readonly port: number; readonly close: () => Promise<void> };

export type ApiPassthrough = Passthrough & {
  /** Ends the connections that were passed to `replica`. */
  readonly disconnect: (replica: Endpoint) => void;
};

export type KubeletPortComponents = {
  readonly mesh: Pick<Mesh, 'openStream'>;
  readonly uplink: Pick<Uplink, 'home'>;
  readonly log: Logger;
};

const CONNECT_DEADLINE_MS = 2000;
const API_CONNECTIONS_MAX = 4096;
/**
 * Half of the streams that the mesh allows a worker. The rest is left for its session and its image
 * transfers.
 */
const KUBELET_CONNECTIONS_MAX = 32;
/** TCP keep-alive detects a dead replica or client on an idle connection, such as a quiet watch. */
const KEEP_ALIVE_MS = 30_000;

/** Passes connections to the API port of the first of `replicas` that takes them. */
export async function passApiThrough(
  listening: Endpoint,
  replicas: () => readonly Endpoint[],
): Promise<ApiPassthrough> {
  const upstreams = new Map<Socket, Endpoint>();
  const open = async () => {
    for (const endpoint of replicas()) {
      const socket = await maybeConnect(endpoint);
      if (socket === undefined) continue;
      upstreams.set(socket, endpoint);
      return socket.once('close', () => upstreams.delete(socket));
    }
    return undefined;
  };
  return {
    ...(await passThrough(listening, API_CONNECTIONS_MAX, open)),
    disconnect({ host, port }) {
      for (const [socket, to] of upstreams)
        if (to.host === host && to.port === port) socket.destroy();
    },
  };
}

/** Passes connections over the mesh to the home. Uses any free port if this one is taken. */
export function passKubeletThrough(
  { mesh, uplink, log }: KubeletPortComponents,
  listening: Endpoint,
): Promise<Passthrough> {
  const open = async () => {
    if (uplink.home === undefined) return undefined;
    const options = { deadlineMs: CONNECT_DEADLINE_MS };
    return mesh.openStream(uplink.home, KUBELET_PROTOCOL, options).then(duplexOf, () => undefined);
  };
  return passThrough(listening, KUBELET_CONNECTIONS_MAX, open).catch(async (error: unknown) => {
    const other = await passThrough({ ...listening, port: 0 }, KUBELET_CONNECTIONS_MAX, open);
    const facts = { error: messageOf(error), port: other.port };
    log.warn(facts, '--kubelet-port is not free: the kubelet API uses another port');
    return other;
  });
}

async function passThrough(
  listening: Endpoint,
  connectionsMax: number,
  open: () => Promise<Duplex | undefined>,
): Promise<Passthrough> {
  const clients = new Set<Socket>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, async (client) => {
    clients.add(client);
    client.on('error', () => {}).once('close', () => clients.delete(client));
    const upstream = await open();
    if (upstream === undefined) return void client.destroy();
    for (const end of [client, upstream]) {
      if (end instanceof Socket) end.setKeepAlive(true, KEEP_ALIVE_MS);
    }
    // After the replica has ended its side, close an idle client. A client that never closes its
    // half would otherwise occupy a connection slot for ever.
    upstream.once('end', () => client.setTimeout(KEEP_ALIVE_MS, () => client.destroy()));
    // A failure of either end destroys both.
    pipeline(client, upstream, client, () => {
      client.destroy();
      upstream.destroy();
    });
  });
  server.maxConnections = connectionsMax;
  await once(server.listen(listening), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    async close() {
      const closed = once(server.close(), 'close');
      for (const client of clients) client.destroy();
      await closed;
    },
  };
}

async function maybeConnect(endpoint: Endpoint): Promise<Socket | undefined> {
  const socket = connect({ ...endpoint, allowHalfOpen: true, noDelay: true });
  socket.on('error', () => {});
  try {
    await once(socket, 'connect', { signal: AbortSignal.timeout(CONNECT_DEADLINE_MS) });
    return socket;
  } catch {
    socket.destroy();
    return undefined;
  }
}
