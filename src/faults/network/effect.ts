/** What a network fault does to the packets that it matches. */

/**
 * `percent` is a probability. `correlation` is the weight of the previous random number in the
 * next. Both are from 0 to 100.
 */
export type Chance = { readonly percent: number; readonly correlation: number };

export type Delay = {
  readonly latencyMs: number;
  /** The delay is uniform within this distance of the latency. */
  readonly jitterMs: number;
  /** From 0 to 100. */
  readonly correlation: number;
  /** After `gap - 1` delayed packets, the next packet has this chance to pass without delay. */
  readonly reorder?: Chance & { readonly gap: number };
};

/** The options of netem. */
export type Impairment = {
  readonly delay?: Delay;
  readonly loss?: Chance;
  readonly duplicate?: Chance;
  readonly corrupt?: Chance;
};

/** The options of tbf. */
export type TokenBucket = {
  readonly bitsPerSecond: number;
  readonly burstBytes: number;
  readonly queueBytes: number;
  readonly peak?: { readonly bitsPerSecond: number; readonly burstBytes: number };
};

/** A partition is expressed as a loss of 100 percent. Each pod gets its own token bucket. */
export type Effect = Impairment & { readonly bucket?: TokenBucket };

/** Most packets that netem or the delay line holds. Further ones are dropped, as by a router. */
export const HELD_PACKETS_MAX = 20_000;

/** True if the effect needs netem or the delay line, unless it `onlyDrops`. */
export function impairs({ delay, loss, duplicate, corrupt }: Impairment): boolean {
  return Boolean(delay ?? loss ?? duplicate ?? corrupt);
}

/** True if nftables alone can carry out the effect. */
export function onlyDrops({ loss, bucket, ...others }: Effect): boolean {
  return !impairs(others) && bucket === undefined && (loss?.correlation ?? 0) === 0;
}
