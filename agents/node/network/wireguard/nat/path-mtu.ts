/**
 * Finds the largest packet that a tunnel carries unfragmented in both directions, without ICMP, as in
 * RFC 8899. All sizes are those of packets inside the tunnel. Pure: monotonic time is passed in.
 */

/** The way to a peer. */
export type Path = {
  /** Changes whenever the packets may take another way. */
  readonly id: string;
  readonly mtuMax: number;
  readonly isMetered: boolean;
};

/** `mtu` is 0 for the small probe that follows each large one. */
export type Probe = { readonly nonce: string; readonly mtu: number };

type Search = {
  /** `low` is the largest size that was answered, and `high` the largest that may still work. */
  low: number;
  high: number;
  /** The size on trial. */
  mtu: number;
  nonce: string | undefined;
  rounds: number;
  misses: number;
};

/** WireGuard pads a packet to a multiple of this, but not beyond the MTU of its device. */
const PADDING_BYTES = 16;
/** Every IPv4 host accepts packets of this size, so it is not probed. */
const MTU_MIN = 576;
const ROUND_MS = 150;
/** With 2 % loss each way, a size that fits is missed this often once in 250 million trials. */
const MISSES = 6;
/** After this many rounds without a result the path counts as down, and the search is postponed. */
const ROUNDS_MAX = 24;
/**
 * A changed result is checked again after this short time, because the two legs of a relay are
 * measured at the same time as the relayed path.
 */
const SOON_MS = 15_000;
const INTERVAL_MS = 600_000;
const METERED_INTERVAL_MS = 7_200_000;

/** The largest packet that is at most `bytes` long after padding. */
export const unpadded = (bytes: number): number => bytes - (bytes % PADDING_BYTES);

export class PathMtu {
  #mtu: number | undefined;
  #path: Path | undefined;
  #search: Search | undefined;
  #dueMs = 0;

  /**
   * The result of the last search, even if that was for a former path. Undefined until a search has
   * ended.
   */
  get mtu(): number | undefined {
    return this.#mtu;
  }

  /** Measures anew at the next call of `takeProbes`. */
  restart(): void {
    this.#search = undefined;
    this.#dueMs = 0;
  }

  /** The probes to send now, in order, and when to ask again. `path` is undefined while it is down. */
  takeProbes(
    path: Path | undefined,
    nowMs: number,
    newNonce: () => string,
  ): { probes: Probe[]; nextMs: number } {
    if (path?.id !== this.#path?.id || path?.mtuMax !== this.#path?.mtuMax) this.restart();
    this.#path = path;
    if (path === undefined) return { probes: [], nextMs: Number.POSITIVE_INFINITY };
    if (nowMs < this.#dueMs) return { probes: [], nextMs: this.#dueMs };
    const { mtuMax } = path;
    const first = Math.min(this.#mtu ?? mtuMax, mtuMax);
    this.#search ??= { low: Math.min(MTU_MIN, mtuMax), high: mtuMax, ...trialOf(first) };
    const search = this.#search;
    if (++search.rounds > ROUNDS_MAX) {
      this.#rest(nowMs + (path.isMetered ? INTERVAL_MS : SOON_MS));
      return { probes: [], nextMs: this.#dueMs };
    }
    search.nonce ??= newNonce();
    this.#dueMs = nowMs + ROUND_MS;
    const { nonce, mtu } = search;
    return { probes: [mtu, 0].map((size) => ({ nonce, mtu: size })), nextMs: this.#dueMs };
  }

  /** Takes an answer. A large probe counts as missed only if the small one behind it came through. */
  takeEcho({ nonce, mtu }: Probe, nowMs: number): void {
    const search = this.#search;
    if (search === undefined || search.nonce !== nonce) return;
    if (mtu === search.mtu) search.low = mtu;
    else if (++search.misses >= MISSES) search.high = unpadded(search.mtu - 1);
    else return;
    const { low, high } = search;
    if (low < high) {
      // Most searches only confirm the last result, for which the next larger size has to fail.
      const next = low === this.#mtu ? low : (low + high - 1) / 2;
      Object.assign(search, trialOf(Math.min(unpadded(next) + PADDING_BYTES, high)));
      this.#dueMs = nowMs;
      return;
    }
    const intervalMs = this.#path?.isMetered ? METERED_INTERVAL_MS : INTERVAL_MS;
    this.#rest(nowMs + (low === this.#mtu ? intervalMs : SOON_MS));
    this.#mtu = low;
  }

  #rest(untilMs: number): void {
    this.#search = undefined;
    this.#dueMs = untilMs;
  }
}

const trialOf = (mtu: number) => ({ mtu, nonce: undefined, rounds: 0, misses: 0 });
