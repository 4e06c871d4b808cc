/**
 * Ends the connections to `--api-address` that a replica had when it lost power or its network.
 * Their clients get no sign of that, so a watch would stay silent until the client's own keep-alive.
 * Therefore the replica that holds the address tells the others who is connected, and the next
 * holder tickles those clients (see src/lib/linux/tcp-tickle.ts).
 */

import { isIP, type Socket } from 'node:net';
import * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer, declareMessage, UNCHECKED } from '../../actors/messages/message.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { familyOf, unmappedIp } from '../../lib/ip.ts';
import type { TcpConnection } from '../../lib/linux/tcp-tickle.ts';
import type { Logger } from '../../lib/logger.ts';
import { count, listOf } from '../../lib/schema.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';

type End = TcpConnection['client'];

export type AddressClientsComponents = {
  readonly mesh: Pick<Mesh, 'request' | 'peers' | 'onPeer'>;
  readonly inbox: Inbox;
  readonly clock: Clock;
  readonly log: Logger;
  /** The cluster's API address; null without one. */
  readonly address: () => { readonly address: string; readonly port: number } | null;
  /** True if this machine has `ip` now. */
  readonly holds: (ip: string) => boolean;
  readonly tickle: (connections: readonly TcpConnection[]) => Promise<void>;
};

/** Changes are sent this much later, by when most connections without a watch have ended. */
const SHARE_DELAY_MS = 1000;
/** Only the oldest connections are shared, in about 40 bytes each. */
const CLIENTS_MAX = 4096;
/** Tickles are repeated: they can be lost, and the address may move only after the first. */
const TICKLE_ROUNDS = 8;
const TICKLE_PAUSE_MS = 1000;

const IP = v.pipe(
  v.string(),
  v.check((ip) => isIP(ip) !== 0 && !ip.includes('%')),
);
const END = v.object({ ip: IP, port: v.pipe(count, v.maxValue(0xffff)) });

/** Lists all clients of the sender. Release 0.5.0 refuses the message, which does no harm. */
export const ADDRESS_CLIENTS = declareMessage({
  method: 'api.address-clients',
  senders: ['replica'],
  body: listOf(END, CLIENTS_MAX),
  answer: UNCHECKED,
  deadlineMs: 5000,
  bytesMax: 512 * 1024,
});

/** One for each replica. It does nothing while no client is connected to the address. */
export class AddressClients {
  readonly #components: AddressClientsComponents;
  readonly #own = new Set<End>();
  readonly #ofPeers = new Map<PeerId, readonly End[]>();
  readonly #timers = new Set<Timer>();
  readonly #unfollow: () => void;
  /** The list that was sent last, as JSON. Undefined if some replica may lack that list. */
  #shared: string | undefined = '[]';
  #isShareDue = false;
  #isStopped = false;

  constructor(components: AddressClientsComponents) {
    const { mesh, inbox } = components;
    this.#components = components;
    inbox.serve(ADDRESS_CLIENTS, (clients, from) => void this.#ofPeers.set(from, clients));
    this.#unfollow = mesh.onPeer(({ kind, peer }) => {
      if (kind === 'disconnected') {
        this.#tickle(this.#ofPeers.get(peer) ?? [], TICKLE_ROUNDS);
        this.#ofPeers.delete(peer);
      } else if (this.#own.size > 0 && this.#replicas().includes(peer)) {
        this.#shared = undefined;
        this.#shareLater();
      }
    });
  }

  /** Call for each connection that the API has accepted. */
  accepted(socket: Pick<Socket, 'localAddress' | 'remoteAddress' | 'remotePort' | 'once'>): void {
    const address = this.#components.address()?.address;
    if (address === undefined || unmappedIp(socket.localAddress ?? '') !== address) return;
    const client = { ip: unmappedIp(socket.remoteAddress ?? ''), port: socket.remotePort ?? 0 };
    // A client with a link-local address, which has a zone, cannot be reached from another machine.
    if (!v.is(END, client)) return;
    this.#own.add(client);
    this.#shareLater();
    socket.once('close', () => {
      this.#own.delete(client);
      this.#shareLater();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#unfollow();
    for (const timer of this.#timers) timer.cancel();
  }

  #shareLater(): void {
    if (this.#isShareDue) return;
    this.#isShareDue = true;
    this.#after(SHARE_DELAY_MS, () => {
      this.#isShareDue = false;
      this.#share();
    });
  }

  #share(): void {
    const { mesh, log } = this.#components;
    const clients = this.#own.values().take(CLIENTS_MAX).toArray();
    const text = JSON.stringify(clients);
    if (text === this.#shared) return;
    this.#shared = text;
    for (const peer of this.#replicas()) {
      askPeer(mesh, ADDRESS_CLIENTS, { peer, body: clients }).catch((error) => {
        log.debug({ peer, error: messageOf(error) }, "the API address's clients were not shared");
      });
    }
  }

  /** The connected replicas, except those that pay for their traffic. */
  #replicas(): PeerId[] {
    return this.#components.mesh
      .peers()
      .flatMap(({ peer, connected, witness, metered }) =>
        connected && !witness && !metered ? peer : [],
      );
  }

  #tickle(clients: readonly End[], rounds: number): void {
    const { address, holds, tickle, log } = this.#components;
    const api = address();
    if (api === null || clients.length === 0 || rounds === 0) return;
    this.#after(TICKLE_PAUSE_MS, () => this.#tickle(clients, rounds - 1));
    if (!holds(api.address)) return;
    const server = { ip: api.address, port: api.port };
    const ofFamily = clients.filter(({ ip }) => familyOf(ip) === familyOf(server.ip));
    tickle(ofFamily.map((client) => ({ client, server }))).catch((error: unknown) => {
      log.warn({ error: messageOf(error) }, "the API address's former clients were not reset");
    });
  }

  #after(delayMs: number, action: () => void): void {
    if (this.#isStopped) return;
    const timer = this.#components.clock.after(delayMs, () => {
      this.#timers.delete(timer);
      action();
    });
    this.#timers.add(timer);
  }
}
