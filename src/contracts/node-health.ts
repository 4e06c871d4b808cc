/** How the components of a node report evidence of its health; see src/health/README.md. */

import type { LoadMeter } from '../lib/linux/disk-load.ts';

/** The parts of a node that can be reported as broken, the most serious first. */
export const NODE_PARTS = [
  'descriptors',
  'disk',
  'runtime',
  'link',
  'processor',
  'sandbox',
  'cluster-state',
  'service-rules',
  'presence',
  'clock',
] as const;

export type NodePart = (typeof NODE_PARTS)[number];

/** A problem that a node has observed in one of its own parts. */
export type Symptom = {
  readonly part: NodePart;
  /** `hung`: the part gives no answer. `failing`: it answers with errors, or wrongly. */
  readonly kind: 'hung' | 'failing';
  /**
   * A clause for the operator, such as "a write to /var/lib/skein does not end". Each change of the
   * text is sent to the leader and written to the Node, so it must not contain a running count.
   */
  readonly detail: string;
};

/** A test of one part. It uses nothing that a tenant controls, so that no tenant can make it fail. */
export type Probe = {
  /** What the probe does, as the subject of a sentence: "a write to /var/lib/skein". */
  readonly what: string;
  /** Interval at which the probe runs without a doubt. Default: only after a doubt. */
  readonly periodMs?: number;
  /** How long a run may take before the part counts as hung. Default 7 s. */
  readonly patienceMs?: number;
  /** A load that pods can cause. While it is heavy, a slow run is no symptom. Default: none. */
  readonly load?: LoadMeter;
  /**
   * Rejects if the part does not work. `isThorough` is false for the periodic runs, which must cost
   * next to nothing.
   */
  run(options: { readonly isThorough: boolean; readonly signal: AbortSignal }): Promise<void>;
};

/** The evidence of one node. All its components share one instance. */
export interface Evidence {
  /** Records a problem that a component has confirmed by itself. Undefined ends the problem. */
  note(part: NodePart, detail: string | undefined): void;
  /** Sets the probe of `part`. Returns the function that removes the probe and its symptom. */
  addProbe(part: NodePart, probe: Probe): () => void;
  /** Has the probe of `part` run soon. A doubt alone is never a symptom. */
  doubt(part: NodePart): void;
  /**
   * Observes `work`, which cannot succeed unless `part` works. If the work fails or is slow, the part
   * is doubted. If it succeeds, a pending probe of the part is only slow, and gets more time.
   */
  watch(part: NodePart, work: Promise<unknown>): void;
  /** The current symptoms, the most serious first. */
  symptoms(): readonly Symptom[];
  /** Calls `listener` when the symptoms have changed. Returns the function that unsubscribes. */
  onChange(listener: () => void): () => void;
}
