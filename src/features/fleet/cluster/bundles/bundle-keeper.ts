/**
 * Reconciles one SiteBundle: keeps its current release applied, and switches to the release that
 * the hub has assigned once that is allowed. A release is a revision with this site's values and
 * replicas.
 */

import { withTransitionTimes } from '../../../../../agents/cluster/common/transition-times.ts';
import { namesOf } from '../../../../../agents/common/manifests/large-removal.ts';
import { Owner } from '../../../../../agents/common/manifests/ownership.ts';
import { claimsOf } from '../../../../../agents/common/manifests/plan.ts';
import { PruneDelay } from '../../../../../agents/common/manifests/prune-delay.ts';
import { prune } from '../../../../../agents/common/manifests/pruner.ts';
import { canonicalJson, sameStatus } from '../../../../../agents/common/writes.ts';
import { isTransient } from '../../../../client/errors.ts';
import { DRIFT_MAX, DriftList } from '../../../../extension/releases/drift-list.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import { Stopwatch } from '../../../../extension/releases/stopwatch.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { TimeBudget } from '../../../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type {
  BundleProgress,
  Release,
  SiteBundle,
  SiteBundleStatus,
  StoredAssignment,
} from '../../kinds/site-bundle.ts';
import type { SiteArtifacts } from '../artifacts/site-artifacts.ts';
import type { SiteContext } from '../common/context.ts';
import type { BundleStore } from './bundle-store.ts';
import {
  afterReturn,
  assess,
  begin,
  isSameAttempt,
  isSameVersion,
  type SitePolicy,
  type Verdict,
  whyPostponed,
  withSharesOf,
} from './decide-bundle.ts';
import type { Downloads } from './downloads.ts';
import type { Grant } from './grant.ts';
import { isValueMissing } from './placeholders.ts';
import {
  applyTrouble,
  type ReleaseComponents,
  ReleaseObjects,
  WAVE_NOT_READY,
} from './release-objects.ts';
import {
  awaitHeir,
  checkRelease,
  confirmCharts,
  type Remover,
  withoutAdopted,
} from './removals.ts';
import { render } from './render.ts';
import { healthyOf, reportOf, type Standing, shorten } from './reports.ts';

export type KeeperComponents = {
  readonly context: SiteContext;
  readonly store: BundleStore;
  readonly downloads: Downloads;
  readonly artifacts: SiteArtifacts;
  readonly timeBudget: TimeBudget;
  /** Watches the kind of the object with this key. Each change is checked with `concerns`. */
  watch(key: string): void;
  wakeAfter(delayMs: number): void;
};

/** What one reconcile starts from. */
export type Pass = {
  readonly bundle: SiteBundle;
  readonly assignment: StoredAssignment;
  readonly policy: SitePolicy;
  readonly grant: Grant;
  readonly signal: AbortSignal;
};

/**
 * How long the API may refuse objects before the release fails. A new CustomResourceDefinition,
 * ServiceAccount or webhook needs some time to take effect.
 */
const REFUSED_MS_MAX = 60_000;
/**
 * How often to check whether a maintenance window has opened. One long timer would be wrong if the
 * wall clock jumped.
 */
const WINDOW_CHECK_MS = 30_000;
/** The size of the cache of rendered releases: the applied release and the assigned one. */
const RENDERED_MAX = 2;
const REMOVED: Verdict = { state: 'Removed', reason: 'Removed', message: 'the hub has removed it' };
const CONTENT_MISSING: Trouble = {
  reason: 'ContentMissing',
  message: 'its Secrets in kube-system are missing or damaged',
  remedy: 'connect the site to its hub, or restore these Secrets from a backup',
};

const failed = ({ reason, message, remedy }: Trouble): Verdict => ({
  state: 'Failed',
  reason,
  message: `${message}; ${remedy}`,
});

export class BundleKeeper {
  readonly #components: KeeperComponents;
  readonly #name: string;
  readonly #rendered = new Map<string, ReleaseObjects | Trouble>();
  readonly #since: Readonly<Record<'ready' | 'unready' | 'refused', Stopwatch>>;
  readonly #drift: DriftList;
  readonly #pruneDelay: PruneDelay;
  #running: ReleaseObjects | undefined;
  /** The warnings that the last event has told. */
  #warnings = '';
  /** Each reconcile resets `#status` and `#needsRetry`. */
  #status: SiteBundleStatus = {};
  #needsRetry = false;

  constructor(components: KeeperComponents, { metadata, status }: SiteBundle) {
    this.#components = components;
    this.#name = metadata.name;
    this.#drift = new DriftList(components.context.clock);
    this.#drift.add(status?.report?.drift ?? []);
    this.#pruneDelay = new PruneDelay(components.context.clock);
    const stopwatch = () => new Stopwatch(components.context.clock);
    this.#since = { ready: stopwatch(), unready: stopwatch(), refused: stopwatch() };
  }

  concerns(key: string): boolean {
    return this.#running?.concerns(key) ?? false;
  }

  /** Resolves with `retry` after a failure whose end no watch would report. */
  async reconcile(pass: Pass): Promise<'done' | 'retry'> {
    this.#status = pass.bundle.status ?? {};
    this.#needsRetry = false;
    if (!pass.grant.exists) {
      const message = `the site has no ServiceAccount ${pass.grant.account}`;
      const remedy = 'create it, or correct spec.serviceAccount of the Hub';
      await this.#report(pass, {
        verdict: failed({ reason: 'AccountMissing', message, remedy }),
        running: undefined,
      });
      return 'retry';
    }
    // Apply the current release before anything else, so that the status lists every object that an
    // earlier leader may have created.
    let running = await this.#keep(pass);
    const { applied } = this.#status;
    const { release } = pass.assignment;
    if (release === undefined) this.#status = { ...this.#status, claims: undefined };
    const obstacle = release
      ? await this.#advance(pass, release, running)
      : await this.#remove(pass);
    if (obstacle && release && applied && !pass.policy.hold) {
      const scaled = withSharesOf(release, applied);
      if (!sameStatus(scaled, applied)) await this.#commit(pass, begin(scaled, this.#status));
    }
    if (this.#status.applied !== applied) running = await this.#keep(pass);
    if (this.#drift.leftMs > 0) this.#components.wakeAfter(this.#drift.leftMs);
    if (obstacle?.reason === 'OutsideWindow') this.#components.wakeAfter(WINDOW_CHECK_MS);
    await this.#report(pass, { verdict: obstacle ?? running ?? REMOVED, running });
    return this.#needsRetry ? 'retry' : 'done';
  }

  /** Applies the objects of `status.applied` that differ, and returns that release's state. */
  async #keep(pass: Pass): Promise<Verdict | undefined> {
    const { applied, phase, unreadySeconds = 0 } = this.#status;
    if (applied === undefined) return undefined;
    const objects = await this.#render(pass, applied);
    const unapplied =
      objects instanceof ReleaseObjects ? await this.#apply(pass, objects) : objects;
    const isRefused = unapplied !== undefined && unapplied.reason !== WAVE_NOT_READY;
    const held = isRefused ? undefined : await confirmCharts(this.#remover(pass), applied);
    if (held !== undefined) {
      // No deadline runs while a confirmation is awaited.
      for (const stopwatch of Object.values(this.#since)) stopwatch.reset();
      return held;
    }
    const trouble = unapplied ?? (await this.#running?.health());
    const isUnready = trouble !== undefined || phase !== 'Settled';
    const { verdict, changes, afterMs } = assess(applied, this.#status, {
      trouble,
      readyMs: this.#since.ready.elapsedMs(trouble === undefined),
      unreadyMs: this.#since.unready.elapsedMs(isUnready, unreadySeconds * 1000),
    });
    if (afterMs !== undefined) this.#components.wakeAfter(afterMs);
    if (changes.phase === 'Settled') this.#since.unready.reset();
    await this.#commit(pass, changes);
    const { lastGood } = this.#status;
    const isGood = isSameVersion(applied, lastGood);
    // Prune only after a complete apply. An object whose apiVersion is not served has no key, so it
    // would look as if the release had dropped it.
    const stuck = isGood && !unapplied ? await this.#prune(pass) : undefined;
    if (verdict.state !== 'Ready') return verdict;
    if (stuck?.state === 'Failed') return { ...stuck, state: 'Degraded' };
    return { ...verdict, ...this.#running?.omission() };
  }

  async #apply({ bundle, signal }: Pass, objects: ReleaseObjects): Promise<Trouble | undefined> {
    const { events, logger } = this.#components.context;
    const {
      applied,
      lastGood,
      phase,
      objects: before = [],
      obsolete = [],
      failedJobs,
    } = this.#status;
    this.#running = objects;
    const undeleted = failedJobs && (await objects.deleteJobs(failedJobs, signal));
    // When the site rolls back to the last good release, that release's hooks may fail on newer
    // data. Such a failure must not block the rollback.
    const passesFailures = isSameVersion(applied, lastGood);
    const result = await objects.apply(signal, {
      passesFailures,
      before: withoutAdopted(this.#status, [...obsolete, ...before]),
      isRepair: phase !== 'Applying',
    });
    signal.throwIfAborted();
    const trouble = objects.hide(applyTrouble(result)) ?? undeleted;
    const isFirst = phase === 'Applying' && trouble === undefined;
    this.#status = {
      ...this.#status,
      objects: [...result.keys],
      obsolete: [...obsolete, ...before].filter((key) => !result.keys.has(key)),
      claims: this.#status.claims?.some((key) => !result.keys.has(key))
        ? this.#status.claims
        : undefined,
      failedJobs: undeleted && failedJobs,
      ...(isFirst && { phase: 'Applied' }),
    };
    this.#pruneDelay.note(withoutAdopted(this.#status, this.#status.obsolete));
    if (trouble === undefined) {
      const warnings = shorten(objects.warnings.join('; '));
      if (warnings !== '' && (isFirst || warnings !== this.#warnings))
        events.event(bundle, 'Warning', 'ApiWarning', warnings);
      this.#warnings = warnings;
    }
    if (phase !== 'Applying' && result.changed.length > 0) {
      this.#drift.add(result.changed);
      const message = `changed at the site, and applied again: ${result.changed.join(', ')}`;
      events.event(bundle, 'Warning', 'DriftRepaired', shorten(message));
    }
    const refusedMs = this.#since.refused.elapsedMs(result.refusals.length > 0);
    this.#needsRetry ||= trouble !== undefined;
    if (trouble && !result.awaited) return { ...trouble, isFinal: refusedMs >= REFUSED_MS_MAX };
    if (phase === 'Settled') return trouble;
    // Do not throw: the release must still reach its deadline if the deletion keeps failing.
    await objects.replaceStuckPods(signal).catch((error: unknown) => {
      this.#needsRetry = true;
      logger.warn({ bundle: this.#name, error: messageOf(error) }, 'a stuck pod was not deleted');
    });
    return trouble;
  }

  /**
   * Points the original names of `keepName` images at this release's images. Returns the trouble if
   * that fails.
   */
  async #activate(release: Release): Promise<Trouble | undefined> {
    const { store, artifacts, context } = this.#components;
    try {
      await artifacts.activate(store.content(this.#name, release) ?? {});
      return undefined;
    } catch (error) {
      context.logger.warn(
        { bundle: this.#name, error: messageOf(error) },
        'images could not get their names',
      );
      const message = `its images cannot get their names: ${messageOf(error)}`;
      return { reason: 'FetchFailed', message, remedy: 'run at the site: skein status' };
    }
  }

  /** Makes the assigned release the applied one, or returns what prevents that. */
  async #advance(
    pass: Pass,
    release: Release,
    running: Verdict | undefined,
  ): Promise<Verdict | undefined> {
    const { store, downloads, artifacts } = this.#components;
    const { applied, lastGood, failure } = this.#status;
    const hasFailed = failure && isSameAttempt(failure.release, release);
    if (hasFailed || sameStatus(release, applied))
      this.#status = { ...this.#status, claims: undefined };
    if (hasFailed) return afterReturn(failure, running);
    const content = store.content(this.#name, release);
    if (content === undefined) return downloads.obtain(this.#name, release.contentDigest);
    if (sameStatus(release, applied)) return undefined;
    const objects = await this.#render(pass, release);
    if (!(objects instanceof ReleaseObjects)) return failed(objects);
    const claims = await claimsOf(this.#remover(pass), objects, this.#status.objects ?? []);
    this.#status = { ...this.#status, claims: claims.length > 0 ? claims : undefined };
    const isNew = !isSameVersion(release, applied) && !isSameVersion(release, lastGood);
    const carried = isNew ? artifacts.obtain(content) : undefined;
    if (carried?.state === 'Failed')
      return { state: 'Failed', reason: 'FetchFailed', message: carried.message };
    if (carried?.state === 'Fetching')
      return { state: 'Waiting', reason: 'Fetching', message: carried.message };
    const postponed = whyPostponed(pass.assignment, this.#status, pass.policy);
    if (postponed !== undefined) return postponed;
    if (isNew) {
      const refused = await this.#beginNew(pass, { release, objects }, running);
      // A package may have been deleted while the site waited.
      const isFetching = refused && artifacts.obtain(content).state === 'Fetching';
      return isFetching ? this.#advance(pass, release, running) : refused;
    }
    const isRetry = !isSameAttempt(release, applied) && !isSameVersion(release, lastGood);
    if (!isSameAttempt(release, applied))
      await objects.retryCharts(this.#status.objects ?? [], String(release.sequence), pass.signal);
    await this.#commit(pass, {
      ...begin(release, this.#status),
      ...(isRetry && { failedJobs: await objects.failedJobs(this.#status.objects ?? []) }),
      failure: undefined,
    });
    return undefined;
  }

  /** Begins a release that is neither the applied nor the last good one, unless it is refused. */
  async #beginNew(
    pass: Pass,
    { release, objects }: { readonly release: Release; readonly objects: ReleaseObjects },
    running: Verdict | undefined,
  ): Promise<Verdict | undefined> {
    const versions = { previous: this.#running, next: objects };
    const { denied, held } = await checkRelease(this.#remover(pass), release, versions);
    const refused = held ? undefined : (denied ?? (await this.#activate(release)));
    if (held || refused) {
      this.#needsRetry = true;
      return refused ? failed(refused) : held;
    }
    const { objects: own = [], obsolete = [], adopted = [] } = this.#status;
    await objects.retryCharts(own, String(release.sequence), pass.signal);
    const known = new Set([...own, ...obsolete, ...adopted]);
    await this.#commit(pass, {
      ...begin(release, this.#status),
      adopted: [...adopted, ...(await objects.existing()).filter((key) => !known.has(key))],
      failedJobs: await objects.failedJobs(own),
      wasUnready: running && running.state !== 'Ready',
      failure: undefined,
    });
    return undefined;
  }

  /** Deletes all objects of a removed Bundle, or returns what prevents that. */
  async #remove(pass: Pass): Promise<Verdict | undefined> {
    const { applied, objects = [], obsolete = [] } = this.#status;
    if (applied !== undefined) {
      const postponed = whyPostponed(pass.assignment, this.#status, pass.policy);
      if (postponed !== undefined) return postponed;
      const awaited = awaitHeir(this.#remover(pass));
      this.#needsRetry ||= awaited !== undefined;
      if (awaited !== undefined) return awaited;
      const { report, conditions = [], adopted } = this.#status;
      this.#status = {
        ...(report && { report }),
        conditions,
        adopted,
        obsolete: [...obsolete, ...objects],
      };
      await this.#save(pass);
    }
    this.#running = undefined;
    this.#rendered.clear();
    return this.#prune(pass);
  }

  async #prune(pass: Pass): Promise<Verdict | undefined> {
    const remover = this.#remover(pass);
    const change = { ...remover, before: withoutAdopted(this.#status, this.#status.obsolete) };
    // What a failed revision has left behind is not on its way to another source.
    const { kept, left, errors, afterMs } = await (this.#status.failure && this.#status.applied
      ? prune(remover, change, pass.signal)
      : this.#pruneDelay.prune(remover, change, pass.signal));
    this.#status = { ...this.#status, obsolete: left, adopted: undefined };
    const note = shorten(`never deleted automatically: ${namesOf(kept)}`);
    if (kept.length > 0)
      this.#components.context.events.event(pass.bundle, 'Normal', 'ObjectsKept', note);
    if (left.length === 0) return undefined;
    if (afterMs === undefined) this.#needsRetry = true;
    else this.#components.wakeAfter(afterMs);
    const [message] = errors;
    return message === undefined
      ? { state: 'Progressing', reason: 'Pruning', message: `it is deleting ${namesOf(left)}` }
      : failed({ reason: 'PruneFailed', message, remedy: 'delete the object by hand at the site' });
  }

  #remover(pass: Pass): Remover {
    const { store } = this.#components;
    return {
      ...this.#releaseComponents(pass),
      ...pass,
      store,
      progress: this.#status,
    };
  }

  async #render(pass: Pass, release: Release): Promise<ReleaseObjects | Trouble> {
    const { store, timeBudget } = this.#components;
    const { account, isAdministrator, objectApi } = pass.grant;
    const bundle = this.#name;
    const [content, inputs] = [store.content(bundle, release), store.inputs(bundle, release)];
    if (content === undefined || inputs === undefined) return CONTENT_MISSING;
    const id = canonicalJson([release, account, isAdministrator]);
    const rendered =
      this.#rendered.get(id) ??
      (await render(
        { bundle, release, content, inputs, isAdministrator },
        objectApi,
        timeBudget,
      ).then(
        (made) => new ReleaseObjects(this.#releaseComponents(pass), made, [content.namespace]),
        (error: unknown): Trouble => {
          if (isTransient(error)) throw error;
          const reason = isValueMissing(error) ? 'ValueMissing' : 'Invalid';
          return { reason, message: messageOf(error), remedy: 'correct the Bundle at the hub' };
        },
      ));
    this.#rendered.delete(id);
    this.#rendered.set(id, rendered);
    for (const old of [...this.#rendered.keys()].slice(0, -RENDERED_MAX))
      this.#rendered.delete(old);
    return rendered;
  }

  #releaseComponents({ bundle, grant: { objectApi, isAdministrator } }: Pass): ReleaseComponents {
    const { context, timeBudget, watch } = this.#components;
    const { client } = context;
    const owner = new Owner(objectApi, 'bundle', bundle);
    return { client, objectApi, owner, timeBudget, watch, isAdministrator };
  }

  /**
   * Merges `changes` into the status. A change of `applied` or `lastGood` is saved at once, so that
   * it is durable before anything is applied or pruned because of it.
   */
  async #commit(pass: Pass, changes: BundleProgress): Promise<void> {
    const { applied, lastGood } = this.#status;
    const isReturn = isSameVersion(changes.applied, lastGood) && !isSameVersion(applied, lastGood);
    // The rollback continues even if the images cannot get their names now, because SiteArtifacts
    // corrects the names of applied releases in the background.
    if (isReturn && lastGood) await this.#activate(lastGood);
    this.#status = { ...this.#status, ...changes };
    if (changes.applied || !sameStatus(lastGood, this.#status.lastGood)) await this.#save(pass);
    if (changes.applied === undefined || isSameAttempt(applied, changes.applied)) return;
    for (const stopwatch of Object.values(this.#since)) stopwatch.reset();
  }

  async #report(pass: Pass, standing: Standing): Promise<void> {
    const { clock, events } = this.#components.context;
    const { bundle, assignment } = pass;
    const drift = new Set([...this.#drift.names, ...(this.#running?.driftOfCharts() ?? [])]);
    const report = {
      name: this.#name,
      ...reportOf(assignment, this.#status, standing),
      ...(drift.size > 0 && { drift: [...drift].slice(0, DRIFT_MAX) }),
    };
    const healthy = { ...healthyOf(standing), observedGeneration: bundle.metadata.generation };
    const timed = withTransitionTimes(
      { conditions: [healthy] },
      bundle.status,
      isoSeconds(clock.nowMs()),
    );
    this.#status = { ...this.#status, report, ...timed };
    await this.#save(pass);
    const before = findCondition(bundle, 'Healthy');
    if (before?.reason === healthy.reason && before.status === healthy.status) return;
    events.event(
      bundle,
      healthy.status === 'False' ? 'Warning' : 'Normal',
      healthy.reason,
      healthy.message,
    );
  }

  async #save({ bundle, signal }: Pass): Promise<void> {
    const { store } = this.#components;
    // After an abort, the status may hold errors of aborted writes. They say nothing about the
    // release, so do not store them.
    signal.throwIfAborted();
    const stored = store.bundles.get({ name: this.#name })?.status;
    if (!sameStatus(stored, this.#status)) await store.write(bundle, '/status', this.#status);
  }
}
