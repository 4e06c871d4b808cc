/**
 * Closes links that are not needed: a surplus link (one that another link to the same peer has
 * replaced) once it is drained, and a link to an on-demand peer once it is unused.
 */

import type { Clock, Timer } from '../lib/clock.ts';
import type { MeshLimits } from './limits.ts';
import type { Entry } from './peer-entry.ts';

export class LinkUpkeep {
  readonly #clock: Clock;
  readonly #limits: MeshLimits;
  readonly #entries: () => readonly Entry[];
  /** Runs while there are surplus links. */
  #draining: Timer | undefined;
  /** Runs while there are links with peers on demand. */
  #sweeping: Timer | undefined;
  #stopped = false;

  constructor(
    { clock, limits }: { readonly clock: Clock; readonly limits: MeshLimits },
    entries: () => readonly Entry[],
  ) {
    this.#clock = clock;
    this.#limits = limits;
    this.#entries = entries;
  }

  /** Marks the links of `entry` that are not in use as surplus. Call when its links have changed. */
  follow(entry: Entry): void {
    if (this.#stopped) return;
    for (const link of entry.links) {
      if (link === entry.active) link.surplusSinceMs = undefined;
      else if (link.up) {
        link.surplusSinceMs ??= this.#clock.monotonicMs();
        this.#scheduleDrain();
      }
    }
    if (entry.onDemand !== undefined && entry.active !== undefined) this.#scheduleSweep();
  }

  stop(): void {
    this.#stopped = true;
    this.#draining?.cancel();
    this.#sweeping?.cancel();
  }

  #scheduleDrain(): void {
    this.#draining ??= this.#clock.after(this.#limits.heartbeatMs, () => {
      this.#draining = undefined;
      for (const entry of this.#entries()) this.#drain(entry);
    });
  }

  /** Closes the surplus links that both sides have left, or whose time is up. */
  #drain({ links, active }: Entry): void {
    const { surplusStayMs, relayedStayMs } = this.#limits;
    for (const link of [...links]) {
      if (link.surplusSinceMs === undefined) continue;
      // While the link in use has an unanswered probe, it may be dead, and this surplus link may
      // have to replace it. So keep the surplus link and restart its time limit.
      if (active?.isDoubted) link.surplusSinceMs = this.#clock.monotonicMs();
      else link.leave();
      const stayMs = link.via === undefined ? surplusStayMs : relayedStayMs;
      const late = this.#clock.monotonicMs() - link.surplusSinceMs > stayMs;
      if (link.left || late) link.close('another connection took over');
      else this.#scheduleDrain();
    }
  }

  #scheduleSweep(): void {
    this.#sweeping ??= this.#clock.after(this.#limits.unusedStayMs, () => {
      this.#sweeping = undefined;
      const onDemand = this.#entries().filter((entry) => entry.onDemand !== undefined);
      for (const link of onDemand.flatMap(({ links }) => [...links])) {
        if (link.takeUsed()) this.#scheduleSweep();
        else link.close('the connection is not used');
      }
    });
  }
}
