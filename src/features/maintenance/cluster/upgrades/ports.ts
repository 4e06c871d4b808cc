/** What an upgrade needs of the cluster beyond the API's objects. */

import type { Installers } from '../../protocol/installer.ts';

export type Member = { readonly name: string; readonly isReplica: boolean };

export type WitnessMember = {
  readonly name: string;
  /** Undefined unless it is connected, and past its trial. */
  readonly version: string | undefined;
  /** Its release takes no orders. */
  readonly isTooOld: boolean;
};

/** By the names of nodes and witnesses. */
export type Voters = {
  readonly leader: string;
  /** Two while the membership changes. */
  readonly groups: readonly (readonly string[])[];
  /** Those that acknowledge no writes. */
  readonly down: readonly string[];
};

export type OwnHealth = {
  /** Differs after each start of the process. */
  readonly incarnation: string;
  /** The names of the checks of `skein status` that fail or warn. */
  readonly faults: readonly string[];
};

export type UpgradePorts = {
  readonly installers: Installers;
  /** Without witnesses. */
  members(): readonly Member[];
  witnesses(): readonly WitnessMember[];
  level(): number;
  observeVoters(): Promise<Voters>;
  /** Rejects unless the node has caught up with the cluster's state. */
  healthOf(node: string, signal: AbortSignal): Promise<OwnHealth>;
  transferLeadership(): Promise<void>;
};
