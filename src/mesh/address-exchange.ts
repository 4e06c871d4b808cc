/**
 * Distributes address records among members: each new connection carries all records, and a member
 * forwards a record that is new to it to all connected members. A record stops at members that have
 * it, so it crosses each link about once.
 */

import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { AddressBook } from './address-book.ts';
import type { AddressRecord } from './address-record.ts';
import type { PeerId } from './types.ts';

/** The RPC method that carries address records. */
export const ADDRESSES_METHOD = 'mesh.addresses';
const RECORDS_PER_REQUEST = 256;
const DEADLINE_MS = 10_000;

export type AddressExchangeOptions = {
  readonly book: AddressBook;
  readonly log: Logger;
  readonly request: (peer: PeerId, body: unknown, deadlineMs: number) => Promise<unknown>;
  /** Currently connected members. */
  readonly connected: () => readonly PeerId[];
  /** Called with a record whose addresses are new. */
  readonly onNews: (record: AddressRecord) => void;
};

export class AddressExchange {
  readonly #options: AddressExchangeOptions;

  constructor(options: AddressExchangeOptions) {
    this.#options = options;
  }

  /** Sends all records to a peer that has just connected. */
  sendAllRecords(peer: PeerId): void {
    this.#sendRecords(peer, this.#options.book.records);
  }

  /** Takes records from an RPC body or a datagram. */
  async take(envelopes: readonly Uint8Array[], from: PeerId | undefined): Promise<void> {
    const news = await this.#options.book.learn(envelopes);
    this.announce(news, from);
  }

  /** Handles the RPC. */
  async serve(body: unknown, from: PeerId): Promise<unknown> {
    const { records } = (body ?? {}) as { records?: unknown };
    const list = Array.isArray(records) ? records.slice(0, RECORDS_PER_REQUEST) : [];
    await this.take(
      list.filter((record) => record instanceof Uint8Array),
      from,
    );
    return {};
  }

  /** Reports new records and forwards them. */
  announce(news: readonly AddressRecord[], from: PeerId | undefined): void {
    if (news.length === 0) return;
    for (const record of news) this.#options.onNews(record);
    for (const peer of this.#options.connected()) {
      if (peer === from) continue;
      this.#sendRecords(
        peer,
        news.filter((record) => record.peer !== peer),
      );
    }
  }

  #sendRecords(peer: PeerId, records: readonly AddressRecord[]): void {
    for (let at = 0; at < records.length; at += RECORDS_PER_REQUEST) {
      const page = records.slice(at, at + RECORDS_PER_REQUEST).map(({ envelope }) => envelope);
      this.#options.request(peer, { records: page }, DEADLINE_MS).catch((error: unknown) => {
        // The peer is sent all records again when it next connects. Members of the first release do
        // not serve this method.
        this.#options.log.debug(
          { peer, reason: messageOf(error) },
          'a peer did not accept address records',
        );
      });
    }
  }
}
