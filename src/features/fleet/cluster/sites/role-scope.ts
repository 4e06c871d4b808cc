/** The period during which a cluster is a hub, or a site, under one leader. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { sleep, withDeadline } from '../../../../lib/async.ts';
import type { FleetPart } from '../common/context.ts';

/**
 * How long tasks get to stop after the role has ended. Without this limit, a task that ignored the
 * signal would keep the cluster from taking the role again.
 */
const ENDING_MS = 30_000;
const RESTART_GAP_MS = 60_000;

export class RoleScope {
  /** The controller's context, with a signal that also fires at the end of the role. */
  readonly context: ControllerContext;
  readonly #ending = new AbortController();

  constructor(outer: ControllerContext) {
    this.context = { ...outer, signal: AbortSignal.any([outer.signal, this.#ending.signal]) };
  }

  end(): void {
    this.#ending.abort();
  }

  onEnd(action: () => void): void {
    const { signal } = this.context;
    if (signal.aborted) action();
    else signal.addEventListener('abort', () => action(), { once: true });
  }

  ended(): Promise<void> {
    return new Promise((resolve) => this.onEnd(resolve));
  }

  /**
   * Waits until the role has ended and all tasks have stopped. The first task that fails ends the
   * role, and its error is thrown.
   */
  async awaitAll(tasks: readonly Promise<void>[]): Promise<void> {
    const failures: unknown[] = [];
    const fail = (error: unknown): void => {
      if (!this.context.signal.aborted) failures.push(error);
      this.end();
    };
    const all = Promise.all(tasks.map((task) => task.catch(fail)));
    await this.ended();
    const { clock } = this.context;
    await withDeadline(() => all, { deadlineMs: ENDING_MS, clock, what: 'a part of the fleet' });
    if (failures.length > 0) throw failures[0];
  }
}

/**
 * Delays a part's failure until `RESTART_GAP_MS` after its start. A failure restarts the
 * controller, which ends all connections. Without the delay, a part that fails at every start would
 * make a site unreachable for whoever could repair it.
 */
export function withLateFailure<Context extends ControllerContext>(
  part: FleetPart<Context>,
): FleetPart<Context> {
  return async (context) => {
    const { clock, logger, signal } = context;
    const earliestMs = clock.monotonicMs() + RESTART_GAP_MS;
    try {
      await part(context);
    } catch (error) {
      const waitMs = earliestMs - clock.monotonicMs();
      if (waitMs <= 0 || signal.aborted) throw error;
      logger.error(
        { error, waitMs },
        'a part of the fleet has failed; its controller will restart',
      );
      await sleep(waitMs, clock, signal);
      throw error;
    }
  };
}
