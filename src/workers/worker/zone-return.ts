/**
 * Moves a worker's session to a replica in the worker's own zone. That is needed after the worker
 * had to leave such a replica, and after its first start, when it had no Node and so no zone yet.
 * No timer runs while there is nowhere to move.
 */

import { isNodeReady } from '../../../agents/common/host-state.ts';
import { askPeer } from '../../actors/messages/message.ts';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import type { Random } from '../../lib/random.ts';
import { readMembers, ZONE_LABEL } from '../../membership/members.ts';
import type { Mesh, PeerId } from '../../mesh/types.ts';
import type { Node } from '../../resources/generated/kinds.ts';
import type { StoreReader } from '../../store/types.ts';
import { keyOf, prefixOf } from '../followed.ts';
import { type OwnRecord, WORKER_STATUS } from '../protocol.ts';
import { orderHomes } from './homes.ts';
import type { Uplink } from './uplink.ts';

export type ZoneReturnComponents = {
  readonly uplink: Pick<Uplink, 'home' | 'moveTo' | 'onHome'>;
  readonly mesh: Pick<Mesh, 'request'>;
  readonly copy: StoreReader;
  readonly clock: Clock;
  readonly random: Random;
};

/**
 * The jitter keeps the workers of a zone from all moving at once. The growing delay keeps them from
 * moving often to a replica that keeps failing.
 */
const BACKOFF = { initialMs: 60_000, maxMs: 1_800_000, jitter: 0.5 };
/** After this long without an attempt the backoff is reset. */
const CALM_MS = 3_600_000;
const ASK_DEADLINE_MS = 5000;

/** Runs until the returned function is called. */
export function returnToZone(
  { uplink, mesh, copy, clock, random }: ZoneReturnComponents,
  self: Pick<OwnRecord, 'node' | 'peer'>,
): () => void {
  const stopping = new AbortController();
  /** Stays set until the attempt that the timer starts has ended. */
  let timer: Timer | undefined;
  let [tries, triedAtMs] = [0, 0];
  const check = () => {
    if (timer || stopping.signal.aborted || !nearerHome(copy, self, uplink.home)) return;
    if (clock.monotonicMs() - triedAtMs > CALM_MS) tries = 0;
    timer = clock.after(backoffMs(tries, BACKOFF, random), () => void tryMove());
  };
  const tryMove = async () => {
    [tries, triedAtMs] = [tries + 1, clock.monotonicMs()];
    const nearer = nearerHome(copy, self, uplink.home, tries);
    // Ask the nearer replica first, so that a working session is not given up for a replica that is
    // Ready but that this worker cannot reach.
    if (nearer !== undefined && (await hasQuorum(nearer))) uplink.moveTo(nearer);
    timer = undefined;
    check();
  };
  const hasQuorum = (peer: PeerId) =>
    askPeer(mesh, WORKER_STATUS, { peer, deadlineMs: ASK_DEADLINE_MS, signal: stopping.signal })
      .then(({ report }) => report.quorum)
      .catch(() => false);
  const started = copy.watch(prefixOf('Node'), undefined, check);
  const unfollow = uplink.onHome(check);
  return () => {
    stopping.abort();
    timer?.cancel();
    unfollow();
    if (started.kind === 'watching') started.watch.close();
  };
}

/**
 * If the worker's home is in another zone, returns a Ready replica in the worker's zone. Successive
 * values of `turn` rotate through those replicas.
 */
function nearerHome(
  copy: StoreReader,
  self: Pick<OwnRecord, 'node' | 'peer'>,
  home: PeerId | undefined,
  turn = 0,
): PeerId | undefined {
  const nodeOf = (name: string) => copy.get(keyOf('Node', name))?.object as Node | undefined;
  const zoneOf = (name: string) => nodeOf(name)?.metadata.labels?.[ZONE_LABEL];
  const zone = zoneOf(self.node);
  if (home === undefined || zone === undefined) return undefined;
  const near = readMembers(copy).filter(({ node }) => zoneOf(node) === zone);
  if (near.some(({ peer }) => peer === home)) return undefined;
  const ready = near.filter(({ node }) => isNodeReady(nodeOf(node) as Node));
  const order = orderHomes(
    { peer: self.peer, zone },
    ready.map(({ peer }) => ({ peer, zone })),
  );
  return order[turn % order.length];
}
