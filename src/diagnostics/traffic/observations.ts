/**
 * Caches the outcomes of network probes. When a question (a `skein why`, an overview or a round of
 * alerts) needs outcomes that are too old, nodes are asked to probe again.
 */

import { crc32 } from 'node:zlib';
import { askPeer } from '../../actors/messages/message.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Mesh } from '../../mesh/types.ts';
import {
  type Host,
  type Outcome,
  PROBES_MAX,
  type Probe,
  TRAFFIC_HOST,
  TRAFFIC_PROBES,
} from './protocol.ts';

export type TrafficNode = {
  readonly peer: string;
  readonly role: 'replica' | 'worker' | 'untrusted-worker';
  readonly isConnected: boolean;
  /** True if this node's link, or that of the node that asks it, is metered. */
  readonly isMetered: boolean;
  readonly apiPort: number;
  /** The node's Skein version. Undefined until the node has reported it. */
  readonly version?: string | undefined;
};

/** A probe that the node `from` makes of something on the node `to`. */
export type Hop = Probe & { readonly from: string; readonly to: string };

/** What explainers know of the network. Undefined stands for what has not been observed. */
export type Traffic = {
  readonly nodes: ReadonlyMap<string, TrafficNode>;
  /** `--api-address`. */
  readonly apiAddress: string | undefined;
  /** A node's addresses, with their prefix lengths. */
  cidrsOf(node: string): readonly string[] | undefined;
  outcomeOf(hop: Hop): Outcome | undefined;
  /** How many addresses of one port are tried. */
  readonly addressesMax: number;
  /**
   * True if an outcome is missing only because this answer has asked for more than HOPS_KEPT_MAX
   * hops, and not because `node` has failed to answer.
   */
  isBeyondLimit(node: string): boolean;
};

export type Pace = (typeof PACES)[keyof typeof PACES];

type Components = {
  readonly clock: Clock;
  readonly mesh: Pick<Mesh, 'request'>;
  readonly cluster: () => Pick<Traffic, 'nodes' | 'apiAddress'>;
  /** Returns a text that changes when the node's own verdict on its tunnels does. */
  readonly podNetworkOf: (node: string) => string;
};

type Known<T> = { value?: T | undefined; atMs: number; pending?: Promise<void> | undefined };
type KnownHop = Known<Outcome> & { readonly hop: Hop; stamp?: string };
type Round = { readonly pace: Pace; readonly nodes: Traffic['nodes']; readonly begunMs: number };

/**
 * How old an observation may be before it is renewed, by the kind of question. `recheckMs` applies
 * to failed probes and to a replica's Host. A worker has to be dialled for each question, so its
 * Host is renewed only after `probeMs`, like a successful probe.
 */
export const PACES = {
  object: { probeMs: 2000, recheckMs: 2000, meteredMs: 60_000, probesMax: 1024 },
  overview: { probeMs: 20_000, recheckMs: 2000, meteredMs: 300_000, probesMax: 1024 },
  alerts: { probeMs: 300_000, recheckMs: 15_000, meteredMs: 3_600_000, probesMax: 128 },
} as const;

/**
 * The addresses tried for one port, by the kind of question. The limit for a single object covers
 * 16 replicas and 32 workers in both IP families.
 */
const ADDRESSES_MAX = { object: 96, survey: 16 };

/** A Traffic without observations, for questions that must not wait for probes. */
export const UNOBSERVED: Traffic = {
  nodes: new Map(),
  apiAddress: undefined,
  cidrsOf: () => undefined,
  outcomeOf: () => undefined,
  addressesMax: ADDRESSES_MAX.survey,
  isBeyondLimit: () => false,
};

/** The most nodes that are asked at a time. */
export const NODES_MAX = 64;
const HOPS_KEPT_MAX = 16_384;
/** A question starts no further batch of probes after this time. */
const BATCHES_MS_MAX = 10_000;
/** The most rounds of probing for one question. Each pass over the objects may find new hops. */
const PASSES_MAX = 3;
/**
 * How long a survey waits for the repeated probe of a path that has just failed. A repaired path
 * answers within this time, and a path that still fails must not delay every survey.
 */
const RECOVERY_WAIT_MS = 500;
/** An older failure no longer counts as evidence, so the repeated probe is awaited in full. */
const FAILURE_AGE_MS_MAX = 30_000;

/** True for a probe that was made and failed. */
export const isFailure = (outcome: Outcome | undefined): outcome is Exclude<Outcome, 'open'> =>
  outcome !== undefined && outcome !== 'open';

/**
 * True for a node that reports a release before 0.5.0. Feature levels would not do: a replica that
 * is starting or on trial seems to have only the first.
 */
export const predatesProbes = (node: TrafficNode | undefined): boolean =>
  /^0\.[0-4]\./.test(node?.version ?? '');

/** Has no timer: without a question nothing is sent. */
export class Observations {
  readonly #components: Components;
  readonly #hosts = new Map<string, Known<Host>>();
  /** The least recently used first. */
  readonly #hops = new Map<string, KnownHop>();

  constructor(components: Components) {
    this.#components = components;
  }

  /**
   * Runs `answer`, renews the observations that it used, and runs it again if they have changed.
   */
  async around<T>(pace: Pace, answer: (traffic: Traffic) => Promise<T>): Promise<T> {
    const cluster = this.#components.cluster();
    const round = { pace, nodes: cluster.nodes, begunMs: this.#components.clock.monotonicMs() };
    for (const node of this.#hosts.keys()) if (!cluster.nodes.has(node)) this.#hosts.delete(node);
    const cidrs = new Map<string, string>();
    const outcomes = new Map<KnownHop, Outcome | undefined>();
    const cidrsOf = (node: string) => this.#hosts.get(node)?.value?.cidrs;
    const silentNodes = new Set<string>();
    let isBeyondLimit = false;
    const traffic: Traffic = {
      ...cluster,
      addressesMax: ADDRESSES_MAX[pace === PACES.object ? 'object' : 'survey'],
      isBeyondLimit: (node) => isBeyondLimit && !silentNodes.has(node),
      cidrsOf(node) {
        if (!cidrs.has(node)) cidrs.set(node, `${cidrsOf(node)}`);
        if (cidrsOf(node) === undefined) silentNodes.add(node);
        return cidrsOf(node);
      },
      outcomeOf: (hop) => {
        const key = `${hop.from} ${hop.to} ${hop.kind} ${hop.address} ${hop.port}`;
        const known = this.#hops.get(key) ?? { hop, atMs: -Infinity };
        if (!outcomes.has(known)) {
          isBeyondLimit = outcomes.size >= HOPS_KEPT_MAX;
          if (isBeyondLimit) return undefined;
          this.#keep(key, known);
          outcomes.set(known, known.value);
        }
        if (known.value === undefined) silentNodes.add(hop.from);
        return known.value;
      },
    };
    const run = () => {
      isBeyondLimit = false;
      silentNodes.clear();
      return answer(traffic);
    };
    let result = await run();
    const ends = [...outcomes.keys()].flatMap(({ hop }) => [hop.from, hop.to]);
    await this.#renewHosts(new Set([...cidrs.keys(), ...ends]), round);
    // The nodes' addresses decide which node probes which, so start over if they have changed.
    if ([...cidrs].some(([node, used]) => used !== `${cidrsOf(node)}`)) {
      outcomes.clear();
      result = await run();
    }
    for (let pass = 0, renewed = 0; pass < PASSES_MAX; pass++) {
      const added = [...outcomes.keys()].slice(renewed);
      renewed = outcomes.size;
      await this.#renewHops(added, round);
      const changed = added.filter((known) => known.value !== outcomes.get(known));
      // Computing the list of problems is expensive. Alerts depend only on failures, so for them it
      // is computed again only if a failure is involved.
      const matters =
        pace === PACES.alerts
          ? changed.length > 0 &&
            added.some((known) => isFailure(known.value) || isFailure(outcomes.get(known)))
          : changed.length > 0;
      if (!matters) break;
      result = await run();
    }
    return result;
  }

  #keep(key: string, known: KnownHop): void {
    this.#hops.delete(key);
    this.#hops.set(key, known);
    if (this.#hops.size > HOPS_KEPT_MAX) this.#hops.delete(this.#hops.keys().next().value ?? '');
  }

  async #renewHosts(names: ReadonlySet<string>, { pace, nodes }: Round): Promise<void> {
    const { mesh } = this.#components;
    const due = [...names].flatMap((name) => {
      const node = nodes.get(name);
      const known = this.#hosts.get(name) ?? { atMs: -Infinity };
      this.#hosts.set(name, known);
      if (!node?.isConnected) Object.assign(known, { value: undefined, atMs: -Infinity });
      const unmeteredMs = node?.role === 'replica' ? pace.recheckMs : pace.probeMs;
      const hasAnswered = known.value !== undefined || predatesProbes(node);
      const meteredMs = hasAnswered ? pace.meteredMs : pace.probeMs;
      const isDue = this.#ageOf(known) >= (node?.isMetered ? meteredMs : unmeteredMs);
      return node?.isConnected && isDue ? { known, node } : [];
    });
    // Ask replicas first, so that their answers have the same age. Otherwise an address that has
    // moved would seem to be on two replicas.
    const rank = ({ role }: TrafficNode) => Number(role !== 'replica');
    const asked = due
      .sort((a, b) => rank(a.node) - rank(b.node) || byAge(a.known, b.known))
      .slice(0, NODES_MAX);
    for (const { known, node } of asked) {
      known.pending ??= this.#ask(node, (peer) => askPeer(mesh, TRAFFIC_HOST, { peer })).then(
        (host) => this.#record(known, host),
      );
    }
    await Promise.all(asked.map(({ known }) => known.pending));
  }

  async #renewHops(used: readonly KnownHop[], round: Round): Promise<void> {
    const stamps = new Map<string, string>();
    const stampOf = ({ hop }: KnownHop) =>
      [hop.from, hop.to]
        .map((node) => {
          if (!stamps.has(node)) stamps.set(node, this.#stampOf(node, round));
          return stamps.get(node);
        })
        .join();
    const { clock } = this.#components;
    let due = used.filter((known) => this.#isDue(known, stampOf(known), round));
    // Alerts send one batch only. They ask again periodically, which spreads the batches over their
    // rounds.
    const mayGoOn = () =>
      round.pace !== PACES.alerts && clock.monotonicMs() - round.begunMs < BATCHES_MS_MAX;
    do due = await this.#probeBatch(due, stampOf, round);
    while (due.length > 0 && mayGoOn());
    // A success that was due but could not be renewed no longer counts. The next question probes
    // the oldest hops first.
    for (const known of due)
      if (known.value === 'open' && known.atMs < round.begunMs) known.value = undefined;
  }

  /** Probes one batch of the due hops, and resolves with the hops that did not fit into it. */
  async #probeBatch(
    due: readonly KnownHop[],
    stampOf: (known: KnownHop) => string,
    round: Round,
  ): Promise<KnownHop[]> {
    const chosen = due
      .filter(({ pending }) => !pending)
      .sort((a, b) => Number(isFailure(b.value)) - Number(isFailure(a.value)) || byAge(a, b))
      .slice(0, round.pace.probesMax);
    const byNode = [...Map.groupBy(chosen, ({ hop }) => hop.from)].slice(0, NODES_MAX);
    const isFailing = (known: KnownHop) =>
      round.pace !== PACES.object && this.#hasJustFailed(known);
    for (const [from, hops] of byNode) {
      // Hops that have just failed get a separate request, since a node answers only when the
      // request's last probe has ended.
      for (const batch of Map.groupBy(hops.slice(0, PROBES_MAX), isFailing).values()) {
        for (const known of batch) known.stamp = stampOf(known);
        this.#send(round.nodes.get(from), batch);
      }
    }
    const left = due.filter(({ pending }) => !pending);
    const ends = (hops: KnownHop[]) => Promise.all(new Set(hops.map(({ pending }) => pending)));
    const recovery = Promise.withResolvers<unknown>();
    const timer = this.#components.clock.after(RECOVERY_WAIT_MS, () => recovery.resolve(undefined));
    void ends(due.filter(isFailing)).then(recovery.resolve);
    await Promise.all([ends(due.filter((known) => !isFailing(known))), recovery.promise]);
    timer.cancel();
    return left;
  }

  #isDue(known: KnownHop, stamp: string, { pace, nodes }: Round): boolean {
    const ageMs = this.#ageOf(known);
    if (known.pending) return true;
    if (nodes.get(known.hop.from)?.isMetered || nodes.get(known.hop.to)?.isMetered) {
      const failureMs = Math.min(pace.meteredMs, pace.probeMs);
      return ageMs >= (known.value === 'open' ? pace.meteredMs : failureMs);
    }
    const isUrgent =
      known.value === undefined
        ? nodes.get(known.hop.from)?.role === 'replica'
        : known.value !== 'open';
    return known.stamp !== stamp || ageMs >= (isUrgent ? pace.recheckMs : pace.probeMs);
  }

  /** Changes when the node's firewall, addresses, tunnels or link do. */
  #stampOf(node: string, { nodes }: Round): string {
    const { generation, cidrs } = this.#hosts.get(node)?.value ?? {};
    const facts = [generation, cidrs, nodes.get(node)?.isConnected];
    return `${crc32(`${facts} ${this.#components.podNetworkOf(node)}`)}`;
  }

  #send(node: TrafficNode | undefined, batch: readonly KnownHop[]): void {
    const { mesh } = this.#components;
    const body = batch.map(({ hop: { kind, address, port } }) => ({ kind, address, port }));
    const probe = (peer: string) => askPeer(mesh, TRAFFIC_PROBES, { peer, body });
    const pending = this.#ask(node, probe).then((outcomes) => {
      for (const [index, known] of batch.entries()) {
        const outcome = outcomes?.[index] ?? undefined;
        // Keep a recent failure if there is no new outcome: one lost answer must not end an outage.
        if (outcome === undefined && this.#hasJustFailed(known)) known.pending = undefined;
        else this.#record(known, outcome);
      }
    });
    for (const known of batch) known.pending = pending;
  }

  /** Undefined from a node that is down, or runs a release without probes. */
  async #ask<T>(
    node: TrafficNode | undefined,
    send: (peer: string) => Promise<T>,
  ): Promise<T | undefined> {
    return node?.isConnected ? send(node.peer).catch(() => undefined) : undefined;
  }

  #hasJustFailed(known: KnownHop): boolean {
    return isFailure(known.value) && this.#ageOf(known) < FAILURE_AGE_MS_MAX;
  }

  #record<T>(known: Known<T>, value: T | undefined): void {
    Object.assign(known, { value, atMs: this.#components.clock.monotonicMs(), pending: undefined });
  }

  #ageOf({ atMs }: Known<unknown>): number {
    return this.#components.clock.monotonicMs() - atMs;
  }
}

const byAge = (a: Known<unknown>, b: Known<unknown>): number => a.atMs - b.atMs || 0;
