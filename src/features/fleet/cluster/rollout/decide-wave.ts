/** The next step of a roll-out: whom to admit, when a wave has passed, and when to give up. Pure. */

import { scaledValue } from '../../../../resources/common/int-or-string.ts';
import { matchesSelector, requirementsOf } from '../../../../resources/common/labels.ts';
import type { RolloutPolicy, RolloutState, Wave, WaveState } from '../../kinds/bundle.ts';
import { type Census, choose, SPARE_SITES, type Times, takeCensus, total } from './census.ts';
import { censusByOverlay, decideTrials, type Trials } from './decide-trials.ts';
import type { TimedStanding } from './plan.ts';

export type WaveInput = Times & {
  readonly policy: RolloutPolicy;
  readonly isPaused: boolean;
  readonly standings: readonly TimedStanding[];
  /** When the current soak began, as returned by the previous decision. */
  readonly soakSinceMs: number | undefined;
};

export type WaveDecision = {
  readonly state: RolloutState;
  /** Why the phase is Waiting. */
  readonly obstacle?: 'NoSites' | 'SitesAway' | 'SitesSilent';
  readonly soakSinceMs?: number | undefined;
  /** The monotonic time at which an overlay's trial ends its soak. Absent if none is soaking. */
  readonly againAtMs?: number;
};

/**
 * `sites` count towards the wave, `goal` is how many of them should have the revision, and `source`
 * has the sites from which more can be admitted.
 */
type Pool = { readonly sites: Census; readonly goal: number; readonly source: Census };

/** The most sites that apply a revision at one time, until the waves are over. */
export const ADMITTED_MAX = 256;
export const GOOD_REVISIONS_MAX = 5;

/** `input.standings` must have been computed from `state`. */
export function decideWave(state: RolloutState, input: WaveInput): WaveDecision {
  const { wave } = state;
  const { policy, standings } = input;
  if (wave === undefined || (state.phase === 'Failed' && policy.onFailure === 'Stop'))
    return { state };
  const affected = standings.filter((one) => one.isAffected);
  const all = takeCensus(affected, policy.deadlineSeconds, input);
  const overlays = censusByOverlay(affected, input);
  const failure = failureOf(all, policy) ?? failureOfOverlay(overlays);
  if (failure !== undefined) {
    const goodRevisions = isOutdated(state, standings) ? [] : state.goodRevisions;
    return { state: giveUp({ ...state, goodRevisions }, policy, failure) };
  }

  const going: RolloutState = { ...state, phase: 'Progressing', failure: undefined };
  // A site may have left its maintenance window, or become held or blocked, just before its turn.
  // Take its admission back, or it would begin later, outside the control of any wave.
  const stays = ({ state: its, site }: TimedStanding) =>
    site.link !== 'up' || !['held', 'outside-window', 'blocked'].includes(its);
  const staying = new Set(affected.filter(stays).map(({ site }) => site.name));
  const admitted = wave.admitted.filter((name) => staying.has(name));
  if (admitted.length < wave.admitted.length)
    return { state: { ...going, wave: { ...wave, admitted } } };
  if (input.isPaused) return { state: { ...going, phase: 'Paused' } };
  if (affected.length > 0) {
    const pool = poolOf(wave, affected, input);
    const trials = decideTrials(wave.index > 0 ? overlays : [], pool.source, input);
    const step = stepWave({ ...going, wave }, { all, pool, trials }, input);
    return { ...step, ...(trials.againAtMs !== undefined && { againAtMs: trials.againAtMs }) };
  }
  if (standings.some((one) => one.isAdmitted && one.state !== 'removing'))
    return { state: complete(going) };
  return { state: { ...going, phase: 'Waiting' }, obstacle: 'NoSites' };
}

function stepWave(
  state: RolloutState & { readonly wave: WaveState },
  { all, pool, trials }: { readonly all: Census; readonly pool: Pool; readonly trials: Trials },
  input: WaveInput,
): WaveDecision {
  const { ready, applying, silent, failed, staged, preparing, absent } = pool.sites;
  const { readyBefore, index } = state.wave;
  const hasNews = all.ready.length !== readyBefore;
  // Only a connected site can report a later failure, so the soak needs a ready site that is
  // connected, unless the wave has added no ready site.
  const hasProof = ready.some(({ site }) => !hasNews || site.link === 'up');
  const expectsProof = applying.length > 0 || ready.some(({ site }) => site.link === 'unsure');
  const wanted = Math.max(
    pool.goal - total(ready, applying, failed),
    hasProof || expectsProof ? 0 : 1,
  );
  const room = Math.min(wanted, exposureLeft(pool), ADMITTED_MAX - total(all.applying, all.silent));
  const eligible = pool.source.staged.filter((one) => !trials.followers.has(one));
  const chosen = choose({ ...pool.source, staged: eligible }, room);
  const next = { ...state, wave: admit(state.wave, chosen, all) };
  const isBusy = total(chosen, applying) > 0 || (room > 0 && pool.source.preparing.length > 0);
  const waiting = (obstacle: 'SitesAway' | 'SitesSilent'): WaveDecision => ({
    state: { ...next, phase: 'Waiting' },
    obstacle,
  });

  const mayLack = Math.max(SPARE_SITES, ready.length);
  const lacking = Math.min(
    pool.goal - ready.length,
    total(applying, silent, staged, preparing, absent),
  );
  const isThin = lacking > mayLack;
  // Sites that are admitted late do not restart a running soak. A large fleet always has some.
  if (isBusy && (isThin || !hasProof || input.soakSinceMs === undefined)) return { state: next };
  if (!hasProof && expectsProof) return { state: next };
  const isSpent = wanted > 0 && room <= 0;
  if (silent.length > mayLack || (isSpent && (!hasProof || isThin))) return waiting('SitesSilent');
  if (trials.isRunning && chosen.length < room) return { state: next };
  if (!hasProof) return waiting(trials.obstacle ?? 'SitesAway');

  const { soakSinceMs = input.monotonicMs, policy } = input;
  const isSoaking = hasNews && input.monotonicMs < soakSinceMs + policy.soakSeconds * 1000;
  // Also wait for a site that was ready and is applying again: its pods may have crashed, and it
  // takes a while to report that as a failure. And wait for a site that awaits the confirmation of
  // a removal, because the effect of that removal is not known yet.
  if (isSoaking || all.applying.some((one) => one.wasReady || one.removalToken))
    return { state: next, soakSinceMs };
  // Many sites are missing, and no site is ready to be admitted. Keeping the wave open then delays
  // nobody, and the missing sites still go wave by wave when they return.
  if (isThin && all.staged.length === 0) return { ...waiting('SitesAway'), soakSinceMs };
  if (index >= policy.waves.length) {
    // Do not complete while an overlay is untried, or all of its sites would begin at once.
    if (trials.obstacle) return { ...waiting(trials.obstacle), soakSinceMs };
    return trials.isRunning ? { state: next, soakSinceMs } : { state: complete(next) };
  }
  return {
    state: { ...next, wave: { ...next.wave, index: index + 1, readyBefore: all.ready.length } },
  };
}

function poolOf(
  { index, readyBefore }: WaveState,
  affected: readonly TimedStanding[],
  input: WaveInput,
): Pool {
  const { waves, deadlineSeconds } = input.policy;
  const needsReplicas = index === 0 && waves.length > 0 && affected.some((one) => !one.isIdle);
  const censusOf = ({ selector = {} }: Wave): Census => {
    const requirements = requirementsOf(selector) ?? [];
    const fits = ({ site, isIdle, isAdmitted }: TimedStanding) =>
      matchesSelector(requirements, site.labels) && (isAdmitted || !(needsReplicas && isIdle));
    return takeCensus(affected.filter(fits), deadlineSeconds, input);
  };
  const canGive = ({ staged, preparing }: Census) => total(staged, preparing) > 0;
  const wave = waves[index] ?? {};
  const sites = censusOf(wave);
  const isPresent =
    canGive(sites) ||
    sites.applying.length > 0 ||
    sites.ready.some(({ site }) => site.link !== 'down');
  if (isPresent || wave.selector === undefined) {
    const size = total(...Object.values(sites));
    return {
      sites,
      goal: Math.min(size, scaledValue(wave.sites, size, 'up') ?? size),
      source: sites,
    };
  }
  // No site that the wave's selector matches is available, so one site of a later wave stands in.
  const everyone = censusOf({});
  const source =
    waves
      .values()
      .drop(index + 1)
      .map(censusOf)
      .find(canGive) ?? everyone;
  return { sites: everyone, goal: readyBefore + 1, source };
}

/**
 * Returns how many more sites the wave may admit. Sites that fall silent or refuse the revision are
 * replaced by others, but only up to a limit, because the revision may be the cause.
 */
function exposureLeft({ sites, goal }: Pool): number {
  const { ready, applying, silent, failed, excused } = sites;
  const refused = ready.length > 0 ? [] : excused.filter((one) => one.isAdmitted);
  return (
    goal +
    Math.max(SPARE_SITES, Math.floor(goal / 2)) -
    total(ready, applying, silent, failed, refused)
  );
}

function admit(wave: WaveState, chosen: readonly TimedStanding[], all: Census): WaveState {
  const names = (sites: readonly TimedStanding[]) => sites.map(({ site }) => site.name);
  if (total(wave.admitted, chosen) <= ADMITTED_MAX)
    return { ...wave, admitted: [...wave.admitted, ...names(chosen)] };
  return { ...wave, admitted: names([...all.applying, ...all.silent, ...chosen]), trimmed: true };
}

function failureOf(all: Census, { toleratedFailures }: RolloutPolicy): string | undefined {
  const { ready, applying, silent, failed, excused, staged, preparing, absent, gone } = all;
  const failures = [...failed, ...excused];
  if (failures.length === 0) return undefined;
  const tolerated =
    scaledValue(toleratedFailures, total(ready, applying, silent, failed), 'down') ?? 0;
  const isExhausted =
    failures.filter((one) => one.isAdmitted).length > SPARE_SITES ||
    total(silent, staged, preparing, absent, gone) === 0;
  const worksNowhere = total(ready, applying) === 0 && isExhausted;
  if (failed.length <= tolerated && !worksNowhere) return undefined;
  return describeFailures(failures);
}

/**
 * Fails the roll-out if an overlay has failed at several sites and works at none. An overlay may
 * have too few sites ever to exceed `toleratedFailures`.
 */
function failureOfOverlay(overlays: readonly Census[]): string | undefined {
  const broken = overlays.find(
    ({ ready, applying, failed }) => total(ready, applying) === 0 && failed.length > SPARE_SITES,
  );
  return broken && describeFailures(broken.failed);
}

function describeFailures([first, ...others]: readonly TimedStanding[]): string {
  const more = others.length > 0 ? ` and ${others.length} more` : '';
  return `at site ${first?.site.name}${more}: ${first?.message}`;
}

/**
 * True if most connected sites that run another revision run one that the hub does not know. The
 * hub was then restored from a backup, and its good revisions are too old for an undo.
 */
function isOutdated(
  { revision, goodRevisions, recentRevisions = [] }: RolloutState,
  standings: readonly TimedStanding[],
): boolean {
  const known = new Set([...goodRevisions, ...recentRevisions]);
  const running = standings.flatMap(({ site, applied }) =>
    site.link === 'up' && applied !== undefined && applied !== revision ? applied : [],
  );
  return running.filter((one) => !known.has(one)).length > running.length / 2;
}

function giveUp(state: RolloutState, { onFailure }: RolloutPolicy, where: string): RolloutState {
  const failure = `${state.revision} failed ${where}`;
  const [revision] = state.goodRevisions;
  if (revision === undefined || revision === state.revision || onFailure === 'Stop')
    return { ...state, phase: 'Failed', failure };
  return {
    ...state,
    phase: 'Undone',
    failure,
    revision,
    round: state.round + 1,
    isUndo: true,
    wave: undefined,
  };
}

function complete(state: RolloutState): RolloutState {
  const goodRevisions = [...new Set([state.revision, ...state.goodRevisions])].slice(
    0,
    GOOD_REVISIONS_MAX,
  );
  return { ...state, phase: 'Complete', goodRevisions, wave: undefined, formerSelector: undefined };
}
