/**
 * A site's half of the ratchet, by which the hub tells the site from copies that have its key. In
 * each step, both sides move to a new random mark. See "The ratchet" in ../README.md.
 */

import { randomBytes } from 'node:crypto';
import type { FleetConnection } from '../../../../../contracts/fleet-transport.ts';
import {
  expectMessage,
  METHODS,
  type RatchetClaim,
  REQUEST_DEADLINE_MS,
  TICKET,
  type Ticket,
} from '../wire/protocol.ts';

/** `save` resolves when the claim is durable, and rejects on a leader that has been deposed. */
export type RatchetStore = {
  readonly claim: RatchetClaim;
  save(claim: RatchetClaim): Promise<void>;
};

export const newMark = (): string => randomBytes(16).toString('base64url');

export class Ratchet {
  readonly #store: RatchetStore;
  #claim: RatchetClaim;
  #isDue = true;
  #stepping: Promise<void> | undefined;

  constructor(store: RatchetStore) {
    this.#store = store;
    this.#claim = store.claim;
  }

  /** Returns the claim for a hello, after waiting for a step that an earlier connection began. */
  async claim(): Promise<RatchetClaim> {
    await this.#stepping?.catch(() => undefined);
    return this.#claim;
  }

  /**
   * Adopts the ticket in the hub's welcome. Then takes a step, unless this process has completed
   * the latest step itself.
   */
  async onWelcome(connection: FleetConnection, ticket: Ticket | undefined): Promise<void> {
    const { nextMark } = this.#claim;
    this.#isDue ||= ticket === undefined || nextMark !== undefined;
    this.#claim = nextMark === ticket?.mark ? { ticket } : { ticket, nextMark };
    if (this.#isDue) await this.step(connection);
  }

  /**
   * Records that the hub has refused this cluster as a copy. A deposed leader cannot write, so a
   * stored `isCopy` proves that the current leader was refused, and not one with stale state.
   */
  async becomeCopy(): Promise<void> {
    const { ticket, isCopy } = this.#claim;
    if (!isCopy) await this.#save({ ticket, nextMark: newMark(), isCopy: true });
  }

  /** Moves both sides to a new mark, which no earlier copy knows. */
  step(connection: FleetConnection): Promise<void> {
    this.#stepping ??= this.#step(connection).finally(() => {
      this.#stepping = undefined;
    });
    return this.#stepping;
  }

  async #step(connection: FleetConnection): Promise<void> {
    // The hub may still commit a step that seemed to fail, so complete that step first.
    const { nextMark } = this.#claim;
    if (nextMark !== undefined) await this.#moveTo(connection, nextMark);
    await this.#moveTo(connection, newMark());
    this.#isDue = false;
  }

  async #moveTo(connection: FleetConnection, nextMark: string): Promise<void> {
    await this.#save({ ticket: this.#claim.ticket, nextMark });
    try {
      const answer = await connection.request(METHODS.step, nextMark, {
        deadlineMs: REQUEST_DEADLINE_MS,
      });
      this.#claim = { ticket: expectMessage(answer, TICKET) };
    } catch (error) {
      // The next hello finds out whether the hub has the mark.
      connection.close('a step of the ratchet was not answered');
      throw error;
    }
    await this.#save(this.#claim);
  }

  async #save(claim: RatchetClaim): Promise<void> {
    await this.#store.save(claim);
    this.#claim = claim;
  }
}
