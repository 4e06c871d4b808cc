/**
 * The interface of a NodeChaos action. Its three steps run in three processes: `prepare` in Skein,
 * `strike` in the stand-in (stand-in.ts, which takes Skein's place during the fault), and `undo` in
 * a process that the lease's watchdog starts.
 */

import type { FaultLease } from '../../../../faults/types.ts';
import type { Evidence } from '../saved-counters.ts';

/** Called twice a second while the fault lasts. Returns the counters that show its effect. */
export type Hold = () => Promise<Evidence>;

/** The node's own process, and its files. */
export type LocalNode = {
  readonly pid: number;
  /** The process's command line, which `skein join` hides from /proc. Default: read from /proc. */
  readonly words?: readonly string[];
  readonly dataDirectory: string;
  readonly runtime: { readonly name: 'docker' | 'containerd'; readonly socketPath: string };
};

export type Preparation = { readonly node: LocalNode; readonly lease: FaultLease };

/** A `Plan` is passed between processes through a file, so it must be JSON. */
export interface Action<Request, Plan> {
  /**
   * Runs in Skein, and disturbs nothing yet. Rejects with the remedy if the action is impossible on
   * this node.
   */
  prepare(request: Request, preparation: Preparation): Promise<Plan>;
  /** Injects the fault. Runs in the stand-in, at most once. */
  strike(plan: Plan, lease: FaultLease): Promise<Hold>;
  /** Run by the watchdog after the stand-in has ended. It may run twice, or without a `strike`. */
  undo?(plan: Plan): Promise<void>;
}
