/** Lets a node route by its own observations while it knows no leader. */

import type { EndpointSlice, Service } from '../../../agents/common/kinds.ts';
import type { Members } from '../../../agents/node/common/members.ts';
import {
  type NodeAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../../../agents/node/common/node-agent.ts';
import { syncQueue } from '../../../agents/node/common/sync-queue.ts';
import type { OwnServing, RoutingSource } from '../../../agents/node/index.ts';
import type { ProbeNetwork } from '../../../agents/node/network/probes/checks.ts';
import type { Client, ReconcileResult } from '../../client/types.ts';
import { kernelAnswers } from '../../lib/kernel-answers.ts';
import { Corrector, withInformers } from './corrected-client.ts';
import type { LocalRouting } from './local-routing.ts';

export type AutonomyComponents = NodeAgentDeps & {
  readonly members: Pick<
    Members,
    'addresses' | 'get' | 'isMetered' | 'hasLeader' | 'followOutOfReach'
  >;
  /** Calls `changed` when `members.hasLeader()` may have changed. Returns the function that stops it. */
  readonly followLeader: (changed: () => void) => () => void;
  /** Default: the host's. */
  readonly network?: Pick<ProbeNetwork, 'answers'>;
};

/**
 * How long there must be no leader before local routing begins. It is longer than an election, or a
 * worker's move to another replica.
 */
const BEGIN_AFTER_MS = 3000;
/**
 * How long local routing continues after a leader is back. It is longer than the backoff of a pod's
 * status write.
 */
const END_AFTER_MS = 30_000;
const OBSERVE_MS = 1000;
const PROBE_MS = 5000;

/** Create one for each node. Its corrections outlive a restart of its agent. */
export class Autonomy implements RoutingSource {
  readonly client: Client;
  readonly #components: AutonomyComponents;
  readonly #correctors: { slices: Corrector<EndpointSlice>; services: Corrector<Service> };
  readonly #reachListeners = new Set<() => void>();
  #silent: ReadonlySet<string> = new Set();
  #routing: LocalRouting | undefined;

  constructor(components: AutonomyComponents) {
    const { client } = components;
    const slices = new Corrector(client.informer('EndpointSlice'));
    const services = new Corrector(client.informer('Service'));
    this.#components = components;
    this.#correctors = { slices, services };
    this.client = withInformers(client, {
      EndpointSlice: slices.informer,
      Service: services.informer,
    });
  }

  readonly followOutOfReach: Members['followOutOfReach'] = (changed, options) => {
    let lost: ReadonlySet<string> = new Set();
    const tell = () => changed(lost.union(this.#silent));
    const unfollow = this.#components.members.followOutOfReach((places) => {
      lost = places;
      tell();
    }, options);
    this.#reachListeners.add(tell);
    if (this.#silent.size > 0) tell();
    return () => {
      unfollow();
      this.#reachListeners.delete(tell);
    };
  };

  problem(): string | undefined {
    const { client, members, nodeName } = this.#components;
    if (this.#routing === undefined || members.hasLeader()) return undefined;
    if (client.informer('Node').get({ name: nodeName }) === undefined)
      return 'this node has no saved state, so it starts no pod and sets up no route until it reaches the cluster';
    return this.#routing.unserved ?? 'this node has not checked yet what it can serve';
  }

  createAgent(own: OwnServing): NodeAgent {
    return nodeAgent(this.#components, { name: 'autonomy' }, (agent) => this.#start(agent, own));
  }

  #start(agent: NodeAgentContext, own: OwnServing): void {
    const { members, clock, followLeader } = this.#components;
    let leader = { isKnown: members.hasLeader(), sinceMs: clock.monotonicMs() };
    const next = (afterMs: number): ReconcileResult =>
      this.#routing ? { kind: 'again', afterMs } : { kind: 'done' };
    const probes = syncQueue(agent, {
      name: 'autonomy-probes',
      run: async () => {
        await this.#routing?.probe(agent.signal);
        return next(PROBE_MS);
      },
    });
    const run = async (): Promise<ReconcileResult> => {
      const lastedMs = clock.monotonicMs() - leader.sinceMs;
      if (this.#routing === undefined && !leader.isKnown) {
        if (lastedMs < BEGIN_AFTER_MS) return { kind: 'again', afterMs: BEGIN_AFTER_MS - lastedMs };
        this.#routing = await this.#begin(own);
        probes.request();
      } else if (leader.isKnown && lastedMs >= END_AFTER_MS) {
        await this.#routing?.end();
        this.#routing = undefined;
      }
      await this.#routing?.observe();
      return next(OBSERVE_MS);
    };
    const observations = syncQueue(agent, { name: 'autonomy', run });
    const unfollow = followLeader(() => {
      if (members.hasLeader() === leader.isKnown) return;
      leader = { isKnown: !leader.isKnown, sinceMs: clock.monotonicMs() };
      observations.request();
    });
    agent.defer(unfollow);
  }

  async #begin(own: OwnServing): Promise<LocalRouting> {
    const { log, network = { answers: kernelAnswers } } = this.#components;
    const { LocalRouting } = await import('./local-routing.ts');
    log.info({}, 'no leader is known: this node routes by what it observes itself');
    const onSilent = (nodes: ReadonlySet<string>): void => {
      this.#silent = nodes;
      for (const listener of this.#reachListeners) listener();
    };
    return new LocalRouting({ ...this.#components, ...this.#correctors, network, own, onSilent });
  }
}
