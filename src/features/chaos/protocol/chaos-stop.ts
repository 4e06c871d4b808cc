/** The answer of `POST /skein/v1/chaos/stop`, and what `skein chaos stop -o json` prints. */

export type StoppedObject = {
  readonly kind: string;
  readonly namespace?: string;
  readonly name: string;
};

export type EndedFault = {
  readonly node: string;
  readonly experiment: StoppedObject;
  /** What the node could not undo, one line each. */
  readonly failures: readonly string[];
};

export type ChaosStopReport = {
  readonly ended: readonly EndedFault[];
  /** Their faults end when their leases expire, unless their experiments still run. */
  readonly unreached: readonly { readonly node: string; readonly why: string }[];
  /** Of these, the GameDays and Workflows are aborted, and cannot be resumed. */
  readonly paused: readonly StoppedObject[];
  /** Why experiments, Schedules, Workflows or GameDays may still start faults. */
  readonly notPaused?: string;
};
