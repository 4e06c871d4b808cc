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

/** What the node's health depends on, besides its store and its quorum. */
export type HealthSources = {
  readonly pods: Pick<PodsAgent, 'runtimeProblem' | 'isShuttingDown'>;
  /** A refused nftables table fails `skein status`, but the node stays Ready. */
  readonly ruleHealth: Pick<RuleHealth, 'refusals'>;
  /** Warnings, by the name of their check: the node works without a resolver or a proxy. */
  readonly problems: Readonly<Record<string, () => string | undefined>>;
};

/** A node's checks. */
export class NodeHealthChecks {
  readonly #core: ClusterCore;
  readonly #config: NodeConfig;
  readonly #sources: HealthSources;

  constructor(core: ClusterCore, config: NodeConfig, sources: HealthSources) {
    this.#core = core;
    this.#config = config;
    this.#sources = sources;
  }

  readonly checks: readonly HealthCheck[] = [
    { name: 'store', of: 'ready', check: () => this.#storeProblem() },
    { name: 'quorum', of: 'ready', check: () => this.#quorumProblem() },
    { name: 'runtime', of: 'ready', check: () => this.#sources.pods.runtimeProblem() },
  ];

  report(): readonly NodeHealth[] {
    const { quota, freeSpace, votersFreeSpace, store, cluster } = this.#core;
    const advice = restartAdvice(store, cluster);
    const refused = describeRefusals(this.#sources.ruleHealth.refusals());
    const warnings = Object.entries(this.#sources.problems).map(([check, problem]) => ({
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
      ...warnings.filter(({ note }) => note !== undefined),
    ];
  }

  /** Returns the problems for the heartbeat; undefined without any. */
  reportedReadiness(): ReportedReadiness | 'starting' | undefined {
    const problem = this.#sources.pods.isShuttingDown()
      ? NODE_SHUTTING_DOWN
      : this.#sources.pods.runtimeProblem();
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
