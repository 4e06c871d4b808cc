/**
 * The optimistic loop of every change to a stored object: computes the new state from the current
 * one, writes it on condition that the object is unchanged, and retries with the winner's state
 * after a race. Changes that lose a race on the same replica retry one at a time; if they retried
 * together, all but one would lose again. Callers compute the new state. A change without effect is
 * detected here and writes nothing, unless it belongs to a storage migration.
 */

import { runYielding, TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { sameJson } from '../../resources/common/equality.ts';
import { STORAGE_MIGRATOR } from '../../resources/storagemigration/storage-version-migration.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { Check, Key, Operation, Revision, StoredObject } from '../../store/types.ts';
import type { VerbRequest } from '../admission/types.ts';
import { convertAhead, toStoredForm } from '../custom/conversion.ts';
import { encodeInSteps, unstored } from '../objects/encode.ts';
import { barrier } from '../objects/freshness.ts';
import { keyFor, requiredName } from '../objects/keys.ts';
import { currentObject } from '../objects/versions.ts';
import { ApiError, notFound, subjectOf } from '../status.ts';
import { catchUp, commit, committedVersion } from './commit.ts';
import { tooManyRaces } from './create.ts';
import { needOfChange } from './write-need.ts';

/** Maximum of lost races for a change without a precondition of its own. */
const RACES_MAX = 64;
/**
 * After writing an object larger than this, yield to the event loop, so that the response is not
 * sent in the same turn in which the store applies the write.
 */
const LARGE_BYTES = 16 * 1024;

/** The result of a planner. */
export type Plan = {
  /** The new state; a new object, not the stored one modified. */
  readonly object: KubeObject;
  /** This write deletes the object. */
  readonly removes?: boolean;
  readonly checks?: readonly Check[];
  readonly operations?: readonly Operation[];
};

export type Changed = {
  /** The state after the write; of a deleted object, its last state. */
  readonly item: StoredObject;
  readonly removed: boolean;
};

/**
 * Computes the new state from the current one. Throws ApiError to refuse. Runs again after a lost
 * race.
 */
export type Planner = (old: KubeObject, stored: StoredObject) => Plan | Promise<Plan>;

/** Changes the target's object, or returns `absent`. */
export async function changeOrAbsent(
  request: VerbRequest,
  planner: Planner,
): Promise<Changed | 'absent'> {
  const { verbs, target } = request;
  const name = requiredName(target);
  const key = keyFor(target, name);
  let current = new Current(request, key);
  let endTurn: (() => void) | undefined;
  try {
    for (let race = 0; race < RACES_MAX; race++) {
      const stored = await current.read();
      if (stored === undefined) return 'absent';
      const { kind } = target;
      if (kind.custom !== undefined) await convertAhead(request, [stored]);
      const timeBudget = new TimeBudget(verbs.clock);
      let plan: Plan;
      try {
        const present = currentObject(kind, stored);
        if (timeBudget.isSpent) await timeBudget.yieldNow();
        plan = await planner(present, stored);
      } catch (error) {
        // Release the retry lock now. A refused change writes nothing, and holding the lock during
        // the read barrier below would make refused changes wait for each other.
        endTurn?.();
        // This replica may be behind the state that the client has seen: an error that depends on
        // the state only counts against the newest one.
        if (!isAboutState(error) || !(await current.refresh())) throw error;
        continue;
      }
      const done = await write(request, { key, stored, plan });
      if (done.kind === 'changed') {
        if (kind.custom !== undefined) await convertAhead(request, [done.item]);
        return done;
      }
      endTurn?.();
      await catchUp(request, done.found);
      endTurn = await awaitTurn(request, key);
      current = new Current(request, key);
    }
  } finally {
    endTurn?.();
  }
  throw tooManyRaces(target, name);
}

/**
 * Waits for the object's retry lock, and resolves with the function that releases it. The holders
 * ahead may hang in a webhook, and the lock only saves work. So if the wait lasts longer than a
 * write may take, this resolves with undefined and the change goes on without the lock.
 */
async function awaitTurn(
  { verbs, context }: VerbRequest,
  key: Key,
): Promise<(() => void) | undefined> {
  const patience = new AbortController();
  const giveUp = () => patience.abort();
  const timer = verbs.clock.after(verbs.settings.writeDeadlineMs, giveUp);
  context.signal?.addEventListener('abort', giveUp);
  const endTurn = await verbs.retryMutex.take(key, patience.signal).catch(() => undefined);
  timer.cancel();
  context.signal?.removeEventListener('abort', giveUp);
  return endTurn;
}

/** Changes the target's object; 404 if there is none. */
export async function changeObject(request: VerbRequest, planner: Planner): Promise<Changed> {
  const { target } = request;
  const changed = await changeOrAbsent(request, planner);
  if (changed === 'absent') throw notFound(subjectOf(target), requiredName(target));
  return changed;
}

/** The local state of a key, refreshed at most once. */
class Current {
  readonly #request: VerbRequest;
  readonly #key: Key;
  #fresh = false;

  constructor(request: VerbRequest, key: Key) {
    this.#request = request;
    this.#key = key;
  }

  async read(): Promise<StoredObject | undefined> {
    const found = this.#request.verbs.store.get(this.#key);
    if (found !== undefined || this.#fresh) return found;
    await this.refresh();
    return this.#request.verbs.store.get(this.#key);
  }

  /** Catches up with the cluster; false if that was done already. */
  async refresh(): Promise<boolean> {
    if (this.#fresh) return false;
    this.#fresh = true;
    await barrier(this.#request);
    return true;
  }
}

type Attempt = { readonly key: Key; readonly stored: StoredObject; readonly plan: Plan };
type Written =
  | ({ readonly kind: 'changed' } & Changed)
  | { readonly kind: 'lost'; readonly found: Revision | 0 };

async function write(request: VerbRequest, { key, stored, plan }: Attempt): Promise<Written> {
  const { verbs, context, target } = request;
  const timeBudget = new TimeBudget(verbs.clock);
  const { removes = false, checks = [], operations = [] } = plan;
  const object = await toStoredForm(request, plan.object);
  const old = stored.object as KubeObject;
  object.metadata.resourceVersion = old.metadata.resourceVersion;
  const isForced = removes || operations.length > 0 || context.fieldManager === STORAGE_MIGRATOR;
  if (!isForced && sameJson(object, old)) {
    return { kind: 'changed', item: stored, removed: false };
  }
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  const encoded = await runYielding(encodeInSteps(target.kind, object), verbs.clock);
  if (timeBudget.isSpent) await timeBudget.yieldNow();
  if (context.dryRun === true) {
    return { kind: 'changed', item: unstored(key, encoded, stored), removed: removes };
  }
  const own: Operation = removes ? { op: 'delete', key } : { op: 'put', key, ...encoded };
  const result = await commit(
    request,
    {
      checks: [{ key, is: 'at', revision: stored.revision }, ...checks],
      operations: [own, ...operations],
    },
    needOfChange(request, old, object),
  );
  if (result.kind === 'conflict') return { kind: 'lost', found: result.found };
  const put = { key, encoded, revision: result.revision };
  const item = committedVersion(verbs, put, stored.createRevision);
  // Decide by size instead of `timeBudget.isSpent`: the budget has also counted the wait for the
  // commit, so it does not show how much work was done in this turn.
  if (encoded.value.length > LARGE_BYTES) await timeBudget.yieldNow();
  return { kind: 'changed', item, removed: removes };
}

/** Errors about immutable fields depend on the stored state. */
function isAboutState(error: unknown): boolean {
  return error instanceof ApiError && ['Conflict', 'Invalid'].includes(error.reason);
}
