/** The transport between a hub and its sites; see README.md. */

import type { Socket } from 'node:net';
import type {
  FleetListener,
  FleetTransport,
  ListenOptions,
} from '../../contracts/fleet-transport.ts';
import type { Clock } from '../../lib/clock.ts';
import { Instruments } from '../../lib/instruments.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Registry } from '../../lib/metrics.ts';
import { createIdentity, parseIdentity } from '../identity.ts';
import { signText, verifyText } from '../signatures.ts';
import { Connection, type ConnectionComponents } from './connection.ts';
import { dialFirst } from './dial.ts';
import { REFUSALS, SocketMeter } from './fleet-metrics.ts';
import { FleetPort, type PortAddress } from './fleet-port.ts';
import { createHandshaker } from './handshake.ts';
import { FLEET_LIMITS, type FleetLimits } from './limits.ts';
import { Strangers } from './strangers.ts';
import { Turnstile } from './turnstile.ts';

type Components = {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics?: Pick<Registry, 'own'>;
};

type HubComponents = ConnectionComponents & {
  readonly port: FleetPort;
  readonly instruments: Instruments;
  readonly meter: SocketMeter;
};

/**
 * Creates the transport, which opens nothing until `listen` or `dial`. `at` is either the address
 * of a port for this transport alone, or a FleetPort that is shared with a forwarder.
 */
export function createFleetTransport(
  { clock, logger: log, metrics }: Components,
  at: PortAddress | FleetPort,
  limits: Partial<FleetLimits> = {},
): FleetTransport {
  const components = {
    clock,
    log,
    turnstile: new Turnstile(clock),
    limits: { ...FLEET_LIMITS, ...limits },
  };
  const port = at instanceof FleetPort ? at : new FleetPort(at);
  const instruments = metrics?.own ?? new Instruments();
  const hub = { ...components, port, instruments, meter: new SocketMeter(instruments, 'hub') };
  const dialled = new SocketMeter(instruments, 'site');
  return {
    createKey: async () => (await createIdentity()).bytes,
    peerIdOf: (key) => parseIdentity(key).id,
    sign: async (key, text) => signText(parseIdentity(key), text),
    verify: (peerId, text, signature) => verifyText(peerId, text, signature).catch(() => false),
    listen: (options) => listen(hub, options),
    async dial(options) {
      const handshaker = createHandshaker(parseIdentity(options.key), components);
      const wire = await dialFirst({ ...components, handshaker }, options);
      dialled.add(wire.socket);
      const connection = new Connection(components, wire, { accept: () => options.handlers });
      connection.admit(options.name);
      return connection;
    },
  };
}

async function listen(hub: HubComponents, { key, accept }: ListenOptions): Promise<FleetListener> {
  const { clock, log, limits, instruments, meter } = hub;
  const handshaker = createHandshaker(parseIdentity(key), hub);
  const connections = new Set<Connection>();
  const onRefused = (reason: string) => instruments.of(REFUSALS, reason).add();
  const upgrade = async (socket: Socket, received: Uint8Array): Promise<void> => {
    const wire = await handshaker.respond(socket, received);
    if (socket.destroyed) return;
    const onAdmitted = () => strangers.release(socket);
    const connection = new Connection(hub, wire, { accept, onAdmitted });
    connections.add(connection);
    void connection.ended.then(() => connections.delete(connection));
  };
  const onTurn = (socket: Socket, received: Uint8Array): void => {
    upgrade(socket, received).catch((error: unknown) => {
      log.debug({ error, from: socket.remoteAddress }, 'a handshake at the fleet port failed');
      onRefused('handshake');
      socket.destroy();
    });
  };
  const strangers = new Strangers({ clock, limits, onTurn, onRefused });
  const { port, release } = await hub.port.use('hub', (socket) => {
    meter.add(socket);
    strangers.add(socket);
  });
  const close = async (): Promise<void> => {
    release();
    strangers.close();
    for (const connection of connections) {
      await hub.turnstile.pass();
      connection.close('the hub stops on this node');
    }
  };
  return { port, close };
}
