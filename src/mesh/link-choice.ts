/** Selects one of several connections with the same peer, so that both sides select the same. Pure. */

import type { PeerId } from './types.ts';

/** The properties of a link on which the choice depends. */
export type Choosable = {
  readonly peer: PeerId;
  readonly usable: boolean;
  readonly dialledByUs: boolean;
  /** The dialling side's counter of its dials. */
  readonly sequence: number;
  /** The relay; undefined for a direct link. */
  readonly via: PeerId | undefined;
  readonly isViaWitness: boolean;
  /**
   * True if the link was dialled because a probe on an older link was overdue. A spare link takes
   * over only if the older link ends, since that link may merely have lost packets.
   */
  readonly isSpare: boolean;
};

/**
 * Returns the link to use, or undefined if none is usable. The criteria, in order: (1) a direct
 * link, then a link that a node relays, then a link that a witness relays; (2) a link that is not
 * spare; (3) a link dialled by the lower peer id; (4) the latest dial, but among spare links the
 * earliest.
 */
export function chooseLink<L extends Choosable>(links: readonly L[], self: PeerId): L | undefined {
  const rankOf = (link: L): readonly number[] => [
    Number(link.via !== undefined),
    Number(link.isViaWitness),
    Number(link.isSpare),
    Number(link.dialledByUs !== self < link.peer),
    link.isSpare ? link.sequence : -link.sequence,
  ];
  const compare = (left: L, right: L): number => {
    const others = rankOf(right);
    const differences = rankOf(left).map((rank, at) => rank - (others[at] ?? 0));
    return differences.find((difference) => difference !== 0) ?? 0;
  };
  return links.filter((link) => link.usable).sort(compare)[0];
}
