/**
 * Injections: the leader's order to one node to carry out one experiment's fault, and that node's
 * report. Only Skein writes them.
 */

import type { KubeObject } from '../../../resources/types.ts';
import type { PodFaultKind } from './kinds.ts';

/** The kinds of experiment that nodes carry out. A `Probe` measures instead of disturbing. */
export type FaultKind = PodFaultKind | 'NodeChaos' | 'Probe';

export type ExperimentReference = {
  readonly kind: string;
  readonly namespace?: string;
  readonly name: string;
  readonly uid: string;
};

/** A pod of the Injection's node, or that node itself. */
export type Target = {
  /** As in Chaos Mesh's records: `namespace/pod`, `namespace/pod/container`, or a node's name. */
  readonly id: string;
  /**
   * The selector that chose the target: `.` for `spec.selector`, or `.Target` for the `target` of a
   * NetworkChaos.
   */
  readonly selectorKey: string;
  readonly pod?: { readonly namespace: string; readonly name: string; readonly uid: string };
  readonly container?: string;
};

/**
 * Extra instructions for a NodeChaos. The fault may keep the node's agent from renewing the fault's
 * lease. So a helper process, the stand-in, asks the replicas' APIs whether the Injection still
 * exists, and renews the lease.
 */
export type NodeOrder = {
  /** `host:port` of each replica's API. */
  readonly servers: readonly string[];
  readonly authorityPem: string;
  /**
   * A service account token that can only get Injections by name. It expires soon after the fault.
   */
  readonly token: string;
  /** True if the fault may cost the quorum. The fault then continues even while no API answers. */
  readonly outlastsSilence: boolean;
  /** The addresses and ranges that a partition cuts off. */
  readonly peers?: readonly string[];
};

export type InjectionSpec = {
  readonly nodeName: string;
  readonly experiment: ExperimentReference;
  readonly faultKind: FaultKind;
  /** The experiment's validated `spec`. It never changes. */
  readonly fault: unknown;
  /** Changes as pods come and go. */
  readonly targets: readonly Target[];
  /** The addresses of the chosen pods or nodes in the whole cluster, by `selectorKey`. */
  readonly addresses?: Readonly<Record<string, readonly string[]>>;
  readonly nodeOrder?: NodeOrder;
  /**
   * What was left of the duration when the Injection was created; absent without a duration. It is
   * relative because the clocks of nodes may differ: the node counts it on its monotonic clock.
   */
  readonly remainingMs?: number;
  /**
   * Asks the node to undo the fault and to report its final counters. Once set, it is never
   * cleared.
   */
  readonly stop?: boolean;
};

/** What a fault has done so far, such as `packetsDropped`. Counters never fall. */
export type Counters = Readonly<Record<string, number>>;

export type TargetStatus = Pick<Target, 'id' | 'selectorKey'> & {
  readonly phase: 'Injected' | 'Recovered' | 'Failed';
  /** For `Failed`: the cause and its remedy. */
  readonly message?: string;
};

/** Why a fault has ended on a node. `Stopped` means that `skein chaos stop` ended it. */
export type EndReason = 'Requested' | 'DurationOver' | 'LeaseExpired' | 'Stopped';

export type InjectionStatus = {
  readonly observedGeneration?: number;
  /**
   * Written before the fault is injected, so that a node that has rebooted does not inject it
   * again.
   */
  readonly started?: boolean;
  /**
   * The machine's boot id, written with `started`. Only a different id proves that the node
   * rebooted.
   */
  readonly bootId?: string;
  readonly targets?: readonly TargetStatus[];
  readonly counters?: Counters;
  /** The measurements of a `Probe`. */
  readonly results?: unknown;
  /** Set when everything is undone. An Injection that has ended never starts again. */
  readonly ended?: EndReason;
};

export type Injection = KubeObject & {
  readonly spec: InjectionSpec;
  readonly status?: InjectionStatus;
};
