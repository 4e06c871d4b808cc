/** What the decisions about reboots are made from. */

import type { RebootNote } from '../../../../../agents/common/node-maintenance.ts';
import type { Situation } from '../../../../extension/disruption/decide-claim.ts';
import type { Voters } from '../../../../extension/disruption/observe-voters.ts';
import type { RebootPolicySpec } from '../../kinds/reboot-policy.ts';
import type { RebootOrder, RebootReport } from '../../protocol/reboots.ts';
import type { RebootResult } from './reboot-result.ts';

export type RebootPorts = {
  /** Rejects if the node does not answer within seconds. */
  send(node: string, order: RebootOrder, signal: AbortSignal): Promise<RebootReport>;
  observeVoters(): Promise<Voters>;
};

export type PolicyFacts = RebootPolicySpec & {
  readonly name: string;
  readonly uid: string | undefined;
  /** Why it allows no reboot now. */
  readonly closed: string | undefined;
};

export type NodeFacts = {
  readonly name: string;
  /** The first, by name, that selects it. */
  readonly policy: PolicyFacts | undefined;
  /** Ready, and with its pod network. */
  readonly isHealthy: boolean;
  readonly isCordoned: boolean;
  /** Undefined if it has not answered, or has no policy. */
  readonly report: RebootReport | undefined;
  readonly note: (RebootNote & { readonly ageMs: number }) | undefined;
  readonly result: (RebootResult & { readonly ageMs: number }) | undefined;
  /** Those that its drain waits for, as namespace/name. */
  readonly pods: readonly string[];
  /** The PodDisruptionBudgets that keep any of those, as namespace/name. */
  readonly budgets: readonly string[];
};

export type World = Situation & {
  /** Sorted by name. */
  readonly nodes: readonly NodeFacts[];
};
