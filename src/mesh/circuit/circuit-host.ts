/**
 * Adapts libp2p's circuit relay, and is loaded with the first circuit. The library gets the mesh's links
 * instead of libp2p's connections. A direct link is the reservation: none is made or renewed on the
 * wire, so none can expire or be missing after a reconnect, and a circuit has no limit of time or bytes.
 */

import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2';
import {
  type Connection,
  type Libp2p,
  type PeerId as Libp2pPeerId,
  type Stream,
  start,
  type Transport,
} from '@libp2p/interface';
import { SkeinError } from '../../lib/errors.ts';
import type { MeshLimits } from '../limits.ts';
import type { Link } from '../link.ts';
import type { PeerId } from '../types.ts';

export type CircuitHostComponents = {
  readonly host: Libp2p;
  readonly limits: MeshLimits;
  readonly isAdmitted: (peer: PeerId) => boolean;
  /** Returns the direct link in use with `peer`, if it can carry circuits. */
  readonly carrierTo: (peer: PeerId) => Link | undefined;
};

export type CircuitHost = {
  /** Connects to `peer` through the member at the other end of `carrier`. */
  dial(carrier: Link, peer: PeerId, signal: AbortSignal): Promise<Connection>;
  /** Accepts a circuit on a stream that a relay opened. */
  accept(stop: Stream, carrier: Link): Promise<void>;
  /**
   * Relays the circuit that a peer asks for, if `targetOf` has a link for its other end. Resolves when it
   * has ended or was refused.
   */
  relay(hop: Stream, source: Link, targetOf: CircuitHostComponents['carrierTo']): Promise<void>;
};

type TransportComponents = Parameters<ReturnType<typeof circuitRelayTransport>>[0];
type ServerComponents = Parameters<ReturnType<typeof circuitRelayServer>>[0];
type RawHandler = (stream: Stream, connection: Connection) => Promise<void>;

/** The members of the library's server that its interface leaves out. */
type Server = {
  reservationStore: { get(peer: Libp2pPeerId): { readonly signal: AbortSignal } | undefined };
  onHop: RawHandler;
  stopHop(
    request: { readonly connection: Connection },
    options: unknown,
  ): Promise<Stream | undefined>;
};

/** Bytes of one direction of a circuit that may wait in the relay before it pauses their sender. */
const QUEUED_BYTES_MAX = 256 * 1024;

/** Starts the library's transport. It keeps no timer and no connection of its own. */
export async function createCircuitHost(components: CircuitHostComponents): Promise<CircuitHost> {
  const { host, limits, isAdmitted, carrierTo } = components;
  const { components: libp2p } = host as unknown as { components: TransportComponents };
  const { peerId, logger, upgrader, addressManager, events } = libp2p;
  const connectionManager = {
    getConnections: (peer: Libp2pPeerId): Connection[] => {
      const carrier = carrierTo(peer.toString());
      if (carrier === undefined) throw new SkeinError('peer-unreachable', `no link with ${peer}`);
      // A rarely probed link may have died unnoticed.
      carrier.check();
      return [carrier.connection];
    },
  };
  const connectionGater = {
    denyInboundRelayReservation: () => true,
    denyInboundRelayedConnection: (_relay: Libp2pPeerId, from: Libp2pPeerId) =>
      !isAdmitted(from.toString()),
  };
  const shared = { peerId, logger, connectionManager, connectionGater };
  const transport = circuitRelayTransport()({
    ...shared,
    upgrader,
    addressManager,
    events,
    // The mesh registers the protocols itself, behind its check of roles.
    registrar: { handle: async () => {}, register: async () => '' },
    transportManager: { listen: async () => {} },
  } as unknown as TransportComponents) as Transport & { onStop: RawHandler };
  await start(transport);

  const createServer = (targetOf: typeof carrierTo): Server => {
    const init = { hopTimeout: limits.dialMs, maxOutboundStopStreams: limits.circuitsMax };
    const server = circuitRelayServer(init)(
      shared as unknown as ServerComponents,
    ) as unknown as Server;
    const get = (peer: Libp2pPeerId) =>
      targetOf(peer.toString()) && { signal: new AbortController().signal };
    server.reservationStore = { get };
    return server;
  };
  return {
    dial: (carrier, peer, signal) => {
      const address = carrier.connection.remoteAddr.encapsulate(`/p2p-circuit/p2p/${peer}`);
      return transport.dial(address, { signal, upgrader });
    },
    accept: (stop, carrier) => transport.onStop(stop, carrier.connection),
    relay: (hop, source, targetOf) => relayCircuit(createServer(targetOf), hop, source),
  };
}

/** `server` is this circuit's own: so the stream that it opens is known to belong to `hop`. */
async function relayCircuit(server: Server, hop: Stream, source: Link): Promise<void> {
  let stop: Stream | undefined;
  const stopHop = server.stopHop.bind(server);
  server.stopHop = async (request, options) => {
    stop = await stopHop(request, options);
    return stop;
  };
  try {
    await server.onHop(hop, source.connection);
    if (stop?.status !== 'open' || hop.status !== 'open') return;
    throttle(hop, stop);
    throttle(stop, hop);
    const { promise, resolve } = Promise.withResolvers();
    for (const stream of [hop, stop]) stream.addEventListener('close', resolve);
    await promise;
  } finally {
    const ended = new SkeinError('stream-closed', 'the circuit has ended');
    for (const stream of [hop, stop]) stream?.abort(ended);
  }
}

/** The library's pipe reads whatever arrives. This makes the sender wait for a slow receiver. */
function throttle(from: Stream, to: Stream): void {
  let queuedBytes = 0;
  const adjust = (): void => {
    const isFull = queuedBytes >= QUEUED_BYTES_MAX;
    if (isFull && from.readStatus === 'readable') from.pause();
    else if (!isFull && from.readStatus === 'paused') from.resume();
  };
  // In a microtask: `resume` delivers bytes before it opens yamux's window, and would undo a pause.
  from.addEventListener('message', ({ data }) => {
    queuedBytes += data.byteLength;
    if (queuedBytes >= QUEUED_BYTES_MAX) queueMicrotask(adjust);
  });
  const send = to.send.bind(to);
  to.send = (data) => {
    queuedBytes -= data.byteLength;
    if (from.readStatus === 'paused') queueMicrotask(adjust);
    return send(data);
  };
}
