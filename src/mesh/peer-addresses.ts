/**
 * Addresses of members beyond those in the replicated state: signed records that members exchange
 * and keep on disk, and discovery on the local network when too few members are reachable.
 */

import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import { AddressBook } from './address-book.ts';
import { AddressExchange } from './address-exchange.ts';
import { type AddressRecord, isSigned } from './address-record.ts';
import type { Identity } from './identity.ts';
import { type DiscoveryOptions, LocalDiscovery, lacksMajority } from './local-discovery.ts';
import type { PeerEvent, PeerId, PeerInfo } from './types.ts';

export type PeerAddressesComponents = {
  readonly identity: Identity;
  readonly clock: Clock;
  readonly log: Logger;
  readonly isMember: (peer: PeerId) => boolean;
  /** True for a worker of this cluster with which we have no link. */
  readonly isAbsentWorker: (peer: PeerId) => boolean;
  readonly peers: () => readonly PeerInfo[];
  /** Sends records to a connected member. */
  readonly request: (peer: PeerId, body: unknown, deadlineMs: number) => Promise<unknown>;
  /** Adds addresses of a member or a worker, and dials it now if it is not connected. */
  readonly locate: (peer: PeerId, addresses: readonly string[]) => void;
};

export type PeerAddressesOptions = {
  /** File of the address records. Default: none. */
  readonly addressBook?: string | undefined;
  /** Discovery on the local network when too few members are reachable. Default: off. */
  readonly discovery?: DiscoveryOptions | undefined;
};

export class PeerAddresses {
  readonly #components: PeerAddressesComponents;
  readonly #book: AddressBook;
  readonly #exchange: AddressExchange;
  readonly #discovery: LocalDiscovery | undefined;

  constructor(components: PeerAddressesComponents, options: PeerAddressesOptions) {
    const { clock, log, isMember, isAbsentWorker, request, locate } = components;
    this.#components = components;
    const book = new AddressBook(components, options.addressBook);
    this.#book = book;
    this.#exchange = new AddressExchange({
      book,
      log,
      request,
      connected: () => this.#connected(),
      onNews: ({ peer, addresses }) => locate(peer, addresses),
    });
    if (options.discovery === undefined) return;
    this.#discovery = new LocalDiscovery({
      clock,
      log,
      ...options.discovery,
      role: 'member',
      own: () => book.own,
      isLost: () => lacksMajority(components.peers().length, this.#connected().length),
      receiver: {
        accepts: (peer, sender) => (sender === 'member' ? isMember(peer) : isAbsentWorker(peer)),
        onBeacon: (record, sender) =>
          void (sender === 'member' ? this.#onBeacon(record) : this.#onWorkerBeacon(record)),
      },
    });
  }

  /** Starts with our own addresses; without any there is nothing to announce. */
  async start(addresses: readonly string[]): Promise<void> {
    if (addresses.length > 0) await this.#book.open(addresses);
    await this.#discovery?.start();
  }

  /** Updates the set of members. */
  async follow(members: ReadonlySet<PeerId>): Promise<void> {
    this.#discovery?.reachChanged();
    const known = await this.#book.follow(members);
    // Records from the file are new to this process only, so they are not forwarded.
    for (const { peer, addresses } of known) this.#components.locate(peer, addresses);
  }

  /** A member that has just connected gets all records. */
  onPeer({ kind, peer }: PeerEvent): void {
    if (kind === 'connected') this.#exchange.sendAllRecords(peer);
    this.#discovery?.reachChanged();
  }

  /** Handles `ADDRESSES_METHOD`. */
  serve(body: unknown, from: PeerId): Promise<unknown> {
    return this.#exchange.serve(body, from);
  }

  async stop(): Promise<void> {
    this.#discovery?.stop();
    await this.#book.close();
  }

  #connected(): readonly PeerId[] {
    return this.#components.peers().flatMap(({ peer, connected }) => (connected ? [peer] : []));
  }

  /** The record is neither saved nor forwarded: the worker's next session updates the store. */
  async #onWorkerBeacon(record: AddressRecord): Promise<void> {
    if (await isSigned(record)) this.#components.locate(record.peer, record.addresses);
  }

  async #onBeacon({ peer, envelope }: AddressRecord): Promise<void> {
    await this.#exchange.take([envelope], undefined);
    // The beacon shows that the sender is up. Dial it even if its record was not new: we may have
    // known the address without having reached the sender there.
    const addresses = this.#book.addressesOf(peer);
    if (addresses.length > 0 && !this.#connected().includes(peer)) {
      this.#components.locate(peer, addresses);
    }
  }
}
