/** The part of a site that stores its Bundles and keeps them applied. */

import { DRIFT_DELAY_MS, DriftWatch } from '../../../../../agents/common/manifests/drift-watch.ts';
import { watchSources } from '../../../../../agents/common/manifests/source-watch.ts';
import {
  OWN_KEY,
  type Reconciler,
  type ReconcilerWatch,
  runReconciler,
} from '../../../../client/reconciler.ts';
import type { KindName, ReconcileResult } from '../../../../client/types.ts';
import { TimeBudget } from '../../../../lib/event-loop/time-budget.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import { confirmationsOf } from '../../../../resources/common/removal.ts';
import type { BundleContent } from '../../kinds/bundle-content.ts';
import {
  BUNDLE_ASSIGNMENTS,
  BUNDLE_REPORTS,
  type BundleAssignment,
} from '../../kinds/bundle-sections.ts';
import { HUBS } from '../../kinds/hub.ts';
import { type Release, SITE_BUNDLES, type SiteBundle } from '../../kinds/site-bundle.ts';
import type { ArtifactPorts } from '../artifacts/ports.ts';
import { SiteArtifacts } from '../artifacts/site-artifacts.ts';
import { changeOf } from '../common/change-of.ts';
import type { SiteContext } from '../common/context.ts';
import { hubOf } from '../common/site-objects.ts';
import { storeAssignment } from './assignments.ts';
import { BundleKeeper } from './bundle-keeper.ts';
import { BundleStore, releasesOf } from './bundle-store.ts';
import { Downloads } from './downloads.ts';
import { type BundlePorts, grantOf } from './grant.ts';
import { reportsOf } from './reports.ts';

type Ports = {
  readonly bundles: BundlePorts;
  readonly artifacts: ArtifactPorts;
  canUseVariants(): boolean;
};

const BACKOFF = { initialMs: 500, maxMs: 60_000 };
const READ_KINDS: readonly KindName[] = [SITE_BUNDLES.name, 'Secret', 'Pod', 'StatefulSet'];

/** Runs until the context's signal fires. The objects of the Bundles stay. */
export function runBundlesSite(context: SiteContext, ports: Ports): Promise<void> {
  return new SiteBundles(context, ports).run();
}

class SiteBundles {
  readonly #context: SiteContext;
  readonly #ports: Ports;
  readonly #store: BundleStore;
  readonly #downloads: Downloads;
  readonly #artifacts: SiteArtifacts;
  readonly #reconciler: Reconciler;
  readonly #keepers = new Map<string, BundleKeeper>();
  readonly #driftWatch: DriftWatch;
  readonly #storing = new KeyedMutex();
  /**
   * `#assigned` has the hub's last assignments to this leader. `#unstored` names the Bundles whose
   * assignment must be stored again, because their SiteBundle or a Secret may be missing.
   */
  #assigned = new Map<string, BundleAssignment>();
  readonly #unstored = new Set<string>();
  #watchesSources = false;

  constructor(context: SiteContext, ports: Ports) {
    this.#context = context;
    this.#ports = ports;
    this.#store = new BundleStore(context.client);
    this.#driftWatch = new DriftWatch(context.signal, (keys) => {
      for (const [name, keeper] of this.#keepers)
        if (keys.some((one) => keeper.concerns(one)))
          this.#reconciler.addAfter(name, DRIFT_DELAY_MS);
    });
    this.#downloads = new Downloads(context, this.#store, (name) => this.#reconciler.add(name));
    this.#artifacts = new SiteArtifacts(context, ports.artifacts, {
      stored: () => this.#contents(releasesOf),
      applied: () => this.#contents(({ status }) => (status?.applied ? [status.applied] : [])),
      isComplete: () =>
        this.#contents(releasesOf).length === this.#store.bundles.list().flatMap(releasesOf).length,
      async mayI(right) {
        const hub = hubOf(context.client);
        const grant = hub && (await grantOf(hub.spec.serviceAccount, ports.bundles, context.term));
        return grant?.exists === true && grant.allows(right);
      },
      onChange: () => {
        for (const name of this.#keepers.keys()) this.#reconciler.add(name);
      },
    });
    this.#reconciler = runReconciler({
      ...context,
      name: 'bundles',
      concurrency: 1,
      timeoutMs: 'none',
      backoff: BACKOFF,
      watches: watches(() => [...this.#keepers.keys()]),
      reconcile: (name, signal) => this.#reconcile(name, signal),
    });
    context.onAssignment(BUNDLE_ASSIGNMENTS, (assignments) => this.#receive(assignments));
  }

  async run(): Promise<void> {
    const unsubscribe = this.#store.onLoss((name) => {
      this.#unstored.add(name);
      this.#reconciler.add(name);
    });
    const artifacts = this.#whenSynced().then(() => {
      this.#report();
      return this.#artifacts.run();
    });
    try {
      await Promise.all([this.#reconciler.stopped, this.#downloads.stopped, artifacts]);
    } finally {
      unsubscribe();
    }
  }

  async #whenSynced(): Promise<void> {
    const { client, signal } = this.#context;
    for (const kind of READ_KINDS) await client.informer(kind).whenIndexed(signal);
  }

  /** Stores all assignments. If one fails, the others are still stored before this rejects. */
  async #receive(assignments: readonly BundleAssignment[]): Promise<void> {
    await this.#whenSynced();
    this.#assigned = new Map(assignments.map((one) => [one.name, one]));
    const errors: unknown[] = [];
    // Store removals last. After a rename, the removal of the old Bundle must already see the new
    // Bundle that takes over its objects.
    const removalsLast = assignments.toSorted(
      (one, other) => Number('removed' in one) - Number('removed' in other),
    );
    for (const { name } of removalsLast) {
      await this.#storeAssignment(name).catch((error: unknown) => errors.push(error));
      this.#reconciler.add(name);
    }
    this.#report();
    if (errors.length > 0) throw errors[0];
  }

  async #storeAssignment(name: string): Promise<void> {
    const unlock = await this.#storing.take(name);
    // Clear the flag before the write: if a Secret is deleted during the write, the flag is set
    // again and causes another write.
    const wasUnstored = this.#unstored.delete(name);
    try {
      const assignment = this.#assigned.get(name);
      const site = { store: this.#store, canUseVariants: this.#ports.canUseVariants() };
      if (assignment !== undefined) await storeAssignment(this.#context, site, assignment);
    } catch (error) {
      if (wasUnstored) this.#unstored.add(name);
      throw error;
    } finally {
      unlock();
    }
  }

  async #reconcile(name: string, signal: AbortSignal): Promise<ReconcileResult> {
    await this.#whenSynced();
    const { bundles } = this.#store;
    if (bundles.get({ name })?.spec.assignment === undefined) {
      this.#keepers.delete(name);
      this.#unstored.add(name);
    }
    if (this.#unstored.has(name)) await this.#storeAssignment(name);
    const bundle = bundles.get({ name });
    const outcome = bundle && (await this.#keep(bundle, signal));
    this.#report();
    await this.#store.sweep(name);
    this.#artifacts.changed();
    return outcome === 'retry' ? { kind: 'retry', reason: 'an object failed' } : { kind: 'done' };
  }

  async #keep(bundle: SiteBundle, signal: AbortSignal): Promise<'done' | 'retry'> {
    const context = this.#context;
    const { name } = bundle.metadata;
    const { assignment, hold = false } = bundle.spec;
    const hub = hubOf(context.client);
    if (hub === undefined || assignment === undefined) return 'done';
    const grant = await grantOf(hub.spec.serviceAccount, this.#ports.bundles, context.term);
    if (!this.#watchesSources) {
      this.#watchesSources = true;
      // A Bundle may also be waiting for a CustomResourceDefinition that another source creates.
      watchSources(grant.objectApi, context.signal, () => {
        for (const one of this.#keepers.keys()) this.#reconciler.addAfter(one, DRIFT_DELAY_MS);
      });
    }
    const components = {
      context,
      store: this.#store,
      downloads: this.#downloads,
      artifacts: this.#artifacts,
      timeBudget: TimeBudget.shared(context.clock, 'reconcilers'),
      watch: (key: string) => this.#driftWatch.add(grant.objectApi, key),
      wakeAfter: (delayMs: number) => this.#reconciler.addAfter(name, delayMs),
    };
    const keeper = this.#keepers.get(name) ?? new BundleKeeper(components, bundle);
    this.#keepers.set(name, keeper);
    const windows = hub.spec.maintenanceWindows ?? [];
    const policy = { bundle: name, hold, windows, nowMs: context.clock.nowMs() };
    return keeper.reconcile({ bundle, assignment, policy, grant, signal });
  }

  #report(): void {
    this.#context.report(BUNDLE_REPORTS, reportsOf(this.#store.bundles.list(), this.#assigned));
  }

  #contents(select: (bundle: SiteBundle) => readonly Release[]): BundleContent[] {
    return this.#store.bundles
      .list()
      .flatMap((bundle) =>
        select(bundle).flatMap((one) => this.#store.content(bundle.metadata.name, one) ?? []),
      );
  }
}

/**
 * A write of a SiteBundle's status queues nothing here. Otherwise the
 * status write of a failed reconcile would start the next one at once, and defeat the backoff.
 */
function watches(all: () => string[]): ReconcilerWatch[] {
  const ofSpec = changeOf(({ metadata }) => [metadata.generation, confirmationsOf(metadata)]);
  return [
    { kind: SITE_BUNDLES.name, keys: OWN_KEY, filter: ofSpec },
    { kind: HUBS.name, keys: all, filter: ofSpec },
  ];
}
