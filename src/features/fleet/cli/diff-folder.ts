/** `skein fleet diff`: prints what `skein fleet apply` would change at each site. */

import type { Command } from 'commander';
import { siteName } from '../../../cli/cluster-access.ts';
import { escapeControls, pasteable, sayAside, sayVerbatim, toJson } from '../../../cli/output.ts';
import { didYouMean } from '../../../lib/near-miss.ts';
import { isConditionTrue } from '../../../resources/common/conditions.ts';
import { diffBundle, type SiteGroup } from '../diff/diff-bundle.ts';
import { reportOf, siteChanges } from '../diff/site-changes.ts';
import { invalid } from '../folder/file-tree.ts';
import type { BundleSpec, StoredRevision } from '../kinds/bundle.ts';
import { canonicalText } from '../kinds/bundle-content.ts';
import { CONNECTED } from '../kinds/names.ts';
import type { Site } from '../kinds/site.ts';
import { listSome } from '../submission/bundle-losses.ts';
import { readSubmission } from './apply-folder.ts';
import { markedName, OFFLINE_NOTE } from './describe-status.ts';
import type { RolloutFlags } from './rollout-flags.ts';
import { type Proposal, proposeBundle } from './submit-bundle.ts';

export type DiffOutcome = 'same' | 'different' | 'unknown';

type DiffFlags = RolloutFlags & { readonly at?: readonly string[]; readonly output?: string };

const VERBS = ['added', 'changed', 'deleted', 'kept'] as const;
const NAMES_PER_LINE = 8;

/** Writes nothing to the hub. Rejects for input that `skein fleet apply` would refuse. */
export async function diffFolder(command: Command, path: string): Promise<DiffOutcome> {
  const flags = command.opts<DiffFlags>();
  if (flags.wait || flags.yes || flags.dryRun)
    sayAside(
      'warning: --wait, --timeout, --yes and --dry-run have no effect here, since nothing is written',
    );
  const { name, submission } = await readSubmission(command, path, sayAside);
  const proposal = await proposeBundle(command, name, submission);
  const { old, spec, sites } = proposal;
  const isShown = choiceOf(flags.at, sites);
  const revisions = await runningRevisions(proposal);
  const changes = siteChanges({ name, old, spec, sites, revisions }).filter(({ site }) =>
    isShown(site),
  );
  const groups = await diffBundle(name, changes);

  const fields = old ? changedFields(old.spec, spec) : [];
  const outcome = old
    ? fields.length > 0
      ? `would change in ${fields.join(', ')}`
      : 'is unchanged'
    : 'would be created';
  const isOffline = changes.some(({ site }) => !isConditionTrue(site, CONNECTED));
  const blocks = [
    ...groups.filter(isWorthShowing).map(describeGroup),
    [
      ...groups.filter((one) => !isWorthShowing(one)).map(describeUnchanged),
      ...(changes.length === 0
        ? [`# ${flags.at ? 'None of these sites' : 'No site'} has the Bundle or would get it.`]
        : []),
      ...(isOffline ? [`# ${OFFLINE_NOTE}`] : []),
      `# bundle/${name} ${outcome}.`,
      ...obstaclesOf(proposal).map(pasteable),
    ],
  ];
  // `head` or a pager may not read all of it.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code !== 'EPIPE') throw error;
  });
  const result = outcomeOf(groups, flags.at === undefined && (!old || fields.length > 0));
  if (flags.output === 'json') {
    const named = groups.map((group) => ({
      ...group,
      sites: group.sites.map(({ metadata }) => metadata.name),
    }));
    sayVerbatim(
      toJson({ bundle: name, result, isNew: !old, changedFields: fields, groups: named }),
    );
  } else {
    sayVerbatim(blocks.map((lines) => lines.map(escapeControls).join('\n')).join('\n\n'));
  }
  return result;
}

function outcomeOf(groups: readonly SiteGroup[], isSpecNew: boolean): DiffOutcome {
  if (groups.some(({ remarks }) => remarks.some((one) => one.isUnknown))) return 'unknown';
  return isSpecNew || groups.some((one) => one.hasChange) ? 'different' : 'same';
}

function choiceOf(
  chosen: readonly string[] | undefined,
  sites: readonly Site[],
): (site: Site) => boolean {
  const names = sites.map(({ metadata }) => metadata.name);
  const unknown = chosen?.map(siteName).find((one) => !names.includes(one));
  if (unknown !== undefined)
    throw invalid(`--at: there is no site ${unknown}${didYouMean(unknown, names)}`);
  return ({ metadata }) => chosen?.includes(metadata.name) ?? true;
}

/**
 * Reads the revisions that sites report as applied. A site can report any name, so only the
 * revisions that the Bundle's status also lists are requested.
 */
async function runningRevisions({
  api,
  old,
  sites,
}: Proposal): Promise<Map<string, StoredRevision>> {
  const running = new Set(sites.map((site) => reportOf(site, api.name)?.applied));
  const { revision, request, goodRevisions = [] } = old?.status ?? {};
  const revisions = new Map<string, StoredRevision>();
  for (const name of new Set([revision, request?.revision, ...goodRevisions])) {
    const found = name !== undefined && running.has(name) && (await api.findRevision(name));
    if (found) revisions.set(name, found);
  }
  return revisions;
}

/** What would keep `apply` from bringing the changes to the sites. */
function obstaclesOf({ api, old, spec, plan }: Proposal): string[] {
  const { request, failure } = old?.status ?? {};
  const hasFailed =
    failure !== undefined &&
    request?.revision === plan.revision &&
    request.attempt === (spec.attempt ?? 0);
  return [
    ...(hasFailed ? ['# This revision has failed, so sites get it only with --retry.'] : []),
    ...(spec.paused ? [`# Its waves are paused until: skein fleet resume ${api.name}`] : []),
  ];
}

function changedFields(old: BundleSpec, next: BundleSpec): string[] {
  const fields = Object.keys({ ...old, ...next }).sort() as (keyof BundleSpec)[];
  return fields.filter((field) => canonicalText(old[field]) !== canonicalText(next[field]));
}

const isWorthShowing = ({ hasChange, remarks }: SiteGroup): boolean =>
  hasChange || remarks.length > 0;

function describeGroup({ sites, remarks, verbs, lines }: SiteGroup): string[] {
  const counts = VERBS.flatMap((verb) => {
    const { length } = verbs.filter((one) => one === verb);
    return length > 0 ? `${length} ${verb}` : [];
  });
  const isUnknown = remarks.some((one) => one.isUnknown);
  const names = sites.map(markedName);
  const rows = Array.from({ length: Math.ceil(names.length / NAMES_PER_LINE) }, (_, row) =>
    names.slice(row * NAMES_PER_LINE, (row + 1) * NAMES_PER_LINE).join(', '),
  );
  return [
    `=== ${countOf(sites)}: ${rows[0]}`,
    ...rows.slice(1).map((row) => `    ${row}`),
    ...remarks.map(({ text, isUnknown }) => `# ${isUnknown ? 'UNKNOWN: ' : ''}${text}`),
    ...(counts.length > 0 || !isUnknown ? [`# Objects: ${counts.join(', ') || 'no change'}.`] : []),
    ...lines,
  ];
}

const describeUnchanged = ({ sites }: SiteGroup): string =>
  `# No change at ${countOf(sites)}: ${listSome(sites.map(markedName))}`;

const countOf = ({ length }: readonly Site[]): string =>
  `${length} ${length === 1 ? 'site' : 'sites'}`;
