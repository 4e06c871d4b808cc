/** Dials admitted peers: one dial per peer at a time, and members again and again, with backoff. */

import type { Connection, Libp2p } from '@libp2p/interface';
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr';
import { abortError } from '../lib/async.ts';
import { backoffMs } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import { SkeinError } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { MeshLimits } from './limits.ts';
import type { Link } from './link.ts';
import type { MeshMetrics } from './mesh-metrics.ts';
import { addressesOf, type Entry } from './peer-entry.ts';
import type { PeerId, RequestOptions } from './types.ts';

export type DiallerOptions = {
  readonly self: PeerId;
  readonly host: Libp2p;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly limits: MeshLimits;
  readonly metrics: MeshMetrics;
};

type Table = {
  /** True while a connection with the peer has to be kept. */
  readonly isMember: (entry: Entry) => boolean;
  readonly linkOf: (connection: Connection) => Link | undefined;
};

export class Dialler {
  readonly #options: DiallerOptions;
  readonly #table: Table;

  constructor(options: DiallerOptions, table: Table) {
    this.#options = options;
    this.#table = table;
  }

  /** Dials a new member. */
  added(entry: Entry): void {
    this.#scheduleDial(entry, this.#deferMs(entry.peer));
  }

  /** A member has new addresses: dials it at once if it is not connected. */
  relocated(entry: Entry): void {
    entry.attempt = 0;
    if (entry.active === undefined) this.#scheduleDial(entry, 0);
  }

  /** A link with the peer is up: ends the backoff. */
  connected(entry: Entry): void {
    entry.attempt = 0;
    entry.redial?.cancel();
    entry.redial = undefined;
  }

  /** A link with a member has ended: dials again if it was the last one. */
  disconnected(entry: Entry): void {
    if (entry.active === undefined && entry.redial === undefined && entry.dialling === undefined) {
      this.#scheduleDial(entry, this.#deferMs(entry.peer) + this.#backoffMs(entry));
    }
  }

  /** Returns the link that a dial brings, be it a new dial or the one in progress. */
  async connect(entry: Entry, options: RequestOptions): Promise<Link> {
    const { peer } = entry;
    const { clock } = this.#options;
    if (
      entry.dialling === undefined &&
      entry.lastFailure &&
      clock.monotonicMs() < entry.nextDialMs
    ) {
      throw entry.lastFailure;
    }
    const dialled = this.#dial(entry);
    await waitFor(dialled, clock, options, `connecting to ${peer}`);
    const link = entry.active;
    if (link === undefined) throw entry.lastFailure ?? unreachable(peer, 'the connection broke');
    return link;
  }

  /**
   * The member with the lower id dials first, so that two nodes rarely dial each other at the same
   * time.
   */
  #deferMs(peer: PeerId): number {
    return this.#options.self < peer ? 0 : this.#options.limits.dialDeferMs;
  }

  #scheduleDial(entry: Entry, delayMs: number): void {
    entry.redial?.cancel();
    if (!this.#table.isMember(entry)) return;
    entry.redial = this.#options.clock.after(delayMs, () => {
      entry.redial = undefined;
      if (entry.active === undefined) void this.#dial(entry).catch(() => {});
    });
  }

  #dial(entry: Entry): Promise<void> {
    entry.dialling ??= this.#tryDial(entry).finally(() => {
      entry.dialling = undefined;
      if (entry.active === undefined && entry.redial === undefined) {
        this.#scheduleDial(entry, this.#backoffMs(entry));
      }
    });
    return entry.dialling;
  }

  async #tryDial(entry: Entry): Promise<void> {
    const { host, clock, limits, log } = this.#options;
    try {
      const waiting = [...entry.links].find((link) => !link.up && !link.dialledByUs);
      if (waiting !== undefined) {
        await waiting.ready.catch(() => {});
        if (entry.active !== undefined) return;
      }
      const known = dialable(entry.peer, addressesOf(entry));
      if (known.length === 0) throw new Error('no address is known');
      const addresses = rotated(known, entry.attempt);
      const connection = await host.dial(addresses, { signal: AbortSignal.timeout(limits.dialMs) });
      const link = this.#table.linkOf(connection);
      if (link === undefined) throw new Error('the connection closed at once');
      await link.ready;
      entry.lastFailure = undefined;
    } catch (cause) {
      if (entry.active !== undefined) return;
      const reason = cause instanceof Error ? cause.message : String(cause);
      entry.lastFailure = unreachable(entry.peer, reason, cause);
      this.#options.metrics.dialFailed();
      entry.nextDialMs = clock.monotonicMs() + limits.redialInitialMs;
      log.debug({ peer: entry.peer, attempt: entry.attempt, reason }, 'a dial failed');
      throw entry.lastFailure;
    }
  }

  #backoffMs(entry: Entry): number {
    const { random, limits } = this.#options;
    const { redialInitialMs: initialMs, redialMaxMs: maxMs } = limits;
    return backoffMs(entry.attempt++, random, { initialMs, maxMs });
  }
}

function unreachable(peer: PeerId, reason: string, cause?: unknown): SkeinError {
  return new SkeinError('peer-unreachable', `cannot reach ${peer}: ${reason}`, {
    cause,
    retryable: true,
  });
}

/** Parses addresses to multiaddrs that end with the peer's id; leaves out invalid ones. */
function dialable(peer: PeerId, addresses: readonly string[]): Multiaddr[] {
  const unique = new Map<string, Multiaddr>();
  for (const address of addresses) {
    const bare = address.replace(/\/p2p\/[^/]+$/, '');
    try {
      unique.set(bare, multiaddr(`${bare}/p2p/${peer}`));
    } catch {
      // Skip an invalid address; the others may be valid.
    }
  }
  return [...unique.values()];
}

/**
 * Rotates the addresses per attempt: one dial tries them in turn and has no time for many dead
 * ones. The first attempt begins with the best.
 */
function rotated<T>(items: readonly T[], attempt: number): T[] {
  const start = attempt % items.length;
  return [...items.slice(start), ...items.slice(0, start)];
}

/** Waits for `work` until the caller's deadline; the work itself continues for others. */
function waitFor(
  work: Promise<void>,
  clock: Clock,
  options: RequestOptions,
  what: string,
): Promise<void> {
  const { deadlineMs, signal } = options;
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(abortError(signal));
    const onAbort = () => signal && reject(abortError(signal));
    signal?.addEventListener('abort', onAbort, { once: true });
    const timer = clock.after(deadlineMs, () =>
      reject(
        new SkeinError('deadline-exceeded', `${what} took longer than ${deadlineMs} ms`, {
          retryable: true,
        }),
      ),
    );
    work.then(resolve, reject).finally(() => {
      timer.cancel();
      signal?.removeEventListener('abort', onAbort);
    });
  });
}
