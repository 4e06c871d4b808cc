/** The answer of `GET /skein/v1/what-if`, as JSON: what stops if a machine dies now. */

import type { ObjectRef, Remedy } from './diagnostics.ts';

/**
 * `ok`: back within a minute, or a Job that is only delayed. `warning`: back later, or at an
 * unknown time. `error`: down until the machine returns or somebody acts.
 */
export type Risk = 'ok' | 'warning' | 'error';

/** Why a workload is down for as long as it is. docs/operate/what-if.md explains each. */
export type OutageReason =
  // It comes back by itself.
  | 'StandIn'
  | 'VolumeFailOver'
  | 'FencingLease'
  | 'Toleration'
  | 'BlockedByOriginal'
  | 'Preempted'
  // It is not known when it comes back.
  | 'ImageFetch'
  | 'ImageWithheld'
  | 'PredecessorNotReady'
  | 'NotSimulated'
  // It stays down.
  | 'OnlyMachine'
  | 'NoQuorum'
  | 'LeaseWithoutQuorum'
  | 'VolumeWithoutQuorum'
  | 'NoController'
  | 'BoundToMachine'
  | 'JobFails'
  | 'ToleratesLoss'
  | 'EvictionHeld'
  | 'LocalVolume'
  | 'NoSecondCopy'
  | 'NeedsFencing'
  | 'NoRoom'
  | 'NoNodeFits'
  | 'ImageMissing'
  | 'ImageNeverPulled';

/** A workload that would have no Ready pod. */
export type Outage = {
  readonly workload: ObjectRef;
  readonly risk: Risk;
  /**
   * The estimated time from the power cut until a new pod is Ready, without the program's own
   * start. Null if no such time is known.
   */
  readonly downSeconds: number | null;
  /** `downSeconds` in words: `about 5 s`, `about 5 min`, `stays down` or `unknown`. */
  readonly downtime: string;
  /** The node that the scheduler would choose for the new pod. */
  readonly movesTo?: string;
  /** The images that `movesTo` has to fetch first. Omitted if there are none. */
  readonly images?: readonly string[];
  readonly reason: OutageReason;
  readonly cause: string;
  readonly remedies: readonly Remedy[];
};

export type QuorumLoss = {
  readonly reason: 'OnlyMachine' | 'NoWitness' | 'VotersAway' | 'TooFewVoters';
  readonly cause: string;
  readonly remedies: readonly Remedy[];
};

export type MachineForecast = {
  /** The name of a node or a witness. */
  readonly machine: string;
  /** The worst of its outages; `error` if the quorum would be lost. */
  readonly risk: Risk;
  /** One line: `If node1 dies, 2 workloads stop`. */
  readonly summary: string;
  /** Present if the machine is lost already. It then has no outages. */
  readonly isLost?: true;
  /** Present if the cluster would have no quorum without this machine. */
  readonly quorumLoss?: QuorumLoss;
  /** The longest first. */
  readonly outages: readonly Outage[];
  /** May exceed the length of `outages`. */
  readonly outageCount: number;
};

/** Holds only the workloads that the user may get. */
export type Forecast = {
  /** The worst of its machines. */
  readonly risk: Risk;
  /** Present if the user may get every object, so that nothing is left out. */
  readonly isComplete?: true;
  /** ISO 8601. */
  readonly time: string;
  /** The worst first. */
  readonly machines: readonly MachineForecast[];
};
