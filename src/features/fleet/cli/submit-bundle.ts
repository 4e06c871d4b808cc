/** Checks a Bundle against the hub's sites, writes it if it has changed, and says what follows. */

import type { Command } from 'commander';
import { isRefusal } from '../../../cli/api/client.ts';
import { askToGoOn } from '../../../cli/confirm.ts';
import { escapeControls, say, sayAside } from '../../../cli/output.ts';
import { messageOf } from '../../../lib/errors.ts';
import { invalid } from '../folder/file-tree.ts';
import { completeSpec, selectorOf } from '../folder/settings-file.ts';
import type { Bundle, BundleSpec, Settings } from '../kinds/bundle.ts';
import { type BundleContent, unpackFiles } from '../kinds/bundle-content.ts';
import { confirmationsFor } from '../submission/bundle-losses.ts';
import { dependencyWarnings } from '../submission/dependency-warnings.ts';
import {
  describeSites,
  type HubState,
  planSubmission,
  type SubmissionPlan,
} from '../submission/plan-submission.ts';
import { awaitRollout } from './await-rollout.ts';
import { BundleApi } from './bundle-api.ts';
import { policyOf } from './flag-settings.ts';
import { secondReleases } from './release-name.ts';
import type { RolloutFlags } from './rollout-flags.ts';

export type Submission = Settings & { readonly content: BundleContent };

/** A submission as the hub would store it, beside what the hub has now. */
export type Proposal = HubState & {
  readonly api: BundleApi;
  readonly spec: BundleSpec;
  readonly plan: SubmissionPlan;
};

/** Prints warnings, and writes nothing. The flags of `addRolloutFlags` override the submission. */
export async function proposeBundle(
  command: Command,
  name: string,
  submission: Submission,
): Promise<Proposal> {
  const refuse = (error: unknown) => Promise.reject(invalid(messageOf(error)));
  await unpackFiles(submission.content).catch(refuse);
  const api = await BundleApi.open(command, name);
  const [old, sites] = await Promise.all([api.find(), api.sites()]);
  const spec = specOf(submission, command.opts<RolloutFlags>(), old);
  const plan = await planSubmission(name, spec, { old, sites });
  const rivals = old ? [] : await secondReleases(api, spec.content, plan.selected);
  const waits = await waitsOf(api, spec);
  for (const warning of [...plan.warnings, ...rivals, ...waits])
    sayAside(`warning: ${escapeControls(warning)}`);
  return { api, old, sites, spec, plan };
}

/** Writes what `proposeBundle` proposes, with the user's consent to what sites lose. */
export async function submitBundle(
  command: Command,
  name: string,
  submission: Submission,
): Promise<void> {
  const flags = command.opts<RolloutFlags>();
  const { api, old, spec, plan } = await proposeBundle(command, name, submission);
  const { revision, selected, dropped, losses } = plan;
  const lines = losses.map(({ text, advice }) =>
    escapeControls(advice ? `${text} ${advice}` : text),
  );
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

/** Returns no warnings to an account that may read only its own Bundle. */
async function waitsOf(api: BundleApi, spec: BundleSpec): Promise<string[]> {
  if (!spec.dependsOn?.length && !spec.dependsOnSelectors?.length) return [];
  try {
    return dependencyWarnings(api.name, spec, await api.list());
  } catch (error) {
    if (isRefusal(error, 'Forbidden')) return [];
    throw error;
  }
}

function specOf(submission: Submission, flags: RolloutFlags, old: Bundle | undefined): BundleSpec {
  const { content, values, valuesByLabel, valuesBySite, overlays, divide, dependsOn, rollout } =
    submission;
  const selector = flags.to
    ? selectorOf(flags.to.join(','), '--to')
    : (submission.selector ?? old?.spec.selector);
  if (selector === undefined) throw invalid('choose the sites, with --to region=north or --to all');
  // If sites are ahead, the hub was restored, and even an unchanged spec differs from what they
  // run. Raising `attempt` makes the hub roll the spec out again.
  const isRetry = flags.retry || Boolean(old?.status?.sites?.ahead);
  const { namespace, releaseName } = old?.spec.content ?? {};
  return completeSpec({
    ...old?.spec,
    content: { namespace, ...(content.chart && { releaseName }), ...content },
    selector,
    values,
    valuesByLabel,
    valuesBySite,
    overlays,
    divide,
    dependsOn,
    dependsOnSelectors: submission.dependsOnSelectors,
    labels: submission.labels,
    paused: submission.paused ?? old?.spec.paused,
    rollout: { ...old?.spec.rollout, ...rollout, ...policyOf(flags) },
    ...(isRetry && { attempt: (old?.spec.attempt ?? 0) + 1 }),
  });
}
