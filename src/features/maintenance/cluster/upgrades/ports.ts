/** What an upgrade needs of the cluster beyond the API's objects. */

import type { Voters } from '../../../../extension/disruption/observe-voters.ts';
import type { OwnHealth } from '../../protocol/health.ts';
import type { Installers } from '../../protocol/installer.ts';

export type Member = { readonly name: string; readonly isReplica: boolean };

export type WitnessMember = {
  readonly name: string;
  /**
   * The witness's version. Undefined unless it is connected and the trial of that version is over.
   */
  readonly version: string | undefined;
  /** The witness runs a release that does not accept upgrade orders. */
  readonly isTooOld: boolean;
};

export type UpgradePorts = {
  readonly installers: Installers;
  /** The replicas and workers, but not the witnesses. */
  members(): readonly Member[];
  witnesses(): readonly WitnessMember[];
  level(): number;
  observeVoters(): Promise<Voters>;
  /** Rejects unless the node has caught up with the cluster's state. */
  healthOf(node: string, signal: AbortSignal): Promise<OwnHealth>;
  transferLeadership(): Promise<void>;
};
