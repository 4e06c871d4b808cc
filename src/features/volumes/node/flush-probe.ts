/**
 * Makes a stalled flush of an NBD device visible. The kernel does not count flushes in flight, so a
 * pod that waits for one looks like an idle pod. Whenever the writes pause, the probe therefore
 * sends a flush of its own, which ends only after every earlier flush.
 */

export class FlushProbe {
  readonly #flush: () => Promise<unknown>;
  #isInFlight = false;
  /** The device's count of written sectors at the last call, and at the last flush that succeeded. */
  #seen: number | undefined;
  #flushed: number | undefined;

  constructor(flush: () => Promise<unknown>) {
    this.#flush = flush;
  }

  get isInFlight(): boolean {
    return this.#isInFlight;
  }

  /** Starts a flush if `sectors` is as at the last call, and no flush of the probe has covered it. */
  maybeStart(sectors: number): void {
    const hasPaused = sectors === this.#seen;
    this.#seen = sectors;
    if (!hasPaused || sectors === this.#flushed || this.#isInFlight) return;
    this.#isInFlight = true;
    this.#flush()
      .then(() => {
        this.#flushed = sectors;
      })
      // The session learns of a disk's error and of a broken connection from its daemon.
      .catch(() => {})
      .finally(() => {
        this.#isInFlight = false;
      });
  }
}
