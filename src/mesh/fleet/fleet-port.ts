/**
 * The TCP port at which sites arrive. The hub and the forwarder of a replica share it, so that it
 * stays open through a change of leadership. It is closed while neither uses it.
 */

import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { messageOf, SkeinError } from '../../lib/errors.ts';

export type PortAddress = {
  /** Default: all addresses of both families. */
  readonly host?: string | undefined;
  readonly port: number;
};

/** Who uses the port. If both roles do, the hub gets the connections. */
type Role = 'hub' | 'forwarder';
/** Takes a paused socket. */
type Take = (socket: Socket) => void;

const CONNECTIONS_MAX = 8192;
/** All sites dial within seconds after a change of leadership. */
const BACKLOG = 4096;

export class FleetPort {
  readonly #address: PortAddress;
  readonly #users = new Map<Role, Take>();
  #opened: { readonly server: Server; readonly listening: Promise<unknown> } | undefined;

  constructor(address: PortAddress) {
    this.#address = address;
  }

  /** The port's number while a hub takes its connections. */
  get ofHub(): number | undefined {
    const bound = this.#opened?.server.address() as AddressInfo | null | undefined;
    return this.#users.has('hub') ? bound?.port : undefined;
  }

  /** Opens the port if necessary, and returns its number. Rejects with config-invalid. */
  async use(role: Role, take: Take): Promise<{ readonly port: number; release(): void }> {
    this.#users.set(role, take);
    this.#opened ??= this.#open();
    const { server, listening } = this.#opened;
    const release = (): void => {
      if (this.#users.get(role) === take) this.#users.delete(role);
      if (this.#users.size > 0) return;
      this.#opened?.server.close();
      this.#opened = undefined;
    };
    try {
      await listening;
      return { port: (server.address() as AddressInfo).port, release };
    } catch (cause) {
      release();
      const text =
        `TCP port ${this.#address.port} cannot be opened for sites (${messageOf(cause)}): ` +
        'stop the program that uses it, or choose another with --fleet-port';
      throw new SkeinError('config-invalid', text, { cause });
    }
  }

  #open() {
    const server = createServer({ pauseOnConnect: true, noDelay: true }, (socket) => {
      // An error also closes the socket, which is what its users watch.
      socket.on('error', () => {});
      (this.#users.get('hub') ?? this.#users.get('forwarder'))?.(socket);
    });
    server.maxConnections = CONNECTIONS_MAX;
    // A failed accept loses one connection, whose site dials again.
    server.on('error', () => {});
    server.listen({ ...this.#address, backlog: BACKLOG });
    return { server, listening: once(server, 'listening') };
  }
}
