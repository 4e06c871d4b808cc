/**
 * Records which hosts are affected by our faults, and since when: their errors are excused
 * meanwhile.
 */

/**
 * A host stays excused for this long after a fault, since connections and restarted processes need
 * time to recover.
 */
const AFTERMATH_MS = 3_000;

export class AffectedHosts {
  /** Number of current faults per host. */
  readonly #current = new Map<string, number>();
  readonly #endedMs = new Map<string, number>();
  /** How often all containers of a host were killed. */
  readonly #losses = new Map<string, number>();

  /** Records the start of a fault; returns the function that records its end. */
  begin(hosts: readonly string[]): () => void {
    for (const host of hosts) this.#current.set(host, (this.#current.get(host) ?? 0) + 1);
    return () => {
      for (const host of hosts) {
        this.#current.set(host, (this.#current.get(host) ?? 1) - 1);
        this.#endedMs.set(host, performance.now());
      }
    };
  }

  /** True if `host` was affected at any time since `sinceMs`, or shortly before. */
  isExcused(host: string, sinceMs: number): boolean {
    if ((this.#current.get(host) ?? 0) > 0) return true;
    return (this.#endedMs.get(host) ?? -Infinity) + AFTERMATH_MS > sinceMs;
  }

  get hosts(): readonly string[] {
    return [...this.#current].filter(([, count]) => count > 0).map(([host]) => host);
  }

  /** Records that all containers of the host were killed or removed. */
  loseContainers(host: string): void {
    this.#losses.set(host, this.lossesOf(host) + 1);
  }

  lossesOf(host: string): number {
    return this.#losses.get(host) ?? 0;
  }
}
