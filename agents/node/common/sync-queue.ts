/**
 * A reconciler with one key, for what is synced as a whole: an nftables table, the node's routes.
 * Runs never overlap, not even across a restart of the agent, and a caller can wait for one.
 */

import type { ReconcileResult } from '../../../src/client/types.ts';
import { abortableWait } from '../../../src/lib/async.ts';
import type { BackoffOptions } from '../../../src/lib/backoff.ts';
import { InvariantError } from '../../../src/lib/invariant.ts';
import type { NodeAgentContext } from './node-agent.ts';

export type SyncQueueOptions = {
  /** Name of the reconciler in logs and metrics. */
  readonly name: string;
  /** Default: that of all reconcilers. */
  readonly backoff?: BackoffOptions;
  /**
   * The first run waits for this promise, and covers all earlier requests. Default: the first run
   * begins at once.
   */
  readonly after?: Promise<unknown>;
  /** Has no deadline, and the agent's stop waits for it: it must not wait for the cluster. */
  run(): Promise<ReconcileResult>;
};

export interface SyncQueue {
  /** Requests a run within `delayMs`. Default: at once. */
  request(delayMs?: number): void;
  /**
   * Requests a run, and resolves with whether it has succeeded. Rejects with aborted if the agent
   * fails or stops before.
   */
  sync(): Promise<boolean>;
}

const KEY = 'all';

/** Starts the reconciler, and requests its first run. */
export function syncQueue(
  { reconcile, background, signal }: Pick<NodeAgentContext, 'reconcile' | 'background' | 'signal'>,
  { after, run, ...options }: SyncQueueOptions,
): SyncQueue {
  let isOpen = false;
  /** The outcome of the next run, if a caller waits for it. */
  let next: { outcome: Promise<boolean>; resolve(hasSucceeded: boolean): void } | undefined;
  const reconciler = reconcile({
    ...options,
    watches: [],
    concurrency: 1,
    timeoutMs: 'none',
    async reconcile() {
      const callers = next;
      next = undefined;
      try {
        const result = await run();
        callers?.resolve(result.kind === 'done' || result.kind === 'again');
        return result;
      } catch (error) {
        // A violated invariant restarts the agent. Leave the callers waiting, so that `ask` repeats
        // their call after the restart.
        if (!(error instanceof InvariantError)) callers?.resolve(false);
        throw error;
      }
    },
  });
  const request = (delayMs = 0): void => {
    if (isOpen) reconciler.addAfter(KEY, delayMs);
  };
  const open = (): void => {
    isOpen = true;
    request();
  };
  if (after === undefined) open();
  else background(after.then(open));
  return {
    request,
    sync() {
      if (next === undefined) {
        const { promise, resolve } = Promise.withResolvers<boolean>();
        next = { outcome: abortableWait(promise, signal), resolve };
      }
      request();
      return next.outcome;
    },
  };
}
