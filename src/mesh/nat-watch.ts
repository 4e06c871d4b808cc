/**
 * What a node does about links that pass through NAT. A router that gets a new address drops its
 * connections without a word to either end, so the end behind it dials again before it gives a link up.
 */

import type { Dialler } from './dialler.ts';
import type { Link } from './link.ts';
import type { Entry } from './peer-entry.ts';
import type { PeerId } from './types.ts';

export type NatWatchComponents = {
  readonly dialler: Pick<Dialler, 'dialSpare' | 'canDial'>;
  readonly entries: () => readonly Entry[];
  readonly active: (peer: PeerId) => Link | undefined;
};

export class NatWatch {
  readonly #components: NatWatchComponents;

  constructor(components: NatWatchComponents) {
    this.#components = components;
  }

  /** The answer to a probe of `link` is overdue. */
  overdue(entry: Entry, link: Link): void {
    if (link.via !== undefined) this.#components.active(link.via)?.check();
    else if (link === entry.active && isFromBehindNat(link) && link.dialledByUs) {
      this.#components.dialler.dialSpare(entry);
    }
  }

  /** `link` has come up. Returns the peer's other links that it shows to be dead. */
  linkUp(entry: Entry, link: Link): readonly Link[] {
    if (link.via !== undefined) return [];
    if (!link.dialledByUs) entry.canDialUs = true;
    if (!isFromBehindNat(link)) return [];
    if (link.dialledByUs) this.#noteOuterAddress(entry, link);
    else void this.#dialBack(entry, link);
    return [...entry.links].filter(
      (other) =>
        other.up &&
        isFromBehindNat(other) &&
        other.dialledByUs === link.dialledByUs &&
        other.sequence < link.sequence &&
        outerAddressOf(other) !== outerAddressOf(link),
    );
  }

  /** After a change our other links are dead too, and some of them are rarely probed. */
  #noteOuterAddress(entry: Entry, link: Link): void {
    const before = entry.seenAs;
    entry.seenAs = outerAddressOf(link);
    if (before === undefined || before === entry.seenAs) return;
    for (const { active } of this.#components.entries()) if (active?.behindNat) active.check();
  }

  /** A translated address may be dialable all the same: one to one, or through a forwarded port. */
  async #dialBack(entry: Entry, link: Link): Promise<void> {
    link.tell({ canDial: await this.#components.dialler.canDial(entry) });
  }
}

/** True if the address of the end that dialled is translated. */
const isFromBehindNat = (link: Link): boolean =>
  link.dialledByUs ? link.behindNat : link.peerBehindNat;

/** The address of the end that dialled, as the other end sees it. */
const outerAddressOf = (link: Link): string | undefined =>
  (link.dialledByUs ? link.remote?.ends : link.ends)?.remote;
