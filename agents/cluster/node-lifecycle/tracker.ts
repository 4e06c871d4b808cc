/**
 * Tracks presences and heartbeats; a node is alive if either says so. By heartbeats, a node is
 * silent if the leader has not heard it for a while *and* no other live node has either: a broken
 * link between two nodes does not mean that one of them is dead.
 * After an election, nodes get time to find the new leader. Takes monotonic time as an input.
 */

import type { Symptom } from '../../../src/contracts/node-health.ts';
import {
  HEARTBEAT_MS,
  type LossCause,
  type NodeHeartbeat,
  type NodeLiveness,
  type ReportedReadiness,
} from './protocol.ts';

export type TrackerOptions = {
  /**
   * Time without heartbeats after which a node is declared lost, unless another live node hears it.
   * Default 2500 ms.
   */
  readonly silenceMs?: number;
  /** Time after an election before any node is declared lost. Default 2500 ms. */
  readonly graceMs?: number;
  /** Default: only heartbeats count. */
  readonly liveness?: NodeLiveness;
};

export type Verdict = 'heard' | 'silent';

type Heard = {
  /** When the last heartbeat arrived, and when the last one arrived that was not overtaken. */
  readonly atMs: number;
  readonly newestAtMs: number;
  readonly sentAtMonotonic: number;
  readonly peersHeard: ReadonlySet<string>;
  readonly load: number;
  readonly ready: ReportedReadiness | undefined;
};

export class HeartbeatTracker {
  readonly #silenceMs: number;
  readonly #graceMs: number;
  readonly #startedMs: number;
  readonly #liveness: NodeLiveness | undefined;
  readonly #heard = new Map<string, Heard>();

  constructor(startedMs: number, options: TrackerOptions = {}) {
    this.#startedMs = startedMs;
    this.#liveness = options.liveness;
    this.#silenceMs = options.silenceMs ?? 2500;
    this.#graceMs = options.graceMs ?? 2500;
  }

  /** Records a heartbeat, unless a newer one has overtaken it. */
  recordHeartbeat(heartbeat: NodeHeartbeat, nowMs: number): void {
    const { node, sentAtMonotonic, peersHeard, load, ready } = heartbeat;
    const known = this.#heard.get(node);
    const overtaken = known !== undefined && sentAtMonotonic < known.sentAtMonotonic;
    // A restarted node's monotonic clock starts from a lower value, so all its heartbeats look
    // overtaken. They are ignored only for as long as a real one could be late.
    if (overtaken && nowMs - known.newestAtMs < this.#silenceMs) {
      this.#heard.set(node, { ...known, atMs: nowMs });
      return;
    }
    this.#heard.set(node, {
      atMs: nowMs,
      newestAtMs: nowMs,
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
    const { kind = 'lost' } = this.#liveness?.presenceOf(node) ?? {};
    if (kind !== 'lost' || this.#isLive(node, nowMs)) return 'heard';
    for (const [observer, { peersHeard }] of this.#heard) {
      if (observer !== node && peersHeard.has(node) && this.#isLive(observer, nowMs))
        return 'heard';
    }
    return 'silent';
  }

  /** True if the verdict on `node` cannot change without a change of its presence. */
  isPresent(node: string): boolean {
    return this.#liveness?.presenceOf(node)?.kind === 'present';
  }

  /** True if `reported` returns a recent report from the node itself. */
  isSpeaking(node: string, nowMs: number): boolean {
    if (this.isPresent(node)) return true;
    return this.#liveness?.presenceOf(node) === undefined && this.#isLive(node, nowMs);
  }

  /**
   * True if the node is overdue: it is not present, and has sent no heartbeat for two intervals.
   */
  isLate(node: string, nowMs: number): boolean {
    if (this.isPresent(node)) return false;
    return nowMs - (this.#heard.get(node)?.atMs ?? this.#startedMs) > 2 * HEARTBEAT_MS;
  }

  /** The node's last report of its readiness. */
  reported(node: string): ReportedReadiness | undefined {
    const presence = this.#liveness?.presenceOf(node);
    return presence?.kind === 'present' ? presence.ready : this.#heard.get(node)?.ready;
  }

  /** The symptoms in the node's report. Heartbeats carry none. */
  symptoms(node: string): readonly Symptom[] {
    const presence = this.#liveness?.presenceOf(node);
    return (presence?.kind === 'present' && presence.symptoms) || [];
  }

  /** True if other nodes reach `node`, but the leader does not. */
  isCutOff(node: string): boolean {
    const presence = this.#liveness?.presenceOf(node);
    return presence?.kind === 'suspect' && presence.isCutOff === true;
  }

  /** Why `node` is lost, if more is known than its silence. */
  lossCause(node: string): LossCause | undefined {
    const presence = this.#liveness?.presenceOf(node);
    return presence?.kind === 'lost' ? presence.cause : undefined;
  }

  #isLive(node: string, nowMs: number): boolean {
    const heard = this.#heard.get(node);
    return heard !== undefined && nowMs - heard.atMs <= this.#silenceMs;
  }
}
