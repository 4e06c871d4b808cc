/** Observes this node and probes the others, for one period without a leader. */

import { isDeepStrictEqual } from 'node:util';
import {
  addViewIndexes,
  viewOf,
} from '../../../agents/cluster/load-balancer/reconcile-services.ts';
import type { EndpointSlice, Node, Service } from '../../../agents/common/kinds.ts';
import { serviceKeysOf, slicesOf } from '../../../agents/common/load-balancers.ts';
import { addressesInPodNetwork } from '../../../agents/common/undialable.ts';
import type { Members } from '../../../agents/node/common/members.ts';
import type { NodeAgentDeps } from '../../../agents/node/common/node-agent.ts';
import type { OwnServing } from '../../../agents/node/index.ts';
import { type ProbeNetwork, reachesTunnel } from '../../../agents/node/network/probes/checks.ts';
import { parseKey } from '../../client/keys.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import type { Corrector } from './corrected-client.ts';
import { correctService, correctSlice, type Observed } from './corrections.ts';
import { describeUnserved } from './unserved.ts';

export type LocalRoutingComponents = Pick<NodeAgentDeps, 'client' | 'clock' | 'nodeName'> & {
  readonly members: Pick<Members, 'addresses' | 'get' | 'isMetered'>;
  readonly network: Pick<ProbeNetwork, 'answers'>;
  readonly own: OwnServing;
  readonly slices: Corrector<EndpointSlice>;
  readonly services: Corrector<Service>;
  /** Gets the names of the nodes that do not answer, whenever they change. */
  readonly onSilent: (nodes: ReadonlySet<string>) => void;
};

/** The most nodes probed in one round. Further nodes are probed in later rounds. */
const PROBED_MAX = 64;
const PROBE_ATTEMPTS = 4;
/** A metered link is probed only once in this many passes through all nodes. */
const METERED_PASSES = 12;

/** `observe` and `end` must not overlap; `probe` may run beside them. */
export class LocalRouting {
  /** The text of the health check; undefined until every node has been probed. */
  unserved: string | undefined;
  readonly #components: LocalRoutingComponents;
  readonly #ended = new AbortController();
  #observed: Observed | undefined;
  #silent: ReadonlySet<string> = new Set();
  #unprobed: Node[] = [];
  #passes = 0;
  /** The inputs from which `unserved` was last computed. */
  #described: unknown;

  constructor(components: LocalRoutingComponents) {
    this.#components = components;
    addViewIndexes(components.client);
  }

  /** Renews the corrections and the health check, if anything has changed. */
  async observe(): Promise<void> {
    const { own, nodeName } = this.#components;
    // Keep the earlier observation of a pod that is missing from this one. It is still newer than
    // the stored state.
    const pods = new Map([...(this.#observed?.pods ?? []), ...(await own.pods())]);
    const observed = { nodeName, pods, proxy: own.proxy() };
    if (!isDeepStrictEqual(observed, this.#observed)) await this.#correct(observed);
    this.#observed = observed;
    if (this.#passes > 0) await this.#describe(observed);
  }

  /**
   * Probes the tunnels of the next batch of nodes. The mesh's view is not enough: a replica's mesh
   * does not watch workers, and a worker's mesh watches no node.
   */
  async probe(stop: AbortSignal): Promise<void> {
    const { client, members, nodeName, onSilent } = this.#components;
    const deps = { ...this.#components, apiPortOf: (name: string) => members.get(name)?.apiPort };
    const limits = {
      attempts: PROBE_ATTEMPTS,
      signal: AbortSignal.any([stop, this.#ended.signal]),
    };
    if (this.#unprobed.length === 0) this.#unprobed = [...client.informer('Node').list()];
    const silent = new Set(this.#silent);
    const probes = this.#unprobed.splice(0, PROBED_MAX).map(async (node) => {
      const { name } = node.metadata;
      const [tunnel] = addressesInPodNetwork(node);
      if (name === nodeName || tunnel === undefined) return;
      const isMetered = members.isMetered(name) || members.isMetered(nodeName);
      if (isMetered && this.#passes % METERED_PASSES > 0) return;
      if (await reachesTunnel(deps, { name, tunnel }, limits)) silent.delete(name);
      else silent.add(name);
    });
    await Promise.all(probes);
    if (this.#unprobed.length === 0) this.#passes++;
    if (limits.signal.aborted || isDeepStrictEqual(silent, this.#silent)) return;
    this.#silent = silent;
    onSilent(silent);
  }

  /** Removes the corrections, so that the agents see the stored state again. */
  async end(): Promise<void> {
    const { slices, services, clock, onSilent } = this.#components;
    this.#ended.abort();
    if (this.#silent.size > 0) onSilent(new Set());
    await runYielding(slices.replace(undefined), clock);
    await runYielding(services.replace(undefined), clock);
  }

  async #correct(observed: Observed): Promise<void> {
    const { client, clock, members, slices, services, nodeName } = this.#components;
    const ofSlice = (slice: EndpointSlice) => {
      const [key = ''] = serviceKeysOf(slice);
      return correctSlice(slice, client.informer('Service').get(parseKey(key)), observed);
    };
    const ofService = (service: Service) =>
      correctService(service, nodeName, () => {
        const view = viewOf(client, service, members.addresses());
        return { ...view, slices: view.slices.map(ofSlice) };
      });
    await runYielding(slices.replace(ofSlice), clock);
    await runYielding(services.replace(ofService), clock);
  }

  async #describe(observed: Observed): Promise<void> {
    const { client, clock, own } = this.#components;
    const announced = await own.announced();
    const inputs = [observed, announced, this.#silent];
    if (isDeepStrictEqual(inputs, this.#described)) return;
    const steps = describeUnserved({
      services: client.informer('Service').scan(),
      storedSlices: (service) => slicesOf(client, service),
      correctedSlices: (service) =>
        slicesOf(client, service).map((slice) => correctSlice(slice, service, observed)),
      pods: observed.pods.values(),
      silentNodes: [...this.#silent].flatMap((name) => client.informer('Node').get({ name }) ?? []),
      announced,
    });
    this.unserved = await runYielding(steps, clock);
    this.#described = inputs;
  }
}
