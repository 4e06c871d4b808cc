/** One leg of a connection between pods of two clusters, and the splicing of two legs. */

import type { MeshStream } from '../../../../../contracts/channels.ts';
import type { Clock } from '../../../../../lib/clock.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { TimeBudget } from '../../../../../lib/event-loop/time-budget.ts';

/** A TCP socket, the datagrams of one UDP client, or a stream of the fleet connection. */
export type Flow = Pick<MeshStream, 'send' | 'closeWrite' | 'closed'> & {
  /** The next bytes or datagram; undefined after the other side's half-close. Rejects on a reset. */
  read(): Promise<Uint8Array | undefined>;
  abort(): void;
};

export type SocketAddress = { readonly address: string; readonly port: number };

export type Acceptor = {
  readonly clock: Clock;
  admits(client: string): boolean;
  accept(flow: Flow, client: string): void;
};

/** The sockets of one protocol. Both methods reject with the system's error. */
export type Sockets = {
  /** Resolves with the function that stops listening. */
  listen(at: SocketAddress, acceptor: Acceptor): Promise<() => void>;
  dial(to: SocketAddress, clock: Clock): Promise<Flow>;
};

/** Large enough for the largest UDP datagram. */
export const FRAME_BYTES_MAX = 65_536;
/**
 * The limit of flows of one site, in each direction. Each flow uses a stream of the site's
 * connection to the hub, and the other parts of the fleet need the remaining streams.
 */
export const SITE_FLOWS_MAX = 120;
/** The flows that a hub carries at once. */
export const HUB_FLOWS_MAX = 8192;
/**
 * Shares of a cluster's limit, in twelfths. Each is smaller than the one before, so that a client
 * that uses up its own share leaves room for others within the wider shares.
 */
const TWELFTHS = { toNamespace: 11, fromCluster: 10, fromNamespace: 9 };
/** The part of a cluster's limit that one namespace, or one other cluster, may use up. */
export const shareOf = (flowsMax: number, share: keyof typeof TWELFTHS): number =>
  Math.floor((flowsMax * TWELFTHS[share]) / 12);

/**
 * Copies data between pairs of flows. All pairs share one time budget on the event loop, and are
 * reset when the signal fires.
 */
export class Splicer {
  readonly #signal: AbortSignal;
  readonly #timeBudget: TimeBudget;
  readonly #resets = new Set<() => void>();

  constructor({ clock, signal }: { readonly clock: Clock; readonly signal: AbortSignal }) {
    this.#signal = signal;
    this.#timeBudget = new TimeBudget(clock);
    signal.addEventListener('abort', () => {
      for (const reset of this.#resets) reset();
    });
  }

  /** Passes on data, half-closes and resets. Resolves when both directions have ended. */
  async splice(one: Flow, other: Flow): Promise<void> {
    const reset = (): void => {
      one.abort();
      other.abort();
    };
    if (this.#signal.aborted) return reset();
    this.#resets.add(reset);
    await Promise.all([this.#copy(one, other, reset), this.#copy(other, one, reset)]).catch(reset);
    this.#resets.delete(reset);
  }

  async #copy(from: Flow, to: Flow, reset: () => void): Promise<void> {
    // After a flow's half-close nobody reads from it, so no read would report a later failure.
    // Watch its `closed` signal instead.
    to.closed.throwIfAborted();
    to.closed.addEventListener('abort', reset);
    for (let bytes = await from.read(); bytes !== undefined; bytes = await from.read()) {
      while (this.#timeBudget.isSpent) await this.#timeBudget.yieldNow();
      await to.send(bytes);
    }
    to.closed.removeEventListener('abort', reset);
    await to.closeWrite();
  }
}

/** Counts open flows against several limits at once. */
export class FlowLimits {
  readonly #counts = new Map<string, number>();

  /**
   * Opens a flow, and counts it until it is closed. Each key of `limits` names a counter, such as
   * `from north`, and its value is the maximum. Rejects with the code `overloaded` if any limit is
   * reached.
   */
  async within(limits: Readonly<Record<string, number>>, open: () => Promise<Flow>): Promise<Flow> {
    for (const [what, max] of Object.entries(limits)) {
      if ((this.#counts.get(what) ?? 0) >= max)
        throw new SkeinError('overloaded', `the limit of ${max} connections ${what} is reached`);
    }
    const release = () => this.#add(Object.keys(limits), -1);
    this.#add(Object.keys(limits), 1);
    try {
      const flow = await open();
      if (flow.closed.aborted) release();
      else flow.closed.addEventListener('abort', release);
      return flow;
    } catch (error) {
      release();
      throw error;
    }
  }

  #add(counted: readonly string[], change: number): void {
    for (const what of counted) {
      const count = (this.#counts.get(what) ?? 0) + change;
      if (count > 0) this.#counts.set(what, count);
      else this.#counts.delete(what);
    }
  }
}
