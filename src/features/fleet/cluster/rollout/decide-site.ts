/** What one site is told about one Bundle, and what its report means. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { matchesSelector } from '../../../../resources/common/labels.ts';
import { ALWAYS, isConfirmed, REMOVAL_HELD } from '../../../../resources/common/removal.ts';
import type {
  BundleAssignment,
  BundleReport,
  ReplicaShare,
  RevisionAssignment,
} from '../../kinds/bundle-sections.ts';
import { labelChangesIn, roundOf, sequenceOf } from '../../kinds/bundle-sequence.ts';
import type { Plan, Revision, RolloutPlan, SiteFacts, Standing, Variant } from './plan.ts';

export type SiteDecision = { readonly assignment?: BundleAssignment; readonly standing: Standing };

const NEEDS_UPGRADE = {
  state: 'failed',
  isExcused: true,
  message: 'a release name needs Skein 0.5; upgrade the site',
} as const;

/** Undefined if the site neither has nor gets the Bundle. */
export function decideSite(name: string, plan: Plan, site: SiteFacts): SiteDecision | undefined {
  const report = site.reports.find((one) => one.name === name);
  const sequence = sequenceOf(plan.round, site.labelChanges);
  const isAhead = report !== undefined && report.sequence > sequence;
  const own =
    plan.kind === 'rollout' &&
    matchesSelector(plan.selector, site.labels) &&
    plan.revision.at(site);
  if (!own) {
    if (report === undefined) return undefined;
    if (isAhead) return { standing: { site, state: 'ahead' } };
    return decideRemoval(plan, site, report);
  }
  const { revision, gate } = plan;
  const replicas = plan.shares.get(site.name);
  // The site has just been selected. The next reconcile gives it a share of the replicas.
  if (revision.settings.divide && replicas === undefined)
    return { standing: { site, state: 'preparing' } };

  // A site that a wider selector has added normally waits for a wave. With divided replicas it
  // cannot, because its share is taken from the other sites at once.
  const isTried =
    matchesSelector(plan.goodAt, site.labels) || revision.settings.divide !== undefined;
  const good = isTried ? plan.lastGood?.at(site) : undefined;
  const lastGood = good && plan.lastGood;
  const isReturn = plan.terms.isUndo === true && report?.applied !== undefined;
  const isAffected = !isDeepStrictEqual(
    [own.digest, own.values, revision.settings.divide],
    [good?.digest, good?.values, lastGood?.settings.divide],
  );
  const isAdmitted =
    (gate === 'open' && isTried) || isReturn || !isAffected || hasHadTurn(plan, site, report);
  // Release 0.4.0 would install the chart a second time, under the Bundle's name.
  const fits = ({ releaseName = name }: Variant) => !site.runsRelease04 || releaseName === name;
  if (!fits(own))
    return {
      standing: {
        site,
        ...NEEDS_UPGRADE,
        isAffected,
        overlay: own.overlay,
        applied: report?.applied,
      },
    };
  const confirmations = confirmationsAt(site, plan);
  const assign = (given: Revision, { digest, values }: typeof own): RevisionAssignment => ({
    name,
    sequence,
    revision: given.name,
    digest,
    values,
    labels: site.labels,
    ...plan.terms,
    ...(confirmations.length > 0 && { confirmations }),
  });
  const assignment: RevisionAssignment =
    !isAdmitted && lastGood && !lastGood.settings.divide && fits(good) && isNewcomer(plan, report)
      ? { ...assign(lastGood, good), sequence: sequenceOf(plan.round - 1, site.labelChanges) }
      : {
          ...assign(revision, own),
          ...(replicas && {
            replicas: isAdmitted
              ? replicas
              : withCountsOf(replicas, plan.goodShares.get(site.name)),
          }),
          ...(!isAdmitted && { staged: true }),
        };
  const current = report?.sequence === sequence ? report : undefined;
  const token = current?.removalToken;
  const standing: Standing = {
    site,
    state: isAhead ? 'ahead' : stateOf(current, isAdmitted),
    isAdmitted,
    isAffected: isAffected && !isAhead,
    overlay: own.overlay,
    isExcused: current?.excused === true,
    isIdle: replicas?.every((share) => share.replicas === 0) ?? false,
    applied: report?.applied,
    message: current?.message,
    removalToken: token && !isConfirmed(token, confirmations) ? token : undefined,
  };
  return { assignment, standing };
}

/**
 * Decides for a site that has a Bundle which was deleted or no longer selects it. Until its removal
 * is admitted, the site gets no assignment. That is safe, because sites of every Skein release
 * leave a Bundle without an assignment as it is.
 */
function decideRemoval(plan: Plan, site: SiteFacts, report: BundleReport): SiteDecision {
  const { name, applied, revision, staged } = report;
  const sequence = sequenceOf(plan.round, site.labelChanges);
  const wasTold = revision === undefined;
  const hasNothing = staged === true && applied === undefined && site.link === 'up';
  const isAdmitted =
    plan.kind === 'removal' || plan.withdrawn.has(site.name) || wasTold || hasNothing;
  const standing: Standing = { site, state: 'removing', isAdmitted, applied };
  if (isAdmitted) {
    const assignment = { name, sequence, removed: true } as const;
    return { assignment, standing: { ...standing, postponement: postponementOf(report) } };
  }
  // A site normally stops matching through a change of the spec or of its labels, and both raise
  // the sequence. If the sequence is unchanged, or the site has seen more label changes than the
  // hub knows of, the hub has lost a change of labels, as in a restore.
  const hasStaleLabels =
    report.sequence === sequence || labelChangesIn(report.sequence) > site.labelChanges;
  return { standing: { ...standing, hasStaleLabels } };
}

/**
 * Returns the confirmations of removals to send to the site. A confirmed revision may delete
 * anything, but only if the site's labels have not changed since the round began. New labels can
 * select other values, which may drop objects that nobody has agreed to.
 */
function confirmationsAt({ relabelledAt = 0 }: SiteFacts, plan: RolloutPlan): readonly string[] {
  return plan.isRevisionConfirmed && relabelledAt < plan.round ? [ALWAYS] : plan.confirmations;
}

/**
 * Why the site postpones its assignment, if it does. A site that awaits the confirmation of a large
 * removal also reports Held, but it has begun, so that is no postponement.
 */
function postponementOf({ state, reason }: BundleReport): Standing['postponement'] {
  if (state === 'Held' && reason !== REMOVAL_HELD) return 'held';
  return reason === 'OutsideWindow' ? 'outside-window' : undefined;
}

/**
 * Returns `shares` with the replica counts of the last good revision, where that has the same
 * workload. A site scales its running workloads to the shares in an assignment even if that is only
 * staged, so the new counts must not be sent before the site's wave.
 */
function withCountsOf(
  shares: readonly ReplicaShare[],
  good: readonly ReplicaShare[] = [],
): ReplicaShare[] {
  return shares.map(
    (share) =>
      good.find((one) => isDeepStrictEqual({ ...one, replicas: share.replicas }, share)) ?? share,
  );
}

function stateOf(report: BundleReport | undefined, isAdmitted: boolean): Standing['state'] {
  const busy = isAdmitted ? 'applying' : 'preparing';
  if (report === undefined) return busy;
  const { state, reason, staged } = report;
  const postponement = postponementOf(report);
  if (postponement !== undefined) return postponement;
  if (isAdmitted && staged) return busy;
  if (state === 'Failed') return 'failed';
  // A site may run the revision already, from an earlier round.
  if (!isAdmitted)
    return reason === 'Staged' ||
      reason === REMOVAL_HELD ||
      state === 'Ready' ||
      state === 'Degraded'
      ? 'staged'
      : busy;
  if (state === 'Degraded') return 'failed';
  return state === 'Ready' ? 'ready' : busy;
}

function hasHadTurn(plan: RolloutPlan, site: SiteFacts, report: BundleReport | undefined): boolean {
  if (plan.admitted.has(site.name)) return true;
  if (plan.gate !== 'trimmed' || report === undefined || report.staged) return false;
  return (
    roundOf(report.sequence) === plan.round &&
    (report.reason === REMOVAL_HELD || !['Held', 'Waiting', 'Removed'].includes(report.state))
  );
}

/**
 * True for a site that runs no revision of the Bundle yet. It gets the last good revision first,
 * because the current roll-out may stall for days.
 */
function isNewcomer({ round }: RolloutPlan, report: BundleReport | undefined): boolean {
  if (report === undefined) return true;
  const isInstalling = report.applied === undefined && report.state !== 'Failed';
  return isInstalling && !report.staged && roundOf(report.sequence) < round;
}
