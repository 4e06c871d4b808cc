/**
 * Runs a reconciler: informers enqueue keys, the workqueue serializes them, `reconcile` compares
 * the desired with the current state of one key and acts. Level-triggered: `reconcile` does not
 * receive events, so lost and merged ones do no harm.
 *
 * An error requeues the key with backoff. Only an InvariantError ends the run, so that the host
 * restarts the reconciler with fresh state.
 */

import { withDeadline } from '../lib/async.ts';
import type { BackoffOptions } from '../lib/backoff.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import { TimeBudget } from '../lib/event-loop/time-budget.ts';
import { InvariantError, unreachable } from '../lib/invariant.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import { QueueMetrics } from './client-metrics.ts';
import { isConflict, isNamespaceTerminating } from './errors.ts';
import { formatKey } from './keys.ts';
import type { Client, InformerEvent, KindMap, KindName, ReconcileResult } from './types.ts';
import { RETRY_BACKOFF, WorkQueue } from './work-queue.ts';

/** For `keys` of a watch: enqueue the object's own key. */
export const OWN_KEY = 'own-key';

/** A watched kind, with the keys that its objects enqueue. */
export type ReconcilerWatch = { [K in KindName]: WatchOf<K> }[KindName];

export type WatchOf<K extends KindName> = {
  readonly kind: K;
  /**
   * Returns the keys to enqueue. Called for both versions when an object changes. OWN_KEY: the
   * object's own, without parsing it.
   */
  readonly keys: typeof OWN_KEY | ((object: KindMap[K]) => readonly string[]);
  /**
   * With 'now', objects of this kind that exist at the start enqueue no keys. Use it where another
   * watch enqueues all of those keys at the start anyway. Default: existing objects enqueue keys.
   */
  readonly since?: 'now';
  /**
   * Texts (field names or values) that an object must contain; others are ignored without being
   * parsed. Default: none.
   */
  readonly prefilter?: readonly string[];
  /** Selects the events that enqueue keys. Default: all. */
  readonly filter?: (event: InformerEvent<KindMap[K]>) => boolean;
};

export type ReconcilerOptions = {
  /** Name of the reconciler in logs and metrics. */
  readonly name: string;
  readonly client: Client;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: Random;
  /** Ends the run: running calls are aborted, no more are started. */
  readonly signal: AbortSignal;
  /** Concurrent calls of `reconcile`. Default 4. */
  readonly concurrency?: number;
  readonly watches: readonly ReconcilerWatch[];
  /**
   * Deadline of one call of `reconcile`; then its signal fires and the key is requeued. Default 2
   * min. A call that ignores its signal goes on, and may overlap the next. With 'none' no call is
   * abandoned: `stopped` waits for it.
   */
  readonly timeoutMs?: number | 'none';
  readonly backoff?: BackoffOptions;
  /** The time budget that this reconciler shares. Default: the budget of the controllers. */
  readonly timeBudget?: 'nodeAgents';
  reconcile(key: string, signal: AbortSignal): Promise<ReconcileResult>;
};

/** A running reconciler. */
export interface Reconciler {
  /** Enqueues a key for a reason that no informer reports. */
  add(key: string): void;
  addAfter(key: string, delayMs: number): void;
  readonly queue: WorkQueue;
  /**
   * Resolves when the run has ended and the workers have returned; rejects with an InvariantError.
   */
  readonly stopped: Promise<void>;
}

const CONCURRENCY_DEFAULT = 4;
const TIMEOUT_DEFAULT_MS = 120_000;
/** Consecutive failures after which a retry is logged as a warning instead of at debug level. */
const QUIET_FAILURES = 3;

/** Starts the informers, waits until all are synced, then reconciles until the signal fires. */
export function runReconciler(options: ReconcilerOptions): Reconciler {
  const { client, clock, random, name } = options;
  const observer = new QueueMetrics(client.instruments, clock, name);
  const queue = new WorkQueue({ clock, random, observer }, options.backoff ?? RETRY_BACKOFF);
  const stopped = run(options, queue);
  return {
    add: (key) => queue.add(key),
    addAfter: (key, delayMs) => queue.addAfter(key, delayMs),
    queue,
    stopped,
  };
}

async function run(options: ReconcilerOptions, queue: WorkQueue): Promise<void> {
  const failure = new AbortController();
  const signal = AbortSignal.any([options.signal, failure.signal]);
  const unsubscribes: (() => void)[] = [];
  try {
    for (const watch of options.watches) unsubscribes.push(subscribe(options.client, watch, queue));
    // Reconciling before every cache has synced could, for example, create pods that exist already.
    for (const { kind, since } of options.watches) {
      const informer = options.client.informer(kind);
      await (since === 'now' ? informer.whenIndexed(signal) : informer.whenSynced(signal));
    }
    const workers = Array.from({ length: options.concurrency ?? CONCURRENCY_DEFAULT }, () =>
      work(options, queue, signal).catch((error: unknown) => {
        failure.abort(error);
        throw error;
      }),
    );
    const outcomes = await Promise.allSettled(workers);
    const broken = outcomes.find((outcome) => outcome.status === 'rejected');
    if (broken !== undefined) throw broken.reason;
  } catch (error) {
    if (!options.signal.aborted) throw error;
  } finally {
    for (const unsubscribe of unsubscribes) unsubscribe();
    queue.close();
  }
}

function subscribe<K extends KindName>(
  client: Client,
  watch: WatchOf<K> | ReconcilerWatch,
  queue: WorkQueue,
): () => void {
  // The union's members differ only in their type argument, so one call handles all of them.
  const { kind, keys, since, filter, prefilter } = watch as WatchOf<K>;
  const informer = client.informer(kind);
  const onEvent = (event: InformerEvent<KindMap[K]>): void => {
    if (filter !== undefined && !filter(event)) return;
    // After a start all objects are enqueued at low priority, so that changes made meanwhile do not
    // wait for them.
    const isInitial = event.type === 'added' && event.initial === true;
    const add = (key: string) => (isInitial ? queue.addLater(key) : queue.add(key));
    if (keys === OWN_KEY) {
      add(formatKey(event.key));
      return;
    }
    for (const key of keys(event.object)) add(key);
    if (event.type === 'modified') for (const key of keys(event.previous)) queue.add(key);
  };
  return informer.subscribe(onEvent, prefilter, { changesOnly: since === 'now' });
}

async function work(
  options: ReconcilerOptions,
  queue: WorkQueue,
  signal: AbortSignal,
): Promise<void> {
  const timeBudget = TimeBudget.shared(options.clock, options.timeBudget ?? 'reconcilers');
  for (;;) {
    let key: string;
    try {
      key = await queue.take(signal);
    } catch {
      return;
    }
    try {
      // Wait a microtask, so that other events of the same write enqueue this key before the work
      // begins, and one reconcile covers them all.
      await undefined;
      while (timeBudget.isSpent) await timeBudget.yieldNow();
      if (signal.aborted) return;
      queue.begin(key);
      await reconcileOnce(options, queue, key, signal);
    } finally {
      queue.done(key);
    }
  }
}

async function reconcileOnce(
  options: ReconcilerOptions,
  queue: WorkQueue,
  key: string,
  signal: AbortSignal,
): Promise<void> {
  const { name, clock, logger, timeoutMs = TIMEOUT_DEFAULT_MS } = options;
  let result: ReconcileResult;
  try {
    const call = (inner: AbortSignal) => options.reconcile(key, inner);
    result = await (timeoutMs === 'none'
      ? call(signal)
      : withDeadline(call, { deadlineMs: timeoutMs, clock, what: `${name} of ${key}`, signal }));
  } catch (error) {
    if (signal.aborted) return;
    if (error instanceof InvariantError) {
      logger.error({ reconciler: name, key, error }, 'a reconciler violated an invariant');
      throw error;
    }
    const failures = queue.failures(key);
    const delayMs = Math.round(queue.addRateLimited(key));
    const facts = { reconciler: name, key, failures: failures + 1, delayMs, error };
    const expected = isConflict(error) || isNamespaceTerminating(error);
    if (expected || failures < QUIET_FAILURES) logger.debug(facts, 'reconcile failed, will retry');
    else logger.warn(facts, `reconcile failed, will retry: ${messageOf(error)}`);
    return;
  }
  requeueByResult(options, queue, key, result);
}

function requeueByResult(
  options: ReconcilerOptions,
  queue: WorkQueue,
  key: string,
  result: ReconcileResult,
): void {
  const { name, logger } = options;
  switch (result.kind) {
    case 'done':
      queue.forget(key);
      return;
    case 'again':
      queue.forget(key);
      queue.addAfter(key, result.afterMs);
      return;
    case 'retry': {
      const delayMs = Math.round(queue.addRateLimited(key));
      logger.debug({ reconciler: name, key, delayMs, reason: result.reason }, 'will retry');
      return;
    }
    case 'terminal':
      queue.forget(key);
      logger.warn({ reconciler: name, key, reason: result.reason }, 'cannot be reconciled');
      return;
    default:
      unreachable(result);
  }
}
