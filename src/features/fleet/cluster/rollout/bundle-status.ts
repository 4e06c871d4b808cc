/** Describes a roll-out to people: counts, some failures, and the condition Healthy. Pure. */

import { REMOVAL_HELD } from '../../../../resources/common/removal.ts';
import type { Condition } from '../../../../resources/generated/kinds.ts';
import type { Bundle, BundleStatus, SiteCounts } from '../../kinds/bundle.ts';
import { overdueAtMs } from './census.ts';
import type { WaveDecision } from './decide-wave.ts';
import type { TimedStanding } from './plan.ts';

export type Verdict = {
  readonly isHealthy: boolean;
  readonly reason: string;
  readonly message: string;
};

export type Observed = {
  /** Undefined while no spec of the Bundle has been valid. */
  readonly decision: WaveDecision | undefined;
  readonly standings: readonly TimedStanding[];
  readonly monotonicMs: number;
  /** The message about a removal that waits for its confirmation. */
  readonly hold: string | undefined;
  /** Takes the place of all other verdicts. */
  readonly problem: Verdict | undefined;
  /** The names in the spec that no Site has, each with its field. Default: none. */
  readonly unknownSites?: readonly (readonly [string, string])[];
};

const FAILURES_MAX = 10;

export const fault = (reason: string, message: string): Verdict => ({
  isHealthy: false,
  reason,
  message,
});
const fine = (reason: string, message: string): Verdict => ({ isHealthy: true, reason, message });

/**
 * Builds the Bundle's status, without the transition times of its conditions. The result does not
 * change when a ready site disconnects or reconnects.
 */
export function describeBundle(bundle: Bundle, observed: Observed): BundleStatus {
  const { decision, standings, monotonicMs, hold, problem, unknownSites = [] } = observed;
  const { waves, deadlineSeconds } = bundle.spec.rollout;
  const sites: SiteCounts = {
    selected: 0,
    ready: 0,
    updating: 0,
    pending: 0,
    failed: 0,
    ahead: 0,
    removing: 0,
  };
  for (const one of standings)
    sites[countedAs(one, monotonicMs >= overdueAtMs(one, deadlineSeconds))]++;
  sites.selected = standings.length - sites.removing;
  const failures = standings
    .filter(({ state }) => state === 'failed')
    .map(({ site, message = '' }) => ({ site: site.name, message }))
    .sort((a, b) => (a.site < b.site ? -1 : 1))
    .slice(0, FAILURES_MAX);
  const wave = decision?.state.wave;
  const { name, generation } = bundle.metadata;
  const observedGeneration = Number(generation);
  const status = {
    ...decision?.state,
    observedGeneration,
    progress: `${sites.ready}/${sites.selected}`,
    waveProgress: wave && `${Math.min(wave.index, waves.length) + 1}/${waves.length + 1}`,
    sites,
    failures,
  };
  const held = hold === undefined ? undefined : fault(REMOVAL_HELD, hold);
  const { isHealthy, ...words } =
    problem ??
    faultOf(name, status, decision) ??
    held ??
    blockOf(standings, status) ??
    progressOf(name, status, decision);
  const isObserved = sites.ready > 0;
  const healthy = {
    type: 'Healthy',
    status: !isHealthy ? 'False' : isObserved ? 'True' : 'Unknown',
    observedGeneration,
    ...words,
  };
  // If Healthy shows another fault, a held removal gets a condition of its own, so that the command
  // that confirms it stays visible.
  const hidden =
    held && words.reason !== REMOVAL_HELD
      ? [{ ...healthy, type: REMOVAL_HELD, status: 'True', reason: REMOVAL_HELD, message: hold }]
      : [];
  // An unknown site name does not make the Bundle unhealthy, because values may be given before the
  // site joins.
  const unknown = unknownSites.slice(0, 1).map(([site, field]) => ({
    ...healthy,
    type: 'UnknownSites',
    status: 'True',
    reason: 'UnknownSites',
    message: `No Site has the name ${site}, in ${field}${unknownSites.length > 1 ? `, or ${unknownSites.length - 1} more of the names` : ''}; compare them with "kubectl get sites"`,
  }));
  return { ...status, conditions: [healthy, ...hidden, ...unknown] as Condition[] };
}

/**
 * Describes the sites that wait for another Bundle. A dependency that cannot become ready is a
 * fault. A dependency that still may is mentioned only in the phases Waiting and Complete.
 */
function blockOf(
  standings: readonly TimedStanding[],
  { phase }: BundleStatus,
): Verdict | undefined {
  const blocked = standings
    .filter(({ state }) => state === 'blocked')
    .sort((a, b) => (a.site.name < b.site.name ? -1 : 1));
  const first = blocked.find((one) => one.isStuck) ?? blocked[0];
  if (first === undefined) return undefined;
  const others = blocked.length > 1 ? ` (${blocked.length} sites wait in all)` : '';
  const message = `The site ${first.site.name} waits for ${first.message}${others}`;
  if (first.isStuck)
    return fault(
      'DependencyMissing',
      `${message}; correct the other Bundle, or dependsOn of this Bundle`,
    );
  return phase === 'Waiting' || phase === 'Complete'
    ? fine('DependencyNotReady', message)
    : undefined;
}

function countedAs({ state, site }: TimedStanding, isOverdue: boolean): keyof SiteCounts {
  if (state === 'ready' || state === 'failed' || state === 'ahead' || state === 'removing')
    return state;
  return state === 'applying' && site.link !== 'down' && !isOverdue ? 'updating' : 'pending';
}

function faultOf(
  name: string,
  status: BundleStatus,
  decision: WaveDecision | undefined,
): Verdict | undefined {
  const { phase, failure, revision, sites, failures: [first] = [] } = status;
  const remedy =
    'apply a corrected revision, or try the failed revision again with "skein fleet apply --retry"';
  if (sites?.ahead)
    return fault(
      'SitesAhead',
      `${sites.ahead} of the sites got this Bundle from a later state of the hub, as after a restore, and keep what they run; check the Sites' labels, then run "skein fleet apply" with your newest files, or "kubectl delete bundle ${name}" if you had deleted it`,
    );
  if (phase === 'Undone')
    return fault(
      'Undone',
      `${sentence(failure)} The sites return to ${revision}; accept that revision with "skein fleet undo ${name}", ${remedy}`,
    );
  if (phase === 'Failed')
    return fault('Failed', `${sentence(failure)} The roll-out has stopped; ${remedy}`);
  if (decision?.obstacle === 'SitesSilent')
    return fault(
      'SitesSilent',
      `Too many sites fell silent after they got ${revision}, so no further site gets it; check the sites in status.wave.admitted, or run "skein fleet undo ${name}"`,
    );
  if (first)
    return fault(
      'SitesFailed',
      `${revision} fails at ${sites?.failed} of the sites. At ${first.site}: ${first.message}; fix that, and try again with "skein fleet apply --retry"`,
    );
  return undefined;
}

function progressOf(
  name: string,
  status: BundleStatus,
  decision: WaveDecision | undefined,
): Verdict {
  const { phase, revision, sites, waveProgress } = status;
  if (phase === 'Paused')
    return fine('Paused', `No further site gets ${revision} until "skein fleet resume ${name}"`);
  if (sites?.selected === 0)
    return fine('NoSites', 'The selector matches no site; see "kubectl get sites --show-labels"');
  if (phase === 'Complete') return fine('Complete', `${revision} is released to all sites`);
  if (phase === 'Waiting')
    return fine(
      'SitesAway',
      `Wave ${waveProgress} waits for sites that are offline, held, outside their window or still fetching`,
    );
  if (decision?.soakSinceMs !== undefined)
    return fine('Soaking', `The sites of wave ${waveProgress} are ready, and have to stay so`);
  return fine('Progressing', `Wave ${waveProgress} applies ${revision}`);
}

const sentence = (text = ''): string => text.replace(/\.?$/, '.');
