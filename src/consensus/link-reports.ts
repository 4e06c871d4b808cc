/**
 * Tells the leader which of this replica's links to other members are relayed or cross NAT (an
 * "obstacle"), for placement.ts. A report is sent when it has changed, and to each new leader.
 * Without NAT there is no report, and no timer runs.
 */

import type { NodeId } from '../../raft/types.ts';
import type { Inbox } from '../actors/messages/inbox.ts';
import { askPeer } from '../actors/messages/message.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import { hasCode } from '../lib/errors.ts';
import type { PathMesh, PeerPath } from '../mesh/paths.ts';
import type { Mesh } from '../mesh/types.ts';
import { LINK_REPORT } from './messages.ts';
import type { LinkReport } from './placement.ts';

export type LinkReportsComponents = {
  readonly mesh: Pick<Mesh, 'self' | 'peers' | 'request'> & Pick<PathMesh, 'onPath'>;
  readonly inbox: Inbox;
  readonly clock: Clock;
};

type Obstacle = keyof LinkReport | undefined;

/** A change counts when it has lasted this long: a link may be relayed while its peer restarts. */
const SETTLE_MS = 10_000;
const RETRY_MS = 5000;

export class LinkReports {
  readonly #components: LinkReportsComponents;
  /**
   * The obstacle on the link to each peer. It is kept while the peer is disconnected, so that an
   * outage does not change which members vote.
   */
  readonly #obstacles = new Map<NodeId, Obstacle>();
  readonly #settling = new Map<NodeId, { readonly obstacle: Obstacle; readonly timer: Timer }>();
  readonly #received = new Map<NodeId, LinkReport>();
  /** Undefined until this node has met an obstacle. */
  #own: LinkReport | undefined;
  /**
   * The current leader. The object is replaced at each change and compared by identity, so that a
   * former leader that is elected again gets the report again.
   */
  #reign: { readonly leader?: NodeId | undefined } = {};
  #isSending = false;

  constructor(components: LinkReportsComponents) {
    const { mesh, inbox } = components;
    this.#components = components;
    mesh.onPath((peer, path) => this.#observe(peer, path));
    inbox.serve(LINK_REPORT, (report, from) => void this.#received.set(from, report));
  }

  /** The last report of `node`; undefined if it has sent none. */
  of(node: NodeId): LinkReport | undefined {
    return node === this.#components.mesh.self ? this.#own : this.#received.get(node);
  }

  /** Must be called when the leader may have changed. */
  follow(leader: NodeId | undefined): void {
    if (leader === this.#reign.leader) return;
    this.#reign = { leader };
    // Drop the received reports when another member leads. A member that restarts on a network
    // without NAT sends no report, so its old report would never be replaced.
    if (leader !== undefined && leader !== this.#components.mesh.self) this.#received.clear();
    void this.#send();
  }

  #observe(peer: NodeId, path: PeerPath | undefined): void {
    const { clock, mesh } = this.#components;
    const obstacle = path === undefined ? this.#obstacles.get(peer) : obstacleOf(path);
    const settling = this.#settling.get(peer);
    if (settling !== undefined && settling.obstacle === obstacle) return;
    settling?.timer.cancel();
    this.#settling.delete(peer);
    if (obstacle === this.#obstacles.get(peer)) return;
    if (!mesh.peers().some((member) => member.peer === peer)) return;
    const timer = clock.after(SETTLE_MS, () => this.#settle(peer, obstacle));
    this.#settling.set(peer, { obstacle, timer });
  }

  #settle(peer: NodeId, obstacle: Obstacle): void {
    this.#settling.delete(peer);
    this.#obstacles.set(peer, obstacle);
    const behind = (kind: Obstacle) =>
      [...this.#obstacles].flatMap(([node, found]) => (found === kind ? node : [])).sort();
    this.#own = { relayed: behind('relayed'), hiddenFrom: behind('hiddenFrom') };
    void this.#send();
  }

  /** One request at a time, so that reports cannot overtake each other. */
  async #send(): Promise<void> {
    const { mesh, clock } = this.#components;
    const [report, reign] = [this.#own, this.#reign];
    if (this.#isSending || report === undefined) return;
    if (reign.leader === undefined || reign.leader === mesh.self) return;
    this.#isSending = true;
    const isDone = await askPeer(mesh, LINK_REPORT, { peer: reign.leader, body: report }).then(
      () => true,
      // Release 0.3.0 does not serve the method.
      (error: unknown) => hasCode(error, 'remote-failed', 'not-admitted', 'aborted'),
    );
    this.#isSending = false;
    if (reign !== this.#reign || report !== this.#own) void this.#send();
    else if (!isDone) clock.after(RETRY_MS, () => void this.#send());
  }
}

function obstacleOf({ via, behindNat, canDialUs }: PeerPath): Obstacle {
  if (via !== undefined) return 'relayed';
  return behindNat && canDialUs === false ? 'hiddenFrom' : undefined;
}
