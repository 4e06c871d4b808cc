/** The lease through which every fault changes a machine. */

/** Where the leases of a machine are, one directory each. It is empty after a reboot. */
export const LEASE_DIRECTORY = '/run/skein-faults';

/** Why a lease has ended: `Stopped` is `skein chaos stop`. */
export type LeaseEnd = 'Requested' | 'DurationOver' | 'LeaseExpired' | 'Stopped';

/** A program and its arguments. No shell reads them. */
export type Command = readonly [program: string, ...args: string[]];

/** A change of the machine, with its inverse: the command that undoes it. */
export type Change = {
  /** Unique in the lease. */
  readonly name: string;
  readonly apply: Command;
  /** The standard input of `apply`. */
  readonly input?: string;
  /** Must do no harm and exit with 0 if `apply` never ran or failed halfway, or if it runs twice. */
  readonly undo: Command;
  /**
   * The pid of a process whose end also removes the change, such as a container's. Once that
   * process has ended, `apply` is refused and `undo` is skipped, because the pid may have been
   * reused.
   */
  readonly process?: number;
};

/** A helper program of a fault, such as a proxy. It outlives the process that starts it. */
export type Companion = {
  /** Unique in the lease. */
  readonly name: string;
  readonly command: Command;
  readonly env?: Readonly<Record<string, string>>;
  /** The id of a process, such as a container's, at whose end the companion is killed. */
  readonly process?: number;
  /**
   * If true, the companion counts toward the node's limit (companion-limit.ts). For companions that
   * no pod's resource limit covers. Default false.
   */
  readonly isCounted?: boolean;
};

export type CompanionState = {
  readonly isRunning: boolean;
  /** Its process group, while it runs. */
  readonly group?: number;
  /** The end of its standard output and standard error. */
  readonly output: string;
};

/**
 * The right to disturb a machine until a deadline. Every inverse is on record before its change is
 * made, and a watchdog outside this process runs them all, the newest first, when the lease ends.
 * Once it has ended, the methods that change something reject with `lease-ended`.
 */
export interface FaultLease {
  /** Short and unique on the machine: a part of the names of tables and devices. */
  readonly id: string;
  /** On a tmpfs, mode 0700, for the fault's own files. It is removed with the lease. */
  readonly directory: string;
  /** The time to the deadline, for timeouts in the kernel. A renewal extends it. */
  remainingMs(): number;
  /**
   * Makes the change. If a change of that name is already recorded, `apply` runs again; if the two
   * have different inverses, both are kept. A new change that fails is undone, and its record is
   * deleted.
   */
  change(change: Change): Promise<void>;
  /**
   * Starts the program, unless a companion of that name runs. Undoing it ends its process group
   * with SIGTERM, and with SIGKILL once the program has exited or 2 s have passed. Rejects with
   * overloaded if `isCounted` is set and the node's limit is reached.
   */
  start(companion: Companion): Promise<void>;
  /**
   * Throws what `start` would throw at the node's limit, so that a caller can check before it
   * prepares anything.
   */
  requireRoom(): void;
  /** The state of the companion of that name. The lease does not restart one that has exited. */
  companion(name: string): CompanionState;
  /** Runs the inverse of a change or companion before the lease ends. Unknown names are ignored. */
  revert(name: string): Promise<void>;
  /** The names of the recorded changes and companions, including those of an earlier process. */
  names(): Promise<readonly string[]>;
}

/**
 * The file that tells the lease's undo commands that the node is being removed. They must not
 * restart Skein then, because it would create a new cluster.
 */
export const resetFileOf = ({ directory }: FaultLease): string => `${directory}/node-reset`;
