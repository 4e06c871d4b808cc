/** The answers of /skein/v1/history, /actors and /reachability, which the console draws. */

import type { ObjectRef } from './diagnostics.ts';

/**
 * `cpu` is in cores, `memory` (the working set) and `diskUsed` in bytes, the rest in bytes per
 * second. Only nodes have `diskUsed`.
 */
export type Metric = 'cpu' | 'memory' | 'received' | 'sent' | 'read' | 'written' | 'diskUsed';

export type HistoryRange = '1h' | '6h';

export type UsageSeries = {
  readonly subject: ObjectRef;
  /** One value per step, oldest first; null where nothing was measured. */
  readonly values: Readonly<Partial<Record<Metric, readonly (number | null)[]>>>;
};

export type UsageHistory = {
  /** The time of each series' last value, by the clock of the answering node. */
  readonly endMs: number;
  readonly stepMs: number;
  readonly series: readonly UsageSeries[];
  /** One sentence for each node that gave no answer. */
  readonly warnings: readonly string[];
};

/** ActorInfo of src/actors, as JSON. */
export type ActorTree = {
  readonly path: string;
  readonly depth: number;
  readonly capacity: number;
  readonly processed: number;
  readonly rate: number;
  readonly restarts: number;
  readonly lastFailure?: string | null | undefined;
  readonly children: readonly ActorTree[];
};

export type Reachability = {
  /** False if the node leaves NetworkPolicies to a CNI plugin. */
  readonly enforced: boolean;
  /** True if there are more workloads than `parties` may hold. */
  readonly truncated: boolean;
  readonly parties: readonly {
    /** Absent for the party that stands for addresses outside the cluster. */
    readonly workload?: ObjectRef;
    /** The names of the policies that isolate it. */
    readonly ingressPolicies: readonly string[];
    readonly egressPolicies: readonly string[];
  }[];
  /**
   * The allowed connections with an end in the namespace, by index into `parties`. `ports` are like
   * `80/TCP`, `8000-8080/TCP` and `UDP`.
   */
  readonly allowed: readonly {
    readonly from: number;
    readonly to: number;
    readonly ports: 'all' | readonly string[];
  }[];
};
