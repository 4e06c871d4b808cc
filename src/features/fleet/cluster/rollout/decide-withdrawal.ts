/** Which of the sites that a Bundle no longer selects may remove it, and when. See README.md. Pure. */

import { scaledValue } from '../../../../resources/common/int-or-string.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import { ALWAYS } from '../../../../resources/common/removal.ts';
import type { Wave, Withdrawal } from '../../kinds/bundle.ts';
import { advanceToken, withdrawalToken } from '../../kinds/bundle-confirmations.ts';
import { overdueAtMs } from './census.ts';
import type { WaveInput } from './decide-wave.ts';
import type { TimedStanding } from './plan.ts';

export type WithdrawalInput = WaveInput & {
  /** The Bundle's confirmations of removals, and the generation of its spec. */
  readonly confirmations: readonly string[];
  readonly generation: number;
};

export type WithdrawalDecision = {
  readonly withdrawal: Withdrawal | undefined;
  /** The sites that keep the Bundle until this token is confirmed. */
  readonly held: { readonly sites: readonly TimedStanding[]; readonly token: string } | undefined;
  readonly soakSinceMs?: number;
  /** The monotonic time at which the decision changes without any event. Default: never. */
  readonly againAtMs?: number;
};

const NONE: Withdrawal = { confirmed: [], admitted: [], nextWave: 0, reached: 0 };

/** `input.standings` must have been computed from `stored`. */
export function decideWithdrawal(
  stored: Withdrawal | undefined,
  input: WithdrawalInput,
): WithdrawalDecision {
  const before = stored ?? NONE;
  const leaving = input.standings
    .filter(({ state }) => state === 'removing')
    .sort((a, b) => (a.site.name < b.site.name ? -1 : 1));
  const [wasAdmitted, wasConfirmed] = [new Set(before.admitted), new Set(before.confirmed)];
  const admitted = leaving.filter(({ site }) => wasAdmitted.has(site.name));
  const untold = leaving.filter(({ isAdmitted }) => !isAdmitted);
  const held = holdOf(
    untold.filter(({ site }) => !wasConfirmed.has(site.name)),
    input,
  );
  const confirmed = [...new Set(untold).difference(new Set(held?.sites))];
  if (confirmed.length + admitted.length === 0) return { withdrawal: undefined, held };

  // When more sites are confirmed, start again with the first wave. Otherwise one straggler of an
  // earlier withdrawal would keep the last wave open, and the new sites would all go at once.
  const hasGrown = confirmed.some(({ site }) => !wasConfirmed.has(site.name));
  const withdrawal: Withdrawal = {
    ...before,
    ...(hasGrown && { nextWave: 0, reached: Math.min(before.reached, 1) }),
    confirmed: namesOf(confirmed),
    admitted: namesOf(admitted),
  };
  const { monotonicMs, policy, isPaused, soakSinceMs = monotonicMs } = input;
  if (confirmed.length === 0 || isPaused) return { withdrawal, held };
  const busyUntilMs = admitted.reduce(
    (latest, one) => Math.max(latest, awaitedUntilMs(one, policy.deadlineSeconds)),
    -Infinity,
  );
  if (monotonicMs < busyUntilMs) return { withdrawal, held, againAtMs: busyUntilMs };
  const soakedAtMs = soakSinceMs + policy.soakSeconds * 1000;
  if (withdrawal.reached > 0 && monotonicMs < soakedAtMs)
    return { withdrawal, held, soakSinceMs, againAtMs: soakedAtMs };
  const next = openWave(withdrawal, confirmed, policy.waves);
  return next ? { withdrawal: next, held } : { withdrawal, held, soakSinceMs };
}

function holdOf(
  unconfirmed: readonly TimedStanding[],
  { confirmations, generation }: WithdrawalInput,
): WithdrawalDecision['held'] {
  const words = new Set(confirmations);
  // A confirmation that was given in advance relied on the labels that the hub knew. It does not
  // cover a site whose later labels the hub has lost.
  const sites = unconfirmed.filter(
    ({ site, hasStaleLabels }) =>
      hasStaleLabels || !(words.has(ALWAYS) || words.has(advanceToken(site, generation))),
  );
  if (sites.length === 0) return undefined;
  const token = withdrawalToken(
    sites.map(({ site }) => site),
    generation,
  );
  return words.has(token) ? undefined : { sites, token };
}

/**
 * The monotonic time until which the next wave waits for this admitted site. A site outside its
 * maintenance window is awaited without limit. Otherwise all waves could pass during the day, and
 * all sites would remove the Bundle together when their window opens.
 */
function awaitedUntilMs(one: TimedStanding, deadlineSeconds: number): number {
  if (one.site.link === 'down' || one.postponement === 'held') return -Infinity;
  return one.postponement === 'outside-window' ? Infinity : overdueAtMs(one, deadlineSeconds);
}

/** Admits the next wave that has a connected site; undefined if none has. */
function openWave(
  { admitted, nextWave, reached }: Withdrawal,
  confirmed: readonly TimedStanding[],
  waves: readonly Wave[],
): Withdrawal | undefined {
  for (let index = Math.min(nextWave, waves.length); index <= waves.length; index++) {
    const { selector, sites } = waves[index] ?? {};
    const pool = confirmed.filter(({ site }) => matchesLabelSelector(selector ?? {}, site.labels));
    const earlier = selector ? 0 : reached;
    const goal = scaledValue(sites, pool.length + earlier, 'up') ?? Infinity;
    const connected = pool.filter(({ site }) => site.link === 'up');
    // If the earlier waves had no site to admit, because theirs are offline or keep the Bundle,
    // still let a single site go before all the rest.
    const count = reached === 0 && index === waves.length && index > 0 ? 1 : goal - earlier;
    const chosen = new Set(connected.slice(0, Math.max(0, count)));
    if (chosen.size === 0) continue;
    return {
      confirmed: namesOf(confirmed.filter((one) => !chosen.has(one))),
      admitted: [...admitted, ...namesOf([...chosen])].sort(),
      nextWave: index + 1,
      reached: reached + chosen.size,
    };
  }
  return undefined;
}

const namesOf = (sites: readonly TimedStanding[]): string[] => sites.map(({ site }) => site.name);
