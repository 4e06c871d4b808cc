/**
 * Starts the test of packet sizes on a replica whose links behave as with a wrong MTU.
 *
 * TCP repeats a lost packet for ever, and everything later on the connection waits behind it. The
 * mesh then closes the link as silent, and dials again. That succeeds at once, since a handshake
 * has only small packets. So a silent link that returns at once is the reason for a test, and a
 * node whose links are stable sends nothing.
 */

import { PacketSizeTest, type PacketSizeTestComponents } from './packet-size-test.ts';
import type { Mesh, PeerId } from './types.ts';

export type PacketSizeWatchComponents = Omit<PacketSizeTestComponents, 'peers'> & {
  readonly mesh: Pick<Mesh, 'peers' | 'onPeer'>;
};

/** A link that returns within this time after its silence was not down for a lasting reason. */
const RETURN_MS = 10_000;

/** Watches until the returned function is called. */
export function watchPacketSizes(components: PacketSizeWatchComponents): () => void {
  const { mesh, clock } = components;
  /** When the link to each peer was last closed as silent, until the link returns. */
  const closedMs = new Map<PeerId, number>();
  /** When the link to each peer last returned soon after such a silence. */
  const returnedMs = new Map<PeerId, number>();
  const isRecent = (atMs = Number.NEGATIVE_INFINITY) => clock.monotonicMs() - atMs <= RETURN_MS;
  /** The peers that are connected, or were a moment ago. A metered peer is spared. */
  function peers(): PeerId[] | undefined {
    const unmetered = mesh.peers().filter(({ metered }) => !metered);
    if (unmetered.length === 0) return undefined;
    return unmetered
      .filter(({ peer, connected }) => connected || isRecent(returnedMs.get(peer)))
      .map(({ peer }) => peer);
  }
  const test = new PacketSizeTest({ ...components, peers });
  const unlisten = mesh.onPeer(({ kind, peer, silentMs }) => {
    const wasJustSilent = isRecent(closedMs.get(peer));
    closedMs.delete(peer);
    if (kind === 'disconnected') {
      if (silentMs !== undefined) closedMs.set(peer, clock.monotonicMs());
    } else if (wasJustSilent) {
      returnedMs.set(peer, clock.monotonicMs());
      test.suspect();
    }
  });
  return () => {
    unlisten();
    test.stop();
  };
}
