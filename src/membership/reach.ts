/**
 * Tracks the members that the mesh cannot reach, for use in firewall rules. There is hysteresis: a
 * link that breaks for a moment changes nothing, and an unstable link counts as lost until it has
 * stayed up for a while. ReachTracker takes the time as an input; followReach connects it to the
 * mesh.
 */

import type { ClusterAddresses } from '../contracts/cluster-addresses.ts';
import type { MemberRecord } from '../data-directory/data-dir.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock, Timer } from '../lib/clock.ts';
import type { PathMesh } from '../mesh/paths.ts';
import type { Mesh, PeerId } from '../mesh/types.ts';

export type ReachLimits = {
  /**
   * A member without a link for this long is unreachable. The default, 2500 ms, equals the time
   * that the leader waits for a silent node.
   */
  readonly lostMs?: number;
  /**
   * How long a link must hold before its member is reachable again; doubles each time it was lost
   * again. Default 2000 ms.
   */
  readonly trialMs?: number;
  /** The upper limit for the doubled `trialMs`. Default 60 s. */
  readonly trialMsMax?: number;
};

/** Without `onPath` a change of the relay is noticed at the next peer event. */
type ReachMesh = Pick<Mesh, 'peers' | 'onPeer'> & Partial<Pick<PathMesh, 'onPath'>>;

/** Says for which members pod traffic takes a relay when the direct path fails. */
export type PodRelays = {
  readonly includes: (peer: PeerId) => boolean;
  /** Calls `listener` when an answer may have changed. Returns the function that stops it. */
  readonly follow: (listener: () => void) => () => void;
};

export type ReachComponents = {
  readonly mesh: ReachMesh;
  readonly clock: Clock;
  /** Default: pod traffic can be relayed to every member. */
  readonly podRelays?: PodRelays;
};

const DEFAULTS = { lostMs: 2500, trialMs: 2000, trialMsMax: 60_000 } as const;
/**
 * Once a link has stayed up for this multiple of its current trial time, the trial time is reset to
 * the initial `trialMs`.
 */
const TRIALS_TO_FORGET = 5;
/**
 * A frequently probed link closes after LINK_SILENCE_MS of silence. A rarely probed link takes
 * longer, and the extra silence counts towards `lostMs`. At least REDIAL_MS of `lostMs` always
 * remain, so that a new dial has time to succeed.
 */
const LINK_SILENCE_MS = 1750;
const REDIAL_MS = 1000;

type Link = {
  connected: boolean;
  /** Since when it has been connected, or disconnected. */
  sinceMs: number;
  /** The first break since the link last held long enough; undefined while it holds. */
  brokenMs: number | undefined;
  lost: boolean;
  trialMs: number;
};

/** The decision for all members. Pure: monotonic time is passed with each call. */
export class ReachTracker {
  readonly #limits: Required<ReachLimits>;
  readonly #links = new Map<PeerId, Link>();

  constructor(limits: ReachLimits = {}) {
    this.#limits = { ...DEFAULTS, ...limits };
  }

  /**
   * Records whether there is a link with `peer`. A new member has `lostMs` to connect. `silentMs`:
   * the silence after which the link was closed.
   */
  see(peer: PeerId, connected: boolean, nowMs: number, silentMs = 0): void {
    const link = this.#links.get(peer);
    if (link === undefined) {
      const brokenMs = connected ? undefined : nowMs;
      const { trialMs } = this.#limits;
      this.#links.set(peer, { connected, sinceMs: nowMs, brokenMs, lost: false, trialMs });
      return;
    }
    if (link.connected === connected) return;
    this.#evaluate(link, nowMs);
    if (!connected) {
      const heldMs = nowMs - link.sinceMs;
      if (heldMs >= TRIALS_TO_FORGET * link.trialMs) link.trialMs = this.#limits.trialMs;
      const overdueMs = Math.min(silentMs - LINK_SILENCE_MS, this.#limits.lostMs - REDIAL_MS);
      link.brokenMs ??= nowMs - Math.max(0, overdueMs);
    }
    link.connected = connected;
    link.sinceMs = nowMs;
  }

  /** Drops former members. */
  keep(peers: ReadonlySet<PeerId>): void {
    for (const peer of this.#links.keys()) if (!peers.has(peer)) this.#links.delete(peer);
  }

  /** Returns the members that are unreachable now. */
  lost(nowMs: number): readonly PeerId[] {
    return [...this.#links].flatMap(([peer, link]) => (this.#evaluate(link, nowMs) ? [peer] : []));
  }

  /** Returns when the result may change without a change of a link; undefined if it cannot. */
  nextMs(nowMs: number): number | undefined {
    const due = [...this.#links.values()].flatMap((link) => {
      this.#evaluate(link, nowMs);
      if (link.brokenMs === undefined) return [];
      if (link.connected) return [link.sinceMs + link.trialMs];
      return link.lost ? [] : [link.brokenMs + this.#limits.lostMs];
    });
    return due.length === 0 ? undefined : Math.min(...due);
  }

  #evaluate(link: Link, nowMs: number): boolean {
    const { brokenMs, connected, sinceMs, trialMs } = link;
    if (brokenMs === undefined) return false;
    if (connected && nowMs - sinceMs >= trialMs) {
      link.brokenMs = undefined;
      link.lost = false;
    } else if (!connected && !link.lost && nowMs - brokenMs >= this.#limits.lostMs) {
      link.lost = true;
      link.trialMs = backoffMs(1, { initialMs: trialMs, maxMs: this.#limits.trialMsMax });
    }
    return link.lost;
  }
}

/**
 * Calls `changed` with the unreachable members whenever the set changes. A relayed link counts only if
 * pod traffic is relayed too, which a witness never does. Returns the function that stops it.
 */
export function followReach(
  { mesh, clock, podRelays }: ReachComponents,
  changed: (lost: readonly PeerId[]) => void,
): () => void {
  const tracker = new ReachTracker();
  let known = '';
  let timer: Timer | undefined;
  const look = (): void => {
    const nowMs = clock.monotonicMs();
    const peers = mesh.peers();
    tracker.keep(new Set(peers.map(({ peer }) => peer)));
    const witnesses = peers.flatMap(({ peer, witness }) => (witness ? peer : []));
    for (const { peer, connected, via } of peers) {
      const isMeshOnly =
        via !== undefined && (witnesses.includes(via) || podRelays?.includes(peer) === false);
      tracker.see(peer, connected && !isMeshOnly, nowMs);
    }
    const lost = tracker.lost(nowMs);
    const dueMs = tracker.nextMs(nowMs);
    timer?.cancel();
    timer = dueMs === undefined ? undefined : clock.after(Math.max(1, dueMs - nowMs), look);
    if (lost.join() === known) return;
    known = lost.join();
    changed(lost);
  };
  const unfollow = mesh.onPeer(({ peer, silentMs }) => {
    if (silentMs !== undefined) tracker.see(peer, false, clock.monotonicMs(), silentMs);
    look();
  });
  const relayed = new Set<PeerId>();
  const unfollowPaths = mesh.onPath?.((peer, path) => {
    const wasRelayed = relayed.delete(peer);
    if (path?.via !== undefined) relayed.add(peer);
    if (path !== undefined && (wasRelayed || relayed.has(peer))) look();
  });
  const unfollowRelays = podRelays?.follow(look);
  look();
  for (const { peer, via } of mesh.peers()) if (via !== undefined) relayed.add(peer);
  return () => {
    unfollowRelays?.();
    unfollowPaths?.();
    unfollow();
    timer?.cancel();
  };
}

/** Returns the names and addresses of the nodes of `lost`, as used in EndpointSlices. Pure. */
export function placesOf(
  lost: readonly PeerId[],
  members: readonly Pick<MemberRecord, 'peer' | 'node'>[],
  { nodes }: ClusterAddresses,
): ReadonlySet<string> {
  const names = new Set(members.flatMap(({ peer, node }) => (lost.includes(peer) ? [node] : [])));
  const addresses = nodes.filter(({ name }) => names.has(name)).flatMap((node) => node.addresses);
  return new Set([...names, ...addresses]);
}
