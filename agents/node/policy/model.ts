/**
 * Turns changes of policies, endpoints and namespaces into changes of fragments. Selectors are
 * tested only for what changed; chains and sets that no local pod leads to are removed. Pure.
 */

import { isDeepStrictEqual } from 'node:util';
import type { IpFamily } from '../../../src/lib/ip.ts';
import { type Alias, type Endpoint, type Labels, RESOLVER } from './endpoint.ts';
import { CONTROLLER_NAMESPACES } from './ingress-proxy.ts';
import { type Changes, PeerSets, type PeerSetsOptions, type SetUse } from './peer-sets.ts';
import { DIRECTIONS, type Direction, isolates, type Policy, selects } from './policy.ts';
import {
  type Chain,
  isolationChain,
  type PolicyChain,
  podFragment,
  policyChain,
} from './ruleset.ts';
import { allowedQueries } from './verdict.ts';

/** A pod of this node, and the directions in which policies isolate it. */
export type LocalIsolation = {
  readonly ips: readonly string[];
  readonly link: string | undefined;
  readonly directions: readonly Direction[];
};

/** A policy with its chains, rendered at first use. */
type HeldPolicy = { readonly policy: Policy; chains: Partial<Record<Direction, PolicyChain>> };

/** One direction of an isolated pod: its chain, and the policies' chains that it jumps to. */
type Isolation = Chain & { readonly policies: readonly PolicyChain[] };

type LocalPod = { readonly endpoint: Endpoint; readonly isolations: Map<Direction, Isolation> };

/** Setters take undefined to remove. Nothing may be set while `take` runs. */
export class PolicyModel {
  readonly #families: readonly IpFamily[];
  readonly #peers: PeerSets;
  readonly #policies = new Map<string, HeldPolicy>();
  readonly #aliases = new Map<string, readonly Alias[]>();
  readonly #pods = new Map<string, LocalPod>();
  readonly #dirtyPods = new Set<string>();
  /** The chains in the table. */
  #chains = new Map<string, Chain>();
  /**
   * The labels of the ingress controllers' namespaces. These include kube-system, which is also the
   * resolver's namespace.
   */
  readonly #controllerNamespaces = new Map<string, Labels>();

  constructor(options: PeerSetsOptions) {
    this.#families = options.families;
    this.#peers = new PeerSets(options);
  }

  setPolicy(key: string, policy: Policy | undefined): void {
    const before = this.#policies.get(key)?.policy;
    if (isDeepStrictEqual(before, policy)) return;
    if (policy) this.#policies.set(key, { policy, chains: {} });
    else this.#policies.delete(key);
    for (const [podKey, { endpoint }] of this.#pods) {
      if ((before && isolates(before, endpoint)) || (policy && isolates(policy, endpoint))) {
        this.#dirtyPods.add(podKey);
      }
    }
  }

  setEndpoint(key: string, endpoint: Endpoint | undefined): void {
    if (isDeepStrictEqual(this.#peers.endpoint(key), endpoint)) return;
    this.#peers.setEndpoint(key, endpoint);
    if (endpoint?.local || this.#pods.has(key)) this.#dirtyPods.add(key);
  }

  setNamespace(name: string, labels: Labels | undefined): void {
    this.#peers.setNamespace(name, labels);
    const known = this.#controllerNamespaces;
    if (!CONTROLLER_NAMESPACES.has(name) || isDeepStrictEqual(known.get(name), labels)) return;
    if (labels) known.set(name, labels);
    else known.delete(name);
    this.#renderAgain();
  }

  /** Aliases change when a node joins or leaves: rarely enough to render every policy again. */
  setAliases(owner: string, aliases: readonly Alias[] | undefined): void {
    if (isDeepStrictEqual(this.#aliases.get(owner), aliases)) return;
    if (aliases) this.#aliases.set(owner, aliases);
    else this.#aliases.delete(owner);
    this.#renderAgain();
  }

  /** All pods of this node, as of the last `take`. */
  isolations(): LocalIsolation[] {
    return [...this.#pods.values()].map(({ endpoint: { ips, local }, isolations }) => ({
      ips,
      link: local?.link,
      directions: [...isolations.keys()],
    }));
  }

  /** The fragments that changed since the last call. */
  *take(): Generator<void, Changes> {
    const changes: Changes = new Map();
    if (this.#dirtyPods.size === 0) {
      yield* this.#peers.update(changes);
      return changes;
    }
    const aliases = [...this.#aliases.values()].flat();
    const byNamespace = Map.groupBy(this.#policies.values(), ({ policy }) => policy.namespace);
    const shared = new Map<string, Isolation>();
    for (const key of this.#dirtyPods) {
      const endpoint = this.#peers.endpoint(key);
      if (!endpoint?.local) {
        this.#pods.delete(key);
        changes.set(`pod ${key}`, undefined);
        continue;
      }
      const candidates = byNamespace.get(endpoint.namespace) ?? [];
      const isolating = candidates.filter(({ policy }) => isolates(policy, endpoint));
      const isolations = yield* this.#isolate(endpoint, isolating, aliases);
      // Pods with the same policies share one Isolation object, to save memory with many policies.
      for (const [direction, isolation] of isolations) {
        const first = shared.get(isolation.name) ?? isolation;
        shared.set(first.name, first);
        isolations.set(direction, first);
      }
      this.#pods.set(key, { endpoint, isolations });
      const policies = isolating.map(({ policy }) => policy);
      const resolverLabels = this.#controllerNamespaces.get(RESOLVER.namespace);
      const queries = allowedQueries(endpoint, resolverLabels, { policies, aliases });
      changes.set(`pod ${key}`, podFragment(endpoint, isolations, queries));
      yield;
    }
    this.#dirtyPods.clear();
    yield* this.#peers.update(changes, this.#keepUsedChains(changes));
    return changes;
  }

  #renderAgain(): void {
    for (const held of this.#policies.values()) held.chains = {};
    for (const key of this.#pods.keys()) this.#dirtyPods.add(key);
  }

  *#isolate(
    endpoint: Endpoint,
    isolating: readonly HeldPolicy[],
    aliases: readonly Alias[],
  ): Generator<void, Map<Direction, Isolation>> {
    const context = {
      families: this.#families,
      aliases,
      controllerNamespaces: this.#controllerNamespaces,
    };
    const isolations = new Map<Direction, Isolation>();
    for (const direction of DIRECTIONS) {
      if (!isolating.some(({ policy }) => policy.rules[direction])) continue;
      const policies: PolicyChain[] = [];
      for (const { policy, chains } of isolating) {
        if (!policy.rules[direction]?.length || !selects(policy.pods, endpoint.labels)) continue;
        if (chains[direction] === undefined) yield;
        chains[direction] ??= policyChain(policy, direction, context);
        policies.push(chains[direction]);
      }
      isolations.set(direction, { ...isolationChain(policies), policies });
    }
    return isolations;
  }

  /** Adds new, changed and unused chains to `changes`. Returns the sets that are in use. */
  #keepUsedChains(changes: Changes): SetUse[] {
    const chains = new Map<string, Chain>();
    const uses: SetUse[] = [];
    for (const { isolations } of this.#pods.values()) {
      for (const isolation of isolations.values()) {
        if (chains.has(isolation.name)) continue;
        chains.set(isolation.name, isolation);
        for (const chain of isolation.policies) {
          if (chains.get(chain.name) === chain) continue;
          chains.set(chain.name, chain);
          for (const set of chain.sets) uses.push({ set, policy: chain.policy });
        }
      }
    }
    for (const name of this.#chains.keys()) if (!chains.has(name)) changes.set(name, undefined);
    for (const [name, chain] of chains) {
      if (this.#chains.get(name) !== chain) changes.set(name, chain.fragment);
    }
    this.#chains = chains;
    return uses;
  }
}
