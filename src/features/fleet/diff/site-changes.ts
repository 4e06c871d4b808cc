/** What each site runs, and what it would run under a new spec. Pure. */

import { atOnce } from '../../../lib/event-loop/time-budget.ts';
import { isConditionTrue } from '../../../resources/common/conditions.ts';
import { divideReplicas } from '../cluster/rollout/divide-replicas.ts';
import { type Bundle, type BundleSpec, type StoredRevision, sourceOf } from '../kinds/bundle.ts';
import { revisionName } from '../kinds/bundle-revision.ts';
import type { BundleReport, ReplicaShare } from '../kinds/bundle-sections.ts';
import { labelChangesIn } from '../kinds/bundle-sequence.ts';
import { labelChangesOf, relabelledAtOf } from '../kinds/label-changes.ts';
import { CONNECTED } from '../kinds/names.ts';
import type { Site } from '../kinds/site.ts';
import {
  type NamedSite,
  namedSite,
  partsBySite,
  recipientsOf,
  type SitePart,
} from '../kinds/site-settings.ts';

/** All the inputs from which a site renders its objects. */
export type SiteRelease = SitePart & {
  readonly site: NamedSite;
  readonly replicas: readonly ReplicaShare[];
};

/** What a reader should know besides the objects. */
export type Remark = {
  readonly text: string;
  /** The diff may be wrong or incomplete. Default: false. */
  readonly isUnknown?: boolean;
};

export type SiteChange = {
  readonly site: Site;
  readonly before: SiteRelease | undefined;
  readonly after: SiteRelease | undefined;
  readonly remarks: readonly Remark[];
};

export type Comparison = {
  readonly name: string;
  readonly old: Bundle | undefined;
  readonly spec: BundleSpec;
  readonly sites: readonly Site[];
  /** By name, the revisions that sites run and that the hub still has. */
  readonly revisions: ReadonlyMap<string, StoredRevision>;
};

export const reportOf = ({ status }: Site, bundle: string): BundleReport | undefined =>
  status?.bundles?.find(({ name }) => name === bundle);

/** Returns one change for each site that runs the Bundle, or would run it under the new spec. */
export function siteChanges(comparison: Comparison): SiteChange[] {
  const { name, old, spec, sites, revisions } = comparison;
  const selectedBy = (one: BundleSpec) =>
    new Set(atOnce(recipientsOf(one, sites)).map(({ site }) => site));
  const present = old && revisionName(sourceOf(name, old.spec));
  const [wasSelected, selected] = [old && selectedBy(old.spec), selectedBy(spec)];
  const { selector, rollout } = old?.spec ?? spec;
  const former = new Map(
    [...revisions].map(([revision, { whole }]) => [
      revision,
      releasesOf({ ...whole, selector, rollout }, comparison),
    ]),
  );
  const [fallback, next] = [old && releasesOf(old.spec, comparison), releasesOf(spec, comparison)];
  return sites.flatMap((site) => {
    const report = reportOf(site, name);
    const applied = report?.applied;
    const after = selected.has(site) ? next(site) : undefined;
    if (report === undefined || applied === undefined) {
      const text = wasSelected?.has(site)
        ? 'Selected already, but nothing is installed yet.'
        : 'Enters the selection.';
      return after ? { site, before: undefined, after, remarks: [{ text }] } : [];
    }
    const known = applied === present ? fallback : former.get(applied);
    const remarks: Remark[] = [];
    if (!after)
      remarks.push({
        text: 'Leaves the selection, and removes the Bundle once that is confirmed.',
      });
    if (known === undefined)
      remarks.push({
        text: `the hub no longer has ${applied}, which runs there; this compares with ${present ?? 'nothing'}`,
        isUnknown: true,
      });
    else if (applied !== present)
      remarks.push({ text: `Runs ${applied}, which is not the Bundle's present revision.` });
    if (mayRunFormerLabels(site, report, revisions.get(applied)?.madeAtMs))
      remarks.push({
        text: 'what runs there may have the overlay and values of former labels, which the hub does not keep',
        isUnknown: true,
      });
    return { site, before: (known ?? fallback)?.(site), after, remarks };
  });
}

/**
 * Returns a function that gives a site's release under `spec`. It also works for a site that the
 * spec does not select, since such a site may still run the Bundle.
 */
function releasesOf(spec: BundleSpec, { old, sites }: Comparison): (site: Site) => SiteRelease {
  const { divide } = spec;
  const partAt = partsBySite(spec);
  const facts = (divide ? atOnce(recipientsOf(spec, sites)) : []).map(({ site, named }) => ({
    ...named,
    link: isConditionTrue(site, CONNECTED) ? ('up' as const) : ('down' as const),
    lastContactTime: site.status?.lastContactTime,
  }));
  const lostUntil = divide?.moveAfterSeconds ? old?.status?.lostUntil : undefined;
  const shares = divide && atOnce(divideReplicas(divide, facts, lostUntil));
  return (whole) => {
    const site = namedSite(whole);
    return { ...partAt(site), site, replicas: shares?.get(site.name) ?? [] };
  };
}

/**
 * True if what the site runs may have been rendered with labels that have changed since: the site
 * has not received its new labels, or has postponed or failed the change that they cause.
 * `madeAtMs` is the creation time of the revision that the site runs.
 */
function mayRunFormerLabels(
  site: Site,
  { sequence, state, revision, applied }: BundleReport,
  madeAtMs = 0,
): boolean {
  const { count } = labelChangesOf(site);
  // A site that is waiting for another revision gets its new labels only with that revision.
  const isBehind =
    revision === applied
      ? ['Held', 'Waiting', 'Failed'].includes(state)
      : relabelledAtOf(site) * 1000 >= madeAtMs;
  return labelChangesIn(sequence) < count || (count > 0 && isBehind);
}
