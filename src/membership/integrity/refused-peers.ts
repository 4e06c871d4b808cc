/**
 * The peers that this replica refuses. `problem` reports them at once, and a verdict on each is
 * stored as soon as there is a quorum.
 */

import type { Consensus } from '../../consensus/types.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { Store } from '../../store/types.ts';
import {
  describeVerdict,
  isInForce,
  readVerdicts,
  recordOfPeer,
  saveVerdicts,
  type Verdict,
} from './verdicts.ts';

export type RefusedPeersComponents = {
  readonly store: Store;
  readonly mesh: Pick<Mesh, 'peers'>;
  readonly consensus: Pick<Consensus, 'status'>;
  readonly clock: Clock;
  readonly log: Logger;
};

/** What the consensus thread has seen since its start. */
export type Sightings = {
  /** The peers whose hello messages were refused, each with the start that was known of it. */
  readonly olderCopies: readonly (readonly [peer: string, start: number])[];
  readonly diverged: readonly string[];
};

const AGAIN_MS = 2000;
const NO_QUORUM =
  'If no quorum returns, first stop the node whose writes you keep, and run skein recover there';

/** Runs no timer while no peer is refused. */
export class RefusedPeers {
  readonly #components: RefusedPeersComponents;
  #seen: readonly Verdict[] = [];
  #timer: Timer | undefined;
  #isStopped = false;

  constructor(components: RefusedPeersComponents) {
    this.#components = components;
  }

  observe({ olderCopies, diverged }: Sightings): void {
    const { store } = this.#components;
    // Keep the start number from when the fork was first seen. The verdict then lapses once the
    // member has a later recorded start.
    const ofFork = (peer: string): Verdict =>
      this.#seen.find((one) => one.peer === peer && one.reason === 'LogDiverged') ?? {
        peer,
        reason: 'LogDiverged',
        start: recordOfPeer(store, peer)?.start ?? 0,
      };
    const older = olderCopies.filter(([peer]) => !diverged.includes(peer));
    this.#seen = [
      ...older.map(([peer, start]): Verdict => ({ peer, reason: 'OlderCopy', start })),
      ...diverged.map(ofFork),
    ];
    this.#schedule();
  }

  /** Returns `problem; remedy` for every verdict, of this node or in the store; else undefined. */
  problem(): string | undefined {
    const { store, consensus } = this.#components;
    const verdicts = [...readVerdicts(store), ...this.#unrecorded()];
    if (verdicts.length === 0) return undefined;
    const texts = verdicts.map((verdict) => describeVerdict(store, verdict));
    return [...texts, ...(consensus.status().leader === undefined ? [NO_QUORUM] : [])].join('. ');
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #unrecorded(): Verdict[] {
    const { store, mesh } = this.#components;
    // Skip an `OlderCopy` verdict on a member that is connected now. The copy may have run on
    // another machine while the real member was cut off.
    const isHere = (peer: string) => mesh.peers().some((one) => one.peer === peer && one.connected);
    const seen = this.#seen.filter(({ peer, reason }) => reason !== 'OlderCopy' || !isHere(peer));
    const recorded = readVerdicts(store).map(({ peer }) => peer);
    return seen.filter((verdict) => isInForce(store, verdict) && !recorded.includes(verdict.peer));
  }

  #schedule(): void {
    if (this.#isStopped) return;
    this.#timer ??= this.#components.clock.after(AGAIN_MS, () => void this.#record());
  }

  async #record(): Promise<void> {
    const { store, log } = this.#components;
    try {
      // Each side of a fork sees the other as diverged. Only the side with a quorum passes the read
      // barrier and records its verdict.
      await store.readBarrier();
      this.#timer = undefined;
      await saveVerdicts(store, this.#unrecorded());
    } catch (error) {
      log.debug({ error: messageOf(error) }, 'a refused member cannot be recorded yet');
      this.#timer = undefined;
      this.#schedule();
    }
  }
}
