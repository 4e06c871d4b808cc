/** Counts and names the objects whose verdict is unknown. Pure. */

import type { Unobserved } from '../../contracts/diagnostics.ts';

/** The reason of an observation that should have been possible, and was not made. */
export const PROBE_MISSED = 'ProbeMissed';

const NAMED_MAX = 5;
const NONE: Unobserved = { count: 0, missedCount: 0, objects: [] };

/** Returns `earlier` with one more object. */
export function addUnobserved(
  earlier: Unobserved | undefined,
  { subject, reason, cause }: Unobserved['objects'][number],
): Unobserved {
  const { count, missedCount, objects } = earlier ?? NONE;
  const isMissed = reason === PROBE_MISSED;
  const all = objects.toSpliced(isMissed ? missedCount : count, 0, { subject, reason, cause });
  return {
    count: count + 1,
    missedCount: missedCount + Number(isMissed),
    objects: all.slice(0, NAMED_MAX),
  };
}
