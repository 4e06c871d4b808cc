/** Runs helm for one attempt, and records a failure in the HelmChart's status. */

import { namesOf } from '../../../../agents/common/manifests/large-removal.ts';
import type { PruneDelay } from '../../../../agents/common/manifests/prune-delay.ts';
import { isTransient } from '../../../client/errors.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode } from '../../../lib/errors.ts';
import type { ChartAttempt, ChartFault, HelmChartStatus } from '../kinds/helm-chart.ts';
import type { ChartAccount } from './account.ts';
import type { ChartPass } from './chart-pass.ts';
import { afterFailure } from './decide-chart.ts';
import type { Operation } from './helm/commands.ts';
import type { Helm } from './helm/helm.ts';
import { digestOfManifest, type ReleaseRevision } from './history.ts';
import { type Entry, keysOf, type ReleaseGuard } from './release-guard.ts';
import type { ReleaseKeeper } from './release-keeper.ts';
import { attemptHealth } from './status.ts';
import { awaitReady } from './upgrade-wait.ts';

/** One chart during one reconcile. */
export type ChartWork = ChartPass & {
  readonly account: ChartAccount;
  readonly clock: Clock;
  readonly hasNamespace: boolean;
  readonly guard: ReleaseGuard;
  readonly keeper: ReleaseKeeper;
  readonly pruneDelay: PruneDelay;
  /** True if an uninstall spares data. */
  readonly keepsData: boolean;
  readonly findHelm: () => Promise<Helm | ChartFault>;
};

type Attempting = ChartWork & { readonly attempt: ChartAttempt };
export type Running = Attempting & { readonly helm: Helm };

export const FAILURES = {
  install: { reason: 'InstallFailed', remedy: 'correct the chart or its values' },
  upgrade: { reason: 'UpgradeFailed', remedy: 'correct the chart or its values' },
  uninstall: {
    reason: 'UninstallFailed',
    remedy: 'remove the release with helm uninstall --no-hooks',
  },
} as const;
/** Matches the timeout messages of Helm 3, Helm 4 and `awaitReady`. */
const TIMED_OUT = /timed out waiting|context deadline|resource.* not ready|^after [\d.]+ s/;
const MORE_TIME = ', or raise spec.timeout if its pods need longer to become ready';

/**
 * Runs helm, and returns whether it succeeded. Only a failure is recorded in the attempt: the next
 * reconcile sees a success in helm's records.
 */
export async function change(
  running: Running,
  operation: Exclude<Operation, { kind: 'rollback' }>,
): Promise<boolean> {
  const error = await run(running, operation);
  if (error !== undefined) await failHelm(running, operation.kind, error);
  return error === undefined;
}

export async function failHelm(
  running: Attempting,
  kind: keyof typeof FAILURES,
  error: string,
): Promise<void> {
  const { reason, remedy } = FAILURES[kind];
  // Helm has one exit code for all failures, so only its text tells which advice fits.
  const moreRights = /forbidden: user /i.test(error) ? running.account.remedy : undefined;
  const moreTime = kind !== 'uninstall' && TIMED_OUT.test(error) ? MORE_TIME : '';
  await fail(running, {
    reason,
    problem: `helm ${kind}: ${error}`,
    remedy: moreRights ?? remedy + moreTime,
  });
}

export async function fail(running: Attempting, fault: ChartFault): Promise<void> {
  const revisions = await running.history.read();
  const attempt = afterFailure(running.attempt, fault, revisions);
  await running.writer.report(attemptHealth(attempt), {
    attempt,
    ...(await standingOf(running, revisions)),
  });
}

/**
 * Returns the newest revision for the status. If it is deployed, its objects replace those that a
 * failed attempt has listed.
 */
export async function standingOf(
  work: ChartWork,
  revisions: readonly ReleaseRevision[],
): Promise<HelmChartStatus> {
  const latest = revisions.at(-1);
  const entries = latest?.status === 'deployed' ? await readableEntries(work, latest) : undefined;
  return { revision: latest?.revision, ...(entries && { objects: keysOf(entries) }) };
}

/** Returns undefined if the record is damaged. */
export function readableEntries(
  { guard }: ChartWork,
  { revision }: ReleaseRevision,
): Promise<Entry[] | undefined> {
  return guard.entriesAt(revision).catch((error: unknown) => {
    if (isTransient(error)) throw error;
    return undefined;
  });
}

/** Returns helm's error, unless both its exit code and its records show success. */
export async function run(running: Running, operation: Operation): Promise<string | undefined> {
  const { account, desired, helm } = running;
  const ended = account.withToken(desired.deadlineMs, async (token) =>
    helm.run(
      desired,
      { ...operation, isAutoServerSide: await isAutoServerSide(running, operation) },
      token,
    ),
  );
  const output = await orProblem(running, ended);
  if (typeof output === 'string') return output;
  const printed = output.record;
  if (printed !== undefined) {
    const mustWait = operation.kind === 'upgrade' && operation.skipsWait;
    const unready = mustWait ? await awaitReady(running, running.clock) : undefined;
    if (unready !== undefined) return running.secrets.objectText(unready);
    const warnings: string[] = [];
    for (const text of output.warnings) warnings.push(await running.secrets.errorText(text));
    // Hash the manifest that helm printed, not the stored record, which a user of the target
    // namespace may have replaced by now.
    const manifestDigest = `${desired.digest}:${digestOfManifest(printed)}`;
    await running.writer.report(attemptHealth(running.attempt), {
      manifestDigest,
      unrepaired: undefined,
      warnings: warnings.length > 0 ? warnings : undefined,
    });
    if (warnings.length > 0) running.writer.warn('ApiWarning', warnings.join('; '));
  }
  const latest = (await running.history.readIfAllowed())?.at(-1);
  const isDone =
    operation.kind === 'uninstall'
      ? latest === undefined
      : latest?.status === 'deployed' && latest.revision !== running.revisions.at(-1)?.revision;
  return isDone
    ? undefined
    : 'it has reported success, which the records of the release do not show';
}

/**
 * Whether `--server-side=auto` means server-side apply in this run. A release that Helm 3 has
 * installed stays with client-side apply, which accepts more manifests.
 */
async function isAutoServerSide(
  { helm, history, revisions }: Running,
  operation: Operation,
): Promise<boolean> {
  if (helm.major < 4 || operation.kind === 'uninstall') return false;
  if (operation.kind === 'install') return true;
  const { revision = 0 } = (operation.kind === 'rollback' ? operation : revisions.at(-1)) ?? {};
  return (await history.record(revision)).apply_method === 'ssa';
}

/**
 * Resolves with `result`, or with the redacted text of an expected error. API errors are among those,
 * so that a refused token request counts as a failed run, whose retries back off.
 */
export function orProblem<T>({ secrets }: Running, result: Promise<T>): Promise<T | string> {
  return result.catch((error: unknown) => {
    if (!hasCode(error, 'command-failed', 'config-invalid', 'api-status')) throw error;
    return secrets.errorText(error.message);
  });
}

export function noteKept({ writer }: Running, kept: readonly string[]): void {
  if (kept.length > 0) writer.warn('ObjectsKept', `never deleted automatically: ${namesOf(kept)}`);
}
