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
  /** Why the policy allows no reboot now: it is suspended, or its window is closed. */
  readonly closed: string | undefined;
};

export type NodeFacts = {
  readonly name: string;
  /** The first policy, by name, that selects the node. */
  readonly policy: PolicyFacts | undefined;
  /** The node is Ready, and its pod network is available. */
  readonly isHealthy: boolean;
  readonly isCordoned: boolean;
  /** Undefined if the node has not answered, or has no policy. */
  readonly report: RebootReport | undefined;
  readonly note: (RebootNote & { readonly ageMs: number }) | undefined;
  readonly result: (RebootResult & { readonly ageMs: number }) | undefined;
  /** The pods that the node's drain waits for, as namespace/name. */
  readonly pods: readonly string[];
  /** The PodDisruptionBudgets that block the eviction of any of these pods, as namespace/name. */
  readonly budgets: readonly string[];
};

export type World = Situation & {
  /** Sorted by name. */
  readonly nodes: readonly NodeFacts[];
};
