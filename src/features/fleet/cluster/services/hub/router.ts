/** Chooses the cluster that takes a connection, and fails over to the next. */

import type { Clock } from '../../../../../lib/clock.ts';
import { hasCode } from '../../../../../lib/errors.ts';
import { TimeBudget } from '../../../../../lib/event-loop/time-budget.ts';
import { portId } from '../../../kinds/services.ts';
import { HUB } from '../../common/context.ts';
import { type Flow, FlowLimits, HUB_FLOWS_MAX, SITE_FLOWS_MAX, shareOf } from '../flows/flow.ts';
import { byAffinity, type FlowRequest, refused } from '../flows/protocol.ts';
import type { Catalog } from './catalog.ts';
import type { ClusterExport } from './merge-exports.ts';

export type RouterDeps = {
  readonly catalog: Catalog;
  readonly clock: Clock;
  isConnected(cluster: string): boolean;
  connectAt(cluster: string, request: FlowRequest): Promise<Flow>;
};

const ATTEMPTS_MAX = 3;
/** How many exporters are considered for a connection without session affinity. */
const CONSIDERED_MAX = 16;
/**
 * For this long, a cluster that did not answer is tried last. Its link may be dead although it
 * still counts as connected.
 */
const SUSPECT_MS = 60_000;

const flowsMaxOf = (cluster: string): number => (cluster === HUB ? HUB_FLOWS_MAX : SITE_FLOWS_MAX);

export class Router {
  readonly #deps: RouterDeps;
  readonly #timeBudget: TimeBudget;
  readonly #limits = new FlowLimits();
  readonly #suspects = new Set<string>();

  constructor(deps: RouterDeps) {
    this.#deps = deps;
    this.#timeBudget = new TimeBudget(deps.clock);
  }

  /** Connects a client of the cluster `origin` with a pod of another; rejects with the reason. */
  connect(request: FlowRequest, origin: string): Promise<Flow> {
    const limits = { 'through the hub': HUB_FLOWS_MAX, [`from ${origin}`]: flowsMaxOf(origin) };
    return this.#limits.within(limits, () => this.#tryInTurn(request, origin));
  }

  async #tryInTurn(request: FlowRequest, origin: string): Promise<Flow> {
    const { catalog, clock, connectAt } = this.#deps;
    // Yield if the time budget is spent: with session affinity, the choice reads all exporters.
    while (this.#timeBudget.isSpent) await this.#timeBudget.yieldNow();
    const failures: string[] = [];
    for (const cluster of this.#candidates(request, origin)) {
      catalog.markUsed(request.service, cluster);
      const max = flowsMaxOf(cluster);
      const limits = {
        [`to ${cluster}`]: max,
        [`from ${origin} to ${cluster}`]: shareOf(max, 'fromCluster'),
      };
      try {
        return await this.#limits.within(limits, () => connectAt(cluster, request));
      } catch (error) {
        const isSilent = hasCode(error, 'deadline-exceeded');
        if (isSilent && !this.#suspects.has(cluster)) {
          this.#suspects.add(cluster);
          clock.after(SUSPECT_MS, () => this.#suspects.delete(cluster));
        }
        // One site's error messages are not passed on to another.
        if (hasCode(error, 'overloaded')) failures.push(`${cluster} has too many connections`);
        else failures.push(isSilent ? `${cluster} did not answer` : `no pod of ${cluster} took it`);
      }
    }
    throw refused(failures.join('; ') || 'no connected cluster has a ready endpoint for it');
  }

  #candidates(request: FlowRequest, origin: string): string[] {
    const { catalog, isConnected } = this.#deps;
    const { service, host, affinity } = request;
    if (!catalog.mayImport(origin, service)) return [];
    // Never choose the cluster that the connection comes from. Its pods could otherwise reach each
    // other through the gateway, and so evade their own NetworkPolicies.
    const serves = ({ cluster, ready, properties }: ClusterExport): boolean =>
      ready &&
      cluster !== origin &&
      cluster === (host?.cluster ?? cluster) &&
      isConnected(cluster) &&
      properties.ports.some((port) => portId(port) === portId(request));
    const clusters = catalog
      .exportsOf(service)
      .filter(serves)
      .map(({ cluster }) => cluster);
    const ordered =
      affinity === undefined
        ? [...clusters.take(CONSIDERED_MAX)]
        : byAffinity([...clusters], affinity, String);
    const penalty = (cluster: string) => Number(this.#suspects.has(cluster));
    return ordered.sort((a, b) => penalty(a) - penalty(b)).slice(0, ATTEMPTS_MAX);
  }
}
