/**
 * Formats `skein fleet status` for a terminal. Any text may come from a site, so control characters
 * are escaped everywhere.
 */

import { escapeControls, formatTable, pasteable, pasteableKubectl } from '../../../cli/output.ts';
import { findCondition, isConditionTrue } from '../../../resources/common/conditions.ts';
import { ageOf } from '../../../resources/common/human-duration.ts';
import { matchesSelector, parseLabelSelector } from '../../../resources/common/labels.ts';
import { REMOVAL_HELD } from '../../../resources/common/removal.ts';
import type { Condition } from '../../../resources/generated/kinds.ts';
import type { Bundle } from '../kinds/bundle.ts';
import type { BundleReport } from '../kinds/bundle-sections.ts';
import { roundOf } from '../kinds/bundle-sequence.ts';
import type { Hub } from '../kinds/hub.ts';
import { CONNECTED } from '../kinds/names.ts';
import type { Site } from '../kinds/site.ts';
import type { SiteBundle } from '../kinds/site-bundle.ts';
import { factsOf } from '../kinds/site-facts.ts';
import type { SiteSummary } from '../kinds/summary.ts';

/** A Bundle without its spec, whose content and values may be secret. */
export type BundleOutline = Pick<Bundle, 'metadata' | 'status'>;

/** A cluster may be a hub, a site, or both. */
export type FleetStatus = {
  readonly sites: readonly Site[];
  readonly bundles: readonly BundleOutline[];
  readonly hub?: Hub;
  readonly siteBundles?: readonly SiteBundle[];
};

type Cell = string | number | undefined;
type Lines = readonly string[];

const REPORT_HEADER = ['STATE', 'APPLIED', 'DRIFT', 'MESSAGE'];
const OLD_MARK = '*';
export const OFFLINE_NOTE = `${OLD_MARK} is offline: what it has reported is as old as its last contact.`;

/**
 * The condition reasons whose message suggests a kubectl command and quotes nothing but object
 * names, so that it is safe to add the user's flags to that command. The messages of other reasons
 * may quote the output of a site's programs.
 */
const KUBECTL_REASONS = [
  'HubRestored',
  'NoSites',
  'SitesAhead',
  'StaleLabels',
  'UnknownSites',
  REMOVAL_HELD,
];

/**
 * Returns a condition's message. If Skein suggests a kubectl command in it, the flags with which
 * the user chose the cluster are added to that command.
 */
export function messageOfCondition({
  reason = '',
  message = '',
}: Pick<Condition, 'reason' | 'message'>): string {
  return KUBECTL_REASONS.includes(reason) ? pasteableKubectl(message) : message;
}

export function describeFleet(
  { sites, bundles, hub, siteBundles = [] }: FleetStatus,
  nowMs: number,
): string {
  const facts = sites.map(factsOf);
  const offline = facts.filter(({ isConnected }) => !isConnected).length;
  const unhealthy = facts.filter(({ isUnhealthy }) => isUnhealthy).length;
  const totals = `Sites: ${sites.length}, of which ${offline} offline and ${unhealthy} unhealthy.`;
  const isOnlySite = hub !== undefined && sites.length + bundles.length === 0;
  // The totals come last, where a long table cannot push them off the screen.
  return print([
    ...(hub ? ownBlocks(hub, siteBundles) : []),
    siteTable(sites, nowMs),
    isOnlySite ? [] : [totals, ...readmissionLines(sites)],
    bundleTable(bundles),
    bundles.flatMap(faultOf),
  ]);
}

export function describeSite(site: Site, nowMs: number): string {
  const { summary, bundles = [] } = site.status ?? {};
  const conditions = conditionLines(site);
  const labels = Object.entries(site.metadata.labels ?? {}).map((pair) => pair.join('='));
  return print([
    siteTable([site], nowMs),
    [
      `Labels: ${labels.join(',') || 'none'}`,
      ...(awaitsReadmission(site) ? conditions.map(pasteable) : conditions),
    ],
    summary ? problemLines(summary) : ['It has sent no summary yet.'],
    table(
      ['BUNDLE', ...REPORT_HEADER],
      bundles.map((report) => [report.name, ...reportCells(report)]),
    ),
  ]);
}

/** `sites` are the sites that the Bundle selects, or that still have the Bundle. */
export function describeBundle(
  bundle: BundleOutline,
  sites: readonly Site[],
  isSkipped = (_site: Site) => false,
): string {
  const rows = sites.map((site) => {
    const report = site.status?.bundles?.find(({ name }) => name === bundle.metadata.name);
    return [
      markedName(site),
      ...rolloutCells(bundle, site, { report, isSkipped: isSkipped(site) }),
    ];
  });
  return print([
    [...table(['SITE', ...REPORT_HEADER], rows), ...footnote(sites)],
    bundleTable([bundle]),
    [
      ...conditionLines(bundle).map(pasteable),
      ...(bundle.status?.failures ?? []).map(
        ({ site, message }) => `Failed at ${site}: ${message}`,
      ),
    ],
  ]);
}

function ownBlocks(hub: Hub, bundles: readonly SiteBundle[]): Lines[] {
  const { site, addresses } = hub.spec;
  const state = isConditionTrue(hub, CONNECTED) ? 'connected' : 'offline';
  return [
    [
      `This is the site ${site} of the hub at ${addresses.join(', ')}. It is ${state}.`,
      ...faultOf(hub),
    ],
    table(
      ['BUNDLE', 'HOLD', ...REPORT_HEADER],
      bundles.map(({ metadata, spec, status }) => [
        metadata.name,
        spec.hold ? 'yes' : 'no',
        ...reportCells(status?.report),
      ]),
    ),
  ];
}

function siteTable(sites: readonly Site[], nowMs: number): Lines {
  const ago = (time: string | undefined) => (time ? `${ageOf(time, nowMs)} ago` : 'never');
  const rows = sites.map((site) => {
    const { summary, bundles = [], version, lastContactTime } = site.status ?? {};
    const { isConnected, isUnhealthy, driftCount, bundleCounts } = factsOf(site);
    return [
      markedName(site),
      isUnhealthy ? findCondition(site, 'Healthy')?.reason : 'ok',
      summary?.versions || version,
      summary?.nodes,
      summary?.problemCount,
      `${bundleCounts.Ready ?? 0}/${bundles.length}`,
      driftCount,
      summary && ago(summary.lastBackupTime),
      isConnected ? 'now' : ago(lastContactTime),
    ];
  });
  const header = ['SITE', 'HEALTH', 'VERSION', 'NODES', 'PROBLEMS', 'BUNDLES', 'DRIFT'];
  return [...table([...header, 'LAST BACKUP', 'LAST CONTACT'], rows), ...footnote(sites)];
}

/** What to do about the first site that a restored hub refuses. */
function readmissionLines(sites: readonly Site[]): Lines {
  const first = sites.find(awaitsReadmission);
  return first ? faultOf(first) : [];
}

function awaitsReadmission({ status }: Site): boolean {
  return status?.readmission === 'Pending' || status?.laterLabels !== undefined;
}

function bundleTable(bundles: readonly BundleOutline[]): Lines {
  const rows = bundles.map(({ metadata, status = {} }) => {
    const { phase, revision, waveProgress, progress, sites } = status;
    const counts = [progress, sites?.updating, sites?.pending, sites?.failed];
    return [metadata.name, phase, revision, waveProgress, ...counts];
  });
  return table(
    ['BUNDLE', 'PHASE', 'REVISION', 'WAVE', 'READY', 'UPDATING', 'PENDING', 'FAILED'],
    rows,
  );
}

function problemLines({ problems, problemCount }: SiteSummary): Lines {
  if (problemCount === 0) return ['It has reported no problem.'];
  return [
    "Problems, in the site's own words. Their commands are for the site, not for the hub:",
    ...problems.flatMap(({ severity, cause, remedies }) => [
      `  ${severity}: ${cause}`,
      ...remedies.map(({ text, command }) => `    ${text}${command ? `: ${command}` : ''}`),
    ]),
    ...(problemCount > problems.length ? [`  and ${problemCount - problems.length} more`] : []),
    'A problem stays listed for a minute or more after it has ended.',
  ];
}

const driftOf = (report?: BundleReport): Cell => report?.drift?.join(',') || undefined;

function reportCells(report: BundleReport | undefined): Cell[] {
  return [report?.state ?? 'Pending', report?.applied, driftOf(report), report?.message];
}

/**
 * The cells of one site in a Bundle's table. The site's report may describe another revision than
 * the one that the hub rolls out. Its state is then replaced, since Ready would read as done.
 */
function rolloutCells(
  { status }: BundleOutline,
  { metadata }: Site,
  { report, isSkipped }: { readonly report: BundleReport | undefined; readonly isSkipped: boolean },
): Cell[] {
  const facts = [report?.applied, driftOf(report)];
  // Show Ahead only if the hub also counts sites as ahead. The Bundle is read before the Sites, so
  // a round that began between the two reads would make a site seem ahead.
  if (report && status?.sites?.ahead && roundOf(report.sequence) > (status.round ?? 0))
    return ['Ahead', ...facts, `${report.state}, from a later state of the hub`];
  const parsed = parseLabelSelector(status?.request?.selector ?? '');
  const isSelected =
    parsed.kind !== 'ok' || matchesSelector(parsed.selector, metadata.labels ?? {});
  if (report?.revision && (!isSelected || isSkipped)) {
    const { confirmed = [], admitted = [] } = status?.withdrawal ?? {};
    return confirmed.includes(metadata.name) || admitted.includes(metadata.name)
      ? ['Removing', ...facts, 'no longer selected; it removes the Bundle in its wave']
      : [REMOVAL_HELD, ...facts, 'no longer selected; it keeps the Bundle until that is confirmed'];
  }
  if (report?.state === 'Ready' && report.revision !== status?.revision)
    return ['Pending', ...facts, 'Ready with another revision'];
  return reportCells(report);
}

function conditionLines({ status }: Site | BundleOutline): Lines {
  return (status?.conditions ?? []).map(
    (one) => `${one.type}: ${one.status}${one.message ? `: ${messageOfCondition(one)}` : ''}`,
  );
}

function faultOf(object: Hub | Site | BundleOutline): Lines {
  const healthy = findCondition(object, 'Healthy');
  const faults = healthy?.status === 'False' ? [healthy, findCondition(object, REMOVAL_HELD)] : [];
  return faults.flatMap((one) =>
    one ? pasteable(`${object.metadata.name}: ${messageOfCondition(one)}`) : [],
  );
}

/** The site's name, followed by the mark that `OFFLINE_NOTE` explains if the site is offline. */
export function markedName(site: Site): string {
  return factsOf(site).isConnected ? site.metadata.name : `${site.metadata.name}${OLD_MARK}`;
}

function footnote(sites: readonly Site[]): Lines {
  if (sites.every((site) => factsOf(site).isConnected)) return [];
  return [OFFLINE_NOTE];
}

/** Returns no lines if there are no rows. Cells are escaped first, as that changes their width. */
function table(header: readonly string[], rows: readonly (readonly Cell[])[]): Lines {
  const escaped = rows.map((row) => row.map((cell) => escapeControls(String(cell ?? '-'))));
  return rows.length === 0 ? [] : formatTable(header, escaped).split('\n');
}

function print(blocks: readonly Lines[]): string {
  return blocks
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.map(escapeControls).join('\n'))
    .join('\n\n');
}
