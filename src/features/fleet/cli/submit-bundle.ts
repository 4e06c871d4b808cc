/** Checks a Bundle against the hub's sites, writes it if it has changed, and says what follows. */

import type { Command } from 'commander';
import { askToGoOn } from '../../../cli/confirm.ts';
import { escapeControls } from '../../../cli/describe-why.ts';
import { say, sayAside } from '../../../cli/output.ts';
import { messageOf } from '../../../lib/errors.ts';
import { formatLabelSelector, matchesLabelSelector } from '../../../resources/common/labels.ts';
import type { LabelSelector } from '../../../resources/generated/kinds.ts';
import type { Bundle, BundleSpec, Settings } from '../kinds/bundle.ts';
import { type BundleContent, unpackFiles } from '../kinds/bundle-content.ts';
import { requestOf } from '../kinds/bundle-request.ts';
import type { Site } from '../kinds/site.ts';
import { previewBundle } from '../wiring/bundle-preview.ts';
import { awaitRollout } from './await-rollout.ts';
import { BundleApi, invalid } from './bundle-api.ts';
import {
  confirmationsFor,
  listSome,
  lossesOf,
  sitesWith,
  undoesHeldChange,
} from './bundle-losses.ts';
import { completeSpec, policyOf, selectorOf } from './bundle-settings.ts';
import { checkReleaseName, secondReleases } from './release-name.ts';
import type { RolloutFlags } from './rollout-flags.ts';

export type Submission = Settings & { readonly content: BundleContent };

/** `command` has the flags of `addRolloutFlags`, which override the submission. */
export async function submitBundle(
  command: Command,
  name: string,
  submission: Submission,
): Promise<void> {
  const flags = command.opts<RolloutFlags>();
  const refuse = (error: unknown) => Promise.reject(invalid(messageOf(error)));
  await unpackFiles(submission.content).catch(refuse);
  const api = await BundleApi.open(command, name);
  const [old, sites] = await Promise.all([api.find(), api.sites()]);
  const spec = specOf(submission, flags, old);
  const { revision } = await requestOf(name, spec).catch(refuse);
  const selected = matching(spec.selector, sites);
  const dropped = [...new Set(sitesWith(name, old, sites)).difference(new Set(selected))];
  if (old && selected.length === 0 && dropped.length > 0)
    throw invalid(
      `${formatLabelSelector(spec.selector)} matches no site, so all would remove ${name}; correct it, or use "kubectl delete bundle ${name}"`,
    );
  checkReleaseName(name, spec.content, selected);
  const warnings = await previewBundle(name, spec, selected).catch(refuse);
  if (!old) warnings.push(...(await secondReleases(api, spec.content, selected)));
  if (sites.length === 0)
    warnings.push('this cluster has no sites; "skein fleet token" invites one');
  else warnings.push(...unmatched(spec, selected));
  for (const warning of warnings) sayAside(`warning: ${escapeControls(warning)}`);

  const isUndo = undoesHeldChange(name, revision, sites);
  const losses = old && !isUndo ? await lossesOf(name, old.spec, spec) : [];
  if (dropped.length > 0)
    losses.push({
      text: `This removes ${name} from ${describeSites(dropped)}.`,
      needsConsent: true,
    });
  const lines = losses.map(({ text }) => escapeControls(text));
  const needsConsent = losses.some((one) => one.needsConsent);
  if (needsConsent && !flags.yes && !flags.dryRun) await askToGoOn(lines);
  else for (const line of lines) say(line);

  const hasConsent = needsConsent || flags.yes === true;
  if (!hasConsent && losses.some((one) => one.isLarge))
    sayAside('warning: sites may hold so large a removal; to confirm it, run this with --yes');
  const confirmations = confirmationsFor(old, { spec, revision, dropped, hasConsent });
  const written = await api.write(old, spec, { dryRun: flags.dryRun ?? false, confirmations });
  const outcome = written === old ? 'unchanged' : old ? 'configured' : 'created';
  say(
    `bundle/${name} ${outcome}${flags.dryRun ? ' (dry run)' : ''}: ${revision} for ${describeSites(selected)}`,
  );
  if (flags.wait) return awaitRollout(api, written, flags);
  if (written === old && old.status?.failure)
    say(`${escapeControls(old.status.failure)}\n--retry rolls it out again.`);
  else if (spec.paused) say(`It is paused until: skein fleet resume ${name}`);
  else if (written !== old && !flags.dryRun)
    say(`Follow it with: skein fleet status bundle/${name}`);
}

function specOf(submission: Submission, flags: RolloutFlags, old: Bundle | undefined): BundleSpec {
  const { content, values, valuesByLabel, divide, rollout } = submission;
  const selector = flags.to
    ? selectorOf(flags.to.join(','), '--to')
    : (submission.selector ?? old?.spec.selector);
  if (selector === undefined) throw invalid('choose the sites, with --to region=north or --to all');
  // At a restored hub even an unchanged spec differs from what the sites run.
  const isRetry = flags.retry || Boolean(old?.status?.sites?.ahead);
  const { namespace, releaseName } = old?.spec.content ?? {};
  return completeSpec({
    ...old?.spec,
    content: { namespace, ...(content.chart && { releaseName }), ...content },
    selector,
    values,
    valuesByLabel,
    divide,
    rollout: { ...old?.spec.rollout, ...rollout, ...policyOf(flags) },
    ...(isRetry && { attempt: (old?.spec.attempt ?? 0) + 1 }),
  });
}

/** Selectors that match no site are often misspelt. */
function unmatched(spec: BundleSpec, selected: readonly Site[]): string[] {
  const { rollout, valuesByLabel = [], divide } = spec;
  const users =
    selected.length === 0
      ? [spec]
      : [...rollout.waves, ...valuesByLabel, ...(divide?.weights ?? [])];
  return users
    .filter(({ selector }) => selector && matching(selector, selected).length === 0)
    .map(
      ({ selector }) =>
        `${formatLabelSelector(selector)} matches no site of the Bundle; selectors take labels, not names: see "kubectl get sites --show-labels"`,
    );
}

const matching = (selector: LabelSelector, sites: readonly Site[]): Site[] =>
  sites.filter(({ metadata }) => matchesLabelSelector(selector, metadata.labels));

function describeSites(sites: readonly Site[]): string {
  if (sites.length === 0) return 'no site yet';
  const names = listSome(sites.map(({ metadata }) => metadata.name));
  return `${sites.length} ${sites.length === 1 ? 'site' : 'sites'} (${names})`;
}
