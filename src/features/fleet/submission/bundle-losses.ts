/**
 * Finds what a new spec takes away from sites. The waves of a roll-out cannot catch such a mistake,
 * because a site stays healthy when its objects are deleted.
 */

import type { Located } from '../../../../agents/common/manifests/applications.ts';
import { sameJson } from '../../../resources/common/equality.ts';
import { confirmationsOf, REMOVAL_HELD } from '../../../resources/common/removal.ts';
import { canonicalName } from '../../../resources/core/pod/image-name.ts';
import { manifestOf } from '../cluster/bundles/render.ts';
import { chartNameOf, unpackEntries } from '../folder/pack-chart.ts';
import { OVERLAYS } from '../folder/plan.ts';
import type { CarriedImage } from '../kinds/artifacts.ts';
import type { Bundle, BundleSpec } from '../kinds/bundle.ts';
import { advanceToken } from '../kinds/bundle-confirmations.ts';
import { type BundleContent, canonicalText } from '../kinds/bundle-content.ts';
import { labelChangesOf } from '../kinds/label-changes.ts';
import { REMOTE_CHART_FILE, remoteReleaseOf } from '../kinds/remote-chart.ts';
import type { Site } from '../kinds/site.ts';
import type { Recipient } from '../kinds/site-settings.ts';
import { objectNamesOf } from './bundle-preview.ts';
import { foreseeRemoval } from './site-plan.ts';

export type Loss = {
  readonly text: string;
  /**
   * Names the flags that would avoid the loss. It is separate from `text`, because a GitRepository
   * has no flags. Default: none.
   */
  readonly advice?: string;
  readonly needsConsent: boolean;
  /** True if a site holds the change until it is confirmed. Default: false. */
  readonly isLarge?: boolean;
};

type Change = {
  readonly spec: BundleSpec;
  readonly revision: string;
  /** The sites that the user was told would lose the Bundle. */
  readonly dropped: readonly Site[];
  readonly hasConsent: boolean;
};

/** `title` names the object in messages. */
type Part = Located & { readonly title: string; readonly isRelease?: true };

const NAMES_SHOWN_MAX = 5;

/** The sites that have the Bundle, or are to have it. `recipients` are the recipients of `old`. */
export function sitesWith(
  name: string,
  old: Bundle | undefined,
  {
    sites,
    recipients,
  }: { readonly sites: readonly Site[]; readonly recipients: readonly Recipient[] },
): Site[] {
  // After a restore, the selector and the labels may be older than what sites were given.
  const mayBeOutdated = old === undefined || Boolean(old.status?.sites?.ahead);
  const reportsIt = ({ status }: Site) =>
    status?.bundles?.some((one) => one.name === name && one.state !== 'Removed');
  const selected = new Set(recipients.map(({ site }) => site));
  return sites.filter((site) => selected.has(site) || (mayBeOutdated && reportsIt(site)));
}

/** True if a later revision is held, and all sites that run the Bundle still run `revision`. */
export function undoesHeldChange(name: string, revision: string, sites: readonly Site[]): boolean {
  const reports = sites
    .flatMap(({ status }) => status?.bundles ?? [])
    .filter((one) => one.name === name && one.applied !== undefined);
  return (
    reports.some(({ reason }) => reason === REMOVAL_HELD) &&
    reports.every(({ applied }) => applied === revision)
  );
}

/**
 * Returns the objects, release, values and images that `next` drops. Losing all objects or all
 * values needs consent, because it suggests a wrong folder or a forgotten flag.
 */
export async function lossesOf(name: string, old: BundleSpec, next: BundleSpec): Promise<Loss[]> {
  const losses = sameJson(old.content, next.content)
    ? []
    : await droppedObjects(name, old.content, next.content);
  const [from, to] = [old, next].map(
    ({ content }) => content.chart && (content.releaseName ?? name),
  );
  if (from && to && from !== to)
    losses.push({
      text: `This uninstalls the release ${from}, and installs ${to} without its data.`,
      needsConsent: true,
    });
  const hasValues = ({ values, valuesByLabel, valuesBySite, overlays = [] }: BundleSpec) =>
    [values, valuesByLabel, valuesBySite, ...overlays.map((one) => one.values)].some(
      (layer) => Object.keys(layer ?? {}).length > 0,
    );
  // Only charts need this check. Manifests fail to render without a value, but a chart silently
  // falls back on its defaults.
  const hasChart = next.content.chart || remoteReleaseOf(next.content);
  if (hasChart && hasValues(old) && !hasValues(next))
    losses.push({
      text: "This drops all of the chart's values.",
      advice: 'To keep them, give --values or --set again.',
      needsConsent: true,
    });
  const carried = next.content.images?.map(repositoryOf) ?? [];
  for (const image of old.content.images ?? [])
    if (image.keepName && !carried.includes(repositoryOf(image)))
      losses.push({
        text: `This deletes the image ${image.name} at the sites.`,
        advice: 'To keep it, give --image again.',
        needsConsent: true,
      });
  return losses;
}

/** Returns the losses that arise if `next` drops values or overlays that were for certain sites. */
export async function lossesOfOwnParts(old: BundleSpec, next: BundleSpec): Promise<Loss[]> {
  const losses: Loss[] = [];
  const names = Object.keys(old.valuesBySite ?? {}).filter(
    (site) => !Object.hasOwn(next.valuesBySite ?? {}, site),
  );
  if (names.length > 0)
    losses.push({
      text: `This drops the values that are given by name for ${listSome(names)}.`,
      needsConsent: false,
    });
  // Once no overlay has a folder, `overlays/` is read like any other folder, for all sites.
  if (old.overlays?.some((one) => one.content)) {
    const exposed = (await overlayFilesOf(next.content)).difference(
      await overlayFilesOf(old.content),
    );
    if (exposed.size > 0)
      losses.push({
        text: `This sends ${listSome([...exposed])} to all sites, since no overlay has a folder now. To prevent that, remove ${OVERLAYS}/.`,
        needsConsent: true,
      });
  }
  return losses;
}

/**
 * Returns the words for `skein.io/confirm-removal` that record the user's consent for the hub and
 * the sites. Undefined means that the annotation stays as it is.
 */
export function confirmationsFor(
  old: Bundle | undefined,
  { spec, revision, dropped, hasConsent }: Change,
): string[] | undefined {
  const isSame = canonicalText(old?.spec) === canonicalText(spec);
  if (old && isSame) {
    // A site that is offline, or waits for its maintenance window, may still come to hold a
    // removal. So consent is recorded as long as some site is not ready.
    const { conditions, sites } = old.status ?? {};
    const mayHold =
      sites?.ready !== sites?.selected || conditions?.some((one) => one.reason === REMOVAL_HELD);
    return hasConsent && mayHold ? [...confirmationsOf(old.metadata), revision] : undefined;
  }
  // Keep the confirmations if the revision is the same: a site that is behind may still have to
  // prune for it.
  if (!hasConsent) return old?.status?.request?.revision === revision ? undefined : [];
  const generation = Number(old?.metadata.generation ?? 0) + 1;
  const tokens = dropped.map((site) =>
    advanceToken(
      { name: site.metadata.name, labelChanges: labelChangesOf(site).count },
      generation,
    ),
  );
  return [revision, ...tokens];
}

/**
 * Such as `chart default/shop`, or undefined without a chart. Rejects if the chart is unreadable.
 */
export async function chartOf(content: BundleContent): Promise<string | undefined> {
  const { chart, namespace = 'default' } = content;
  return chart && `chart ${namespace}/${await chartNameOf(Buffer.from(chart, 'base64'))}`;
}

/** Joins the first few names with commas. */
export const listSome = (names: readonly string[]): string =>
  `${names.slice(0, NAMES_SHOWN_MAX).join(', ')}${names.length > NAMES_SHOWN_MAX ? ', ...' : ''}`;

const repositoryOf = ({ name }: CarriedImage): string => canonicalName(name).replace(/:[^/]*$/, '');

async function overlayFilesOf({ files = [], chart }: BundleContent): Promise<Set<string>> {
  const packed = chart ? await unpackEntries(Buffer.from(chart, 'base64')).catch(() => []) : [];
  const names = [
    ...files.map(({ name }) => name),
    ...packed.map(({ header }) => header.name.replace(/^[^/]*\//, '')),
  ];
  return new Set(names.filter((name) => name.startsWith(`${OVERLAYS}/`)));
}

async function droppedObjects(
  name: string,
  old: BundleContent,
  next: BundleContent,
): Promise<Loss[]> {
  // Old content that cannot be read counts as empty: no site has applied it, and the user must be
  // able to replace it.
  const before = await partsOf(name, old).catch((): Part[] => []);
  const after = await partsOf(name, next);
  const { removed, kept, held } = await foreseeRemoval(before, after);
  // A release whose HelmChart stays may still get another chart or namespace.
  const titles = new Set(after.map(({ title }) => title));
  const dropped = new Set([...removed, ...kept]);
  const isGone = (one: Part) => (one.isRelease ? !titles.has(one.title) : dropped.has(one));
  // A Namespace is never deleted, and each Upgrade has a name of its own.
  const counted = before.filter(
    ({ kind, otherHook }) => !otherHook && kind !== 'Namespace' && kind !== 'Upgrade',
  );
  const gone = counted.filter(isGone).map(({ title }) => title);
  if (gone.length === 0) return [];
  const needsConsent = gone.length === counted.length;
  const text = needsConsent
    ? `This drops all that the Bundle has: ${listSome(gone)}.`
    : `This drops ${listSome(gone)}.`;
  const advice = needsConsent && { advice: 'For a second Bundle, give --name.' };
  return [{ text, ...advice, needsConsent, isLarge: held !== undefined }];
}

/** The content's objects, with a HelmChart for its chart. */
async function partsOf(bundle: string, content: BundleContent): Promise<Part[]> {
  const { namespace = 'default', releaseName = bundle } = content;
  const remote = remoteReleaseOf(content);
  const parts = (await objectNamesOf(content)).map(
    (one): Part =>
      remote && one.file === REMOTE_CHART_FILE
        ? { ...one, title: `release ${namespace}/${remote.name}`, isRelease: true }
        : { ...one, title: `${one.kind} ${one.namespace}/${one.name}` },
  );
  const title = await chartOf(content);
  if (title === undefined) return parts;
  const id = { apiVersion: 'helm.cattle.io/v1', kind: 'HelmChart', namespace, name: releaseName };
  return [...parts, { ...manifestOf(id), title, isRelease: true }];
}
