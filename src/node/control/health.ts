/** The node's health checks: one list for /livez, /readyz, `skein status` and the heartbeat. */

import type { ReportedReadiness } from '../../../agents/cluster/index.ts';
import type { RuleHealth } from '../../../agents/node/common/nftables/rule-health.ts';
import { describeRefusals } from '../../../agents/node/common/rules-condition.ts';
import { RUNTIME_UNTRIED } from '../../../agents/node/pods/kubelet.ts';
import type { PodsAgent } from '../../../agents/node/pods/pods-agent.ts';
import { NODE_SHUTTING_DOWN } from '../../../agents/node/pods/shutdown/plan.ts';
import type { HealthCheck } from '../../api/http/health.ts';
import { restartAdvice } from '../../membership/second-family.ts';
import { missingAddresses } from '../../settings/own-addresses.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { ClusterCore } from '../cluster-core.ts';
import { type NodeHealth, reportStatus } from './status-report.ts';

/** The pod agent's part in the node's readiness. */
export type RuntimeHealth = Pick<PodsAgent, 'runtimeProblem' | 'isShuttingDown'>;

/** A node's checks. */
export class NodeHealthChecks {
  readonly #core: ClusterCore;
  readonly #config: NodeConfig;
  readonly #priorityProblem: string | undefined;
  #pods: RuntimeHealth | undefined;
  #rules: RuleHealth | undefined;
  readonly #agents = new Map<string, () => string | undefined>();

  /** @param priorityProblem see raiseOwnPriority. */
  constructor(core: ClusterCore, config: NodeConfig, priorityProblem?: string) {
    this.#core = core;
    this.#config = config;
    this.#priorityProblem = priorityProblem;
  }

  /** Adds the pod agent, which starts after the API. */
  watchPods(pods: RuntimeHealth): void {
    this.#pods = pods;
  }

  /** Adds the nftables tables. A refusal fails `skein status`, but the node stays Ready. */
  watchRules(rules: RuleHealth): void {
    this.#rules = rules;
  }

  /** Adds an agent whose problem is a warning: the node works without a resolver or a proxy. */
  watchAgent(check: string, problem: () => string | undefined): void {
    this.#agents.set(check, problem);
  }

  readonly checks: readonly HealthCheck[] = [
    { name: 'store', of: 'ready', check: () => this.#storeProblem() },
    { name: 'quorum', of: 'ready', check: () => this.#quorumProblem() },
    { name: 'runtime', of: 'ready', check: () => this.#pods?.runtimeProblem() },
  ];

  report(): readonly NodeHealth[] {
    const { quota, freeSpace, votersFreeSpace, store, cluster } = this.#core;
    const advice = restartAdvice(store, cluster);
    const refused = describeRefusals(this.#rules?.refusals() ?? []);
    const agents = [...this.#agents].map(([check, problem]) => ({
      check,
      why: undefined,
      note: problem(),
    }));
    // A node without free space still serves reads and deletions.
    return [
      ...this.checks.map(({ name, check }) => ({ check: name, why: check() })),
      { check: 'space', why: quota.problem() },
      { check: 'disk', why: freeSpace.problem() ?? votersFreeSpace.problem() },
      ...(refused === undefined ? [] : [{ check: 'rules', why: refused.message }]),
      ...(advice === undefined ? [] : [{ check: 'families', why: undefined, note: advice }]),
      ...missingAddresses(this.#core).map((note) => ({ check: 'address', why: undefined, note })),
      ...agents.filter(({ note }) => note !== undefined),
      // A warning only: it may never have an effect.
      ...(this.#priorityProblem === undefined
        ? []
        : [{ check: 'priority', why: undefined, note: this.#priorityProblem }]),
    ];
  }

  /** Returns the problems for the heartbeat; undefined without any. */
  reportedReadiness(): ReportedReadiness | 'starting' | undefined {
    const problem = this.#pods?.isShuttingDown()
      ? NODE_SHUTTING_DOWN
      : this.#pods?.runtimeProblem();
    if (problem === undefined) return undefined;
    if (problem === RUNTIME_UNTRIED) return 'starting';
    return { status: 'False', reason: 'KubeletNotReady', message: problem };
  }

  #storeProblem(): string | undefined {
    return this.#core.store.revision() > 0 ? undefined : 'no state of the cluster has arrived yet';
  }

  #quorumProblem(): string | undefined {
    const { core, config } = { core: this.#core, config: this.#config };
    const { quorum, leader } = reportStatus(core, config, { version: '', health: [] });
    if (quorum) return undefined;
    return leader === undefined
      ? 'no leader is known: writes are refused, workloads and services go on'
      : 'the leader is out of reach of a majority';
  }
}
