/**
 * The newest signed address record of each member, kept on disk. If all members have changed their
 * addresses, a member that reaches any one other member learns the addresses of all. Records from
 * the file are verified like those from the network.
 */

import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import { temporaryOf } from '../lib/private-file.ts';
import { type AddressRecord, isSigned, readAddresses, signAddresses } from './address-record.ts';
import type { Identity } from './identity.ts';
import type { PeerId } from './types.ts';

export type AddressBookComponents = {
  readonly identity: Identity;
  readonly clock: Clock;
  readonly log: Logger;
  /** True for members: only their records are kept. */
  readonly isMember: (peer: PeerId) => boolean;
};

/** Most members whose records are kept. */
const RECORDS_MAX = 4096;
/** Delay between the first unsaved change and the write of the file. */
const SAVE_AFTER_MS = 1000;

export class AddressBook {
  readonly #components: AddressBookComponents;
  readonly #path: string | undefined;
  readonly #records = new Map<PeerId, AddressRecord>();
  /** Records from the file, until the members are known. */
  #stored: AddressRecord[] = [];
  #own: AddressRecord | undefined;
  #saving: Timer | undefined;
  #writing = Promise.resolve();

  /** @param path file of the records; undefined: records are kept in memory only. */
  constructor(components: AddressBookComponents, path: string | undefined) {
    this.#components = components;
    this.#path = path;
  }

  /** Reads the file. Reuses our own record in it if its addresses are current. */
  async open(addresses: readonly string[]): Promise<void> {
    const { identity, clock } = this.#components;
    const stored = await this.#read();
    const former = stored.find(({ peer }) => peer === identity.id);
    this.#stored = stored.filter(({ peer }) => peer !== identity.id);
    const fresh = await signAddresses(
      identity,
      addresses,
      // If the clock was set back, our new record must still supersede the last one.
      Math.max((former?.sequence ?? 0) + 1, Math.round(clock.nowMs())),
    );
    const same = former?.addresses.join() === fresh.addresses.join();
    this.#own = same ? former : fresh;
    if (!same) this.#save();
  }

  /** Our own record. */
  get own(): AddressRecord | undefined {
    return this.#own;
  }

  /** All records, our own among them. */
  get records(): readonly AddressRecord[] {
    const own = this.#own === undefined ? [] : [this.#own];
    return [...own, ...this.#records.values()];
  }

  addressesOf(peer: PeerId): readonly string[] {
    return this.#records.get(peer)?.addresses ?? [];
  }

  /**
   * Verifies envelopes from any source, and keeps and returns the new records. A record is new if
   * it belongs to a member, is newer than the record that we hold, and has a valid signature.
   */
  async learn(envelopes: readonly Uint8Array[]): Promise<readonly AddressRecord[]> {
    const news: AddressRecord[] = [];
    for (const envelope of envelopes) {
      const record = readAddresses(envelope);
      // Cheap checks first: verifying a signature takes a good part of a millisecond.
      if (record === undefined || !this.#isNews(record) || !(await isSigned(record))) continue;
      if (!this.#isNews(record)) continue;
      this.#records.set(record.peer, record);
      news.push(record);
    }
    if (news.length > 0) this.#save();
    return news;
  }

  /**
   * Updates the set of members: drops the records of former members, and adopts the records that
   * the file had for new members. Returns the adopted records.
   */
  async follow(members: ReadonlySet<PeerId>): Promise<readonly AddressRecord[]> {
    for (const peer of this.#records.keys()) if (!members.has(peer)) this.#records.delete(peer);
    const known = this.#stored.filter(({ peer }) => members.has(peer));
    this.#stored = this.#stored.filter(({ peer }) => !members.has(peer));
    return this.learn(known.map(({ envelope }) => envelope));
  }

  /** Writes unsaved changes. */
  async close(): Promise<void> {
    if (this.#saving !== undefined) {
      this.#saving.cancel();
      this.#write();
    }
    await this.#writing;
  }

  #isNews({ peer, sequence }: AddressRecord): boolean {
    if (peer === this.#components.identity.id || !this.#components.isMember(peer)) return false;
    const known = this.#records.get(peer);
    if (known === undefined) return this.#records.size < RECORDS_MAX;
    return sequence > known.sequence;
  }

  #save(): void {
    if (this.#path === undefined) return;
    this.#saving ??= this.#components.clock.after(SAVE_AFTER_MS, () => this.#write());
  }

  #write(): void {
    this.#saving = undefined;
    const path = this.#path;
    if (path === undefined) return;
    const all = [...this.records, ...this.#stored];
    const lines = all.map(({ envelope }) => Buffer.from(envelope).toString('base64'));
    this.#writing = this.#writing
      .then(() => replaceFile(path, `${lines.join('\n')}\n`))
      .catch((error: unknown) => {
        this.#components.log.warn({ error: messageOf(error) }, 'addresses could not be saved');
      });
  }

  async #read(): Promise<AddressRecord[]> {
    if (this.#path === undefined) return [];
    const text = await readFile(this.#path, 'utf8').catch(() => '');
    const envelopes = text
      .split('\n')
      .slice(0, RECORDS_MAX + 1)
      .map((line) => Buffer.from(line, 'base64'));
    const records = envelopes.map(readAddresses).filter((record) => record !== undefined);
    return records;
  }
}

/** No fsync: the records are hints, and losing the file in a power failure only costs a search. */
async function replaceFile(path: string, content: string): Promise<void> {
  const temporary = temporaryOf(path);
  try {
    await writeFile(temporary, content, { mode: 0o600 });
    await rename(temporary, path);
  } catch (error) {
    await rm(temporary, { force: true });
    throw error;
  }
}
