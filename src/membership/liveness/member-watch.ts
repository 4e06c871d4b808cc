/** Runs the failure detector for one term of leadership: sends its questions, and sets its timer. */

import type { Presence } from '../../../agents/cluster/index.ts';
import { askPeer } from '../../actors/messages/message.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import type { StoreReader } from '../../store/types.ts';
import { followMembers } from '../members.ts';
import { FailureDetector, type Question } from './failure-detector.ts';
import { CONFIRM_SUSPECT, LIVENESS_REPORT, parseReport, type Report } from './protocol.ts';

export type MemberWatchComponents = {
  readonly mesh: Pick<Mesh, 'self' | 'peers' | 'onPeer' | 'request'>;
  readonly store: StoreReader;
  readonly clock: Clock;
  /** Returns this node's own report. */
  readonly ownReport: () => Report | undefined;
  /** Called when a presence has changed. */
  readonly onChange: () => void;
};

/** Watches all members, from its creation until `stop`. */
export class MemberWatch {
  readonly #components: MemberWatchComponents;
  readonly #detector: FailureDetector;
  readonly #unfollow: readonly (() => void)[];
  #peerOfNode: ReadonlyMap<string, PeerId> = new Map();
  #timer: Timer | undefined;
  #stopped = false;

  constructor(components: MemberWatchComponents) {
    const { mesh, store } = components;
    this.#components = components;
    const connected = mesh.peers().flatMap((one) => (one.connected ? [one.peer] : []));
    const detector = new FailureDetector(mesh.self, connected);
    this.#detector = detector;
    this.#unfollow = [
      mesh.onPeer(({ kind, peer, silentMs = 0 }) =>
        this.#input((nowMs) => {
          if (kind === 'connected') detector.connected(peer, nowMs);
          else detector.disconnected(peer, silentMs, nowMs);
        }),
      ),
      followMembers(store, ({ members }) => {
        this.#peerOfNode = new Map(members.map(({ node, peer }) => [node, peer]));
        this.#input((nowMs) => detector.setMembers(new Set(this.#peerOfNode.values()), nowMs));
      }),
    ];
  }

  /** Undefined for a node that is no member. */
  presenceOf(node: string): Presence | undefined {
    const peer = this.#peerOfNode.get(node);
    return peer === undefined ? undefined : this.#detector.presenceOf(peer);
  }

  /** Asks `peer` again; it has been silent for `silentMs`. */
  doubt(peer: PeerId, silentMs: number): void {
    this.#input((nowMs) => this.#detector.doubt(peer, silentMs, nowMs));
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    for (const unfollow of this.#unfollow) unfollow();
  }

  #input(tell: (nowMs: number) => void): void {
    if (this.#stopped) return;
    const { clock, onChange } = this.#components;
    const nowMs = clock.monotonicMs();
    tell(nowMs);
    const { questions, changed, nextMs } = this.#detector.step(nowMs);
    this.#timer?.cancel();
    if (nextMs !== Infinity) {
      this.#timer = clock.after(Math.max(1, Math.ceil(nextMs - nowMs)), () =>
        this.#input(() => {}),
      );
    }
    for (const question of questions) void this.#send(question);
    if (changed) onChange();
  }

  /** A request that fails is no answer; the detector asks again. */
  async #send(question: Question): Promise<void> {
    const { mesh, ownReport } = this.#components;
    const { peer } = question;
    if (question.kind === 'report') {
      const ask = () => askPeer(mesh, LIVENESS_REPORT, { peer }).catch(() => undefined);
      const answer = await (peer === mesh.self ? ownReport() : ask());
      this.#input((nowMs) => this.#detector.reported(question, parseReport(answer), nowMs));
      return;
    }
    const request = { peer: question.intermediary, body: { peer } };
    const reached = await askPeer(mesh, CONFIRM_SUSPECT, request).catch(() => undefined);
    if (reached === undefined) return;
    this.#input((nowMs) => this.#detector.probed(question, reached, nowMs));
  }
}
