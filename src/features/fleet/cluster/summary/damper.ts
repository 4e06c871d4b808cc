/** Decides when a change of a site's summary is sent; the README has the rules. Pure. */

import { isDeepStrictEqual } from 'node:util';
import { TokenBucket } from '../../../../lib/token-bucket.ts';
import { bytesOf } from '../../kinds/messages.ts';
import type { SiteSummary } from '../../kinds/summary.ts';
import { type FoundProblem, type Observation, summarize } from './summarize.ts';

type Sighting = { readonly problem: FoundProblem; readonly atMs: number };
type Report = {
  readonly summary: SiteSummary;
  readonly problemKeys: string;
  readonly atMs: number;
};

const LINGER_MS = 60_000;
const REWORD_MS = 3_600_000;
const BYTES_PER_DAY = 500_000;
const BURST_BYTES = 64_000;
/**
 * The part of the budget that is reserved for changes of nodes and versions, so that flapping pods
 * cannot delay the report of a lost node.
 */
const RESERVE_BYTES = BURST_BYTES / 2;
/**
 * Charged for each report, for the packets around it. This also limits the number of reports, and
 * so the writes at the hub.
 */
const OVERHEAD_BYTES = 1_000;

export class Damper {
  #sightings = new Map<string, Sighting>();
  #last: Report | undefined;
  readonly #bytes = new TokenBucket({ burst: BURST_BYTES, everyMs: 86_400_000 / BYTES_PER_DAY });

  /** Returns the summary to report now, if any. `nowMs` is monotonic. */
  next(observation: Observation, nowMs: number): SiteSummary | undefined {
    const problems = this.#withLingering(observation.problems, nowMs);
    const summary = summarize({ ...observation, problems });
    const report = { summary, problemKeys: [...this.#sightings.keys()].sort().join(), atMs: nowMs };
    const costBytes = bytesOf(summary) + OVERHEAD_BYTES;
    const leftBytes = this.#bytes.tokens(nowMs) - costBytes;
    if (this.#last && !isWorthIt(this.#last, report, leftBytes)) return undefined;
    this.#last = report;
    this.#bytes.take(nowMs, costBytes);
    return summary;
  }

  /** Returns the current problems, then those that have ended a moment ago. */
  #withLingering(current: readonly FoundProblem[], nowMs: number): FoundProblem[] {
    const sightings = new Map(current.map((problem) => [keyOf(problem), { problem, atMs: nowMs }]));
    for (const [key, sighting] of this.#sightings) {
      if (!sightings.has(key) && nowMs - sighting.atMs < LINGER_MS) sightings.set(key, sighting);
    }
    this.#sightings = sightings;
    return [...sightings.values()].map(({ problem }) => problem);
  }
}

function isWorthIt(last: Report, next: Report, leftBytes: number): boolean {
  const differs = (field: keyof SiteSummary) => last.summary[field] !== next.summary[field];
  if (differs('nodes') || differs('versions')) return leftBytes >= 0;
  if (leftBytes < RESERVE_BYTES || isDeepStrictEqual(last.summary, next.summary)) return false;
  return (
    differs('lastBackupTime') ||
    last.problemKeys !== next.problemKeys ||
    next.atMs - last.atMs >= REWORD_MS
  );
}

function keyOf({ severity, reason, subject, part }: FoundProblem): string {
  return [severity, reason, subject?.kind, subject?.namespace, subject?.name, part].join('/');
}
