/** `skein fleet status`: reads the objects that a question needs, with the user's rights. */

import { isRefusal, SKEIN_GROUP } from '../../../cli/api/client.ts';
import { connect } from '../../../cli/api/connect.ts';
import type { KubeconfigFlags } from '../../../cli/cluster-access.ts';
import { escapeControls, pasteable, toJson } from '../../../cli/output.ts';
import type { SkeinError } from '../../../lib/errors.ts';
import { matchesLabelSelector } from '../../../resources/common/labels.ts';
import { invalid } from '../folder/file-tree.ts';
import type { Bundle } from '../kinds/bundle.ts';
import type { Hub } from '../kinds/hub.ts';
import type { Site } from '../kinds/site.ts';
import type { SiteBundle } from '../kinds/site-bundle.ts';
import { factsOf } from '../kinds/site-facts.ts';
import { namedSite, settingsBySite } from '../kinds/site-settings.ts';
import {
  type BundleOutline,
  describeBundle,
  describeFleet,
  describeSite,
  type FleetStatus,
} from './describe-status.ts';

export type StatusQuestion = {
  /** `<site>`, `site/<name>` or `bundle/<name>`. Default: everything. */
  readonly what?: string | undefined;
  readonly selector?: string;
  readonly unhealthy?: boolean;
  /** Default text. */
  readonly output?: 'text' | 'json';
};

type Warn = (line: string) => void;

const TARGET = /^(?:(site|bundle)s?\/)?([a-z0-9][-a-z0-9.]{0,252})$/;
/** A page of the largest objects must fit into the output of one kubectl. */
const PAGE_LENGTHS = { sites: 100, bundles: 8, hubs: 1, sitebundles: 16 } as const;
const LIST_ALL = '"skein fleet status" alone shows what there is, also at a site';
const NO_FLEET =
  'This cluster has no sites and no hub. Run `skein fleet token` at a hub, and `skein fleet join` at a site.';

/**
 * Returns the text to print. Rejects with config-invalid for an invalid question, and with the
 * errors of `askKubectl`.
 */
export async function readStatus(
  flags: KubeconfigFlags,
  question: StatusQuestion,
  warn: Warn,
): Promise<string> {
  const { what, selector, unhealthy, output } = question;
  const isJson = output === 'json';
  const isFiltered = selector !== undefined || unhealthy === true;
  if (what === undefined) {
    const status = await readFleet(flags, question, warn);
    if (isJson) return toJson(status);
    const isEmpty = status.sites.length + status.bundles.length === 0 && !status.hub;
    return isEmpty && !isFiltered ? pasteable(NO_FLEET) : describeFleet(status, Date.now());
  }
  const [, kind, name] = TARGET.exec(what) ?? [];
  if (!name) {
    throw invalid(`expected the name of a site or bundle/<name>, got ${JSON.stringify(what)}`);
  }
  if (kind === 'bundle') {
    const whole = await find<Bundle>(flags, 'bundles', name);
    if (!whole) throw absent(`Bundle ${name}; ${LIST_ALL}`);
    const isSkipped = skipsOf(whole);
    const all = await readSites(flags, question);
    const sites = all.filter((site) => concerns(whole, site, isSkipped));
    const bundle = outlineOf(whole);
    return isJson ? toJson({ bundle, sites }) : describeBundle(bundle, sites, isSkipped);
  }
  if (isFiltered) {
    throw invalid('--selector and --unhealthy choose among sites; leave them out, or the name');
  }
  const site = await find<Site>(flags, 'sites', name);
  if (!site)
    throw absent(`Site ${name}; ${LIST_ALL}. For a Bundle: skein fleet status bundle/${name}`);
  return isJson ? toJson({ site }) : describeSite(site, Date.now());
}

/**
 * A user may be allowed to list Sites but not Bundles. So if the API refuses to list another kind
 * than Sites, that kind is left out with a warning.
 */
async function readFleet(
  flags: KubeconfigFlags,
  question: StatusQuestion,
  warn: Warn,
): Promise<FleetStatus> {
  const leaveOut = (error: unknown): never[] => {
    if (!isRefusal(error)) throw error;
    warn(`left out: ${escapeControls(error.message.trim())}`);
    return [];
  };
  const sites = await readSites(flags, question);
  const bundles = (await list<Bundle>(flags, 'bundles').catch(leaveOut)).map(outlineOf);
  const [hub] = await list<Hub>(flags, 'hubs').catch(leaveOut);
  if (!hub) return { sites, bundles };
  return {
    sites,
    bundles,
    hub,
    siteBundles: await list<SiteBundle>(flags, 'sitebundles').catch(leaveOut),
  };
}

async function readSites(
  flags: KubeconfigFlags,
  { selector, unhealthy }: StatusQuestion,
): Promise<Site[]> {
  const sites = await list<Site>(flags, 'sites', selector);
  const { compare } = new Intl.Collator('en', { numeric: true });
  return sites
    .filter((site) => !unhealthy || factsOf(site).isUnhealthy)
    .sort((a, b) => compare(a.metadata.name, b.metadata.name));
}

/**
 * Returns a test of whether an overlay skips a site. After an undo, the overlays in the spec are
 * not those of the revision in force, so no site counts as skipped.
 */
function skipsOf({ spec, status }: Bundle): (site: Site) => boolean {
  const settingsAt = settingsBySite(status?.revision === status?.request?.revision ? spec : {});
  return (site) => settingsAt(namedSite(site)).overlay?.skip ?? false;
}

function concerns(
  { metadata, spec }: Bundle,
  site: Site,
  isSkipped: (site: Site) => boolean,
): boolean {
  const hasIt = site.status?.bundles?.some(({ name }) => name === metadata.name);
  return hasIt || (matchesLabelSelector(spec.selector, site.metadata.labels) && !isSkipped(site));
}

/** Drops the spec, which may be secret, and the annotations, where kubectl keeps a copy of it. */
function outlineOf({ metadata: { name, labels = {} }, status = {} }: Bundle): BundleOutline {
  return { metadata: { name, labels }, status };
}

function list<T>(
  flags: KubeconfigFlags,
  plural: keyof typeof PAGE_LENGTHS,
  labelSelector = '',
): Promise<T[]> {
  const limit = String(PAGE_LENGTHS[plural]);
  return connect(flags).list(`${SKEIN_GROUP}/${plural}`, { limit, labelSelector });
}

function find<T>(flags: KubeconfigFlags, plural: string, name: string): Promise<T | undefined> {
  return connect(flags).find(`${SKEIN_GROUP}/${plural}/${encodeURIComponent(name)}`);
}

const absent = (what: string): SkeinError => invalid(`this cluster has no ${what}`);
