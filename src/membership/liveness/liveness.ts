/**
 * Wires up liveness on one node: its own report, the watch over all members while it leads, and the
 * heartbeats that are sent below feature level 4.
 */

import type { NodeLiveness, Presence } from '../../../agents/cluster/index.ts';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer } from '../../actors/messages/message.ts';
import { DOUBT } from '../../consensus/messages.ts';
import { QUIET_LEVEL } from '../../consensus/versions.ts';
import type { Evidence } from '../../contracts/node-health.ts';
import type { Timer } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import { type HeartbeatComponents, startHeartbeats } from '../heartbeats.ts';
import type { VotersFreeSpace } from '../voters-free-space.ts';
import { MemberWatch } from './member-watch.ts';
import { OwnReport } from './own-report.ts';

export type LivenessComponents = HeartbeatComponents & {
  readonly mesh: Pick<Mesh, 'self' | 'peers' | 'onPeer' | 'request'>;
  readonly inbox: Inbox;
  readonly votersFreeSpace: Pick<VotersFreeSpace, 'tellPeers'>;
  /** Default: the node has no symptoms. */
  readonly evidence?: Pick<Evidence, 'symptoms'>;
  /** True while this node gives no report, so that the leader declares it lost. Default: never. */
  readonly isWithheld?: () => boolean;
};

/**
 * Interval at which this node checks its own state. The check sends nothing unless the state has
 * changed.
 */
const CHECK_MS = 1_000;

/** Runs from its creation until `stop`. Presences are current only while this node leads. */
export class Liveness implements NodeLiveness {
  readonly #components: LivenessComponents;
  readonly #report: OwnReport;
  readonly #listeners = new Set<() => void>();
  readonly #unfollow: () => void;
  #stopHeartbeats: (() => void) | undefined;
  #leading = false;
  #watch: MemberWatch | undefined;
  /**
   * The last watch is kept after leadership ends. Without it, a controller that is still shutting
   * down would see every node as lost.
   */
  #lastWatch: Pick<MemberWatch, 'presenceOf'> | undefined;
  #timer: Timer;

  constructor(components: LivenessComponents, nodeName: string) {
    const { mesh, inbox, consensus, clock, readiness, evidence, isWithheld } = components;
    this.#components = components;
    if (!this.#isQuiet()) this.#stopHeartbeats = startHeartbeats(components, nodeName);
    this.#report = new OwnReport({
      mesh,
      inbox,
      readiness,
      evidence,
      isWithheld,
      sendDoubt: () => this.#sendDoubt(),
      onAsked: () => this.#endHeartbeats(),
    });
    inbox.serve(DOUBT, ({ silentMs }, from) => this.#takeDoubt(from, silentMs));
    this.#unfollow = consensus.onLeadership(({ kind }) => {
      this.#leading = kind === 'gained';
      this.#endWatch();
      this.#maybeWatch();
    });
    this.#timer = clock.after(0, () => this.#check());
    // The leader may have asked for a report before this node could answer. A doubt makes the
    // leader ask again at once, instead of at its next retry.
    if (this.#isQuiet()) this.#sendDoubt().catch(() => {});
  }

  presenceOf(node: string): Presence | undefined {
    return this.#lastWatch?.presenceOf(node);
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Stops answering for this node, which the leader will then declare lost. */
  stop(): void {
    this.#timer.cancel();
    this.#endHeartbeats();
    this.#report.stop();
    this.#unfollow();
    this.#endWatch();
  }

  #isQuiet(): boolean {
    return this.#components.consensus.levels().level >= QUIET_LEVEL;
  }

  #check(): void {
    this.#timer = this.#components.clock.after(CHECK_MS, () => this.#check());
    this.#maybeWatch();
    void this.#report.check();
    if (this.#stopHeartbeats === undefined) this.#components.votersFreeSpace.tellPeers();
  }

  #maybeWatch(): void {
    if (!this.#leading || this.#watch !== undefined || !this.#isQuiet()) return;
    const { mesh, store, clock } = this.#components;
    const ownReport = () => this.#report.give();
    const onChange = () => {
      for (const listener of this.#listeners) listener();
    };
    this.#watch = new MemberWatch({ mesh, store, clock, ownReport, onChange });
    this.#lastWatch = this.#watch;
  }

  #endWatch(): void {
    this.#watch?.stop();
    this.#watch = undefined;
  }

  #endHeartbeats(): void {
    this.#stopHeartbeats?.();
    this.#stopHeartbeats = undefined;
  }

  /**
   * Handles a node's notice that its last report is outdated. A former leader must refuse the
   * notice, so that the node repeats it to the new leader, which may hold the outdated report.
   */
  #takeDoubt(peer: PeerId, silentMs: number): void {
    if (this.#watch === undefined) {
      throw new SkeinError('not-leader', 'this node watches no members', { retryable: true });
    }
    this.#watch.doubt(peer, silentMs);
  }

  async #sendDoubt(): Promise<void> {
    const { mesh, consensus } = this.#components;
    const { leader } = consensus.status();
    if (leader === undefined) throw new SkeinError('no-leader', 'no leader is known');
    if (leader === mesh.self) return this.#takeDoubt(leader, 0);
    await askPeer(mesh, DOUBT, { peer: leader, body: { silentMs: 0 } });
  }
}
