/**
 * Reconciles one GitRepository: keeps the objects of its applied commit in place, and switches to
 * the fetched commit once that passes the checks.
 */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { withTransitionTimes } from '../../../../../agents/cluster/common/transition-times.ts';
import { namesOf } from '../../../../../agents/common/manifests/large-removal.ts';
import { claimsOf } from '../../../../../agents/common/manifests/plan.ts';
import { PruneDelay } from '../../../../../agents/common/manifests/prune-delay.ts';
import { canonicalJson, sameStatus } from '../../../../../agents/common/writes.ts';
import { DEGRADED_AFTER_MS, type Trouble } from '../../../../extension/releases/health.ts';
import { Stopwatch } from '../../../../extension/releases/stopwatch.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition, isConditionTrue } from '../../../../resources/common/conditions.ts';
import { REMOVAL_HELD } from '../../../../resources/common/removal.ts';
import { withSecretWords } from '../../../fleet/index.ts';
import {
  GIT_REPOSITORIES,
  type GitRepository,
  type GitStatus,
  type Snapshot,
  WARNINGS_MAX,
} from '../../kinds/git-repository.ts';
import { BundleDelivery } from './bundle-delivery.ts';
import { whyForbidden, whyRefused } from './checks.ts';
import type { Delay, Delivery, DeliveryComponents } from './delivery.ts';
import { type Visible, whyBroken, whyWaiting } from './dependencies.ts';
import type { Inbox } from './inbox.ts';
import { objectDelivery } from './object-delivery.ts';
import { redacted } from './redacted-delivery.ts';
import {
  fault,
  faultOf,
  forStatus,
  ofCommit,
  type Standing,
  SUSPENDED,
  type Verdict,
  verdictsOf,
  waiting,
} from './standing.ts';

/** What one reconcile starts from. */
export type Pass = DeliveryComponents & {
  readonly repository: GitRepository;
  readonly inputs: string;
  readonly visible: Visible;
  /** For `status.polledAfter`, once the objects that this poll has found are listed. */
  readonly polledAfter: string[];
  /**
   * Returns the name of another GitRepository, in the same namespace and on the same ref, that has
   * not seen this commit yet. The commit may move objects to that repository.
   */
  siblingBehind(commit: string): string | undefined;
  wakeAfter(delayMs: number): void;
  readonly signal: AbortSignal;
};

/** How long a new commit may take to become ready. It equals the default deadline of a Bundle. */
const DEADLINE_MS = 600_000;
/** How many deliveries are cached: that of the applied commit, and that of the fetched one. */
const DELIVERIES_MAX = 2;
/** The reason of Ready from the choice of a commit until its first apply. */
const APPLYING = 'Applying';
const CONTENT_MISSING: Trouble = {
  reason: 'ContentMissing',
  message: 'the Secrets that hold its folders are missing or damaged',
  remedy: 'make the server reachable, so that they are fetched again',
};

export class Keeper {
  readonly #context: ControllerContext;
  readonly #inbox: Inbox;
  readonly #deliveries = new Map<string, Delivery | Trouble>();
  readonly #unready: Stopwatch;
  #running: Delivery | undefined;
  /** The last delivery that was applied completely. Its later writes are repairs of drift. */
  #written: Delivery | undefined;
  #wasReady: boolean;
  /** True once this keeper has begun a commit, which an earlier leader cannot have applied then. */
  #hasBegun = false;
  readonly #pruneDelay: PruneDelay;
  /** The last commit whose objects are listed in `#status`, and in the stored status. */
  #listed: { inMemory?: string; stored?: string | undefined } = {};
  /** `#status` and `#needsRetry` are reset at the start of each reconcile. */
  #status: GitStatus = {};
  #needsRetry = false;

  constructor(context: ControllerContext, inbox: Inbox, repository: GitRepository) {
    this.#context = context;
    this.#inbox = inbox;
    this.#unready = new Stopwatch(context.clock);
    this.#pruneDelay = new PruneDelay(context.clock);
    this.#wasReady = isConditionTrue(repository, 'Ready');
  }

  concerns(key: string): boolean {
    return this.#running?.concerns(key) ?? false;
  }

  /**
   * True once the status lists this commit's objects, in `objects` or `claims`. It stays false if
   * the commit could not be read, since its objects are then unknown.
   */
  hasSeen(commit: string): boolean {
    return this.#listed.stored === commit;
  }

  /** Resolves with `retry` after a failure whose end would not trigger any watch. */
  async reconcile(pass: Pass): Promise<'done' | 'retry'> {
    const { repository, inputs, grant } = pass;
    this.#status = repository.status ?? {};
    this.#needsRetry = false;
    if (repository.spec.suspend) {
      this.#unready.reset();
      await this.#report(pass, SUSPENDED);
      return 'done';
    }
    const { changes, trouble } = await this.#inbox.take(this.#status, inputs);
    this.#status = { ...this.#status, ...changes };
    const { obstacle, running } = grant.exists
      ? await this.#deploy(pass)
      : { obstacle: this.#retried(accountMissing(grant.account)), running: undefined };
    const polledAfter = pass.polledAfter.length > 0 ? pass.polledAfter : undefined;
    this.#status = { ...this.#status, polledAfter };
    const unstored = trouble && this.#retried(trouble);
    await this.#report(
      pass,
      verdictsOf({ ...this.#status, inputs, obstacle: unstored ?? obstacle, running }),
    );
    this.#listed.stored = this.#listed.inMemory;
    await this.#inbox.sweep(this.#status);
    return this.#needsRetry ? 'retry' : 'done';
  }

  async #deploy(pass: Pass): Promise<Record<'obstacle' | 'running', Standing | undefined>> {
    const { applied } = this.#status;
    // Apply the current commit first, so that the status lists every object that an earlier leader
    // may have created before a new commit takes over.
    const running = await this.#keep(pass);
    const broken = whyBroken(pass.repository, pass.visible);
    this.#needsRetry ||= broken !== undefined;
    const obstacle = broken ?? (await this.#advance(pass));
    return {
      obstacle,
      running: this.#status.applied === applied ? running : await this.#keep(pass),
    };
  }

  /**
   * Applies the objects of `status.applied` that are missing or differ, and returns its standing.
   */
  async #keep(pass: Pass): Promise<Standing | undefined> {
    const { applied } = this.#status;
    if (applied === undefined) return undefined;
    const delivery = await this.#deliveryOf(pass, applied);
    this.#running = 'reason' in delivery ? undefined : delivery;
    const standing = 'reason' in delivery ? faultOf(delivery) : await this.#apply(pass, delivery);
    return ofCommit(applied.commit, standing);
  }

  async #apply(pass: Pass, delivery: Delivery): Promise<Standing> {
    const { objects = [], obsolete = [] } = this.#status;
    const before = [...obsolete, ...objects];
    const isRepair =
      !this.#hasBegun && findCondition(pass.repository, 'Ready')?.reason !== APPLYING;
    const { keys, changed, trouble, isRefused } = await delivery.apply(pass.signal, {
      before,
      isRepair,
    });
    pass.signal.throwIfAborted();
    this.#status = {
      ...this.#status,
      objects: [...keys],
      obsolete: [...new Set(before).difference(keys)],
      claims: this.#status.claims?.some((key) => !keys.has(key)) ? this.#status.claims : undefined,
      warnings: delivery.warnings.slice(0, WARNINGS_MAX).map(forStatus),
    };
    this.#pruneDelay.note(this.#status.obsolete ?? []);
    if (this.#written === delivery && changed.length > 0)
      this.#event(pass, 'Warning', 'DriftRepaired', `applied again: ${changed.join(', ')}`);
    if (trouble) this.#needsRetry = true;
    else this.#written = delivery;
    const delay = trouble ?? (await delivery.health());
    // Never prune after a failed apply. An object whose apiVersion is not served has no key, and
    // would look as if the commit had dropped it.
    const mayPrune = !trouble && (!delay || delivery.prunesAtOnce);
    const stuck = mayPrune ? await this.#prune(pass) : undefined;
    const limitMs = this.#wasReady || isRefused ? DEGRADED_AFTER_MS : DEADLINE_MS;
    const unready = this.#assess(pass, delay, limitMs);
    return (
      (stuck?.state === 'fault' ? stuck : unready) ??
      stuck ?? { state: 'ready', reason: 'Ready', message: delivery.describe() }
    );
  }

  /**
   * Returns undefined if there is no delay. Otherwise the standing is `waiting`, and becomes a
   * fault once the delay has lasted for `limitMs`. A delay with `isExpected` never does. A delay
   * with `isFinal`, a held removal, and a fault that the status already shows are faults at once.
   */
  #assess(pass: Pass, delay: Delay | undefined, limitMs: number): Standing | undefined {
    const unreadyMs = this.#unready.elapsedMs(delay !== undefined && !delay.isExpected);
    this.#wasReady ||= delay === undefined;
    if (delay === undefined) return undefined;
    const { reason, message, isFinal, isExpected } = delay;
    if (isExpected) return waiting(reason, message);
    const healthy = findCondition({ status: this.#status }, 'Healthy');
    // A new leader's stopwatch starts at zero, so keep a fault that the status already shows.
    const isKnown = healthy?.status === 'False' && healthy.reason === reason;
    if (isFinal || isKnown || reason === REMOVAL_HELD || unreadyMs >= limitMs)
      return faultOf(delay);
    pass.wakeAfter(limitMs - unreadyMs);
    return waiting(reason, message);
  }

  /** Returns a standing while the objects wait for another source, or cannot be deleted. */
  async #prune(pass: Pass): Promise<Standing | undefined> {
    const { applied, obsolete = [], warnings = [] } = this.#status;
    if (applied === undefined || obsolete.length === 0) return undefined;
    const sibling = pass.siblingBehind(applied.commit);
    if (sibling !== undefined) {
      const warning = `pruning waits for the GitRepository ${sibling} to read this commit, which may move objects to it`;
      this.#status = { ...this.#status, warnings: [warning, ...warnings].slice(0, WARNINGS_MAX) };
      this.#needsRetry = true;
      return undefined;
    }
    const { grant, timeBudget, owner, signal } = pass;
    const reader = { objectApi: grant.objectApi, timeBudget };
    const change = { before: obsolete, owner };
    const { kept, left, errors, afterMs } = await this.#pruneDelay.prune(reader, change, signal);
    if (afterMs !== undefined) {
      pass.wakeAfter(afterMs);
      return waiting('Pruning', `it is about to prune ${namesOf(left)}`);
    }
    this.#status = { ...this.#status, obsolete: left };
    this.#needsRetry ||= left.length > 0;
    if (kept.length > 0)
      this.#event(pass, 'Normal', 'ObjectsKept', `never deleted automatically: ${namesOf(kept)}`);
    const [error] = errors;
    return error === undefined ? undefined : fault('PruneFailed', error, 'delete it with kubectl');
  }

  /** Makes the fetched commit the applied one, or returns what prevents that. */
  async #advance(pass: Pass): Promise<Standing | undefined> {
    const { fetched, applied, objects = [] } = this.#status;
    if (fetched?.inputs !== pass.inputs) return undefined;
    const { commit, summary } = fetched;
    const isChange = !sameStatus(fetched.folders, applied?.folders);
    if (!isChange) this.#list(commit, []);
    if (sameStatus(fetched, applied)) return undefined;
    const refuse = (trouble: Trouble) => ofCommit(commit, this.#retried(trouble));
    const delivery = await this.#deliveryOf(pass, fetched);
    if ('reason' in delivery) return ofCommit(commit, faultOf(delivery));
    if (isChange) {
      const reader = { objectApi: pass.grant.objectApi, timeBudget: pass.timeBudget };
      this.#list(commit, await claimsOf(reader, delivery, objects));
      const trouble = await whyForbidden(pass, delivery);
      if (trouble) return refuse(trouble);
    }
    const awaited = whyWaiting(pass.repository, commit, pass.visible);
    if (awaited) return ofCommit(commit, awaited);
    if (isChange) {
      const trouble = await whyRefused(
        { ...pass, status: this.#status, commit, previous: this.#running },
        delivery,
      );
      if (trouble) return refuse(trouble);
      await delivery.prepare?.(objects, commit, pass.signal);
      this.#unready.reset();
      this.#wasReady = false;
      this.#hasBegun = true;
    }
    this.#status = { ...this.#status, applied: fetched };
    // Store `status.applied` before any object of the new commit is applied or pruned, so that the
    // next leader can finish the work.
    if (isChange) {
      const running = ofCommit(commit, waiting(APPLYING, 'it is being applied'));
      await this.#save(
        pass,
        verdictsOf({ ...this.#status, ...pass, obstacle: undefined, running }),
      );
      this.#event(pass, 'Normal', 'Applying', summary);
    }
    return undefined;
  }

  #list(commit: string, claims: string[]): void {
    this.#status = { ...this.#status, claims: claims.length > 0 ? claims : undefined };
    this.#listed.inMemory = commit;
  }

  async #deliveryOf(pass: Pass, snapshot: Snapshot): Promise<Delivery | Trouble> {
    const { repository, grant } = pass;
    const id = canonicalJson([snapshot.folders, grant.account, grant.isAdministrator]);
    let delivery = this.#deliveries.get(id);
    if (delivery === undefined) {
      const stored = await this.#inbox.read(snapshot);
      if (stored === undefined) return CONTENT_MISSING;
      const folders = await Array.fromAsync(stored, async (folder) => ({
        ...folder,
        spec: await withSecretWords(folder.spec, folder.secretWords ?? []),
      }));
      const plain = repository.spec.bundles
        ? new BundleDelivery(pass, folders)
        : await objectDelivery(pass, folders);
      delivery = redacted(plain, folders);
    }
    this.#deliveries.delete(id);
    this.#deliveries.set(id, delivery);
    for (const old of [...this.#deliveries.keys()].slice(0, -DELIVERIES_MAX))
      this.#deliveries.delete(old);
    return delivery;
  }

  #retried(trouble: Trouble): Standing {
    this.#needsRetry = true;
    return faultOf(trouble);
  }

  async #report(pass: Pass, verdicts: readonly Verdict[]): Promise<void> {
    const before = findCondition({ status: this.#status }, 'Healthy');
    await this.#save(pass, verdicts);
    const now = verdicts.find(({ type }) => type === 'Healthy');
    if (now === undefined || now.status === 'Unknown') return;
    // Compare messages rather than reasons: a second bad commit may fail for the same reason, and
    // still needs an event.
    const isSame =
      now.status === 'True' ? before?.status === 'True' : before?.message === now.message;
    if (!isSame)
      this.#event(pass, now.status === 'True' ? 'Normal' : 'Warning', now.reason, now.message);
  }

  /**
   * Writes the status. The patch tests only the uid, so it succeeds if the object has changed
   * meanwhile, but not if it was replaced by a new object of the same name.
   */
  async #save({ repository, signal }: Pass, verdicts: readonly Verdict[]): Promise<void> {
    const { client, clock } = this.#context;
    const { namespace, name, uid, generation } = repository.metadata;
    const observedGeneration = Number(generation);
    const conditions = verdicts.map((one) => ({ ...one, observedGeneration }));
    const timed = withTransitionTimes({ conditions }, this.#status, isoSeconds(clock.nowMs()));
    this.#status = { ...this.#status, observedGeneration, ...timed };
    // After an abort, the status may hold errors of aborted writes, which are not the commit's
    // fault.
    signal.throwIfAborted();
    const key = { namespace, name };
    if (sameStatus(client.informer(GIT_REPOSITORIES.name).get(key)?.status, this.#status)) return;
    const body = [
      { op: 'test', path: '/metadata/uid', value: uid },
      { op: 'add', path: '/status', value: JSON.parse(JSON.stringify(this.#status)) },
    ];
    const patch = { type: 'json', body } as const;
    await client.patch(GIT_REPOSITORIES.name, key, patch, { subresource: 'status' });
  }

  #event({ repository }: Pass, type: 'Normal' | 'Warning', reason: string, text: string): void {
    this.#context.events.event(repository, type, reason, forStatus(text));
  }
}

/**
 * RoleBindings outlast their ServiceAccount, so its rights would still work. But whoever deletes
 * the account means to revoke them, so nothing is applied without it.
 */
const accountMissing = (account: string): Trouble => ({
  reason: 'AccountMissing',
  message: `there is no ServiceAccount ${account}`,
  remedy: 'create it, or correct spec.serviceAccountName',
});
