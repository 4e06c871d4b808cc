/**
 * Decides when a site starts to apply a release, when the release counts as good, and when the site
 * rolls back to the last good one. Pure.
 */

import { DEGRADED_AFTER_MS, type Trouble } from '../../../../extension/releases/health.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import {
  describeWindow,
  isWindowOpen,
  type MaintenanceWindow,
} from '../../../maintenance/index.ts';
import type { BundleReport, ReplicaShare } from '../../kinds/bundle-sections.ts';
import type { BundleProgress, Release, StoredAssignment } from '../../kinds/site-bundle.ts';

export type Verdict = Pick<BundleReport, 'state' | 'reason' | 'message' | 'removalToken'>;

export type Observation = {
  readonly trouble: Trouble | undefined;
  /** For how long there has been no trouble. */
  readonly readyMs: number;
  /** The time since the release began or, once it has settled, since it was last ready. */
  readonly unreadyMs: number;
};

export type Assessment = {
  readonly verdict: Verdict;
  readonly changes: BundleProgress;
  /** The delay after which the assessment changes even if nothing else happens. */
  readonly afterMs?: number;
};

export type SitePolicy = {
  readonly bundle: string;
  readonly hold: boolean;
  readonly windows: readonly MaintenanceWindow[];
  readonly nowMs: number;
};

/**
 * How long a release must stay ready to count as good. A container without a readiness probe is
 * ready from its start, even if it is about to crash.
 */
const STABLE_MS = 10_000;
/**
 * The time spent unready is stored in steps of this size. So a change of leader extends the
 * deadline by at most this much.
 */
const RECORD_MS = 30_000;
/** The hub does not tell a site why its assignment is staged, so the message names both causes. */
const STAGED: Verdict = {
  state: 'Waiting',
  reason: 'Staged',
  message: 'it waits for its wave, or for a Bundle in its dependsOn',
};
const READY: Verdict = { state: 'Ready', reason: 'Ready', message: 'all objects are ready' };

/** True for the same revision and inputs, whatever the replicas. */
export function isSameVersion(one: Release | undefined, other: Release | undefined): boolean {
  return (
    one !== undefined && one.revision === other?.revision && one.inputsDigest === other.inputsDigest
  );
}

/**
 * True for the same version and the same sequence. The hub asks for another attempt at a version by
 * raising the sequence.
 */
export const isSameAttempt = (one: Release | undefined, other: Release | undefined): boolean =>
  isSameVersion(one, other) && one?.sequence === other?.sequence;

/** Why the site may not act on the assignment now. */
export function whyPostponed(
  { release, isUndo, staged }: StoredAssignment,
  { applied, lastGood, formerRevision }: BundleProgress,
  { bundle, hold, windows, nowMs }: SitePolicy,
): Verdict | undefined {
  const isRunning = isSameVersion(release, applied);
  if (isRunning && sameJson(release?.replicas, applied?.replicas)) return undefined;
  if (hold) {
    const message = `the site holds it; run there: skein fleet release ${bundle}`;
    return { state: 'Held', reason: 'Held', message };
  }
  const isReturn =
    isSameVersion(release, lastGood) ||
    (isUndo && [lastGood?.revision, formerRevision].includes(release?.revision));
  const isOpen = windows.length === 0 || windows.some((one) => isWindowOpen(one, nowMs));
  if (isRunning) return undefined;
  if (isReturn || isOpen) return staged ? STAGED : undefined;
  const message = `it waits for a maintenance window: ${windows.map(describeWindow).join(' or ')}`;
  return { state: 'Waiting', reason: 'OutsideWindow', message };
}

/**
 * Returns the status changes that make `release` the applied one. If only the replica counts of a
 * running attempt change, its deadline does not restart.
 */
export function begin(release: Release, progress: BundleProgress): BundleProgress {
  const goesOn = isSameAttempt(release, progress.applied) && progress.phase !== 'Settled';
  return {
    applied: release,
    phase: 'Applying',
    unreadySeconds: goesOn ? progress.unreadySeconds : undefined,
    failedJobs: goesOn ? progress.failedJobs : undefined,
  };
}

/**
 * Returns `applied` with the replica counts of `wanted`. In this way a site that has to stay on an
 * older revision still takes over the replicas of a lost site.
 */
export function withSharesOf(wanted: Release, applied: Release): Release {
  const idOf = ({ kind, namespace, name }: ReplicaShare): string => `${kind}/${namespace}/${name}`;
  const replicas = applied.replicas.map(
    (own) => wanted.replicas.find((one) => idOf(one) === idOf(own)) ?? own,
  );
  return { ...applied, replicas };
}

/** Turns one health check of the applied release into a verdict and changes of the status. */
export function assess(
  applied: Release,
  progress: BundleProgress,
  { trouble, readyMs, unreadyMs }: Observation,
): Assessment {
  if (trouble === undefined) return assessReady(applied, progress, readyMs);
  const { lastGood, phase } = progress;
  const { reason, isFinal } = trouble;
  const limitMs = phase === 'Settled' ? DEGRADED_AFTER_MS : applied.deadlineSeconds * 1000;
  if (unreadyMs < limitMs && !isFinal) {
    const sinceRecordMs = unreadyMs % RECORD_MS;
    return {
      verdict: { state: 'Progressing', reason, message: trouble.message },
      changes: { unreadySeconds: Math.round((unreadyMs - sinceRecordMs) / 1000) || undefined },
      afterMs: Math.min(limitMs - unreadyMs, RECORD_MS - sinceRecordMs),
    };
  }
  const isGood = isSameVersion(applied, lastGood);
  const problem =
    isGood || isFinal ? trouble.message : `after ${applied.deadlineSeconds} s, ${trouble.message}`;
  if (isGood || lastGood === undefined || applied.keepFailed) {
    const message = `${problem}; ${trouble.remedy}`;
    const changes = { unreadySeconds: limitMs / 1000 };
    return { verdict: { state: isGood ? 'Degraded' : 'Failed', reason, message }, changes };
  }
  const message = `${problem}; the site has returned to ${lastGood.revision}; correct the Bundle at the hub`;
  return {
    verdict: { state: 'Failed', reason, message },
    changes: { ...begin(lastGood, progress), failure: { release: applied, reason, message } },
    afterMs: 0,
  };
}

/**
 * The verdict on a release that has failed and was rolled back. `running` is the verdict on the
 * last good release, which the site runs again.
 */
export function afterReturn(
  { release, reason, message }: NonNullable<BundleProgress['failure']>,
  running: Verdict | undefined,
): Verdict {
  if (running?.state !== 'Degraded') return { state: 'Failed', reason, message };
  const both = `${release.revision} has failed, and the revision before it is not ready either`;
  return { state: 'Failed', reason, message: `${both}: ${running.message}` };
}

function assessReady(applied: Release, progress: BundleProgress, readyMs: number): Assessment {
  const { lastGood, formerRevision } = progress;
  if (!isSameVersion(applied, lastGood) && readyMs < STABLE_MS) {
    const message = `all objects are ready, and must stay so for ${STABLE_MS / 1000} s`;
    const verdict = { state: 'Progressing', reason: 'Settling', message } as const;
    return { verdict, changes: {}, afterMs: STABLE_MS - readyMs };
  }
  const former = lastGood?.revision === applied.revision ? formerRevision : lastGood?.revision;
  return {
    verdict: READY,
    changes: {
      ...(progress.failure === undefined && { wasUnready: undefined }),
      phase: 'Settled',
      unreadySeconds: undefined,
      lastGood: applied,
      formerRevision: former,
    },
  };
}
