/** Builds a site's reports on its Bundles for the hub, and their condition Healthy. Pure. */

import {
  BUNDLES_PER_SITE_MAX,
  type BundleAssignment,
  type BundleReport,
  MESSAGE_CHARACTERS_MAX,
} from '../../kinds/bundle-sections.ts';
import { bytesOf } from '../../kinds/messages.ts';
import type { BundleProgress, SiteBundle, StoredAssignment } from '../../kinds/site-bundle.ts';
import { isSameAttempt, type Verdict } from './decide-bundle.ts';

/** How a Bundle stands after a reconcile. `running` is the verdict on the applied release. */
export type Standing = { readonly verdict: Verdict; readonly running: Verdict | undefined };

/** The reasons of failures that are specific to this site, and say nothing about the revision. */
const OWN_FAULTS = [
  'AccountMissing',
  'ContentMissing',
  'FetchFailed',
  'Forbidden',
  'HelmMissing',
  'HelmUnusable',
  'NotApplicable',
  'ValueMissing',
];
/** Stays below the size limit of a report section (`REPORT_BYTES_MAX`). */
const REPORTS_BYTES_MAX = 30 * 1024;
const ELLIPSIS = ' ... ';

/** Cuts the middle, since the remedy comes last. */
export function shorten(text: string, lengthMax = MESSAGE_CHARACTERS_MAX): string {
  if (text.length <= lengthMax) return text;
  const tail = Math.floor(lengthMax / 3);
  return `${text.slice(0, lengthMax - tail - ELLIPSIS.length)}${ELLIPSIS}${text.slice(-tail)}`.toWellFormed();
}

/**
 * Returns the condition Healthy. It considers both verdicts, so that an assigned release that is
 * still waiting does not hide that the running release is broken.
 */
export function healthyOf({ verdict, running }: Standing) {
  const fault = [verdict, running].find(
    (one) => one?.state === 'Failed' || one?.state === 'Degraded' || one?.removalToken,
  );
  const { state, reason, message } = fault ?? verdict;
  const isOpen = state === 'Progressing' || (state !== 'Removed' && running?.state !== 'Ready');
  const status = isOpen ? 'Unknown' : 'True';
  return { type: 'Healthy', status: fault ? 'False' : status, reason, message: shorten(message) };
}

/** The report on one Bundle, without its name and drift. */
export function reportOf(
  { id, sequence, release, staged }: StoredAssignment,
  { applied, failure, wasUnready }: BundleProgress,
  { verdict: { state, reason, message, removalToken }, running }: Standing,
): Omit<BundleReport, 'name'> {
  const hasBegun = isSameAttempt(release, applied) || isSameAttempt(release, failure?.release);
  const isUnready = hasBegun ? wasUnready : running && running.state !== 'Ready';
  return {
    sequence,
    assignment: id,
    state,
    reason,
    message: shorten(message),
    ...(release && { revision: release.revision }),
    ...(applied && { applied: applied.revision }),
    ...(removalToken && { removalToken }),
    ...(staged && { staged }),
    ...((isUnready || OWN_FAULTS.includes(reason)) && { excused: true }),
  };
}

/** The report section. `assigned` has the hub's last assignments, by name. */
export function reportsOf(
  bundles: readonly SiteBundle[],
  assigned: ReadonlyMap<string, BundleAssignment>,
): BundleReport[] {
  const isAhead = ({ name, sequence }: BundleReport): boolean =>
    sequence > (assigned.get(name)?.sequence ?? Infinity);
  const reports = bundles
    .flatMap(({ status }) => status?.report ?? [])
    .filter((report) => report.state !== 'Removed' || isAhead(report))
    .sort((one, other) => Number(assigned.has(other.name)) - Number(assigned.has(one.name)))
    .slice(0, BUNDLES_PER_SITE_MAX)
    .sort((one, other) => (one.name < other.name ? -1 : 1));
  let excess = bytesOf(reports) - REPORTS_BYTES_MAX;
  return reports.map((report) => {
    if (excess <= 0) return report;
    const brief = { ...report, message: 'see the SiteBundle', drift: [] };
    excess -= bytesOf(report) - bytesOf(brief);
    return brief;
  });
}
