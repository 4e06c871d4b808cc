/** Performs the steps that `decideChart` returns. */

import { namesOf } from '../../../../agents/common/manifests/large-removal.ts';
import { heldFault } from '../../../../agents/common/manifests/pruner.ts';
import type { Clock } from '../../../lib/clock.ts';
import { hasCode } from '../../../lib/errors.ts';
import { unreachable } from '../../../lib/invariant.ts';
import { isConfirmed } from '../../../resources/common/removal.ts';
import type { ChartAttempt, ChartFault } from '../kinds/helm-chart.ts';
import type { ChartAccount } from './account.ts';
import { afterFailure, type ChartStep } from './decide-chart.ts';
import type { Deployment, Operation } from './helm/commands.ts';
import { errorText } from './helm/error-text.ts';
import type { Helm } from './helm/helm.ts';
import { digestOfManifest } from './history.ts';
import type { ReleaseGuard } from './release-guard.ts';
import type { KeeperPass, ReleaseKeeper } from './release-keeper.ts';
import { attemptHealth } from './status.ts';
import { awaitReady, hasIdleClaim } from './upgrade-wait.ts';

/** One chart during one reconcile. */
export type ChartWork = KeeperPass & {
  readonly account: ChartAccount;
  readonly clock: Clock;
  readonly hasNamespace: boolean;
  readonly guard: ReleaseGuard;
  readonly keeper: ReleaseKeeper;
  /** True if an uninstall spares data: for a HelmChart that is pruned, or a Bundle's. */
  readonly keepsData: boolean;
  readonly findHelm: () => Promise<Helm | ChartFault>;
};

type Attempting = ChartWork & { readonly attempt: ChartAttempt };
type Running = Attempting & { readonly helm: Helm };

const FAILURES = {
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
 * Performs one step. If something keeps the step from starting, returns that obstacle, which does
 * not count as a failed attempt. Rejects if the API does. Every step that needs a successor writes
 * something, and that write queues the chart again.
 */
export async function perform(work: ChartWork, step: ChartStep): Promise<ChartFault | undefined> {
  const { writer, desired, status } = work;
  const revision = work.revisions.at(-1)?.revision;
  switch (step.kind) {
    case 'settle': {
      await writer.setFinalizer(true);
      const { health, changes } = await work.keeper.keep(work);
      await writer.report(health, {
        ...changes,
        revision,
        digest: desired.digest,
        attempt: undefined,
      });
      return undefined;
    }
    case 'await': {
      const unready = await awaitReady(work, work.clock);
      if (unready === undefined) return perform(work, { kind: 'settle' });
      await failHelm({ ...work, attempt: step.attempt }, 'upgrade', unready);
      return undefined;
    }
    case 'give-up':
      if (status.attempt) await writer.report(attemptHealth(status.attempt, true));
      return undefined;
    case 'let-go':
      await stopManaging(work);
      return undefined;
    case 'repair':
      await work.history.markFailed(step.revision, 'Interrupted');
      writer.warn(
        'Mended',
        `revision ${step.revision} was left unfinished, and is now marked as failed`,
      );
      return undefined;
    case 'record':
      await writer.report(attemptHealth(step.attempt), { revision, attempt: step.attempt });
      return undefined;
    case 'install':
    case 'upgrade': {
      const { kind, attempt } = step;
      return obstacleOf(work) ?? withHelm(work, attempt, (running) => deploy(running, kind));
    }
    case 'rollback':
      return withHelm(work, step.attempt, rollBack);
    case 'uninstall':
      return withHelm(work, step.attempt, uninstall);
    default:
      return unreachable(step);
  }
}

/** Stops managing a release, and leaves it as it is. */
export async function stopManaging({
  account,
  writer,
}: Pick<ChartWork, 'account' | 'writer'>): Promise<void> {
  await account.remove();
  await writer.setFinalizer(false);
}

function obstacleOf({ desired, hasNamespace }: ChartWork): ChartFault | undefined {
  if (hasNamespace || desired.spec.createNamespace) return desired.fault;
  return {
    reason: 'NamespaceMissing',
    problem: `the namespace ${desired.namespace} does not exist`,
    remedy: 'create it, or set spec.createNamespace',
  };
}

async function withHelm(
  work: ChartWork,
  attempt: ChartAttempt,
  act: (running: Running) => Promise<void>,
): Promise<ChartFault | undefined> {
  const helm = await work.findHelm();
  if ('reason' in helm) return helm;
  await work.writer.setFinalizer(true);
  await work.writer.report(attemptHealth(attempt), { attempt });
  await act({ ...work, helm, attempt });
  return undefined;
}

async function uninstall(running: Running): Promise<void> {
  const { keepsData, guard, revisions } = running;
  const latest = revisions.at(-1);
  if (keepsData && latest) noteKept(running, await guard.beforeUninstall(latest.revision));
  await change(running, { kind: 'uninstall' });
}

function noteKept({ writer }: Running, kept: readonly string[]): void {
  if (kept.length > 0) writer.warn('ObjectsKept', `never deleted automatically: ${namesOf(kept)}`);
}

async function deploy(running: Running, kind: 'install' | 'upgrade'): Promise<void> {
  const { desired, helm, history, revisions } = running;
  warnOfIgnored(running);
  const archive = await orProblem(running, helm.fetch(desired));
  if (typeof archive === 'string') {
    const remedy =
      desired.source.kind === 'file'
        ? 'copy the archive to every node that is not a worker'
        : 'check chart, version, repo and the credentials, and that the nodes reach the server';
    return fail(running, {
      reason: 'ChartUnavailable',
      problem: `the chart cannot be fetched: ${archive}`,
      remedy,
    });
  }
  if (kind === 'install') {
    // `helm install` has no `--history-max`, so delete the records of older failures here.
    const failed = revisions.slice(0, -1).filter(({ status }) => status === 'failed');
    for (const { revision } of failed) await history.forget(revision);
  }
  // With `--create-namespace`, helm needs the right to create namespaces even if this one exists.
  const deployment = { kind, archive, createNamespace: !running.hasNamespace };
  if (revisions.length > 0 || running.guard.mayMeetHookData()) await redeploy(running, deployment);
  else await change(running, deployment);
}

/** Deploys over objects that exist, after a dry run has shown which of them helm would delete. */
async function redeploy(running: Running, deployment: Deployment): Promise<void> {
  const { account, desired, helm, guard, writer, revisions, confirmations = [] } = running;
  const { kind } = deployment;
  const next = await orProblem(
    running,
    account.withToken(desired.deadlineMs, (token) => helm.preview(desired, deployment, token)),
  );
  if (typeof next === 'string') {
    // A dry run does not install the chart's CustomResourceDefinitions. If they are missing, the
    // chart was never installed in this cluster, so it can be installed without the checks below.
    const isFirst = kind === 'install' && next.includes('no matches for kind');
    return isFirst ? void (await change(running, deployment)) : failHelm(running, kind, next);
  }
  const hooks = [...(await guard.hooksOf(next, kind)).values()];
  const unused = kind === 'install' ? await guard.unusedHookObjects(revisions.at(-1)) : [];
  const endangered = hooks.flat().filter((key) => !unused.includes(key));
  // Helm can skip all hooks or none. So refuse to run if some hooks would destroy data and others
  // are harmless.
  if (endangered.length > 0 && hooks.some((keys) => keys.length === 0)) {
    return fail(running, {
      reason: FAILURES[kind].reason,
      problem: `helm would delete data in order to create it again as a hook: ${namesOf(endangered)}`,
      remedy: 'make the chart leave out that hook, or delete the object if its data is not needed',
    });
  }
  const plan = await guard.planUpgrade(kind === 'upgrade' ? revisions : [], next);
  const held = plan.large;
  if (held !== undefined && !isConfirmed(held.token, confirmations)) {
    const { inputs, failures } = running.attempt;
    const fault = heldFault(held, running.reference);
    const attempt = { inputs, failures, phase: 'Failed', fault, held } as const;
    return writer.report(attemptHealth(attempt), { attempt });
  }
  await guard.beforeUpgrade(plan);
  noteKept(running, plan.kept);
  const skipsWait = running.attempt.rollbackTo !== undefined && (await hasIdleClaim(running, next));
  if (!(await change(running, { ...deployment, skipsWait, skipsHooks: endangered.length > 0 })))
    return;
  // Helm 3 only logs a deletion that the API refuses.
  const left = plan.removed.filter((key) => guard.exists(key));
  if (left.length > 0) writer.warn('PruneFailed', `helm has left ${namesOf(left)}; delete them`);
}

function warnOfIgnored({ desired: { spec, ignored }, helm, writer }: Running): void {
  const needsHelm4 = helm.major < 4 && (spec.serverSide === 'true' || spec.forceConflicts);
  const fields = needsHelm4
    ? [...ignored, 'serverSide and forceConflicts (they need Helm 4)']
    : ignored;
  if (fields.length > 0) writer.warn('FieldIgnored', `without effect: ${fields.join(', ')}`);
}

/**
 * Runs helm, and returns whether it succeeded. Only a failure is recorded in the attempt: the next
 * reconcile sees a success in helm's records.
 */
async function change(
  running: Running,
  operation: Exclude<Operation, { kind: 'rollback' }>,
): Promise<boolean> {
  const error = await run(running, operation);
  if (error !== undefined) await failHelm(running, operation.kind, error);
  return error === undefined;
}

async function failHelm(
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

async function rollBack(running: Running): Promise<void> {
  const { rollbackTo = 0, rollbackFailures = 0 } = running.attempt;
  const newest = running.revisions.at(-1)?.revision ?? 0;
  // An error in the preparation counts as a failed rollback too. `decideChart` lets a corrected
  // HelmChart skip the rollback only once `rollbackFailures` is above 0.
  const rollbackError =
    (await orProblem(running, running.guard.beforeRollback(newest, rollbackTo))) ??
    (await run(running, { kind: 'rollback', revision: rollbackTo }));
  if (rollbackError === undefined) return;
  const attempt = { ...running.attempt, rollbackError, rollbackFailures: rollbackFailures + 1 };
  await running.writer.report(attemptHealth(attempt), { attempt });
}

async function fail(running: Attempting, fault: ChartFault): Promise<void> {
  const revisions = await running.history.read();
  const attempt = afterFailure(running.attempt, fault, revisions);
  await running.writer.report(attemptHealth(attempt), {
    attempt,
    revision: revisions.at(-1)?.revision,
  });
}

/** Returns helm's error, unless both its exit code and its records show success. */
async function run(running: Running, operation: Operation): Promise<string | undefined> {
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
  const { record: printed, warnings } = output;
  if (printed !== undefined) {
    const mustWait = operation.kind === 'upgrade' && operation.skipsWait;
    const unready = mustWait ? await awaitReady(running, running.clock) : undefined;
    if (unready !== undefined) return unready;
    // Hash the manifest that helm printed, not the stored record, which a user of the target
    // namespace may have replaced by now.
    const manifestDigest = `${desired.digest}:${digestOfManifest(printed)}`;
    await running.writer.report(attemptHealth(running.attempt), {
      manifestDigest,
      unrepaired: undefined,
      warnings: warnings.length > 0 ? [...warnings] : undefined,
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
 * Resolves with `result`, or with the masked text of an expected error. API errors are among those,
 * so that a refused token request counts as a failed run, whose retries back off.
 */
function orProblem<T>({ desired }: Running, result: Promise<T>): Promise<T | string> {
  return result.catch((error: unknown) => {
    if (!hasCode(error, 'command-failed', 'config-invalid', 'api-status')) throw error;
    return errorText(error.message, desired);
  });
}
