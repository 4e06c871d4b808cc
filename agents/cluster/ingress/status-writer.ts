/**
 * Writes the statuses of the latest translation. It has its own queue, so it runs concurrently with
 * translations and with the writes of ingress Services.
 */

import { isConflict, isNotFound } from '../../../src/client/errors.ts';
import { keyOf } from '../../../src/client/keys.ts';
import { type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { KindMap, KindName, ReconcileResult } from '../../../src/client/types.ts';
import { runYielding, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { sameMeaning } from '../../../src/resources/common/equality.ts';
import type { KubeObject } from '../../../src/resources/types.ts';
import type { StatusUpdate } from '../../common/routing/translation.ts';
import type { ControllerContext } from '../common/controller.ts';
import { withTransitionTimes } from '../common/transition-times.ts';

const WRITES_AT_ONCE_MAX = 8;

export class StatusWriter {
  readonly #context: ControllerContext;
  readonly #reconciler: Reconciler;
  /** The statuses that differ from the stored ones, with transition times, by kind and key. */
  #pending = new Map<string, StatusUpdate>();

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#reconciler = runReconciler({
      ...context,
      name: 'ingress-statuses',
      concurrency: WRITES_AT_ONCE_MAX,
      watches: [],
      reconcile: (key) => this.#write(key),
    });
  }

  /** Resolves after the context's signal has fired. */
  get stopped(): Promise<void> {
    return this.#reconciler.stopped;
  }

  /** True while more statuses wait than one round writes. */
  get isBusy(): boolean {
    return this.#reconciler.queue.depth > WRITES_AT_ONCE_MAX;
  }

  /** Replaces the statuses that are still to be written. */
  async set(statuses: readonly StatusUpdate[]): Promise<void> {
    const { clock } = this.#context;
    this.#pending = await runYielding(changesOf(statuses, isoSeconds(clock.nowMs())), clock);
    for (const key of this.#pending.keys()) this.#reconciler.add(key);
  }

  async #write(key: string): Promise<ReconcileResult> {
    const { client } = this.#context;
    const update = this.#pending.get(key);
    if (update === undefined) return { kind: 'done' };
    const { kind, object, status } = update;
    // An object that has changed is translated again, which yields its next status.
    const current = client.informer(kind).get(object.metadata);
    if (current?.metadata.resourceVersion !== object.metadata.resourceVersion)
      return { kind: 'done' };
    try {
      await client.updateStatus(kind, { ...object, status } as KindMap[KindName]);
    } catch (error) {
      if (!isConflict(error) && !isNotFound(error)) throw error;
    }
    return { kind: 'done' };
  }
}

function* changesOf(
  statuses: readonly StatusUpdate[],
  now: string,
): Steps<Map<string, StatusUpdate>> {
  const changes = new Map<string, StatusUpdate>();
  for (const { kind, object, status: bare } of statuses) {
    const { status: before = {} } = object as KubeObject & { readonly status?: object };
    const status = withTransitionTimes(bare, before, now);
    if (!sameMeaning(status, before))
      changes.set(`${kind} ${keyOf(object)}`, { kind, object, status });
    yield;
  }
  return changes;
}
