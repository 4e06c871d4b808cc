/**
 * Tells whether this replica's API shows the cluster's current state. The leader judges nodes, but
 * a replica that is cut off or whose disk hangs never reads that verdict, while its watches stay
 * open and silent. So the replica must send its clients away by itself.
 */

import type { OwnApi } from '../../../agents/node/common/members.ts';
import type { Consensus } from '../../consensus/types.ts';
import type { Evidence, NodePart } from '../../contracts/node-health.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';

export type FitnessComponents = {
  readonly consensus: Pick<Consensus, 'status' | 'diskSilence'>;
  /** How long the beat of the consensus thread is overdue. */
  readonly consensusOverdueMs: () => number;
  readonly evidence: Pick<Evidence, 'symptoms'>;
  readonly clock: Clock;
  readonly log: Logger;
};

const SAMPLE_MS = 1000;
/**
 * The API is unfit while it was outdated in OUTDATED_MAX of the last WINDOW samples. An election is
 * shorter than that, and a link to the leader that keeps breaking is noticed too.
 */
const WINDOW = 6;
const OUTDATED_MAX = 3;
/** Clients that come back to an unfit API are sent away again after this many samples. */
const SHED_SAMPLES = 5;
/** The consensus thread counts as stuck once its beat is overdue by this time. */
const STUCK_MS = 5000;
/** A starved replica applies the log many seconds late, although it catches up now and then. */
const OUTDATING_PARTS: readonly NodePart[] = ['cluster-state', 'processor'];

/**
 * True if this replica follows the cluster's state. The node's evidence confirms an outdated state
 * of any cause, but only after many seconds. A missing leader and a hung disk are known at once.
 */
export function isCurrent({
  consensus,
  consensusOverdueMs,
  evidence,
}: Omit<FitnessComponents, 'clock' | 'log'>): boolean {
  // The status is the last one that the consensus thread has sent, so a stuck thread freezes it.
  if (consensusOverdueMs() >= STUCK_MS) return false;
  const { leader, role } = consensus.status();
  if (leader === undefined) return false;
  // A leader hands over if another voter has a better disk. If it still leads, no replica has a
  // newer state. So one replica keeps its clients and the API address even if all disks are slow.
  if (role === 'leader') return true;
  const isOutdated = evidence.symptoms().some(({ part }) => OUTDATING_PARTS.includes(part));
  return !isOutdated && consensus.diskSilence() === undefined;
}

/** Samples from its creation until `stop`. */
export class ApiFitness implements OwnApi {
  readonly #components: FitnessComponents;
  readonly #listeners = new Set<() => void>();
  #shed: (() => void) | undefined;
  /** Whether the state was current, the newest sample last. A starting replica is unfit. */
  #samples: readonly boolean[] = Array.from({ length: WINDOW }, () => false);
  /** The number of samples until clients may be sent away again. */
  #shedIn = SHED_SAMPLES;
  #timer: Timer;

  constructor(components: FitnessComponents) {
    this.#components = components;
    this.#timer = components.clock.after(SAMPLE_MS, () => this.#sample());
  }

  isCurrent(): boolean {
    return isCurrent(this.#components);
  }

  isFit(): boolean {
    return this.#samples.filter((wasCurrent) => !wasCurrent).length < OUTDATED_MAX;
  }

  follow(changed: () => void): () => void {
    this.#listeners.add(changed);
    return () => void this.#listeners.delete(changed);
  }

  /** Sets the function that ends the API's watches, and makes its clients connect anew. */
  onShed(shed: () => void): void {
    this.#shed = shed;
  }

  stop(): void {
    this.#timer.cancel();
  }

  #sample(): void {
    const { clock, log } = this.#components;
    this.#timer = clock.after(SAMPLE_MS, () => this.#sample());
    const [wasFit, sample] = [this.isFit(), this.isCurrent()];
    this.#samples = [...this.#samples.slice(1), sample];
    this.#shedIn--;
    if (this.isFit() !== wasFit) {
      if (wasFit)
        log.warn({}, "this replica does not follow the cluster's state, so it ends its watches");
      for (const listener of this.#listeners) listener();
    }
    // Clients leave one sample after the listeners were told, when the rules of this node no longer
    // lead them back here.
    if (wasFit || sample || this.#shedIn > 0) return;
    this.#shedIn = SHED_SAMPLES;
    this.#shed?.();
  }
}
