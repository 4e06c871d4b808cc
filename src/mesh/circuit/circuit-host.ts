/**
 * Adapts libp2p's circuit relay, and is loaded with the first circuit. The library gets the mesh's
 * links instead of libp2p's connections. A direct link takes the place of the library's relay
 * reservation. No reservation is made or renewed on the wire, so none can expire or be missing
 * after a reconnect, and a circuit has no limit of time or bytes.
 */

import { circuitRelayServer, circuitRelayTransport } from '@libp2p/circuit-relay-v2';
import { type Connection, type Stream, type StreamHandler, start } from '@libp2p/interface';
import { SkeinError } from '../../lib/errors.ts';
import { invariant } from '../../lib/invariant.ts';
import type { Components } from '../gossip.ts';
import { decorate } from '../libp2p-adapters.ts';
import type { Host } from '../libp2p-host.ts';
import type { MeshLimits } from '../limits.ts';
import type { Link } from '../link.ts';
import type { PeerId } from '../types.ts';

export type CircuitHostComponents = {
  readonly host: Host;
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

/** Bytes of one direction of a circuit that may wait in the relay before it pauses their sender. */
const QUEUED_BYTES_MAX = 256 * 1024;

/** Starts the library's transport. It keeps no timer and no connection of its own. */
export async function createCircuitHost(components: CircuitHostComponents): Promise<CircuitHost> {
  const { host, isAdmitted, carrierTo } = components;
  const libp2p = host.services.parts.components;
  const { part: transport, handler: onStop } = await startPart(libp2p, circuitRelayTransport(), {
    connectionManager: decorate(libp2p.connectionManager, {
      getConnections(peer) {
        const carrier = checked(carrierTo(String(peer)));
        if (carrier === undefined) throw new SkeinError('peer-unreachable', `no link with ${peer}`);
        return [carrier];
      },
    }),
    connectionGater: { denyInboundRelayedConnection: (_, from) => !isAdmitted(from.toString()) },
    transportManager: decorate(libp2p.transportManager, { listen: async () => {} }),
  });
  return {
    dial: (carrier, peer, signal) => {
      const address = carrier.connection.remoteAddr.encapsulate(`/p2p-circuit/p2p/${peer}`);
      return transport.dial(address, { signal, upgrader: libp2p.upgrader });
    },
    accept: async (stop, carrier) => onStop(stop, carrier.connection),
    relay: (hop, source, carrierTo) => relayCircuit({ ...components, carrierTo }, hop, source),
  };
}

/**
 * Starts the library's transport or server, and returns its stream handler instead of registering
 * it with libp2p. The mesh calls that handler after its own check of the peer's role.
 */
async function startPart<Part>(
  libp2p: Components,
  create: (components: Components) => Part,
  own: Partial<Components>,
): Promise<{ part: Part; handler: StreamHandler }> {
  let handler: StreamHandler | undefined;
  const registrar = decorate(libp2p.registrar, {
    async handle(_protocol, registered) {
      handler = registered;
    },
    register: async () => '',
  });
  const part = create(decorate(libp2p, { ...own, registrar }));
  await start(part);
  invariant(handler !== undefined, 'the circuit relay registers a handler as it starts');
  return { part, handler };
}

/** Probes a link before its use: a rarely probed one may have died unnoticed. */
function checked(link: Link | undefined): Connection | undefined {
  link?.check();
  return link?.connection;
}

/**
 * Relays one circuit. Each circuit gets its own instance of the library's server, so the `stop`
 * stream that this server opens is known to belong to `hop`.
 */
async function relayCircuit(components: CircuitHostComponents, hop: Stream, source: Link) {
  const { host, limits, carrierTo } = components;
  const libp2p = host.services.parts.components;
  let stop: Stream | undefined;
  const onSend = new Map<Stream, (bytes: number) => void>();
  const observed = (stream: Stream) =>
    decorate(stream, {
      send(data) {
        onSend.get(stream)?.(data.byteLength);
        return stream.send(data);
      },
    });
  const getConnections = (peer: unknown): Connection[] => {
    const target = checked(carrierTo(String(peer)));
    if (target === undefined) return [];
    const newStream: Connection['newStream'] = async (...args) => {
      stop = await target.newStream(...args);
      return observed(stop);
    };
    return [decorate(target, { newStream })];
  };
  const init = { hopTimeout: limits.dialMs, maxOutboundStopStreams: limits.circuitsMax };
  const { part: server, handler: onHop } = await startPart(libp2p, circuitRelayServer(init), {
    connectionManager: decorate(libp2p.connectionManager, { getConnections }),
    connectionGater: { denyInboundRelayReservation: () => true },
  });
  // The library relays only to a peer with a reservation. The target is not known yet, so every
  // connected peer gets one. A reservation would end only by its signal, which never fires.
  const signal = Object.assign(new AbortController().signal, { reset() {}, clear() {} });
  const reservation = { addr: source.connection.remoteAddr, expiry: new Date(0), signal };
  for (const { remotePeer } of host.getConnections())
    server.reservations.set(remotePeer, reservation);
  try {
    await onHop(observed(hop), source.connection);
    server.reservations.clear();
    if (stop?.writeStatus !== 'writable' || hop.status !== 'open') return;
    onSend.set(stop, throttle(hop)).set(hop, throttle(stop));
    const { promise, resolve } = Promise.withResolvers();
    for (const stream of [hop, stop]) stream.addEventListener('close', resolve);
    await promise;
  } finally {
    const ended = new SkeinError('stream-closed', 'the circuit has ended');
    for (const stream of [hop, stop]) stream?.abort(ended);
  }
}

/**
 * The library's pipe reads whatever arrives. This makes the sender wait for a slow receiver. Returns
 * the function to call with the number of bytes that the pipe has passed on.
 */
function throttle(from: Stream): (bytes: number) => void {
  let queuedBytes = 0;
  const adjust = (): void => {
    const isFull = queuedBytes >= QUEUED_BYTES_MAX;
    if (isFull && from.readStatus === 'readable') from.pause();
    else if (!isFull && from.readStatus === 'paused') from.resume();
  };
  // Pause and resume in a microtask. `resume` first delivers buffered bytes and then opens yamux's
  // window, which would undo a pause made during that delivery.
  from.addEventListener('message', ({ data }) => {
    queuedBytes += data.byteLength;
    if (queuedBytes >= QUEUED_BYTES_MAX) queueMicrotask(adjust);
  });
  return (bytes) => {
    queuedBytes -= bytes;
    if (from.readStatus === 'paused') queueMicrotask(adjust);
  };
}
