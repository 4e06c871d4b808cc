/** Which overlay and values of a Bundle a site gets. The hub and the commands share this. Pure. */

import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import {
  matchesLabelSelector,
  matchesSelector,
  requirementsOf,
} from '../../../resources/common/labels.ts';
import {
  type BundleSpec,
  mergeValues,
  type Overlay,
  type RevisionSettings,
  type Values,
  type WholeRevision,
} from './bundle.ts';
import type { BundleContent } from './bundle-content.ts';
import { withChanges } from './content-changes.ts';
import type { Labels } from './messages.ts';
import type { Site } from './site.ts';

export type NamedSite = { readonly name: string; readonly labels: Labels };

export type SiteSettings = { readonly overlay: Overlay | undefined; readonly values: Values };

/** `content` is the same object for all sites of one overlay, so it can be compared by identity. */
export type SitePart = SiteSettings & { readonly content: BundleContent };

/** A site that gets a spec, and what it gets. */
export type Recipient = SitePart & { readonly site: Site; readonly named: NamedSite };

/**
 * Returns a function that gives a site's overlay and merged values. Sites that match the same
 * rules, and have no entry in `valuesBySite`, get the same result object.
 */
export function settingsBySite(settings: RevisionSettings): (site: NamedSite) => SiteSettings {
  const { values = {}, valuesByLabel = [], valuesBySite = {}, overlays = [] } = settings;
  const rules = valuesByLabel.map((rule) => ({ ...rule, matches: matcherOf(rule) }));
  const matchers = overlays.map(matcherOf);
  const known = new Map<string, SiteSettings>();
  return (site) => {
    const at = matchers.findIndex((matches) => matches(site));
    const matched = rules.map(({ matches }) => matches(site));
    const key = `${at} ${matched.map(Number).join('')}`;
    let shared = known.get(key);
    if (shared === undefined) {
      const overlay = overlays[at];
      const layers = [...rules.filter((_, index) => matched[index]), overlay];
      shared = {
        overlay,
        values: layers.map((one) => one?.values ?? {}).reduce(mergeValues, values),
      };
      known.set(key, shared);
    }
    const own = Object.hasOwn(valuesBySite, site.name) ? valuesBySite[site.name] : undefined;
    return own ? { ...shared, values: mergeValues(shared.values, own) } : shared;
  };
}

/** As `settingsBySite`, with the content too. A skipped site is given the Bundle's base content. */
export function partsBySite(revision: WholeRevision): (site: NamedSite) => SitePart {
  const { content: base, overlays = [] } = revision;
  const settingsAt = settingsBySite(revision);
  const contents = new Map(overlays.map((one) => [one, withChanges(base, one.content)]));
  return (site) => {
    const { overlay, values } = settingsAt(site);
    return { overlay, values, content: (overlay && contents.get(overlay)) ?? base };
  };
}

/** Returns the sites that the selector matches and that no overlay skips, with what each gets. */
export function* recipientsOf(spec: BundleSpec, sites: readonly Site[]): Steps<Recipient[]> {
  const partAt = partsBySite(spec);
  const recipients: Recipient[] = [];
  for (const site of sites) {
    const named = namedSite(site);
    const part = matchesLabelSelector(spec.selector, named.labels) && partAt(named);
    if (part && !part.overlay?.skip) recipients.push({ ...part, site, named });
    yield;
  }
  return recipients;
}

export const namedSite = ({ metadata: { name, labels = {} } }: Site): NamedSite => ({
  name,
  labels,
});

/** The names of the sites that the settings mention, each with the first field that does. */
export function sitesNamedIn({
  valuesBySite = {},
  overlays = [],
}: RevisionSettings): Map<string, string> {
  const fields = new Map(Object.keys(valuesBySite).map((name) => [name, 'valuesBySite']));
  for (const { name, sites = [] } of overlays)
    for (const site of sites) if (!fields.has(site)) fields.set(site, `the overlay ${name}`);
  return fields;
}

function matcherOf({
  sites,
  selector = {},
}: Pick<Overlay, 'sites' | 'selector'>): (site: NamedSite) => boolean {
  const names = sites && new Set(sites);
  const requirements = requirementsOf(selector);
  return ({ name, labels }) =>
    (names?.has(name) ?? true) &&
    requirements !== undefined &&
    matchesSelector(requirements, labels);
}
