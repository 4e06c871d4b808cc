/**
 * The reconciler of HelmCharts. It checks whether Skein manages a chart, gathers the facts for
 * `decideChart`, and performs the resulting step when that is due.
 */

import {
  CLUSTER_FENCE,
  type ControllerContext,
} from '../../../../agents/cluster/common/controller.ts';
import { DRIFT_DELAY_MS, DriftWatch } from '../../../../agents/common/manifests/drift-watch.ts';
import {
  IGNORE_RULES_ANNOTATION,
  type IgnoreRule,
  parseIgnoreRules,
} from '../../../../agents/common/manifests/ignored-fields.ts';
import type { ObjectApi, Writer } from '../../../../agents/common/manifests/object-api.ts';
import { Owner } from '../../../../agents/common/manifests/ownership.ts';
import { PruneDelay } from '../../../../agents/common/manifests/prune-delay.ts';
import { watchSources } from '../../../../agents/common/manifests/source-watch.ts';
import { getIfPresent } from '../../../../agents/common/writes.ts';
import { isConflict, isTransient } from '../../../client/errors.ts';
import { formatKey, keyOf, parseKey } from '../../../client/keys.ts';
import { OWN_KEY, type Reconciler, runReconciler } from '../../../client/reconciler.ts';
import type { Client, KindName, ObjectKey, ReconcileResult } from '../../../client/types.ts';
import { BUNDLE_ANNOTATION, GIT_ANNOTATION } from '../../../contracts/manifests.ts';
import { messageOf } from '../../../lib/errors.ts';
import { TimeBudget } from '../../../lib/event-loop/time-budget.ts';
import { PREINSTALLED_LABEL } from '../../../resources/apiextensions/preinstalled.ts';
import { confirmationsOf } from '../../../resources/common/removal.ts';
import {
  PRUNED_ANNOTATION,
  targetNamespaceOf,
  UNMANAGED_ANNOTATION,
} from '../../../resources/foreign/helm-releases.ts';
import {
  type ChartFault,
  HELM_CHART_CONFIGS,
  HELM_CHARTS,
  type HelmChart,
} from '../kinds/helm-chart.ts';
import { ChartAccount } from './account.ts';
import { ChartSecrets } from './chart-secrets.ts';
import { ChartWriter, ownsRelease } from './chart-writer.ts';
import { type ChartStep, CONFLICT, decideChart, isInstalled } from './decide-chart.ts';
import { type Desired, desiredOf, hasSecretValues } from './desired.ts';
import { findHelm, type HelmHost } from './helm/helm.ts';
import type { ChartWork } from './helm-runs.ts';
import { History, type ReleaseRevision } from './history.ts';
import { dataReaderOf } from './read-data.ts';
import { ReleaseGuard } from './release-guard.ts';
import { ReleaseKeeper } from './release-keeper.ts';
import { HELM_MANAGER } from './repair-body.ts';
import { findRival, releaseTaken } from './rivals.ts';
import { attemptHealth, unhealthy } from './status.ts';
import { perform, stopManaging } from './steps.ts';
import { findConflicts } from './take-over.ts';
import { uninstallDelayMs } from './uninstall.ts';

export type ChartPorts = HelmHost & { objectApiAs(writer: Writer): ObjectApi };

/** What the leader remembers of one chart. */
type Memory = {
  /** The Secrets and ConfigMaps whose changes requeue the chart, as `readKey` names them. */
  reads: ReadonlySet<string>;
  readonly keeper: ReleaseKeeper;
  readonly secrets: ChartSecrets;
  readonly pruneDelay: PruneDelay;
  wait?: { readonly what: string; readonly sinceMs: number } | undefined;
};

type Pass = ControllerContext & {
  readonly host: ChartPorts;
  readonly memory: Memory;
  readonly driftWatch: DriftWatch;
  /** The charts that are running helm, or waiting for an upgrade to become ready. */
  readonly running: Set<Memory>;
};

const MANAGED_BY = 'helmcharts.cattle.io/managed-by';
const HELM_RUNS_MAX = 3;
const HELM_STEPS: readonly ChartStep['kind'][] = [
  'install',
  'upgrade',
  'await',
  'rollback',
  'uninstall',
];
const TURN_WAIT_MS = 2_000;
/** For changes that no watch reports, such as the installation of helm. */
const RECHECK_MS = 10_000;
const CONFIG_WAIT_MS = 5_000;
const NO_CONFIGS: ChartFault = {
  reason: 'DefinitionMissing',
  problem: `the definition ${HELM_CHART_CONFIGS.name} is absent or being deleted, so the values may be incomplete`,
  remedy: 'apply the HelmChartConfigs again as soon as it is back',
};
const DONE: ReconcileResult = { kind: 'done' };

/** Reconciles until the context's signal fires. */
export async function runCharts(context: ControllerContext, host: ChartPorts): Promise<void> {
  const { client, signal } = context;
  const outlines = client.definitionOutlines();
  const read = [client.informer('Secret'), client.informer('ConfigMap')];
  for (const informer of [outlines, ...read, client.informer('Namespace')])
    await informer.whenIndexed(signal);
  const memories = new Map<string, Memory>();
  const running = new Set<Memory>();
  const driftWatch = new DriftWatch(signal, (keys) => {
    for (const [key, { keeper }] of memories)
      if (keys.some((one) => keeper.concerns(one))) reconciler.addAfter(key, DRIFT_DELAY_MS);
  });
  const reconciler: Reconciler = runReconciler({
    ...context,
    name: 'charts',
    // A run of helm takes minutes. The extra worker keeps checking the other charts' health.
    concurrency: HELM_RUNS_MAX + 1,
    timeoutMs: 'none',
    watches: [
      { kind: HELM_CHARTS.name, keys: OWN_KEY },
      { kind: HELM_CHART_CONFIGS.name, keys: OWN_KEY },
    ],
    async reconcile(key, signal) {
      const memory = memories.get(key) ?? {
        reads: new Set(),
        pruneDelay: new PruneDelay(context.clock),
        secrets: new ChartSecrets(context.clock),
        keeper: new ReleaseKeeper(context.clock, (ms) => reconciler.addAfter(key, ms)),
      };
      memories.set(key, memory);
      const pass = { ...context, signal, host, memory, driftWatch, running };
      const chart = await getChart(client, parseKey(key));
      if (chart !== undefined) return reconcileChart(pass, chart);
      const result = await reconcileAbsent(pass, parseKey(key));
      if (result.kind === 'done') memories.delete(key);
      return result;
    },
  });
  const queue = (isConcerned: (memory: Memory) => boolean): void => {
    for (const [key, memory] of memories) if (isConcerned(memory)) reconciler.add(key);
  };
  // A conflict may have begun or ended. The watch only reads, so its user does not matter.
  const reader = {
    user: { name: '', groups: [] },
    fence: { name: CLUSTER_FENCE, term: context.term },
  };
  watchSources(host.objectApiAs(reader), signal, () => queue(() => true));
  const stops = [
    outlines.subscribe(({ key }) => queue(() => key.name === HELM_CHARTS.name)),
    ...read.map((informer) =>
      informer.subscribe(({ key }) => queue(({ reads }) => reads.has(readKey(key))), undefined, {
        changesOnly: true,
      }),
    ),
  ];
  await reconciler.stopped.finally(() => {
    for (const stop of stops) stop();
  });
}

/** Reads from the API: the informer's status may lag behind, which would repeat a step. */
async function getChart(client: Client, key: ObjectKey): Promise<HelmChart | undefined> {
  if (client.informer(HELM_CHARTS.name).get(key) === undefined) return undefined;
  return getIfPresent(client, HELM_CHARTS.name, key);
}

async function reconcileAbsent(
  pass: Pass,
  { namespace = '', name }: ObjectKey,
): Promise<ReconcileResult> {
  await new ChartAccount(pass.client, { namespace, name }).remove();
  const config = pass.client.informer(HELM_CHART_CONFIGS.name).get({ namespace, name });
  if (config === undefined) return DONE;
  // Wait before warning: the HelmChart may be the next object in the file that is being applied.
  const afterMs = remainingMs(pass, 'its HelmChart', RECHECK_MS);
  if (afterMs > 0) return { kind: 'again', afterMs };
  const message = `without effect: there is no HelmChart ${keyOf(config)}, and Skein brings none of k3s' own, such as traefik`;
  pass.events.event(config, 'Warning', 'HelmChartMissing', message);
  return DONE;
}

async function reconcileChart(pass: Pass, chart: HelmChart): Promise<ReconcileResult> {
  const writer = new ChartWriter(pass, chart);
  const account = new ChartAccount(pass.client, chart.metadata);
  const whyNot = whyNotOurs(pass.client, chart);
  if (whyNot !== undefined) {
    await stopManaging({ writer, account });
    await writer.clearStatus();
    pass.events.event(chart, 'Normal', 'LeftAlone', `Skein leaves this release alone: ${whyNot}`);
    return DONE;
  }
  try {
    return await reconcileRelease(pass, chart, { writer, account });
  } catch (error) {
    if (pass.signal.aborted || isConflict(error) || isTransient(error)) throw error;
    const remedy = 'check admission policies and quotas, and the release with helm history';
    const problem = await pass.memory.secrets.errorText(messageOf(error));
    await writer.report(unhealthy({ reason: 'ReconcileFailed', problem, remedy }));
    // The reconciler logs the error.
    if (error instanceof Error) error.message = problem;
    throw error;
  }
}

/**
 * Returns why Skein must leave the chart alone, or undefined if Skein manages it. k3s'
 * helm-controller is recognized in two ways: it replaces the CustomResourceDefinitions when it
 * starts, and it annotates the charts that it manages.
 */
function whyNotOurs(
  client: Client,
  { metadata: { annotations = {} } }: HelmChart,
): string | undefined {
  const annotation = [UNMANAGED_ANNOTATION, MANAGED_BY].find((name) => name in annotations);
  if (annotation !== undefined) return `the HelmChart has the annotation ${annotation}`;
  const definition = definitionOf(client, HELM_CHARTS.name);
  if (definition === undefined) return 'the definition of HelmChart is being deleted';
  if (definition.labels?.[PREINSTALLED_LABEL] !== undefined) return undefined;
  return `the definition ${HELM_CHARTS.name} is another controller's; if none runs, delete the definition and apply the HelmCharts again`;
}

/** The metadata of the kind's definition, unless that is absent or being deleted. */
function definitionOf(client: Client, name: KindName) {
  const metadata = client.definitionOutlines().get({ name })?.metadata;
  return metadata?.deletionTimestamp ? undefined : metadata;
}

/**
 * How much longer a new chart waits for a HelmChartConfig, which may be in the next file that is
 * applied. Without the config, helm would delete claims that only the config enables, or create
 * claims with a size and class that no upgrade can change.
 */
function configWaitMs(pass: Pass, { metadata, status }: HelmChart): number {
  if (
    status !== undefined ||
    pass.client.informer(HELM_CHART_CONFIGS.name).get(metadata) !== undefined
  )
    return 0;
  return remainingMs(pass, 'its HelmChartConfig', CONFIG_WAIT_MS);
}

async function reconcileRelease(
  pass: Pass,
  chart: HelmChart,
  parts: Pick<ChartWork, 'writer' | 'account'>,
): Promise<ReconcileResult> {
  const { client, host, signal } = pass;
  const { writer, account } = parts;
  const namespaces = client.informer('Namespace');
  const isDeleted = chart.metadata.deletionTimestamp !== undefined;
  if (!isDeleted) {
    if (definitionOf(client, HELM_CHART_CONFIGS.name) === undefined)
      return blocked(writer, NO_CONFIGS);
    const afterMs = configWaitMs(pass, chart);
    if (afterMs > 0) return { kind: 'again', afterMs };
  }
  const desired = observeDesired(pass, chart);
  const rival = await findRival(client, chart, desired);
  if (isDeleted && (rival || !ownsRelease(chart))) {
    // The rival may never succeed in deploying the release, and must still uninstall it in the end.
    if (rival && ownsRelease(chart)) await new ChartWriter(pass, rival).setFinalizer(true);
    return stopManaging(parts).then(() => DONE);
  }
  if (rival) return blocked(writer, releaseTaken(rival));

  await account.revokeTokens();
  await account.grant();
  const history = new History(account.client, desired);
  const revisions = await history.readIfAllowed();
  if (revisions === undefined) {
    // Deleting the chart's namespace also deletes the binding that gives helm its rights. Drop the
    // finalizer, or the deletion would wait for rights that never come back.
    const isEnding = namespaces.get({ name: chart.metadata.namespace })?.metadata.deletionTimestamp;
    if (isEnding) return stopManaging(parts).then(() => DONE);
    const problem = `helm may not read releases in the namespace ${desired.namespace}`;
    return blocked(writer, {
      reason: 'Forbidden',
      problem,
      remedy: account.remedy ?? 'check the ClusterRole cluster-admin',
    });
  }
  const { secrets, keeper, pruneDelay } = pass.memory;
  secrets.follow({ desired, history, revisions });
  const confirmations = confirmationsOf(chart.metadata);
  const facts = { desired, revisions, isDeleted, confirmations, status: chart.status ?? {} };
  const hasNamespace = namespaces.get({ name: desired.namespace }) !== undefined;
  const fence = { name: CLUSTER_FENCE, term: pass.term };
  const objectApi = host.objectApiAs({ user: account.user, fence, manager: HELM_MANAGER });
  const timeBudget = TimeBudget.shared(pass.clock, 'reconcilers');
  const owner = new Owner(objectApi, 'chart', chart);
  const { name, namespace, annotations = {} } = chart.metadata;
  const work = {
    ...facts,
    ...parts,
    history,
    hasNamespace,
    objectApi,
    timeBudget,
    signal,
    watch: (key: string) => pass.driftWatch.add(objectApi, key),
    clock: pass.clock,
    keeper,
    secrets,
    pruneDelay,
    owner,
    ignoreRules: ignoreRulesOf(chart, writer),
    isOfBundle: BUNDLE_ANNOTATION in annotations || GIT_ANNOTATION in annotations,
    guard: new ReleaseGuard({ objectApi, timeBudget, owner, history, signal }, desired.namespace),
    reference: `helmchart/${name} -n ${namespace}`,
    keepsData: keepsData(chart, revisions),
    findHelm: () => findHelm(host, signal),
  };
  return performIfDue(pass, work, decideChart({ ...facts, isUnblocked: await isUnblocked(work) }));
}

/** See `ChartFacts.isUnblocked`. */
async function isUnblocked(work: ChartWork): Promise<boolean> {
  const { attempt, claims = [] } = work.status;
  if (attempt?.fault?.reason === CONFLICT)
    return (await findConflicts(work, claims)).fault?.problem !== attempt.fault.problem;
  for (const key of attempt?.held?.objects ?? []) if (await work.owner.hasHeir(key)) return true;
  return false;
}

/**
 * True if an uninstall spares data: for a HelmChart that is pruned, for that of a Bundle or a
 * GitRepository, and for one that was left a release which it has never deployed itself.
 */
function keepsData(
  { metadata, status }: HelmChart,
  revisions: readonly ReleaseRevision[],
): boolean {
  const marks = [PRUNED_ANNOTATION, BUNDLE_ANNOTATION, GIT_ANNOTATION];
  const isInherited = status?.digest === undefined && isInstalled(revisions);
  return isInherited || marks.some((one) => one in (metadata.annotations ?? {}));
}

function ignoreRulesOf({ metadata }: HelmChart, writer: ChartWriter): IgnoreRule[] {
  try {
    return parseIgnoreRules(metadata.annotations?.[IGNORE_RULES_ANNOTATION]);
  } catch (error) {
    writer.warn('FieldIgnored', `without effect: ${IGNORE_RULES_ANNOTATION}: ${messageOf(error)}`);
    return [];
  }
}

async function performIfDue(
  pass: Pass,
  work: ChartWork,
  step: ChartStep,
): Promise<ReconcileResult> {
  const { writer, status } = work;
  const afterMs = remainingMs(pass, JSON.stringify(step), step.afterMs ?? 0);
  if (afterMs <= 0) {
    const { running, memory } = pass;
    const delayMs = step.kind === 'uninstall' ? await uninstallDelayMs(work) : 0;
    if (delayMs > 0) return { kind: 'again', afterMs: delayMs };
    if (HELM_STEPS.includes(step.kind)) {
      if (running.size >= HELM_RUNS_MAX) return { kind: 'again', afterMs: TURN_WAIT_MS };
      running.add(memory);
    }
    const obstacle = await perform(work, step).finally(() => running.delete(memory));
    return obstacle === undefined ? DONE : blocked(writer, obstacle);
  }
  const message = 'another run of helm is changing the release';
  await writer.report(
    status.attempt
      ? attemptHealth(status.attempt)
      : { status: 'Unknown', reason: 'Pending', message },
  );
  return { kind: 'again', afterMs };
}

function observeDesired({ client, memory }: Pass, chart: HelmChart): Desired {
  const { namespace, name } = chart.metadata;
  const config = client.informer(HELM_CHART_CONFIGS.name).get({ namespace, name });
  const reads = new Set([`${targetNamespaceOf(chart)}/sh.helm.release.v1.${name}`]);
  memory.reads = reads;
  return desiredOf(chart, { ...config?.spec, isSecret: hasSecretValues(config) }, (kind, name) => {
    reads.add(readKey({ namespace, name }));
    return dataReaderOf(client, namespace)(kind, name);
  });
}

/** The object's key without a `.v<revision>` suffix, so all records of a release share one key. */
function readKey(key: ObjectKey): string {
  return formatKey(key).replace(/\.v\d+$/, '');
}

/**
 * Returns how much of `waitMs` is left. The wait began with the first of the consecutive calls that
 * passed the same `what`.
 */
function remainingMs({ memory, clock }: Pass, what: string, waitMs: number): number {
  if (memory.wait?.what !== what) memory.wait = { what, sinceMs: clock.monotonicMs() };
  return memory.wait.sinceMs + waitMs - clock.monotonicMs();
}

async function blocked(writer: ChartWriter, fault: ChartFault): Promise<ReconcileResult> {
  await writer.report(unhealthy(fault));
  return { kind: 'again', afterMs: RECHECK_MS };
}
