/**
 * Decides when the hub reads a site's socket: at its turn among all sites, and not while the site's
 * token bucket is empty. TCP then slows the sender down, and nothing is lost.
 */

import type { Readable } from 'node:stream';
import { sleep } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { TokenBucket } from '../../lib/token-bucket.ts';
import type { Turnstile } from './turnstile.ts';

type Components = { readonly clock: Clock; readonly turnstile: Turnstile };

/** The rate of each kind of input if the peer sends nothing else. */
const PER_SECOND = { stream: 500, request: 1000, frame: 20_000 } as const;
const BURST_MS = 1000;
/**
 * The token debt at which the peer counts as flooding. It is more than the cost of opening the
 * maximum number of streams at once.
 */
const DEBT_MS_MAX = 3000;

export class ReadThrottle {
  readonly #components: Components;
  /** One token stands for one millisecond of input at the rates of PER_SECOND. */
  readonly #bucket = new TokenBucket({ burst: BURST_MS, everyMs: 1 });
  #isReading = false;

  /** From now on `socket` emits `data` only when it is read here. */
  constructor(components: Components, socket: Readable) {
    this.#components = components;
    socket.on('readable', () => void this.#read(socket));
  }

  /**
   * True if the input read so far has overdrawn the bucket by more than DEBT_MS_MAX. Reading pauses
   * while the bucket is empty, so a single read must have caused this debt.
   */
  get isFlooded(): boolean {
    return this.#debtMs() > DEBT_MS_MAX;
  }

  count(input: keyof typeof PER_SECOND): void {
    this.#bucket.take(this.#components.clock.monotonicMs(), 1000 / PER_SECOND[input]);
  }

  #debtMs(): number {
    return this.#bucket.waitMs(this.#components.clock.monotonicMs(), 0);
  }

  async #read(socket: Readable): Promise<void> {
    if (this.#isReading) return;
    const { clock, turnstile } = this.#components;
    this.#isReading = true;
    do {
      const debtMs = this.#debtMs();
      if (debtMs > 0) await sleep(debtMs, clock);
      await turnstile.pass();
    } while (socket.read() !== null && socket.readableLength > 0);
    this.#isReading = false;
  }
}
