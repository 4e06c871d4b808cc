/** The peers that this replica refuses: it tells of them at once, and records them when it can. */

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

/** Has no timer while nobody is refused. */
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
    // With the start of its first sighting, so that a later start ends it.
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
    // The copy may have run on another machine, while the member was cut off.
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
      // Each side of a fork blames the other. Only one with a quorum gets past this.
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
