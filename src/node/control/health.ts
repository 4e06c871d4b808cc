/** A replica's health checks: one list for /livez, /readyz, `skein status` and the heartbeat. */

import type { ReportedReadiness } from '../../../agents/cluster/index.ts';
import type { HealthCheck } from '../../api/http/health.ts';
import { returnFindings } from '../../recovery/returning/findings.ts';
import type { ClusterCore } from '../cluster-core.ts';
import { agentFindings, type HealthSources, readinessOf } from './agent-health.ts';
import type { NodeHealth } from './status-parts.ts';
import { hasQuorum } from './status-report.ts';

/** A node's checks. */
export class NodeHealthChecks {
  readonly #core: ClusterCore;
  #sources: HealthSources;

  constructor(core: ClusterCore, sources: HealthSources) {
    this.#core = core;
    this.#sources = sources;
  }

  readonly checks: readonly HealthCheck[] = [
    { name: 'store', of: 'ready', check: () => this.#storeProblem() },
    { name: 'quorum', of: 'ready', check: () => this.#quorumProblem() },
    { name: 'runtime', of: 'ready', check: () => this.#sources.pods.runtimeProblem() },
  ];

  /** Adds checks that only warn, by their names. */
  addWarnings(problems: HealthSources['problems']): void {
    this.#sources = { ...this.#sources, problems: { ...this.#sources.problems, ...problems } };
  }

  report(): readonly NodeHealth[] {
    const { quota, freeSpace, votersFreeSpace } = this.#core;
    const integrity = this.#core.refusedPeers.problem();
    // The space checks are not among `checks`, so they do not affect readiness: a node without free
    // space still serves reads and deletions.
    return [
      ...this.checks.map(({ name, check }) => ({ check: name, why: check() })),
      { check: 'space', why: quota.problem(), note: quota.warning() },
      { check: 'disk', why: freeSpace.problem() ?? votersFreeSpace.problem() },
      ...agentFindings(this.#core, this.#sources),
      ...(integrity === undefined ? [] : [{ check: 'integrity', why: integrity }]),
      ...returnFindings(this.#core.store),
    ];
  }

  /** Returns the problems for the heartbeat; undefined without any. */
  reportedReadiness(): ReportedReadiness | 'starting' | undefined {
    return readinessOf(this.#sources);
  }

  #storeProblem(): string | undefined {
    return this.#core.store.revision() > 0 ? undefined : 'no state of the cluster has arrived yet';
  }

  #quorumProblem(): string | undefined {
    const status = this.#core.consensus.status();
    if (hasQuorum(status, this.#core.mesh)) return undefined;
    return status.leader === undefined
      ? 'no leader is known: writes are refused, and no pod is replaced'
      : 'the leader is out of reach of a majority';
  }
}
