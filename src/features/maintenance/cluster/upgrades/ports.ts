/** What an upgrade needs of the cluster beyond the API's objects. */

import type { Voters } from '../../../../extension/disruption/observe-voters.ts';
import type { OwnHealth } from '../../protocol/health.ts';
import type { Installers } from '../../protocol/installer.ts';

export type Member = { readonly name: string; readonly isReplica: boolean };

export type WitnessMember = {
  readonly name: string;
  /** Undefined unless it is connected, and past its trial. */
  readonly version: string | undefined;
  /** Its release takes no orders. */
  readonly isTooOld: boolean;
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
