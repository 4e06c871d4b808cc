/**
 * The members of the sets that rules use. Each member is a fragment of its own, so a changed pod
 * costs one selector test for each set, whatever the sets' sizes. Sets are counted before they are
 * filled: those beyond a namespace's limit stay empty, and their rules allow no pod. Pure.
 */

import type { IpFamily } from '../../../src/lib/ip.ts';
import { largestBeyond, NamespaceSizes } from '../common/namespace-sizes.ts';
import type { Fragment } from '../common/nftables/table.ts';
import type { Endpoint, Labels } from './endpoint.ts';
import { coversNamespace, isPeer, type Policy, resolvePorts } from './policy.ts';
import { memberFragment, type PeerSet, setFragment } from './ruleset.ts';

/** Fragments by owner; undefined removes one. */
export type Changes = Map<string, Fragment | undefined>;

/** A set, and a policy of a local pod that uses it. */
export type SetUse = { readonly set: PeerSet; readonly policy: Policy };

export type PeerSetsOptions = {
  readonly families: readonly IpFamily[];
  /** See `PolicyLimits`. */
  readonly membersMax: number;
  /**
   * Called once when a namespace exceeds `membersMax`, so that some of its sets stay empty. It gets
   * a policy that uses such a set.
   */
  readonly onExceeded: (policyKey: string) => void;
};

type HeldSet = {
  readonly set: PeerSet;
  /** The number of endpoints that it selects. */
  size: number;
  /** Undefined while it is not filled. */
  members: Set<string> | undefined;
};

/** An endpoint with the labels of its namespace. */
type Candidate = { readonly endpoint: Endpoint; readonly labels: Labels | undefined };

/** Yield only after this many selector tests, since a yield costs more than a test. */
const TESTS_PER_YIELD = 256;

/** Nothing may be set while a generator runs. */
export class PeerSets {
  readonly #options: PeerSetsOptions;
  readonly #endpoints = new Map<string, Endpoint>();
  readonly #byNamespace = new Map<string, Map<string, Endpoint>>();
  readonly #namespaceLabels = new Map<string, Labels>();
  readonly #sets = new Map<string, HeldSet>();
  /** The changed endpoints, each with its state from when the sets were last counted. */
  readonly #dirty = new Map<string, Candidate | undefined>();
  #uses: readonly SetUse[] = [];
  /** The namespaces with sets that are not filled. */
  #exceeded = new Set<string>();

  constructor(options: PeerSetsOptions) {
    this.#options = options;
  }

  endpoint(key: string): Endpoint | undefined {
    return this.#endpoints.get(key);
  }

  setEndpoint(key: string, endpoint: Endpoint | undefined): void {
    this.#markDirty(key);
    const before = this.#endpoints.get(key);
    if (before) {
      this.#endpoints.delete(key);
      const others = this.#byNamespace.get(before.namespace);
      others?.delete(key);
      if (others?.size === 0) this.#byNamespace.delete(before.namespace);
    }
    if (endpoint === undefined) return;
    this.#endpoints.set(key, endpoint);
    const others = this.#byNamespace.get(endpoint.namespace) ?? new Map<string, Endpoint>();
    this.#byNamespace.set(endpoint.namespace, others.set(key, endpoint));
  }

  setNamespace(name: string, labels: Labels | undefined): void {
    for (const key of this.#byNamespace.get(name)?.keys() ?? []) this.#markDirty(key);
    if (labels) this.#namespaceLabels.set(name, labels);
    else this.#namespaceLabels.delete(name);
  }

  /** Adds the changes since the last call to `changes`. Without `uses` the same sets stay. */
  *update(changes: Changes, uses?: readonly SetUse[]): Generator<void, void> {
    const touched = yield* this.#countDirty();
    if (uses) yield* this.#keep(uses, changes);
    if (uses || touched.size > 0) {
      const refused = this.#decideRefused();
      for (const held of this.#sets.values()) {
        if (refused.has(held.set.name)) yield* empty(held, changes);
        else if (!held.members) yield* this.#updateMembers(held, this.#covered(held.set), changes);
        else if (touched.has(held)) yield* this.#updateMembers(held, this.#dirty.keys(), changes);
      }
    }
    this.#dirty.clear();
  }

  #markDirty(key: string): void {
    if (!this.#dirty.has(key)) this.#dirty.set(key, this.#candidate(key));
  }

  #candidate(key: string): Candidate | undefined {
    const endpoint = this.#endpoints.get(key);
    return endpoint && { endpoint, labels: this.#namespaceLabels.get(endpoint.namespace) };
  }

  /** Updates the sizes. Returns the sets that select a changed endpoint, or did. */
  *#countDirty(): Generator<void, Set<HeldSet>> {
    const touched = new Set<HeldSet>();
    for (const [key, before] of this.#dirty) {
      const now = this.#candidate(key);
      for (const held of this.#sets.values()) {
        const was = held.members?.has(key) ?? isMember(held.set, before);
        const is = isMember(held.set, now);
        held.size += Number(is) - Number(was);
        if (is || was) touched.add(held);
      }
      yield;
    }
    return touched;
  }

  /** Removes unused sets, and creates and counts new ones. */
  *#keep(uses: readonly SetUse[], changes: Changes): Generator<void, void> {
    this.#uses = uses;
    const wanted = new Set(uses.map(({ set }) => set.name));
    for (const [name, held] of this.#sets) {
      if (wanted.has(name)) continue;
      yield* empty(held, changes);
      changes.set(name, undefined);
      this.#sets.delete(name);
    }
    for (const { set } of uses) {
      if (this.#sets.has(set.name)) continue;
      let [size, tests] = [0, 0];
      for (const key of this.#covered(set)) {
        if (isMember(set, this.#candidate(key))) size++;
        if (++tests % TESTS_PER_YIELD === 0) yield;
      }
      this.#sets.set(set.name, { set, size, members: undefined });
      changes.set(set.name, setFragment(set, this.#options.families));
      yield;
    }
  }

  /** The names of the sets that stay empty. A shared set is filled if any namespace has room for it. */
  #decideRefused(): Set<string> {
    const { membersMax, onExceeded } = this.#options;
    const total = this.#sets.values().reduce((sum, { size }) => sum + size, 0);
    const uses = total > membersMax ? this.#uses : [];
    const refused = new Set(uses.map(({ set }) => set.name));
    const sizes = new NamespaceSizes();
    for (const [namespace, own] of Map.groupBy(uses, ({ policy }) => policy.namespace)) {
      for (const { set } of own)
        sizes.set(namespace, set.name, this.#sets.get(set.name)?.size ?? 0);
      const beyond = largestBeyond(sizes.of(namespace), membersMax);
      for (const { set } of own) if (!beyond.has(set.name)) refused.delete(set.name);
    }
    const before = this.#exceeded;
    this.#exceeded = new Set();
    for (const { set, policy } of uses) {
      if (!refused.has(set.name) || this.#exceeded.has(policy.namespace)) continue;
      this.#exceeded.add(policy.namespace);
      if (!before.has(policy.namespace)) onExceeded(policy.key);
    }
    return refused;
  }

  /** The keys of all endpoints in the namespaces that a set selects from. */
  *#covered({ peers }: PeerSet): Generator<string> {
    for (const [name, endpoints] of this.#byNamespace) {
      const labels = this.#namespaceLabels.get(name);
      if (peers.some((peer) => coversNamespace(peer, name, labels))) yield* endpoints.keys();
    }
  }

  *#updateMembers(held: HeldSet, keys: Iterable<string>, changes: Changes): Generator<void, void> {
    held.members ??= new Set();
    const { set, members } = held;
    const { families } = this.#options;
    let tests = 0;
    for (const key of keys) {
      const candidate = this.#candidate(key);
      if (candidate && isMember(set, candidate)) {
        members.add(key);
        changes.set(`${set.name} ${key}`, memberFragment(set, candidate.endpoint, families));
      } else if (members.delete(key)) changes.set(`${set.name} ${key}`, undefined);
      if (++tests % TESTS_PER_YIELD === 0) yield;
    }
    yield;
  }
}

function isMember({ peers, ports }: PeerSet, candidate: Candidate | undefined): boolean {
  if (!candidate || !isPeer(peers, candidate.endpoint, candidate.labels)) return false;
  return ports === undefined || resolvePorts(ports, candidate.endpoint).length > 0;
}

function* empty(held: HeldSet, changes: Changes): Generator<void, void> {
  for (const key of held.members ?? []) changes.set(`${held.set.name} ${key}`, undefined);
  held.members = undefined;
  yield;
}
