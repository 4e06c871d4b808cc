/**
 * The port through which the leader changes the package of a node. Every order is idempotent, starts
 * its work in the background, and is answered at once with the node's state. So the leader repeats
 * an order until the report shows its result, and a new leader simply repeats it too.
 */

/** What a node needs to accept a package. */
export type PackageTerms = {
  /** Names one attempt, such as the uid of an Upgrade: `[a-z0-9-]{1,64}`. A node installs once for each. */
  readonly id: string;
  /** sha256:... of the whole signed file. */
  readonly digest: string;
  /** The cluster's trusted Ed25519 public keys, as PEM. */
  readonly keys: readonly string[];
  /** The cluster's feature level, which the package must understand. */
  readonly level: number;
};

/** Where a node that lacks a package gets it: from one of `from`, or else from `url`. */
export type PackageSources = {
  /** Names of replicas whose report lists the digest. A witness gets their peer ids. */
  readonly from: readonly string[];
  readonly url?: string;
};

export type InstallerOrder =
  | { readonly action: 'report' }
  /** Only gets the file, for other nodes: it may be of another architecture. */
  | ({ readonly action: 'fetch'; readonly digest: string } & PackageSources)
  /** Gets the file, verifies it and checks the machine. Changes nothing. */
  | ({ readonly action: 'prepare' } & PackageTerms & PackageSources)
  /** Checks again and installs. Unless confirmed so long after its start, the new version is undone. */
  | ({ readonly action: 'install'; readonly confirmSeconds: number } & PackageTerms)
  | { readonly action: 'confirm'; readonly id: string }
  /** Returns to the version before, or cancels an `install` that has not begun. */
  | { readonly action: 'undo'; readonly id: string }
  /** Deletes the way back of this attempt, and these packages. Has no effect before the attempt has ended. */
  | { readonly action: 'release'; readonly id: string; readonly digests: readonly string[] };

/** What a verified package says of itself. */
export type PackageFacts = {
  readonly version: string;
  /** As dpkg and Kubernetes name it: amd64 or arm64. */
  readonly architecture: string;
  readonly levels: { readonly min: number; readonly max: number };
};

/** The work on a `fetch`, `prepare` or `install`. A repeated order retries a failure, with back-off. */
export type Preparation =
  | { readonly phase: 'Working'; readonly message: string }
  /** `facts` is absent after a `fetch`. */
  | { readonly phase: 'Ready'; readonly facts?: PackageFacts }
  | {
      readonly phase: 'Failed';
      /** For a condition, such as `UntrustedSignature`. */
      readonly reason: string;
      /** With the remedy. */
      readonly message: string;
    };

/**
 * The node's last attempt, which is durable. `Confirmed`, `RolledBack` and `Aborted` (nothing was
 * changed) are its ends.
 */
export type Installation = {
  readonly id: string;
  readonly phase: 'Installing' | 'Trial' | 'Confirmed' | 'RollingBack' | 'RolledBack' | 'Aborted';
  readonly fromVersion: string;
  readonly toVersion: string;
  /** Why it was rolled back or aborted; otherwise empty. */
  readonly message: string;
  readonly canUndo: boolean;
};

/** True until the attempt has reached one of its ends. */
export const isUnderWay = (installation: Installation | undefined): boolean =>
  ['Installing', 'Trial', 'RollingBack'].includes(installation?.phase ?? '');

export type InstallerReport = {
  /** Of the running process. */
  readonly version: string;
  readonly architecture: string;
  /** Digests of the whole packages that the node holds. */
  readonly packages: readonly string[];
  /** Of the order that this report answers; absent once its installation has begun. */
  readonly preparation?: Preparation;
  readonly installation?: Installation;
};

export interface Installers {
  /**
   * Sends an order to a replica, worker or witness, which may be this node. Rejects if the node does not
   * answer; with version-unsupported if its release takes no orders, or it is still starting; with
   * config-invalid if it cannot obey an `undo`.
   */
  send(node: string, order: InstallerOrder, signal: AbortSignal): Promise<InstallerReport>;
}
