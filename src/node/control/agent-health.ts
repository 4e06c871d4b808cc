/** The health of the node agents, which replicas and workers report alike. */

import type { ReportedReadiness } from '../../../agents/cluster/index.ts';
import { NODE_SHUTTING_DOWN } from '../../../agents/common/host-state.ts';
import type { RuleHealth } from '../../../agents/node/common/nftables/rule-health.ts';
import { describeRefusals } from '../../../agents/node/common/rules-condition.ts';
import { RUNTIME_UNTRIED } from '../../../agents/node/pods/kubelet.ts';
import type { PodsAgent } from '../../../agents/node/pods/pods-agent.ts';
import type { Evidence, NodePart } from '../../contracts/node-health.ts';
import { restartAdvice } from '../../membership/second-family.ts';
import { missingAddresses, type OwnAddresses } from '../../settings/own-addresses.ts';
import type { CommonCore } from '../context.ts';
import type { NodeHealth } from './status-parts.ts';

/** What the node's health depends on, besides its store and its quorum. */
export type HealthSources = {
  readonly pods: Pick<PodsAgent, 'runtimeProblem' | 'isShuttingDown'>;
  /** A refused nftables table fails `skein status`, but the node stays Ready. */
  readonly ruleHealth: Pick<RuleHealth, 'refusals'>;
  /** Default: the node has no symptoms. */
  readonly evidence?: Pick<Evidence, 'symptoms'>;
  /**
   * Warnings, by the name of their check. They do not fail the check, since a node works without a
   * resolver or a proxy.
   */
  readonly problems: Readonly<Record<string, () => string | undefined>>;
  /**
   * Returns why this replica, one of two, has given up its addresses to the other after a network
   * cut. Default: it never does.
   */
  readonly cutOff?: () => string | undefined;
};

/**
 * The parts that have no other check. A node with such a fault may never read the leader's verdict,
 * so its own status must show the symptom.
 */
const UNCHECKED_PARTS: readonly NodePart[] = ['descriptors', 'disk', 'link'];

/** Returns the checks that fail or warn, besides that of the runtime. */
export function agentFindings(
  core: Pick<CommonCore, 'store' | 'cluster'> & OwnAddresses,
  { ruleHealth, evidence, problems, cutOff }: HealthSources,
): NodeHealth[] {
  const advice = restartAdvice(core.store, core.cluster);
  const refused = describeRefusals(ruleHealth.refusals());
  const split = cutOff?.();
  const broken = evidence?.symptoms().find(({ part }) => UNCHECKED_PARTS.includes(part));
  const warnings = Object.entries(problems).map(([check, problem]) => ({
    check,
    why: undefined,
    note: problem(),
  }));
  return [
    ...(split === undefined ? [] : [{ check: 'split', why: split }]),
    ...(broken === undefined ? [] : [{ check: 'machine', why: broken.detail }]),
    ...(refused === undefined ? [] : [{ check: 'rules', why: refused.message }]),
    ...(advice === undefined ? [] : [{ check: 'families', why: undefined, note: advice }]),
    ...missingAddresses(core).map((note) => ({ check: 'address', why: undefined, note })),
    ...warnings.filter(({ note }) => note !== undefined),
  ];
}

/** Returns the problem that the node reports to the leader; undefined without one. */
export function readinessOf({ pods }: HealthSources): ReportedReadiness | 'starting' | undefined {
  const problem = pods.isShuttingDown() ? NODE_SHUTTING_DOWN : pods.runtimeProblem();
  if (problem === undefined) return undefined;
  if (problem === RUNTIME_UNTRIED) return 'starting';
  return { status: 'False', reason: 'KubeletNotReady', message: problem };
}
