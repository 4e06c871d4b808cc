/**
 * Makes it known when the kernel refuses an agent's nftables table: as a condition and an event of
 * the Node. The node stays Ready, since its pods run and most of them are not affected; a node that
 * is not Ready would lose them all.
 */

import type { ReconcileResult } from '../../../src/client/types.ts';
import type { Node, NodeCondition } from '../../../src/resources/generated/kinds.ts';
import type { Refusal, RuleHealth } from './nftables/rule-health.ts';
import type { NodeAgentContext } from './node-agent.ts';
import { type ConditionState, writeCondition } from './node-condition.ts';

/**
 * The condition's reason while NetworkPolicies are not enforced. It takes precedence over all other
 * reasons.
 */
export const POLICY_NOT_ENFORCED = 'NetworkPolicyNotEnforced';

const TYPE = 'NetworkRulesRefused';
/** What stops working when each table is refused, the most serious first. */
const LOSSES = [
  {
    table: 'skein-policy',
    reason: POLICY_NOT_ENFORCED,
    text: 'NetworkPolicies are not enforced, so pods that they isolate are cut off and do not start',
  },
  {
    table: 'skein-quarantine',
    reason: 'QuarantineRulesRefused',
    text: 'cutting off isolated pods fails as well, so those that run may be open',
  },
  {
    table: 'skein',
    reason: 'ServiceRulesRefused',
    text: 'Services, host ports and NAT for pods are missing or out of date',
  },
  {
    table: 'skein-wireguard',
    reason: 'EncryptionRulesRefused',
    text: 'the encrypted pod network is not set up, so no pod starts',
  },
  { table: 'skein-dns', reason: 'DNSRulesRefused', text: "pods may not reach the cluster's DNS" },
  {
    table: 'skein-announcer',
    reason: 'AnnouncerRulesRefused',
    text: 'addresses of load balancers and of the API are not announced',
  },
  {
    table: 'skein-api',
    reason: 'OwnAPIRulesRefused',
    text: "pods reach the API only through other replicas, not through their own node's",
  },
] as const;
const LOADED: ConditionState = {
  status: 'False',
  reason: 'RulesLoaded',
  message: 'all nftables rules are in place',
};

/**
 * By this time after the start, each agent has tried to load its table. Until then, a condition
 * that a previous process wrote is not cleared.
 */
const FIRST_ATTEMPTS_MS = 30_000;
const RECHECK_MS = 10_000;

/** Returns the node's condition if it holds. */
export function refusedRulesOf(node: Node | undefined): NodeCondition | undefined {
  return node?.status?.conditions?.find(({ type, status }) => type === TYPE && status === 'True');
}

/** Returns the reason, and `what is lost and why; remedy`. Undefined without a refusal. Pure. */
export function describeRefusals(
  refusals: readonly Refusal[],
): { readonly reason: string; readonly message: string } | undefined {
  const losses = LOSSES.flatMap(({ table: name, reason, text }) => {
    const refusal = refusals.find(({ table }) => table.name === name);
    return refusal ? [{ reason, text: `${text} (nftables: ${refusal.cause})` }] : [];
  });
  if (losses[0] === undefined) return undefined;
  const texts = losses.map(({ text }) => text).join(', and ');
  return {
    reason: losses[0].reason,
    message: `${texts}; "skein doctor" on this node names a missing kernel module`,
  };
}

/** Keeps the condition up to date until the agent ends. A healthy node gets none. */
export function startRulesCondition(
  agent: NodeAgentContext & { readonly ruleHealth: RuleHealth },
): void {
  const { client, ruleHealth, clock, nodeName } = agent;
  const triedMs = clock.monotonicMs() + FIRST_ATTEMPTS_MS;
  let hasReported = false;

  async function reconcile(): Promise<ReconcileResult> {
    const node = client.informer('Node').get({ name: nodeName });
    const present = refusedRulesOf(node);
    const problem = describeRefusals(ruleHealth.refusals());
    if (node !== undefined && problem !== undefined) {
      hasReported = true;
      if (present?.message !== problem.message) await write(node, { status: 'True', ...problem });
    } else if (node !== undefined && present !== undefined) {
      const isKnown = hasReported || clock.monotonicMs() >= triedMs;
      if (isKnown && !ruleHealth.isFailing) await write(node, LOADED);
    } else if (node !== undefined && !hasReported) return { kind: 'done' };
    // Check again later: a write fails without a quorum or may be applied late, and other
    // components write the Node's conditions too.
    return { kind: 'again', afterMs: RECHECK_MS };
  }

  function write(node: Node, next: ConditionState): Promise<boolean> {
    const condition = { type: TYPE, ...next };
    return writeCondition(agent, node, { condition, isWarning: next !== LOADED });
  }

  const checks = agent.reconcile({ name: 'rules-condition', watches: [], reconcile });
  checks.addAfter(nodeName, ruleHealth.refusals().length > 0 ? 0 : FIRST_ATTEMPTS_MS);
  agent.defer(ruleHealth.subscribe(() => checks.add(nodeName)));
}
