/**
 * Makes the witnesses delete data from before the current data key, as purge.ts does on a replica.
 * A witness cannot read the encryption record, so the leader tells it the record's log index, and
 * repeats that until the witness reports nothing older on its disk.
 */

import { askPeer } from '../actors/messages/message.ts';
import { DISCARD_LOG } from '../consensus/messages.ts';
import { storedUpTo } from '../consensus/storage.ts';
import type { Consensus } from '../consensus/types.ts';
import type { SecretsNodeStatus } from '../control/types.ts';
import type { WitnessRecord } from '../data-directory/data-dir.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Random } from '../lib/random.ts';
import { readWitnesses } from '../membership/witness-records.ts';
import type { Mesh } from '../mesh/types.ts';
import type { Encryption } from '../store/encryption.ts';
import type { StoreReader } from '../store/types.ts';
import { PURGE_RETRY } from './purge.ts';

export type WitnessPurgeComponents = {
  readonly store: Pick<StoreReader, 'list'>;
  readonly encryption: Pick<Encryption, 'since' | 'onChange'>;
  readonly mesh: Pick<Mesh, 'request'>;
  readonly consensus: Pick<Consensus, 'onLeadership'>;
  readonly clock: Clock;
  readonly random: Random;
};

/** Starts at once; does nothing without witnesses. */
export class WitnessPurge {
  readonly #components: WitnessPurgeComponents;
  readonly #shutdown = new AbortController();
  readonly #unfollow: readonly (() => void)[];
  #leading = false;
  #timer: Timer | undefined;

  constructor(components: WitnessPurgeComponents) {
    this.#components = components;
    this.#unfollow = [
      components.encryption.onChange(() => this.#schedule(0)),
      components.consensus.onLeadership(({ kind }) => {
        this.#leading = kind === 'gained';
        this.#schedule(0);
      }),
    ];
  }

  /**
   * Tells each witness what to delete, and returns what it still holds. None of the promises
   * rejects.
   */
  askAll(): Promise<SecretsNodeStatus>[] {
    return readWitnesses(this.#components.store).map((witness) => this.#ask(witness));
  }

  stop(): void {
    this.#shutdown.abort();
    this.#leading = false;
    this.#timer?.cancel();
    for (const unfollow of this.#unfollow) unfollow();
  }

  #schedule(attempt: number): void {
    const { encryption, clock, random } = this.#components;
    this.#timer?.cancel();
    this.#timer = undefined;
    if (!this.#leading || encryption.since === 0) return;
    const timer = clock.after(backoffMs(attempt, PURGE_RETRY, random), async () => {
      const isDone = (await Promise.all(this.askAll())).every(({ state }) => state === 'done');
      if (!isDone && this.#timer === timer) this.#schedule(attempt + 1);
    });
    this.#timer = timer;
  }

  async #ask({ node, peer }: WitnessRecord): Promise<SecretsNodeStatus> {
    const { mesh, encryption } = this.#components;
    const { since } = encryption;
    const { signal } = this.#shutdown;
    try {
      const { entry, snapshot } = await askPeer(mesh, DISCARD_LOG, { peer, body: since, signal });
      const left = storedUpTo({ entry, snapshot }, since);
      if (left === undefined) return { node, state: 'done' };
      return { node, state: 'pending', detail: `it holds ${left}` };
    } catch (error) {
      return { node, state: 'unreachable', detail: messageOf(error) };
    }
  }
}
