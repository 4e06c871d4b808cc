/** Decides when a volume starts to track generations, and when it is scrubbed. Pure. */

import { COPIES_WANTED } from '../../../../resources/storage/replicated/replicated-volume.ts';
import { copiesDiffer } from '../../../../resources/storage/replicated/scrub.ts';
import { SCRUB_INTERVAL_SECONDS } from '../../kinds/scrub.ts';
import { type Action, isGood, msSince, type Situation, type VolumeFacts, write } from './facts.ts';

/**
 * The feature level is polled: no watch reports that the level has risen, or that the CRD has
 * gained the fields of that level.
 */
const LEVEL_POLL_MS = 30_000;
/** A node scrubs one volume at a time, so a scrub may wait long for its turn. */
const QUEUED_MS_MAX = 86_400_000;
/**
 * On top of QUEUED_MS_MAX, a scrub may take this many times as long as reading the volume once at
 * the permitted rate. The two nodes read their copies one after the other, and each may reach only
 * half of that rate.
 */
const READS_MAX = 4;
/** A scrub that failed is repeated after this long, unless the interval is shorter. */
const REPEAT_MS = 86_400_000;

/** The next step towards generations or a scrub. It is the controller's least urgent decision. */
export function decideChecks(situation: Situation): Action | undefined {
  const { status, hasIntegrityLevel, isDue } = situation;
  if (status.generations) return canScrub(situation) ? decideScrub(situation) : undefined;
  if (hasIntegrityLevel === undefined) return undefined;
  isDue(0, LEVEL_POLL_MS);
  return hasIntegrityLevel ? write({ kind: 'track-generations' }) : undefined;
}

/** True if the volume has two copies to compare. */
export function canScrub(facts: VolumeFacts): boolean {
  return facts.status.copies.filter((copy) => isGood(facts, copy)).length >= COPIES_WANTED;
}

function decideScrub(situation: Situation): Action | undefined {
  const { spec, status, unchangedMs, isDue } = situation;
  const { requestedAt, last, failure } = status.scrub ?? {};
  if (requestedAt !== undefined) {
    const readMs = (1000 * spec.sizeBytes) / spec.rebuildBytesPerSecond;
    const waitedMs = Math.min(msSince(situation, requestedAt), unchangedMs);
    if (!isDue(waitedMs, QUEUED_MS_MAX + READS_MAX * readMs)) return undefined;
    const error = 'it did not end in time; the nodes of all copies need release 0.5 or later';
    return write({ kind: 'cancel-scrub', error });
  }
  const intervalMs = (spec.scrubIntervalSeconds ?? SCRUB_INTERVAL_SECONDS) * 1000;
  const since = failure?.at ?? last?.at ?? status.seededAt;
  if (intervalMs === 0 || since === undefined || copiesDiffer(status)) return undefined;
  const pauseMs = failure ? Math.min(intervalMs, REPEAT_MS) : intervalMs;
  return isDue(msSince(situation, since), pauseMs) ? write({ kind: 'request-scrub' }) : undefined;
}
