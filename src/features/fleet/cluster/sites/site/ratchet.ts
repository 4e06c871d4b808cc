/** A site's half of the ratchet that tells it from its copies. See ../README.md. */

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

  /** Waits for a step that an earlier connection began. */
  async claim(): Promise<RatchetClaim> {
    await this.#stepping?.catch(() => undefined);
    return this.#claim;
  }

  /** Takes the hub's position, and a step unless this process has taken the last one. */
  async onWelcome(connection: FleetConnection, ticket: Ticket | undefined): Promise<void> {
    const { nextMark } = this.#claim;
    this.#isDue ||= ticket === undefined || nextMark !== undefined;
    this.#claim = nextMark === ticket?.mark ? { ticket } : { ticket, nextMark };
    if (this.#isDue) await this.step(connection);
  }

  /** The write proves that the hub has refused the current leader, and not one with stale state. */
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
    // The hub may yet commit a step that has failed, so that one is completed first.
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
