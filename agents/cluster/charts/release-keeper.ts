/** Keeps the objects of a deployed release as helm has made them, and says whether they work. */

import type { Clock } from '../../../src/lib/clock.ts';
import type { HelmChartStatus } from '../../../src/resources/charts/helm-chart.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { ANY_PLACEHOLDER } from '../../../src/resources/fleet/bundle-content.ts';
import type { ApplierComponents } from '../../common/manifests/applier.ts';
import { DriftList } from '../common/releases/drift-list.ts';
import { DEGRADED_AFTER_MS, type Trouble } from '../common/releases/health.ts';
import { Stopwatch } from '../common/releases/stopwatch.ts';
import type { ChartWriter } from './chart-writer.ts';
import type { ChartFacts } from './decide-chart.ts';
import { DeployedObjects, type Repair } from './deployed-objects.ts';
import { errorText } from './helm/error-text.ts';
import {
  digestOfManifest,
  type History,
  type ReleaseRecord,
  type ReleaseRevision,
} from './history.ts';
import { changedByHand, deployedHealth, type Health, unhealthy } from './status.ts';

/** One chart during one reconcile. Its `objectApi` has the rights of the chart. */
export type KeeperPass = ChartFacts &
  ApplierComponents & {
    readonly writer: ChartWriter;
    readonly history: History;
    readonly isOfBundle: boolean;
    readonly signal: AbortSignal;
  };

/** What is kept of one record. */
type Loaded = {
  readonly resourceVersion: string | undefined;
  readonly digest: string;
  readonly objects: DeployedObjects;
  readonly isEmpty: boolean;
  readonly placeholder: string | undefined;
  readonly unready: Stopwatch;
  wasReady: boolean;
};

/** For a remedy that no watch tells of, such as a right or a StorageClass. */
const RECHECK_MS = 30_000;
/** Ends a `manifestDigest` that is not from helm's output, but from a record. */
const OF_RECORD = ':record';
const NAMES_MAX = 5;
const NO_REPAIR: Repair = { changed: [], unfit: [], needsRetry: false };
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
  async keep(pass: KeeperPass): Promise<{ health: Health; changes?: HelmChartStatus }> {
    const { desired, status, revisions, isOfBundle } = pass;
    const latest = revisions.at(-1);
    if (latest?.status !== 'deployed') return { health: changedByHand(pass) };
    const loaded = await this.#load(pass, latest);
    const found = `${desired.digest}:${loaded.digest}`;
    const isNoted = status.manifestDigest?.startsWith(`${desired.digest}:`);
    const manifestDigest =
      isNoted || latest.digest !== desired.digest ? status.manifestDigest : found + OF_RECORD;
    const isByHand = !manifestDigest?.startsWith(found);
    if (isByHand && isOfBundle) return { health: changedByHand(pass) };
    // Only a stored digest counts. Its write queues the chart again.
    const { failure, unfit } = status.manifestDigest?.startsWith(found)
      ? await this.#repair(pass, loaded)
      : NO_REPAIR;
    const { trouble, unfinished } = await loaded.objects.observe(status.unfinished ?? []);
    const notes = [
      ...(isByHand ? ['it was made by hand, so drift is not repaired'] : []),
      ...(unfit.length > 0 ? [`drift cannot be repaired in ${some(unfit)}`] : []),
    ];
    const first = placeholderTrouble(pass, loaded) ?? repairTrouble(pass, failure) ?? trouble;
    const health =
      this.#assess(pass, loaded, first) ?? (loaded.isEmpty ? EMPTY : deployedHealth(pass, notes));
    if (this.#drift.leftMs > 0) this.#wakeAfter(this.#drift.leftMs);
    const drift = unlessEmpty(this.#drift.names);
    return { health, changes: { manifestDigest, drift, unfinished: unlessEmpty(unfinished) } };
  }

  async #load(pass: KeeperPass, { revision, resourceVersion }: ReleaseRevision): Promise<Loaded> {
    if (this.#loaded && this.#loaded.resourceVersion === resourceVersion) return this.#loaded;
    const { objectApi, timeBudget, watch, desired, status } = pass;
    if (this.#loaded === undefined) this.#drift.add(status.drift ?? []);
    const record = await pass.history.record(revision);
    const { manifest = '' } = record;
    const release = { name: desired.name, namespace: desired.namespace, revision };
    const objects = await DeployedObjects.read({ objectApi, timeBudget, watch }, release, manifest);
    // One that the values have was escaped, and is meant as a text.
    const escaped = new Set(
      desired.values.flatMap(({ text }) => text.match(ANY_PLACEHOLDER) ?? []),
    );
    this.#loaded = {
      resourceVersion,
      digest: digestOfManifest(record),
      objects,
      isEmpty: objects.count === 0 && !hasHooksOrDefinitions(record),
      placeholder: manifest
        .replace(/(^| )#.*/gm, '')
        .match(ANY_PLACEHOLDER)
        ?.find((one) => !escaped.has(one)),
      unready: new Stopwatch(this.#clock),
      wasReady: status.revision === revision && findCondition(pass, 'Healthy')?.status === 'True',
    };
    return this.#loaded;
  }

  async #repair({ writer, status, signal }: KeeperPass, { objects }: Loaded): Promise<Repair> {
    const isConfined = status.manifestDigest?.endsWith(OF_RECORD) ?? true;
    const repair = await objects.repair(signal, { isConfined });
    this.#drift.add(repair.changed);
    if (repair.changed.length > 0)
      writer.warn(
        'DriftRepaired',
        `changed or deleted, and applied again: ${some(repair.changed)}`,
      );
    if (repair.needsRetry) this.#wakeAfter(RECHECK_MS);
    return repair;
  }

  /** A trouble is a fault once it has lasted. A new leader continues the fault of the former. */
  #assess(pass: KeeperPass, loaded: Loaded, trouble: Trouble | undefined): Health | undefined {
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

function placeholderTrouble(
  { isOfBundle }: KeeperPass,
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

function repairTrouble({ desired }: KeeperPass, failure: string | undefined): Trouble | undefined {
  if (failure === undefined) return undefined;
  const remedy = 'undo the change of that object, or remove what refuses the repair';
  return { reason: 'RepairFailed', message: errorText(failure, desired), remedy };
}

/** Neither is in the manifest. Of a subchart the record has only the name. */
function hasHooksOrDefinitions({ hooks, chart }: ReleaseRecord): boolean {
  const parts = [...(chart?.files ?? []), ...(chart?.metadata?.dependencies ?? [])];
  const runs = (hooks ?? []).some(({ events }) =>
    events?.some((one) => /install|upgrade/.test(one)),
  );
  return runs || parts.some(({ name }) => /\bcrds?\b/.test(name));
}

const some = (names: readonly string[]): string =>
  names.slice(0, NAMES_MAX).join(', ') + (names.length > NAMES_MAX ? ' and others' : '');

const unlessEmpty = (list: readonly string[]) => (list.length > 0 ? list : undefined);
