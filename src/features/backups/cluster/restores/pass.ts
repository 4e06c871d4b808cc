/** One reconciliation of one Restore: the orders that it sent, and the faults that it found. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { messageOf } from '../../../../lib/errors.ts';
import type { Restore } from '../../kinds/restore.ts';
import type {
  Fault,
  RestoreReport,
  Restorers,
  Task,
  TaskResult,
} from '../../protocol/restore-orders.ts';

/** A longer wait for a node or a volume is a fault. */
export const PATIENCE_MS = 60_000;

export class Pass {
  readonly context: ControllerContext;
  readonly restore: Restore;
  readonly faults: Fault[] = [];
  /** The node of each order, by the order's id. */
  readonly ordered = new Map<string, string>();
  /** The names of the volumes that must stay mounted. */
  readonly held: string[] = [];
  readonly #nodes: Restorers;
  readonly #previous: Pick<Pass, 'ordered' | 'waitingSinceMs'> | undefined;
  /** When each wait began, in monotonic time, keyed by the argument of `waitedMs`. */
  readonly waitingSinceMs = new Map<string, number>();

  constructor(
    { context, nodes }: { readonly context: ControllerContext; readonly nodes: Restorers },
    restore: Restore,
    previous: Pass | undefined,
  ) {
    this.context = context;
    this.restore = restore;
    this.#nodes = nodes;
    // Keep only these maps: a reference to the previous pass would keep every earlier pass alive.
    this.#previous = previous && {
      ordered: previous.ordered,
      waitingSinceMs: previous.waitingSinceMs,
    };
  }

  /** Orders a task, or repeats its order. Resolves with its result once it is done. */
  async order(node: string, task: Task, subject: string): Promise<TaskResult | undefined> {
    const { name, uid } = this.restore.metadata;
    const id = `${uid} ${subject} ${task.kind === 'volume' ? task.attempt : node}`;
    this.ordered.set(id, node);
    const report = await this.#nodes
      .send(node, { id, restore: name, task }, this.context)
      .catch((error: unknown) => this.#unanswered(node, error));
    if (report.state === 'done') return report.status;
    const { fault } = report;
    if (fault) this.faults.push({ ...fault, message: `${subject}: ${fault.message}` });
    return undefined;
  }

  /**
   * How long consecutive passes have waited for `what`. A pass that does not ask resets the time.
   */
  waitedMs(what: string): number {
    const nowMs = this.context.clock.monotonicMs();
    const sinceMs = this.#previous?.waitingSinceMs.get(what) ?? nowMs;
    this.waitingSinceMs.set(what, sinceMs);
    return nowMs - sinceMs;
  }

  /** Cancels the orders of the previous pass that this one has not repeated. */
  async cancelOthers(): Promise<void> {
    const others = [...(this.#previous?.ordered ?? [])].filter(([id]) => !this.ordered.has(id));
    // A node that misses the cancellation abandons the task by itself.
    await Promise.allSettled(
      others.map(([id, node]) => this.#nodes.cancel(node, id, this.context)),
    );
  }

  #unanswered(node: string, error: unknown): RestoreReport {
    if (this.waitedMs(`node ${node}`) < PATIENCE_MS) return { state: 'working' };
    const message = `node ${node} does not answer (${messageOf(error)}); see skein why node/${node}`;
    return { state: 'working', fault: { reason: 'NodeUnreachable', message } };
  }
}
