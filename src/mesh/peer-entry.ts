/** What a node knows of one admitted peer: its addresses, its links, and the state of dialling. */

import type { Timer } from '../lib/clock.ts';
import type { SkeinError } from '../lib/errors.ts';
import type { Link } from './link.ts';
import type { OnDemandPeer } from './on-demand.ts';
import type { PeerId } from './types.ts';

export type Entry = {
  readonly peer: PeerId;
  /** The role of a peer on demand; undefined for a member. */
  readonly onDemand: OnDemandPeer['role'] | undefined;
  /** Addresses from the replicated state. */
  hints: readonly string[];
  /** Addresses from the peer's last hello message. */
  learned: readonly string[];
  /** Addresses from the peer's newest signed record. */
  signed: readonly string[];
  /** From the peer's last hello message. */
  metered: boolean;
  readonly links: Set<Link>;
  active: Link | undefined;
  dialling: Promise<void> | undefined;
  attempt: number;
  redial: Timer | undefined;
  lastFailure: SkeinError | undefined;
  /** Until then callers get the last failure instead of another dial. */
  nextDialMs: number;
  /** Callers that wait for any link. */
  readonly waiting: Set<() => void>;
  /** Why the last direct dial failed, for operators. */
  obstacle: string | undefined;
  /** Why the peer is being dialled although it has a direct link; see dialler.ts. */
  extraDial: 'spare' | 'check' | undefined;
  /** The last check whether we can dial the peer. */
  dialBack: { readonly atMs: number; readonly verdict: Promise<boolean> } | undefined;
  /** Whether the peer can dial us, as far as known. */
  canDialUs: boolean | undefined;
  /** Our address as the peer last saw it. */
  seenAs: string | undefined;
  readonly search: Search;
};

/** The state of the search for a relay. */
type Search = {
  attempt: number;
  timer?: Timer;
  running?: Promise<void> | undefined;
  /** The relay of the last link; undefined if that link was direct. */
  lastRelay?: PeerId | undefined;
};

/** Returns the entry of a peer that has never been connected. */
export function newEntry(
  peer: PeerId,
  hints: readonly string[],
  onDemand: Entry['onDemand'],
): Entry {
  return {
    peer,
    onDemand,
    hints,
    learned: [],
    signed: [],
    metered: false,
    links: new Set(),
    active: undefined,
    dialling: undefined,
    attempt: 0,
    redial: undefined,
    lastFailure: undefined,
    nextDialMs: 0,
    waiting: new Set(),
    obstacle: undefined,
    extraDial: undefined,
    dialBack: undefined,
    canDialUs: undefined,
    seenAs: undefined,
    search: { attempt: 0 },
  };
}

/** Returns all known addresses of the peer, the most trusted first. */
export function addressesOf({ signed, hints, learned }: Entry): string[] {
  return [...new Set([...signed, ...hints, ...learned])];
}

/** True if the link in use with the peer is a direct one. */
export function isDirect({ active }: Entry): boolean {
  return active !== undefined && active.via === undefined;
}
