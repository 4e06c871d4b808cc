/**
 * Reconciles one Bundle at the hub: decides the next step of its roll-out, stores that decision in
 * the status, and only then tells the sites.
 */

import { withTransitionTimes } from '../../../../../agents/cluster/common/transition-times.ts';
import { isDataKind } from '../../../../../agents/common/manifests/kept.ts';
import type { ObjectName } from '../../../../../agents/common/manifests/object-api.ts';
import { sameStatus, writeStatus } from '../../../../../agents/common/writes.ts';
import type { ReconcileResult } from '../../../../client/types.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { runInSharedBudget } from '../../../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { confirmationsOf } from '../../../../resources/common/removal.ts';
import {
  BUNDLES,
  type Bundle,
  type BundleStatus,
  type RolloutState,
  sourceOf,
} from '../../kinds/bundle.ts';
import type { BundleContent } from '../../kinds/bundle-content.ts';
import { requestOf } from '../../kinds/bundle-request.ts';
import { linksOf } from '../../kinds/dependencies.ts';
import { sitesNamedIn } from '../../kinds/site-settings.ts';
import type { HubContext } from '../common/context.ts';
import { describeBundle, fault, type Verdict } from './bundle-status.ts';
import { overdueAtMs } from './census.ts';
import { decideRequest } from './decide-request.ts';
import { decideWave, type WaveDecision, type WaveInput } from './decide-wave.ts';
import { decideWithdrawal, type WithdrawalDecision } from './decide-withdrawal.ts';
import { describeHold } from './describe-hold.ts';
import { decideLosses, type Losses } from './divide-replicas.ts';
import type { TimedStanding } from './plan.ts';
import type { Revisions } from './revisions.ts';
import type { Roster } from './roster.ts';
import { nextRound } from './sequence.ts';

export type RolloutPorts = {
  /** The objects in the content's files. Rejects if one cannot be read. */
  objectNamesOf(content: BundleContent): Promise<ObjectName[]>;
};

/** What a leader remembers of one generation of a Bundle. */
type Memory = {
  readonly generation: string;
  readonly request?: RolloutState['request'];
  readonly problem?: Verdict;
  soakSinceMs?: number | undefined;
  withdrawalSoakSinceMs?: number | undefined;
  objects?: { readonly digest: string | undefined; readonly names: readonly string[] };
};

const FINALIZER = 'skein.io/tombstone';
/**
 * How often a Waiting roll-out is reconciled. After a day an offline site is no longer expected
 * back (see census.ts), and no event marks that moment.
 */
const WAITING_CHECK_MS = 3_600_000;
/** How long a deletion waits for the Bundle that may take over its objects. */
const SUCCESSOR_WAIT_MS = 30_000;

/**
 * How long reports of sites are collected before the next reconcile. The time grows with the number
 * of sites, because the cost of a reconcile does.
 */
export const gatherMs = (sites: number): number => 200 + sites;

export class BundleReconciler {
  readonly #context: HubContext & RolloutPorts;
  readonly #roster: Roster;
  readonly #revisions: Revisions;
  readonly #memories = new Map<string, Memory>();

  constructor(context: HubContext & RolloutPorts, roster: Roster, revisions: Revisions) {
    this.#context = context;
    this.#roster = roster;
    this.#revisions = revisions;
  }

  /** Passes the stored state or the tombstone of this Bundle to the roster. Returns the Bundle. */
  async load(name: string): Promise<Bundle | undefined> {
    const bundle = this.#context.client.informer(BUNDLES.name).get({ name });
    const state = bundle && this.#stateOf(bundle);
    const removedInRound = this.#revisions.removedInRound(name);
    const isLive = state !== undefined && state.round > (removedInRound ?? 0);
    const announced =
      bundle && !bundle.metadata.deletionTimestamp
        ? { links: linksOf(bundle), selector: bundle.spec.selector }
        : undefined;
    const steps =
      bundle && isLive
        ? this.#roster.follow(
            name,
            { ...state, ...removalsOf(bundle), links: linksOf(bundle) },
            bundle.spec.rollout,
          )
        : this.#roster.retire(name, removedInRound, announced);
    await runInSharedBudget(this.#context, steps);
    return bundle;
  }

  /** Takes one step; a change of the finalizers leads to the next call. */
  async reconcile(name: string): Promise<ReconcileResult> {
    const bundle = await this.load(name);
    const { finalizers = [], deletionTimestamp } = bundle?.metadata ?? {};
    if (bundle === undefined) {
      this.#memories.delete(name);
      await this.#revisions.pruneDeleted(name, (other) => this.#roster.count(other) > 0);
    } else if (deletionTimestamp === undefined) {
      if (finalizers.includes(FINALIZER)) return this.#advance(bundle);
      await this.#setFinalizers(bundle, [...finalizers, FINALIZER]);
    } else if (finalizers.includes(FINALIZER)) {
      if (this.#mayBeRenamed(deletionTimestamp)) return { kind: 'again', afterMs: gatherMs(0) };
      await this.#revisions.createTombstone(name, this.#nextRound(bundle));
      await this.#setFinalizers(
        bundle,
        finalizers.filter((one) => one !== FINALIZER),
      );
    }
    return { kind: 'done' };
  }

  async #advance(bundle: Bundle): Promise<ReconcileResult> {
    const { name } = bundle.metadata;
    const { clock } = this.#context;
    const memory = await this.#readSpec(bundle);
    const { request, soakSinceMs } = memory;
    const stored = this.#stateOf(bundle);
    const { lostUntil, nextInMs } = await this.#losses(stored);
    const standings = this.#roster.standings(name);
    if (request && !sameStatus(request, stored?.request)) {
      const state = decideRequest(stored, { request, round: this.#nextRound(bundle), standings });
      // The site counts in the status still describe the old state, so observedGeneration is not
      // advanced yet either.
      await this.#write(bundle, {
        ...bundle.status,
        wave: undefined,
        isUndo: undefined,
        failure: undefined,
        ...state,
      });
      return { kind: 'again', afterMs: 0 };
    }
    const { rollout: policy, paused: isPaused = false } = bundle.spec;
    const times = { nowMs: clock.nowMs(), monotonicMs: clock.monotonicMs() };
    const input = { ...times, policy, isPaused, standings, soakSinceMs };
    const decision = stored && decideWave({ ...stored, lostUntil }, input);
    const {
      withdrawal,
      hold,
      againAtMs = Infinity,
      ...removal
    } = await this.#decideRemovals(bundle, memory, input);
    const problem = memory.problem ?? this.#missingRevision(stored);
    const unknownSites = [...sitesNamedIn(bundle.spec)].filter(
      ([site]) => !this.#roster.site(site),
    );
    const status = describeBundle(bundle, {
      ...times,
      decision,
      standings,
      hold,
      problem,
      unknownSites,
    });
    await this.#write(bundle, { ...status, withdrawal });
    memory.withdrawalSoakSinceMs = removal.soakSinceMs;
    memory.soakSinceMs = decision?.soakSinceMs;
    if (decision === undefined) return { kind: 'done' };
    const hasMoved = !sameStatus([decision.state, withdrawal], [stored, bundle.status?.withdrawal]);
    if (hasMoved) await this.load(name);
    await this.#revisions.prune(name, decision.state);
    const dueMs = hasMoved
      ? 0
      : Math.min(
          nextInMs,
          againAtMs - times.monotonicMs,
          nextTimerMs(bundle, { ...decision, standings }, times.monotonicMs),
        );
    const afterMs = Math.max(dueMs, gatherMs(standings.length));
    return afterMs === Infinity ? { kind: 'done' } : { kind: 'again', afterMs };
  }

  async #decideRemovals(
    bundle: Bundle,
    memory: Memory,
    input: WaveInput,
  ): Promise<WithdrawalDecision & { readonly hold: string | undefined }> {
    const { name, generation } = bundle.metadata;
    const { withdrawal, confirmations } = removalsOf(bundle);
    const decision = decideWithdrawal(withdrawal, {
      ...input,
      confirmations,
      generation: Number(generation),
      soakSinceMs: memory.withdrawalSoakSinceMs,
    });
    const { held } = decision;
    const { site, applied = '' } = held?.sites[0] ?? {};
    const digest = site && this.#revisions.get(applied)?.at(site)?.digest;
    if (memory.objects === undefined || memory.objects.digest !== digest) {
      const content = this.#revisions.variant(applied, digest)?.read();
      memory.objects = { digest, names: content ? await this.#objectsOf(name, content) : [] };
    }
    const skips = bundle.spec.overlays?.some((one) => one.skip) ?? false;
    const holds = { held, skips, objects: memory.objects.names, standings: input.standings };
    return { ...decision, hold: describeHold(name, holds) };
  }

  /**
   * Names the objects that a removal would delete. The files' objects are left out if the hub
   * cannot read them.
   */
  async #objectsOf(bundle: string, content: BundleContent): Promise<string[]> {
    const objects = await this.#context.objectNamesOf(content).catch(() => []);
    const names = objects
      .filter(({ kind }) => !isDataKind(kind))
      .map(({ kind, name }) => `${kind} ${name}`);
    return content.chart ? [`the release of the chart in ${bundle}`, ...names] : names;
  }

  /**
   * True if a deleted Bundle may have been renamed: it was deleted a moment ago, and another
   * Bundle's spec has not been processed yet. The removal then waits, because a site hands the
   * objects over only to a Bundle that it has already been assigned.
   */
  #mayBeRenamed(deletionTimestamp: string): boolean {
    const { client, clock } = this.#context;
    if (Math.abs(clock.nowMs() - Date.parse(deletionTimestamp)) >= SUCCESSOR_WAIT_MS) return false;
    return client
      .informer(BUNDLES.name)
      .list()
      .some(
        ({ metadata, status }) =>
          !metadata.deletionTimestamp && status?.observedGeneration !== metadata.generation,
      );
  }

  /** Validates and hashes the spec once per generation, and ensures that its revision exists. */
  async #readSpec({ metadata, spec }: Bundle): Promise<Memory> {
    const { name } = metadata;
    const generation = `${metadata.uid}/${metadata.generation}`;
    let memory = this.#memories.get(name);
    if (memory?.generation !== generation) {
      memory = await requestOf(name, spec).then(
        (request): Memory => ({ generation, request }),
        (error): Memory => ({
          generation,
          problem: fault('InvalidSpec', `No site gets this spec: ${messageOf(error)}`),
        }),
      );
      this.#memories.set(name, memory);
    }
    if (memory.request && this.#revisions.get(memory.request.revision) === undefined) {
      await this.#revisions.create(sourceOf(name, spec));
      await this.load(name);
    }
    return memory;
  }

  #stateOf({ status = {} }: Bundle): RolloutState | undefined {
    const { phase, revision, round, request, wave, isUndo, failure, lostUntil } = status;
    if (!phase || !revision || !round || !request) return undefined;
    // The spec's own revision is created again if it is missing.
    const exists = (name: string) => name === request.revision || this.#revisions.get(name);
    const goodRevisions = status.goodRevisions?.filter(exists) ?? [];
    const { recentRevisions, formerSelector } = status;
    const history = { goodRevisions, recentRevisions, formerSelector };
    return { phase, revision, round, request, wave, isUndo, failure, lostUntil, ...history };
  }

  #missingRevision(state: RolloutState | undefined): Verdict | undefined {
    if (state === undefined || this.#revisions.get(state.revision)) return undefined;
    return fault(
      'RevisionMissing',
      `The BundleRevision ${state.revision} was deleted, and sites keep what they run; apply a working revision`,
    );
  }

  async #losses(state: RolloutState | undefined): Promise<Losses> {
    const revision = this.#revisions.get(state?.revision ?? '');
    const { moveAfterSeconds } = revision?.settings.divide ?? {};
    if (state === undefined || revision === undefined || moveAfterSeconds === undefined)
      return { lostUntil: undefined, nextInMs: Infinity };
    const { request, lostUntil } = state;
    return decideLosses(
      await runInSharedBudget(this.#context, this.#roster.selected(request.selector, revision)),
      { moveAfterSeconds, lostUntil },
      (site) => this.#roster.awayMs(site),
    );
  }

  #nextRound({ metadata: { name }, status }: Bundle): number {
    const last = Math.max(status?.round ?? 0, this.#revisions.removedInRound(name) ?? 0);
    return nextRound(last, this.#roster.reportedRounds(name), this.#context.clock.nowMs());
  }

  async #write(bundle: Bundle, next: BundleStatus): Promise<void> {
    const { client, clock, events } = this.#context;
    const status = withTransitionTimes(next, bundle.status, isoSeconds(clock.nowMs()));
    if (!(await writeStatus(client, BUNDLES.name, bundle, status))) return;
    const [now, before] = [next.conditions?.[0], bundle.status?.conditions?.[0]];
    if (now && now.reason !== before?.reason)
      events.event(bundle, now.status === 'True' ? 'Normal' : 'Warning', now.reason, now.message);
  }

  async #setFinalizers({ metadata }: Bundle, finalizers: readonly string[]): Promise<void> {
    const { name, resourceVersion } = metadata;
    const body = { metadata: { resourceVersion, finalizers } };
    await this.#context.client.patch(BUNDLES.name, { name }, { type: 'merge', body });
  }
}

const removalsOf = ({ metadata, status }: Bundle) => ({
  withdrawal: status?.withdrawal,
  confirmations: confirmationsOf(metadata),
});

/**
 * The time until the roll-out must be checked again without an event, as when a soak ends or a site
 * becomes overdue. Infinity if there is no such time.
 */
function nextTimerMs(
  { spec: { rollout } }: Bundle,
  {
    state,
    soakSinceMs = Infinity,
    againAtMs = Infinity,
    standings,
  }: WaveDecision & { readonly standings: readonly TimedStanding[] },
  nowMs: number,
): number {
  const awaited = standings.filter((one) =>
    ['applying', 'preparing', 'staged'].includes(one.state),
  );
  return [
    soakSinceMs + rollout.soakSeconds * 1000,
    againAtMs,
    ...awaited.map((one) => overdueAtMs(one, rollout.deadlineSeconds)),
  ]
    .filter((atMs) => atMs > nowMs)
    .reduce(
      (least, atMs) => Math.min(least, atMs - nowMs),
      state.phase === 'Waiting' ? WAITING_CHECK_MS : Infinity,
    );
}
