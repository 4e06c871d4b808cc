/**
 * Tracks heartbeats. A node is silent if the leader has not heard it for a while *and* no other
 * live node has either: a broken link between two nodes does not mean that one of them is dead.
 * After an election, nodes get time to find the new leader. Takes monotonic time as an input.
 */

import { HEARTBEAT_MS, type NodeHeartbeat, type ReportedReadiness } from './protocol.ts';

export type TrackerOptions = {
  /**
   * Time without heartbeats after which a node is declared lost, unless another live node hears it.
   * Default 2500 ms.
   */
  readonly silenceMs?: number;
  /** Time after an election before any node is declared lost. Default 2500 ms. */
  readonly graceMs?: number;
};

export type Verdict = 'heard' | 'silent';

type Heard = {
  readonly atMs: number;
  readonly sentAtMonotonic: number;
  readonly peersHeard: ReadonlySet<string>;
  readonly load: number;
  readonly ready: ReportedReadiness | undefined;
};

export class HeartbeatTracker {
  readonly #silenceMs: number;
  readonly #graceMs: number;
  readonly #startedMs: number;
  readonly #heard = new Map<string, Heard>();

  constructor(startedMs: number, options: TrackerOptions = {}) {
    this.#startedMs = startedMs;
    this.#silenceMs = options.silenceMs ?? 2500;
    this.#graceMs = options.graceMs ?? 2500;
  }

  /** Records a heartbeat; an outdated one only counts as a sign of life. */
  recordHeartbeat(heartbeat: NodeHeartbeat, nowMs: number): void {
    const { node, sentAtMonotonic, peersHeard, load, ready } = heartbeat;
    const known = this.#heard.get(node);
    const overtaken = known !== undefined && sentAtMonotonic < known.sentAtMonotonic;
    // A restarted node counts from a smaller reading; its first heartbeats must not be ignored for
    // long.
    if (overtaken && nowMs - known.atMs < this.#silenceMs) {
      this.#heard.set(node, { ...known, atMs: nowMs });
      return;
    }
    this.#heard.set(node, {
      atMs: nowMs,
      sentAtMonotonic,
      peersHeard: new Set(peersHeard),
      load,
      ready,
    });
  }

  forget(node: string): void {
    this.#heard.delete(node);
  }

  /** The remaining grace period after the election. */
  graceLeftMs(nowMs: number): number {
    return Math.max(0, this.#startedMs + this.#graceMs - nowMs);
  }

  /** Whether `node` counts as alive at `nowMs`. */
  verdict(node: string, nowMs: number): Verdict {
    if (this.graceLeftMs(nowMs) > 0) return 'heard';
    if (this.#isLive(node, nowMs)) return 'heard';
    for (const [observer, { peersHeard }] of this.#heard) {
      if (observer !== node && peersHeard.has(node) && this.#isLive(observer, nowMs))
        return 'heard';
    }
    return 'silent';
  }

  /** True if a heartbeat of `node` itself arrived recently. */
  isSpeaking(node: string, nowMs: number): boolean {
    return this.#isLive(node, nowMs);
  }

  /** True if the leader has missed a heartbeat of `node`. */
  isLate(node: string, nowMs: number): boolean {
    return nowMs - (this.#heard.get(node)?.atMs ?? this.#startedMs) > 2 * HEARTBEAT_MS;
  }

  /** The node's last report of its readiness. */
  reported(node: string): ReportedReadiness | undefined {
    return this.#heard.get(node)?.ready;
  }

  #isLive(node: string, nowMs: number): boolean {
    const heard = this.#heard.get(node);
    return heard !== undefined && nowMs - heard.atMs <= this.#silenceMs;
  }
}
