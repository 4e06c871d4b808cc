/**
 * Probes the hosts of nodes that are suspect or late. Probing starts before a node is declared
 * lost, so that a dead host is detected no later than without it.
 */

import type { Clock } from '../../../src/lib/clock.ts';

/** Resolves with true if the kernel of a node's host answers. Never rejects, and has a deadline. */
export type ProbeHost = (node: string) => Promise<boolean>;

const INTERVAL_MS = 750;
/** An answer counts for this long: two probes in a row may be lost. */
const ANSWER_VALID_MS = 2500;

type Probed = {
  startedMs: number;
  answeredMs: number | undefined;
  /** True if a probe that began after the last answer has failed. */
  hasFailed?: boolean;
};

export class HostProbes {
  readonly #probe: ProbeHost;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #probed = new Map<string, Probed>();

  constructor(probe: ProbeHost, clock: Pick<Clock, 'monotonicMs'>) {
    this.#probe = probe;
    this.#clock = clock;
  }

  /** Starts a probe, unless the last one was started within INTERVAL_MS. */
  maybeProbe(node: string): void {
    const nowMs = this.#clock.monotonicMs();
    const probed = this.#probed.get(node) ?? { startedMs: -Infinity, answeredMs: undefined };
    if (nowMs - probed.startedMs < INTERVAL_MS) return;
    probed.startedMs = nowMs;
    this.#probed.set(node, probed);
    void this.#probe(node).then((answered) => {
      if (answered) probed.answeredMs = this.#clock.monotonicMs();
      if (answered || nowMs >= (probed.answeredMs ?? nowMs)) probed.hasFailed = !answered;
    });
  }

  /**
   * An old answer counts until a probe has failed. Otherwise a stall of the leader, during which it
   * sends no probe, would take the node's pods out of their Services until its process returns.
   */
  answers(node: string): boolean {
    const { answeredMs, hasFailed } = this.#probed.get(node) ?? {};
    if (answeredMs === undefined) return false;
    return !hasFailed || this.#clock.monotonicMs() - answeredMs <= ANSWER_VALID_MS;
  }

  /** Drops the answers of a node, also those of probes under way. */
  forget(node: string): void {
    this.#probed.delete(node);
  }
}
