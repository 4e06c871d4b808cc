/** The interface between the chaos agent and the injector of one kind of fault. */

import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import type {
  RunningContainer,
  RunningPod,
  RunningPods,
} from '../../../../agents/node/common/running-pods.ts';
import type { Members } from '../../../extension/host.ts';
import type { FaultLease } from '../../../faults/types.ts';
import type { LocalNode } from '../faults/node/action.ts';
import type { Counters, InjectionSpec, Target, TargetStatus } from '../kinds/injection.ts';

export type { RunningContainer, RunningPod };

/**
 * `running` is absent if the target is a node. Targets whose pod does not run here are left out.
 */
export type LocalTarget = Target & { readonly running?: RunningPod };

export type InjectorContext = Pick<NodeAgentContext, 'client' | 'clock' | 'log' | 'nodeName'> & {
  readonly injection: { readonly name: string; readonly uid: string };
  readonly spec: InjectionSpec;
  readonly targets: readonly LocalTarget[];
  readonly lease: FaultLease;
  /**
   * The same signal for all calls for one Injection. It fires when the fault ends or the agent
   * stops.
   */
  readonly signal: AbortSignal;
  readonly exec: RunningPods['exec'];
  readonly dataDirectory: string;
  readonly runtime: LocalNode['runtime'];
  readonly members: Pick<Members, 'addresses' | 'peerPorts' | 'links' | 'answeringLinks'>;
};

export type Measured = { readonly counters: Counters; readonly results?: unknown };

/**
 * An injector must not rely on state in memory, because the next call may come from a new process.
 * It has no method for recovery, since the end of the lease undoes everything.
 */
export interface Injector {
  /**
   * Makes the fault hold for exactly these targets, and returns the state of each. It is called
   * again whenever the spec, a sandbox or a container changes, and after a restart of the agent.
   */
  inject(context: InjectorContext): Promise<readonly TargetStatus[]>;
  /**
   * Reads the counters. It is called every second, and before a planned end. The agent keeps the
   * highest value of each counter. If this method rejects, `inject` is called again.
   */
  measure(context: InjectorContext): Promise<Measured>;
  /** Extends the fault's timeouts in the kernel, after each renewal of the lease. */
  renew?(context: InjectorContext): Promise<void>;
  /**
   * Called after the machine has restarted. Returns the fault's final counters if the fault was
   * meant to restart it, and otherwise undefined.
   */
  afterReboot?(spec: InjectionSpec): Counters | undefined;
}
