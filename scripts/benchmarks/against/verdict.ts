/**
 * Decides from pairs of measurements whether a checkout is worse than a release. Pure.
 *
 * Each pair gives the logarithm of a ratio, in which the machine's speed at that moment cancels
 * out. The verdict uses a Student's t confidence interval for the trimmed mean of these logarithms
 * (Tukey and McLaughlin, 1963). With trimming, a single measurement that other load has disturbed
 * neither raises a false alarm nor hides a regression.
 */

/** One figure of both programs, measured one right after the other. */
export type Pair = { readonly checkout: number; readonly release: number };

export type Scale = {
  /** True for a rate, false for a time or a size. Default false. */
  readonly isMoreBetter?: boolean;
  /** To pass, the cost's upper bound must be below this value. Default 1.2. */
  readonly costMax?: number;
};

/** What the checkout needs for the same work, as a multiple of the release: above 1 is worse. */
export type Cost = { readonly estimate: number; readonly atLeast: number; readonly atMost: number };

export type Verdict =
  | { readonly kind: 'not measured' }
  | { readonly kind: 'passed' | 'worse' | 'too noisy to tell'; readonly cost: Cost };

/**
 * A cost up to this value never counts as worse. Even two clusters of the same program differ by a
 * constant amount, which repeated measurements cannot reveal as noise.
 */
const COST_TOLERATED = 1.05;
const COST_MAX = 1.2;
/** The share of the values that is dropped at each end. */
const TRIMMED_SHARE = 0.1;
/**
 * One-sided quantiles of Student's t. `lower` is for 99.5%, so `atLeast` is too high once in 200
 * times. It is that strict because any of a dozen figures could raise a false alarm. `upper` is for
 * 95%, so `atMost` is too low once in 20 times.
 */
const QUANTILES = [
  { degrees: 1, lower: 63.66, upper: 6.31 },
  { degrees: 2, lower: 9.92, upper: 2.92 },
  { degrees: 3, lower: 5.84, upper: 2.35 },
  { degrees: 4, lower: 4.6, upper: 2.13 },
  { degrees: 5, lower: 4.03, upper: 2.02 },
  { degrees: 6, lower: 3.71, upper: 1.94 },
  { degrees: 8, lower: 3.36, upper: 1.86 },
  { degrees: 10, lower: 3.17, upper: 1.81 },
  { degrees: 15, lower: 2.95, upper: 1.75 },
  { degrees: 30, lower: 2.75, upper: 1.7 },
] as const;

/**
 * The verdict is "not measured" unless there are at least two pairs, and all values are positive.
 */
export function verdictOf(pairs: readonly Pair[], scale: Scale = {}): Verdict {
  const { isMoreBetter = false, costMax = COST_MAX } = scale;
  const logs = pairs.map(
    ({ checkout, release }) => (Math.log(checkout) - Math.log(release)) * (isMoreBetter ? -1 : 1),
  );
  const cost = logs.every(Number.isFinite) ? costOf(logs) : undefined;
  if (cost === undefined) return { kind: 'not measured' };
  if (cost.atLeast > COST_TOLERATED) return { kind: 'worse', cost };
  return { kind: cost.atMost < costMax ? 'passed' : 'too noisy to tell', cost };
}

function costOf(logs: readonly number[]): Cost | undefined {
  const trimmed = Math.floor(logs.length * TRIMMED_SHARE);
  const kept = logs.toSorted((a, b) => a - b).slice(trimmed, logs.length - trimmed);
  const t = QUANTILES.findLast(({ degrees }) => degrees < kept.length);
  if (t === undefined) return undefined;
  // For the variance, each trimmed value is replaced by the nearest value that is kept.
  const [lowest, highest] = [Math.min(...kept), Math.max(...kept)];
  const clamped = logs.map((log) => Math.min(Math.max(log, lowest), highest));
  const centre = mean(clamped);
  const squares = sum(clamped.map((log) => (log - centre) ** 2));
  const error = Math.sqrt(squares / (kept.length * (kept.length - 1)));
  const at = (errors: number) => Math.exp(mean(kept) + errors * error);
  return { estimate: at(0), atLeast: at(-t.lower), atMost: at(t.upper) };
}

const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);
const mean = (values: readonly number[]): number => sum(values) / values.length;
