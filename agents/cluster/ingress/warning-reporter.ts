/** Records lasting problems as events: when they appear, and again before the event expires. */

import { type Reconciler, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import type { Warning } from '../../common/routing/translation.ts';
import type { ControllerContext } from '../common/controller.ts';

type Entry = { readonly warning: Warning; dueMs: number };

/** Events are kept for an hour. */
const REPEAT_MS = 50 * 60_000;
/** The recorder drops events beyond its queue, so a batch is written before the next. */
const BATCH_MAX = 100;

export class WarningReporter {
  readonly #context: ControllerContext;
  readonly #reconciler: Reconciler;
  readonly #groups = new Map<string, ReadonlyMap<string, Entry>>();

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#reconciler = runReconciler({
      ...context,
      name: 'ingress-warnings',
      concurrency: 1,
      watches: [],
      reconcile: (group) => this.#record(group),
    });
  }

  /** Resolves after the context's signal has fired. */
  get stopped(): Promise<void> {
    return this.#reconciler.stopped;
  }

  /** Replaces a group's warnings. A new warning becomes an event if it lasts for `delayMs`. */
  set(group: string, warnings: readonly Warning[], delayMs = 0): void {
    const before = this.#groups.get(group);
    const dueMs = this.#context.clock.monotonicMs() + delayMs;
    const entries = new Map<string, Entry>();
    for (const warning of warnings) {
      const id = [warning.object.metadata.uid, warning.reason, warning.message].join(' ');
      const known = before?.get(id);
      entries.set(id, known ?? { warning, dueMs });
      if (known === undefined) this.#reconciler.add(group);
    }
    if (entries.size > 0) this.#groups.set(group, entries);
    else this.#groups.delete(group);
  }

  async #record(group: string): Promise<ReconcileResult> {
    const { clock, events } = this.#context;
    const entries = [...(this.#groups.get(group)?.values() ?? [])];
    if (entries.length === 0) return { kind: 'done' };
    const nowMs = clock.monotonicMs();
    for (const entry of entries.filter(({ dueMs }) => dueMs <= nowMs).slice(0, BATCH_MAX)) {
      const { object, reason, message } = entry.warning;
      events.event(object, 'Warning', reason, message);
      entry.dueMs = nowMs + REPEAT_MS;
    }
    await events.flush();
    const nextMs = entries.reduce((earliest, { dueMs }) => Math.min(earliest, dueMs), Infinity);
    return { kind: 'again', afterMs: nextMs - clock.monotonicMs() };
  }
}
