/** Runs the rounds of probes, and keeps this node's condition NetworkUnavailable up to date. */

import type { Informer, ReconcileResult } from '../../../../src/client/types.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import type { IpFamily } from '../../../../src/lib/ip.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import type { Node } from '../../../../src/resources/generated/kinds.ts';
import { FORWARDING_REFUSED, NETWORK_UNAVAILABLE } from '../../../common/host-state.ts';
import type { NodeAgentContext } from '../../common/node-agent.ts';
import { type ConditionState, writeCondition } from '../../common/node-condition.ts';
import { networkFaultOf } from '../../common/node-faults.ts';
import { type CheckDeps, checkPeer, probeBack } from './checks.ts';
import { choosePeers, type Peer, peerOf, ringOf } from './peers.ts';
import {
  forwardingRefused,
  likelyToAnswer,
  OWN_REASONS,
  type PeerView,
  type Result,
  type TunnelSettings,
  Verdicts,
  WORKS,
} from './verdict.ts';

export type ProberDeps = CheckDeps &
  NodeAgentContext & {
    /** True while another CNI configuration replaces the built-in one. */
    readonly hasOwnCni: () => Promise<boolean>;
    /** True for a node that pays for its traffic, which may be this one. */
    readonly isMetered: (node: string) => boolean;
    /** `cause; remedy` while another firewall blocks the traffic between pods. Default: none. */
    readonly forwardingRefusal?: (() => string | undefined) | undefined;
  };

export type ProberOptions = TunnelSettings & {
  /** The cluster's IP families, the primary one first. */
  readonly families: readonly IpFamily[];
};

const ROUND_INTERVAL_MS = 10_000;
/**
 * The pause before a round from or to a metered node. It depends on whether all peers answered in
 * the last round.
 */
const METERED_INTERVAL_MS = { answered: 300_000, unanswered: 60_000 };
/** Gives routes time to appear. */
const FIRST_ROUND_DELAY_MS = 1000;
/**
 * The pause before the round that confirms a failure. It is long enough that a short outage does
 * not span both rounds.
 */
const CONFIRMATION_DELAY_MS = 5000;

/** Probes until the agent ends. */
export class Prober {
  readonly #deps: ProberDeps;
  readonly #options: ProberOptions;
  readonly #nodes: Informer<Node>;
  readonly #verdicts: Verdicts;
  #rounds = 0;
  /** The results of the last round. */
  #results: readonly Result[] = [];
  /** Set while a firewall of this node refuses the packets of pods. */
  #refused: ConditionState | undefined;
  /** True while no round is scheduled, because there is no peer. */
  #isAlone = false;

  constructor(deps: ProberDeps, options: ProberOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#nodes = deps.client.informer('Node');
    this.#verdicts = new Verdicts(options);
    const rounds = deps.reconcile({
      name: 'pod-network-probes',
      watches: [],
      reconcile: (_, signal) => this.#reconcile(signal),
    });
    const begin = (): void => {
      this.#isAlone = false;
      rounds.addAfter('round', FIRST_ROUND_DELAY_MS);
    };
    deps.background(this.#nodes.whenSynced(deps.signal).then(begin));
    deps.defer(
      this.#nodes.subscribe((event) => {
        if (this.#isAlone && this.#needsRounds(event.object)) begin();
      }),
    );
  }

  /** `cause; remedy` while probes fail. */
  get problem(): string | undefined {
    return this.#verdicts.problem ?? this.#refused?.message;
  }

  /**
   * Probes back for the node `name`, which cannot reach this node's tunnel. Rejects with
   * network-failed if that node is unknown.
   */
  async answer(name: string, signal: AbortSignal): Promise<PeerView> {
    const asker = this.#peer(name);
    if (asker === undefined)
      throw new SkeinError('network-failed', `node ${name} has no tunnel yet`);
    const ring = this.#ring().filter(({ metadata }) => metadata.name !== name);
    return probeBack(this.#deps, { asker, others: this.#choose(ring) }, signal);
  }

  async #reconcile(signal: AbortSignal): Promise<ReconcileResult> {
    await this.#round(signal);
    signal.throwIfAborted();
    const isWritten = await this.#publish();
    const { isPending } = this.#verdicts;
    const hasPeer = this.#nodes.list().some((node) => this.#needsRounds(node));
    this.#isAlone = isWritten && this.#verdict() === WORKS && !hasPeer;
    if (this.#isAlone) return { kind: 'done' };
    return { kind: 'again', afterMs: isPending ? CONFIRMATION_DELAY_MS : this.#intervalMs() };
  }

  /**
   * True if `node` is a reason to run rounds. A node that blames its own firewall is not probed, but
   * it may compare itself with this node. So this node must notice if it gets the same firewall.
   */
  #needsRounds(node: Node): boolean {
    const isRefusing = networkFaultOf(node)?.reason === FORWARDING_REFUSED;
    return isRefusing || ringOf([node], this.#deps.nodeName).length > 0;
  }

  #intervalMs(): number {
    const { isMetered, nodeName } = this.#deps;
    const names = [nodeName, ...this.#candidates().map(({ metadata }) => metadata.name)];
    if (!names.some(isMetered)) return ROUND_INTERVAL_MS;
    const haveAnswered = this.#results.every(({ kind }) => kind === 'reached');
    return METERED_INTERVAL_MS[haveAnswered ? 'answered' : 'unanswered'];
  }

  /** The ring without its metered nodes, unless only they can show that this node's tunnel works. */
  #candidates(): Node[] {
    const { isMetered } = this.#deps;
    const ring = this.#ring();
    const unmetered = ring.filter(({ metadata }) => !isMetered(metadata.name));
    const results = this.#results.filter(({ peer }) => !isMetered(peer.name));
    const kinds = new Set(results.map(({ kind }) => kind));
    const needsThem = unmetered.length === 0 || (kinds.has('failed') && !kinds.has('reached'));
    return needsThem ? ring : unmetered;
  }

  async #round(signal: AbortSignal): Promise<void> {
    const self = this.#peer(this.#deps.nodeName);
    if (self === undefined) return;
    const hasOwnCni = await this.#deps.hasOwnCni();
    const ring = hasOwnCni ? [] : this.#candidates();
    const peers = this.#choose(ring);
    const results = await Promise.all(peers.map((peer) => checkPeer(this.#deps, peer, signal)));
    this.#rounds++;
    this.#results = results;
    this.#verdicts.evaluate(self, results, new Set(ring.map(({ metadata }) => metadata.name)));
    this.#refused = hasOwnCni ? undefined : this.#findRefusal(self);
  }

  /**
   * A cluster of one has no better node for its pods, and gets only the proxy's event. So does a
   * cluster with a node of release 0.5.0, which would pass for healthy behind the same firewall.
   */
  #findRefusal(self: Peer): ConditionState | undefined {
    const refusal = this.#deps.forwardingRefusal?.();
    if (refusal === undefined) return undefined;
    const nodes = this.#nodes.list();
    if (nodes.length < 2 || nodes.some(hidesFirewall)) return undefined;
    const healthy = this.#results
      .filter(
        ({ kind, peer: { name } }) =>
          kind === 'reached' && !networkFaultOf(this.#nodes.get({ name })),
      )
      .map(({ peer }) => peer);
    return forwardingRefused(self, healthy, refusal);
  }

  /** A node that is cut off has the more serious fault. Undefined until a round is conclusive. */
  #verdict(): ConditionState | undefined {
    const { verdict } = this.#verdicts;
    return verdict?.status === 'True' ? verdict : (this.#refused ?? verdict);
  }

  /** Resolves with false if a write has failed; the next round repeats it. */
  async #publish(): Promise<boolean> {
    const verdict = this.#verdict();
    const node = this.#nodes.get({ name: this.#deps.nodeName });
    if (node === undefined || verdict === undefined) return true;
    const present = findCondition(node, NETWORK_UNAVAILABLE);
    const { status, reason = '', message } = present ?? WORKS;
    if (status === verdict.status && message === verdict.message) return true;
    // A condition that another program has written is replaced only if it is not True, and our
    // probes have found a fault.
    if (!OWN_REASONS.includes(reason) && (status === 'True' || verdict === WORKS)) return true;
    const condition = { type: NETWORK_UNAVAILABLE, ...verdict };
    return writeCondition(this.#deps, node, { condition, isWarning: verdict !== WORKS });
  }

  #ring(): Node[] {
    return ringOf(this.#nodes.list(), this.#deps.nodeName);
  }

  #choose(ring: readonly Node[]): Peer[] {
    const chosen = choosePeers(ring, this.#rounds, likelyToAnswer(this.#results));
    return chosen.flatMap((node) => peerOf(node, this.#options.families) ?? []);
  }

  #peer(name: string): Peer | undefined {
    const node = this.#nodes.get({ name });
    return node && peerOf(node, this.#options.families);
  }
}

/** True if the node's release does not report its own firewall in the condition. */
function hidesFirewall({ status }: Node): boolean {
  return /\+skein0\.[0-5]\./.test(status?.nodeInfo?.kubeletVersion ?? '');
}
