/** One run of `skein import`: the plan, or the next part of the move. The README has the states. */

import { CLAIMS } from '../../extension/portable.ts';
import { SkeinError } from '../../lib/errors.ts';
import { shellQuote } from '../../lib/shell-quote.ts';
import { dryRun } from './apply/dry-run.ts';
import { type WriteTask, type Written, writeObjects } from './apply/write-objects.ts';
import type { CopyTask } from './claim-copies.ts';
import type { Cluster } from './clusters/cluster.ts';
import type { Inventory } from './clusters/inventory.ts';
import { type Both, readClusters } from './clusters/read-clusters.ts';
import { keyOf } from './clusters/resources.ts';
import { fillClaim, plannedClaim, releaseClaim } from './fill-claims.ts';
import { storedContentOf } from './plan/copy.ts';
import { type Plan, planImport } from './plan/plan.ts';
import { recordOf } from './plan/record.ts';
import { afterStoring } from './plan/verdict.ts';
import type { ClaimReport, ObjectReport, Report } from './report.ts';

export type ImportTask = CopyTask & WriteTask;

/**
 * The resources that the import must be able to list. Without them, a workload could start with no
 * data, with new passwords, or while its original still runs.
 */
const ESSENTIAL =
  /^(v1|namespaces|secrets|pods|replicationcontrollers|persistentvolume(claim)?s)$|(^|\.)(apps|batch|rbac\.authorization\.k8s\.io|apiextensions\.k8s\.io)($|\/)|^storageclasses\./;

/** Changes nothing in either cluster. */
export async function reportPlan(clusters: Both<Cluster>): Promise<Report> {
  const read = await readClusters(clusters);
  refuseBlindness(clusters.target, read.target);
  refuseSwap(read);
  const plan = planImport(read);
  const objects = await dryRun(clusters.target, read.target, plan);
  const { unread, vanished } = plan;
  const claims = plan.claims.map(plannedClaim);
  return { state: 'planned', objects, claims, stopCommands: [], unread, vanished };
}

/** Updates the copies in Skein, and starts the workloads that have stopped in the old cluster. */
export async function applyPlan(task: ImportTask): Promise<Report> {
  const plan = await observe(task);
  if (plan.steps.length === 0)
    throw new SkeinError('config-invalid', 'the old cluster has nothing that the import can copy');
  task.report('copying objects');
  const written = await writeObjects(task, plan);
  const lives = new Map(written.map(({ step, live }) => [keyOf(step.copy.original), live]));
  const claims: ClaimReport[] = [];
  for (const pending of plan.claims) {
    const live = lives.get(keyOf({ resource: CLAIMS, object: pending.claim }));
    claims.push(await fillClaim(task, pending, live));
  }
  const report = reportOf(task, plan, { written, claims });
  const isFinal = claims.length > 0 && claims.every(({ state }) => state === 'final');
  if (!isFinal || !plan.isQuiet || report.state === 'failed') return report;

  // A copy takes long, and somebody may have started an old workload meanwhile.
  const after = await observe(task);
  if (
    !after.isQuiet ||
    after.generations !== plan.generations ||
    volumesOf(after) !== volumesOf(plan)
  )
    return reportOf(task, after, { written, claims });
  // From here on there is no way back, since no run writes to a released claim.
  task.signal.throwIfAborted();
  task.report('starting the workloads');
  for (const { claim } of plan.claims) await releaseClaim(task.target, claim);
  const last = await observe(task);
  return reportOf(task, last, {
    written: [...written, ...(await writeObjects(task, last))],
    claims: claims.map((claim) => ({ ...claim, state: 'complete' })),
  });
}

async function observe(clusters: Both<Cluster>): Promise<Plan> {
  const read = await readClusters(clusters);
  refuseBlindness(clusters.source, read.source);
  refuseBlindness(clusters.target, read.target);
  refuseSwap(read);
  return planImport(read);
}

function refuseBlindness({ title }: Cluster, { unread }: Inventory): void {
  const lacking = unread.filter(({ resource }) => ESSENTIAL.test(resource));
  if (lacking.length === 0) return;
  const names = lacking.map(({ resource }) => resource).join(', ');
  const problem = `${title} does not list ${names} (${lacking[0]?.reason})`;
  throw new SkeinError(
    'remote-failed',
    `${problem}; the import needs them, so let its user read all`,
  );
}

/**
 * Throws if an earlier import ran in the opposite direction, which is possible between two Skein
 * clusters. Without this check, the report would ask the user to delete the original claims.
 */
function refuseSwap({ source, target }: Both<Inventory>): void {
  const copy = source.all(CLAIMS).find((object) => {
    const original = target.counterpart({ resource: CLAIMS, object });
    return original && recordOf(object, target.id) && !recordOf(original, source.id);
  });
  if (copy === undefined) return;
  const { namespace, name } = copy.metadata;
  const problem = `the claim ${namespace}/${name} of the source is a copy of the target's, so the import has run the other way`;
  throw new SkeinError('config-invalid', `${problem}; swap --kubeconfig and --to-kubeconfig`);
}

const volumesOf = ({ claims }: Plan): string =>
  claims.map(({ claim }) => `${claim.metadata.uid} ${claim.spec.volumeName}`).join();

/** `written` may have two results for an object. The later one counts, unless it wrote nothing. */
function reportOf(
  { source }: ImportTask,
  plan: Plan,
  { written, claims }: { written: readonly Written[]; claims: readonly ClaimReport[] },
): Report {
  const results = Map.groupBy(written, ({ step }) => keyOf(step.copy.original));
  const keys = new Map(plan.steps.map(({ entry, copy }) => [entry, keyOf(copy.original)]));
  const objects = plan.entries.map((entry): ObjectReport => {
    const all = results.get(keys.get(entry) ?? '') ?? [];
    const result = all.findLast(({ outcome }) => outcome !== 'current') ?? all[0];
    if (result === undefined) return entry;
    const warnings = [...new Set([...entry.warnings, ...all.flatMap((one) => [...one.warnings])])];
    const { outcome, reason, step, live } = result;
    const judged = afterStoring(entry, live && storedContentOf(step.copy, live));
    return { ...judged, warnings, outcome, ...(reason && { problem: reason }) };
  });
  const { unread, vanished } = plan;
  const hasFailed =
    objects.some(({ outcome }) => outcome === 'refused') ||
    claims.some(({ state }) => state === 'failed') ||
    unread.some(({ isLoss }) => isLoss);
  const isWaiting =
    plan.claims.length > 0 ||
    plan.stops.length > 0 ||
    objects.some(({ isHeld, outcome }) => isHeld || outcome === 'deferred');
  const stopCommands = plan.stops.map((words) =>
    [...source.kubectl, ...words].map(shellQuote).join(' '),
  );
  const state = hasFailed ? 'failed' : isWaiting ? 'waiting' : 'complete';
  return { state, objects, claims, stopCommands, unread, vanished };
}
