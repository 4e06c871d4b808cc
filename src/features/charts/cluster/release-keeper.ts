/** Repairs drift in the objects of a deployed release, and reports their health. */

import { objectAt } from '../../../../agents/common/manifests/kept.ts';
import { DriftList } from '../../../extension/releases/drift-list.ts';
import { DEGRADED_AFTER_MS, type Trouble } from '../../../extension/releases/health.ts';
import { ANY_PLACEHOLDER } from '../../../extension/releases/placeholders.ts';
import { Stopwatch } from '../../../extension/releases/stopwatch.ts';
import type { Clock } from '../../../lib/clock.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { UNMANAGED_ANNOTATION } from '../../../resources/foreign/helm-releases.ts';
import type { ChartFault, HelmChartStatus } from '../kinds/helm-chart.ts';
import type { ChartPass } from './chart-pass.ts';
import type { ChartFacts } from './decide-chart.ts';
import { DeployedObjects, type Repair } from './deployed-objects.ts';
import { Fights } from './fights.ts';
import { digestOfManifest, type ReleaseRecord, type ReleaseRevision } from './history.ts';
import { isEditedByHand } from './repair-body.ts';
import { changedByHand, deployedHealth, type Health, unhealthy, unlessEmpty } from './status.ts';
import { findConflicts } from './take-over.ts';

/** What is cached for one of helm's records, until that record or the ignore rules change. */
type Loaded = {
  readonly version: string;
  readonly digest: string;
  readonly objects: DeployedObjects;
  readonly fights: Fights;
  readonly hasHooks: boolean;
  readonly isEmpty: boolean;
  readonly placeholder: string | undefined;
  readonly unready: Stopwatch;
  wasReady: boolean;
};

/**
 * How often a problem is checked again. No watch reports some fixes, such as a granted permission
 * or a new StorageClass.
 */
const RECHECK_MS = 30_000;
/**
 * Ends a `manifestDigest` that was computed from helm's stored record instead of helm's output.
 * Such a manifest is trusted only for repairs in the release's namespace.
 */
const OF_RECORD = ':record';
const NAMES_MAX = 5;
const EMPTY: Health = {
  status: 'Unknown',
  reason: 'Empty',
  message: 'with these values the chart has no objects',
};

/** What the leader remembers of one release. Calls must not overlap. */
export class ReleaseKeeper {
  readonly #clock: Clock;
  readonly #wakeAfter: (delayMs: number) => void;
  readonly #drift: DriftList;
  #loaded: Loaded | undefined;

  constructor(clock: Clock, wakeAfter: (delayMs: number) => void) {
    this.#clock = clock;
    this.#wakeAfter = wakeAfter;
    this.#drift = new DriftList(clock);
  }

  /** True if a change of this object may be drift, or change the health. */
  concerns(key: string): boolean {
    return this.#loaded?.objects.concerns(key) ?? false;
  }

  /** Repairs and observes the newest revision. Rejects if its record cannot be read. */
  async keep(pass: ChartPass): Promise<{ health: Health; changes?: HelmChartStatus }> {
    const { desired, status, revisions, isOfBundle } = pass;
    const latest = revisions.at(-1);
    if (latest?.status !== 'deployed') return { health: changedByHand(pass) };
    const loaded = await this.#load(pass, latest);
    const found = `${desired.digest}:${loaded.digest}`;
    const manifestDigest =
      latest.digest === desired.digest ? digestToTrust(pass, found) : status.manifestDigest;
    const isByHand = !manifestDigest?.startsWith(found);
    const objects = await loaded.objects.allKeys();
    if (isByHand && isOfBundle) return { health: changedByHand(pass), changes: { objects } };
    const conflicts = await findConflicts(pass, objects);
    const repair = isByHand
      ? undefined
      : await this.#repair(pass, loaded, { manifestDigest, ceded: conflicts.keys });
    // Forget the unfinished Jobs of an earlier revision. Helm creates a missing Job again with each
    // revision, and the new Job may succeed and expire before we see it.
    const wereUnfinished = status.revision === latest.revision ? status.unfinished : undefined;
    const { trouble, unfinished, missing } = await loaded.objects.observe(wereUnfinished ?? []);
    const notes = repair
      ? notesOf(repair, loaded)
      : ['this revision was made by hand with helm, so drift is not repaired'];
    notes.push(
      ...(await pass.owner.rivalries(new Set(objects), pass.timeBudget)).slice(0, NAMES_MAX),
    );
    const first =
      conflictTrouble(conflicts.fault) ??
      placeholderTrouble(pass, loaded) ??
      (await repairTrouble(pass, repair?.failure)) ??
      fightTrouble(loaded) ??
      (trouble && { ...trouble, message: await pass.secrets.objectText(trouble.message) });
    const health =
      this.#assess(pass, loaded, first) ?? (loaded.isEmpty ? EMPTY : deployedHealth(pass, notes));
    if (this.#drift.leftMs > 0) this.#wakeAfter(this.#drift.leftMs);
    const drift = unlessEmpty(this.#drift.names);
    const unrepaired = repair ? unlessEmpty([...repair.unrepaired.keys()]) : status.unrepaired;
    return {
      health,
      changes: {
        manifestDigest,
        objects,
        drift,
        unrepaired,
        unfinished: unlessEmpty(unfinished),
        missing: unlessEmpty(missing),
      },
    };
  }

  async #load(pass: ChartPass, { revision, resourceVersion }: ReleaseRevision): Promise<Loaded> {
    const version = JSON.stringify([resourceVersion, pass.ignoreRules]);
    if (this.#loaded?.version === version) return this.#loaded;
    const { objectApi, timeBudget, watch, desired, status } = pass;
    if (this.#loaded === undefined) this.#drift.add(status.drift ?? []);
    const record = await pass.history.record(revision);
    const { manifest = '' } = record;
    const release = {
      name: desired.name,
      namespace: desired.namespace,
      revision,
      ignoreRules: pass.ignoreRules,
    };
    const objects = await DeployedObjects.read({ objectApi, timeBudget, watch }, release, manifest);
    // A placeholder that is still in the values was escaped in the Bundle. It is meant as literal
    // text, so it does not count as unfilled.
    const escaped = new Set(
      desired.values.flatMap(({ text }) => text.match(ANY_PLACEHOLDER) ?? []),
    );
    this.#loaded = {
      version,
      digest: digestOfManifest(record),
      objects,
      fights: new Fights(this.#clock),
      hasHooks: hasHooks(record),
      isEmpty: objects.count === 0 && !hasHooks(record) && !hasDefinitions(record),
      placeholder: manifest
        .replace(/(^| )#.*/gm, '')
        .match(ANY_PLACEHOLDER)
        ?.find((one) => !escaped.has(one)),
      unready: new Stopwatch(this.#clock),
      wasReady: status.revision === revision && findCondition(pass, 'Healthy')?.status === 'True',
    };
    return this.#loaded;
  }

  async #repair(
    pass: ChartPass,
    loaded: Loaded,
    {
      manifestDigest = '',
      ceded,
    }: { manifestDigest: string | undefined; ceded: readonly string[] },
  ): Promise<Repair> {
    const { writer, status, signal, reference } = pass;
    const { objects, fights } = loaded;
    let { unrepaired = [] } = status;
    // The manifest is trusted for the first time, from a stored record. Nobody has asked to undo
    // differences that exist already, so each object is left alone until it matches.
    if (manifestDigest !== status.manifestDigest) unrepaired = await objects.keys();
    // Helm has just run, so edits with kubectl may come from the chart's hooks, for example to
    // replace the manifest's certificate with a generated one. Do not undo those edits.
    else if (status.attempt?.phase === 'Running' && loaded.hasHooks)
      unrepaired = (await objects.keys()).filter((key) => isEditedByHand(objectAt(pass, key)));
    const isConfined = manifestDigest.endsWith(OF_RECORD);
    const repair = await objects.repair(signal, { isConfined, unrepaired, fights, ceded });
    for (const { leftMs } of fights.paused) this.#wakeAfter(leftMs);
    this.#drift.add(repair.changed);
    if (repair.changed.length > 0)
      writer.warn(
        'DriftRepaired',
        `changed or deleted, and applied again: ${some(repair.changed)}; to pause repairs, run: kubectl annotate ${reference} ${UNMANAGED_ANNOTATION}=`,
      );
    if (repair.needsRetry) this.#wakeAfter(RECHECK_MS);
    return repair;
  }

  /**
   * Returns the condition Healthy for `trouble`. It is Unknown during a grace period and then
   * False, or False at once if the problem is final. If the condition is False already and the
   * status has no `attempt`, it stays False, since a new leader must not restart the grace period
   * of a reported fault.
   */
  #assess(pass: ChartPass, loaded: Loaded, trouble: Trouble | undefined): Health | undefined {
    const unreadyMs = loaded.unready.elapsedMs(trouble !== undefined);
    loaded.wasReady ||= trouble === undefined;
    if (trouble === undefined) return undefined;
    const { message, remedy, isFinal } = trouble;
    const reason = isFinal && trouble.reason === 'NotReady' ? 'ObjectFailed' : trouble.reason;
    const leftMs = (loaded.wasReady ? DEGRADED_AFTER_MS : pass.desired.timeoutMs) - unreadyMs;
    const wasFault = !pass.status.attempt && findCondition(pass, 'Healthy')?.status === 'False';
    this.#wakeAfter(leftMs > 0 ? Math.min(leftMs, RECHECK_MS) : RECHECK_MS);
    return isFinal || wasFault || leftMs <= 0
      ? unhealthy({ reason, problem: message, remedy })
      : { status: 'Unknown', reason, message };
  }
}

/**
 * Returns the `manifestDigest` that repairs may trust. `found` is the digest of the stored record.
 *
 * The status's digest is kept if it belongs to the desired chart and values. After the chart was
 * unmanaged, it must also match the record, which a restore may have replaced meanwhile. Otherwise
 * `found` is used, marked with OF_RECORD.
 */
function digestToTrust({ desired, status }: ChartFacts, found: string): string {
  const { manifestDigest = '', digest, attempt } = status;
  const wasUnmanaged = digest === undefined && attempt === undefined;
  const isNoted = manifestDigest.startsWith(wasUnmanaged ? found : `${desired.digest}:`);
  return isNoted ? manifestDigest : found + OF_RECORD;
}

const conflictTrouble = (fault: ChartFault | undefined): Trouble | undefined =>
  fault && { reason: fault.reason, message: fault.problem, remedy: fault.remedy, isFinal: true };

function placeholderTrouble(
  { isOfBundle }: ChartPass,
  { placeholder }: Loaded,
): Trouble | undefined {
  if (!isOfBundle || placeholder === undefined) return undefined;
  return {
    reason: 'PlaceholderUnfilled',
    message: `nothing fills ${placeholder} in the files of a chart`,
    remedy: 'move it into the values of the Bundle, and read it from .Values',
    isFinal: true,
  };
}

async function repairTrouble(
  { secrets }: ChartPass,
  failure: string | undefined,
): Promise<Trouble | undefined> {
  if (failure === undefined) return undefined;
  const remedy = 'undo the change of that object, or remove what refuses the repair';
  return { reason: 'RepairFailed', message: await secrets.errorText(failure), remedy };
}

function fightTrouble({ fights }: Loaded): Trouble | undefined {
  const deleted = fights.paused.find(({ wasMissing }) => wasMissing);
  if (deleted === undefined) return undefined;
  return {
    reason: 'RepairFailed',
    message: `${deleted.title} is deleted again after each repair`,
    remedy: 'stop the program that deletes it, or leave it out of the chart',
  };
}

function notesOf({ unfit, unrepaired }: Repair, { fights }: Loaded): string[] {
  return Object.entries({
    'drift cannot be repaired in': unfit,
    'left as found until the next upgrade:': [...unrepaired.values()],
    'changed again after each repair:': fights.paused.map(({ title }) => title),
  }).flatMap(([note, titles]) => (titles.length > 0 ? `${note} ${some(titles)}` : []));
}

const hasHooks = ({ hooks }: ReleaseRecord): boolean =>
  (hooks ?? []).some(({ events }) => events?.some((one) => /install|upgrade/.test(one)));

/**
 * Guesses from names whether the chart installs CustomResourceDefinitions. The manifest does not
 * list the files in `crds/`, and of a subchart the record has only the name.
 */
function hasDefinitions({ chart }: ReleaseRecord): boolean {
  const parts = [...(chart?.files ?? []), ...(chart?.metadata?.dependencies ?? [])];
  return parts.some(({ name }) => /\bcrds?\b/.test(name));
}

const some = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(', ') + (names.length > NAMES_MAX ? ' and others' : '');
