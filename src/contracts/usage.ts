/**
 * CPU and memory usage of containers and nodes, measured by the node and served as metrics.k8s.io.
 * Horizontal pod autoscaling uses the same figures, and those that applications measure.
 */

export type Usage = {
  /** Billionths of a core, averaged over the window. */
  readonly cpuNanocores: number;
  /** CPU time since the start, in nanoseconds of one core. */
  readonly cpuTotalNanoseconds: number;
  /** Working set: memory that cannot be reclaimed without harm. */
  readonly memoryBytes: number;
};

export type PodUsage = {
  readonly namespace: string;
  readonly pod: string;
  readonly containers: readonly (Usage & { readonly name: string })[];
};

export type NodeUsage = Usage & {
  readonly node: string;
  /** Wall time at the end of the window. */
  readonly atMs: number;
  readonly windowMs: number;
  readonly pods: readonly PodUsage[];
};

/**
 * Returns the usage of `node`, or of every node; nodes that do not answer in time are left out.
 * Never rejects.
 */
export type ClusterUsage = (node?: string) => Promise<readonly NodeUsage[]>;

/** A question to custom.metrics.k8s.io or external.metrics.k8s.io. Selectors are in text form. */
export type MetricQuery = {
  readonly namespace: string;
  readonly metric: string;
  /** Selects the metric's series; empty for all. */
  readonly selector: string;
} & (
  | { readonly type: 'Pods'; readonly podSelector: string }
  | {
      readonly type: 'Object';
      readonly object: {
        readonly apiVersion?: string | undefined;
        readonly kind: string;
        readonly name: string;
      };
    }
  | { readonly type: 'External' }
);

/** A value in thousandths. `name` is that of its object, and empty for an external metric. */
export type MetricValue = { readonly name: string; readonly milli: number };

/** Asks as `user`. Resolves with at least one value, or rejects with a message for users. */
export type CustomMetrics = (
  user: { readonly name: string; readonly groups: readonly string[] },
  query: MetricQuery,
  signal: AbortSignal,
) => Promise<readonly MetricValue[]>;
