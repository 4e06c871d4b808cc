/**
 * Finds a relay for a peer that has no link, beside the direct dials of dialler.ts: tries the relay of
 * the last link, then asks members for offers and dials through the best.
 */

import type { Connection } from '@libp2p/interface';
import { backoffMs } from '../../lib/backoff.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Random } from '../../lib/random.ts';
import type { MeshLimits } from '../limits.ts';
import type { Link } from '../link.ts';
import type { Entry } from '../peer-entry.ts';
import type { PeerId } from '../types.ts';
import { type Circuits, OFFER_METHOD, type Offer } from './circuits.ts';

export type RelaySearchOptions = {
  readonly self: PeerId;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly limits: MeshLimits;
  readonly circuits: Pick<Circuits, 'carrierTo' | 'dial'>;
  readonly isWitness: (peer: PeerId) => boolean;
};

type Table = {
  readonly members: () => readonly Entry[];
  /** The peers that may be asked to relay. */
  readonly relays: () => readonly Entry[];
  readonly isMember: (entry: Entry) => boolean;
  readonly linkOf: (connection: Connection) => Link | undefined;
};

/** Members that are asked at once. */
const ASKED_MAX = 8;
/** After the first offer, how long a better one is waited for. */
const OFFERS_WAIT_MS = 100;
/** Added to the round trip of an offer, so that these relays are chosen last. */
const METERED_COST_MS = 10_000;
const WITNESS_COST_MS = 100_000;

export class RelaySearch {
  readonly #options: RelaySearchOptions;
  readonly #table: Table;
  /**
   * True once a link with a member has passed through NAT or a relay. From then on, a missing link
   * may be caused by NAT.
   */
  #hasSeenNat = false;

  constructor(options: RelaySearchOptions, table: Table) {
    this.#options = options;
    this.#table = table;
  }

  added(entry: Entry): void {
    const { relayHeadStartMs, relayAfterMs } = this.#options.limits;
    this.#schedule(entry, this.#hasSeenNat ? relayHeadStartMs : relayAfterMs);
  }

  /** The link in use with a peer has changed. */
  linkChanged(entry: Entry): void {
    const { self, limits } = this.#options;
    const { active, search } = entry;
    search.attempt = 0;
    search.timer?.cancel();
    if (active !== undefined) search.lastRelay = active.via;
    if (entry.onDemand !== undefined) return;
    if (active === undefined) {
      const deferMs = self < entry.peer ? 0 : limits.dialDeferMs;
      // If no link has shown NAT, the peer is probably down. Wait long, because most peers are back
      // before the search would start.
      const firstMs = this.#hasSeenNat ? limits.relayHeadStartMs : limits.relayRetryMaxMs;
      this.#schedule(entry, deferMs + (search.lastRelay === undefined ? firstMs : 0));
      return;
    }
    this.#hasSeenNat ||= active.isTranslated || active.via !== undefined;
    if (active.isViaWitness) this.#schedule(entry, limits.relayRetryMaxMs);
    else if (active.via === undefined && this.#hasSeenNat) this.#hurry();
  }

  /**
   * Searches for a relay on behalf of a caller that waits for a link while the dial `direct` runs.
   * Resolves when the search has ended, with or without success.
   */
  async assist(entry: Entry, direct: Promise<void>): Promise<void> {
    if (entry.onDemand === undefined) return entry.search.running;
    if (entry.search.lastRelay === undefined) {
      const { clock, limits } = this.#options;
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = clock.after(limits.relayHeadStartMs, resolve);
      await Promise.race([promise, direct.catch(() => {})]);
      timer.cancel();
    }
    await this.#search(entry);
  }

  /** There is a new member to ask, or the network is back: ends the backoff of all searches. */
  #hurry(): void {
    for (const entry of this.#table.members()) {
      if (!lacksRelay(entry)) continue;
      entry.search.attempt = 0;
      const isExpected = entry.search.lastRelay !== undefined;
      this.#schedule(entry, isExpected ? 0 : this.#options.limits.relayHeadStartMs);
    }
  }

  #schedule(entry: Entry, delayMs: number): void {
    const { search } = entry;
    search.timer?.cancel();
    if (!this.#table.isMember(entry)) return;
    search.timer = this.#options.clock.after(delayMs, () => void this.#search(entry));
  }

  #search(entry: Entry): Promise<void> {
    const { random, limits } = this.#options;
    const { search } = entry;
    search.running ??= this.#tryRelays(entry).finally(() => {
      search.running = undefined;
      if (!lacksRelay(entry)) return;
      const range = { initialMs: limits.redialInitialMs, maxMs: limits.relayRetryMaxMs };
      const isUrgent = entry.active === undefined && this.#hasSeenNat;
      const attempt = search.attempt++;
      this.#schedule(entry, backoffMs(isUrgent ? attempt : Infinity, range, random));
    });
    return search.running;
  }

  async #tryRelays(entry: Entry): Promise<void> {
    const { circuits, isWitness } = this.#options;
    const { lastRelay, attempt } = entry.search;
    const last = lastRelay === undefined ? undefined : circuits.carrierTo(lastRelay);
    if (last && attempt === 0 && entry.active === undefined) await this.#dial(entry, last);
    const carriers = this.#table
      .relays()
      .flatMap(({ peer }) => circuits.carrierTo(peer) ?? [])
      .filter(({ peer }) => !isWitness(peer) || (!entry.active && entry.onDemand === undefined))
      // Prefer members that we dialled: the peer can probably dial them too.
      .sort((left, right) => Number(right.dialledByUs) - Number(left.dialledByUs));
    const groups = Math.ceil(carriers.length / ASKED_MAX);
    for (let group = 0; group < groups && lacksRelay(entry); group++) {
      // Only one member has a link with a given worker, so all groups are asked for an on-demand
      // peer. For a member, each attempt asks a single group, in rotation.
      if (entry.onDemand === undefined && group !== attempt % groups) continue;
      const asked = carriers.slice(group * ASKED_MAX, (group + 1) * ASKED_MAX);
      for (const carrier of await this.#collectOffers(entry.peer, asked)) {
        if (lacksRelay(entry) && !(entry.active && isWitness(carrier.peer))) {
          await this.#dial(entry, carrier);
        }
      }
    }
  }

  /** Returns those of `carriers` whose member offers to relay to `peer`, the best first. */
  async #collectOffers(peer: PeerId, carriers: readonly Link[]): Promise<readonly Link[]> {
    const { clock, limits, isWitness } = this.#options;
    const costs = new Map<Link, number>();
    const enough = Promise.withResolvers<void>();
    const ask = async (carrier: Link): Promise<void> => {
      const offer = await carrier.request(OFFER_METHOD, peer, { deadlineMs: limits.dialMs });
      const { roundTripMs } = (offer ?? {}) as Partial<Offer>;
      if (typeof roundTripMs !== 'number') return;
      const extraMs =
        (isWitness(carrier.peer) ? WITNESS_COST_MS : 0) +
        (carrier.remote?.metered ? METERED_COST_MS : 0);
      costs.set(carrier, Math.max(0, roundTripMs) + (carrier.roundTrip?.estimateMs ?? 0) + extraMs);
      // A member that has died unnoticed must not delay the others' offers.
      clock.after(OFFERS_WAIT_MS, enough.resolve);
    };
    await Promise.race([Promise.allSettled(carriers.map(ask)), enough.promise]);
    return [...costs].sort(([, left], [, right]) => left - right).map(([carrier]) => carrier);
  }

  async #dial({ peer }: Entry, carrier: Link): Promise<void> {
    const { circuits, log } = this.#options;
    try {
      await this.#table.linkOf(await circuits.dial(carrier, peer))?.ready;
    } catch (error) {
      log.debug({ peer, via: carrier.peer, reason: messageOf(error) }, 'a relayed dial failed');
    }
  }
}

/**
 * True if the search must go on: the peer has no link, or a witness relays its link. A witness
 * forwards no pod traffic and may be far away, so a node should replace it as the relay.
 */
const lacksRelay = ({ active }: Entry): boolean => active === undefined || active.isViaWitness;
