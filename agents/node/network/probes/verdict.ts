/** Turns rounds of probes into the node's condition NetworkUnavailable. Pure; the README has the rules. */

import { FORWARDING_REFUSED } from '../../../common/host-state.ts';
import type { ConditionState } from '../../common/node-condition.ts';
import { type EncryptionMode, WIREGUARD_PORTS } from '../encryption.ts';
import { VXLAN_PORT } from '../links.ts';
import type { PodNetworkMode } from '../plan.ts';
import type { Peer } from './peers.ts';

/** What a peer found when it was asked to probe back. */
export type PeerView = {
  readonly reachesTunnel: boolean;
  readonly reachesAddress: boolean;
  /** The third nodes whose tunnels answered. */
  readonly reachedNodes: readonly string[];
};

/** A live peer whose tunnel does not answer. */
export type Failure = {
  readonly kind: 'failed';
  readonly peer: Peer;
  /** Undefined if its release cannot be asked. */
  readonly view: PeerView | undefined;
  /** Whether its own address answers. */
  readonly answersOutside: boolean;
  /** The address from which this host sends to it. */
  readonly source: string | undefined;
};

/** `silent`: the mesh does not reach the peer either. */
export type Result = Failure | { readonly kind: 'reached' | 'silent'; readonly peer: Peer };

export type TunnelSettings = { readonly mode: PodNetworkMode; readonly encryption: EncryptionMode };

export const WORKS: ConditionState = {
  status: 'False',
  reason: 'PodNetworkWorks',
  message: 'no probe of the pod network fails',
};
/** The reasons that the probes write. A condition with any other reason is another program's. */
export const OWN_REASONS = [
  WORKS.reason,
  'AddressUnreachable',
  'TunnelBlocked',
  FORWARDING_REFUSED,
  'SomeNodesUnreachable',
];

/**
 * The failed rounds after which a single unreachable peer is reported. An isolated node needs one
 * round fewer, so it reports itself before its peers report it.
 */
const BROKEN_PAIR_ROUNDS = 3;
const NAMES_SHOWN_MAX = 3;
const NAT_REMEDY = `install wireguard-tools on all nodes, let UDP ${WIREGUARD_PORTS.join(', ')} out of each node's network and into at least one node that the others can reach, and see "skein status --paths"`;

export class Verdicts {
  readonly #settings: TunnelSettings;
  /** By name: peers that failed this many rounds in a row, while this node was not isolated. */
  readonly #broken = new Map<string, { readonly peer: Peer; readonly rounds: number }>();
  /** The finding of the last round, if that found the node isolated. */
  #suspicion: ConditionState | undefined;
  #verdict: ConditionState | undefined;

  constructor(settings: TunnelSettings) {
    this.#settings = settings;
  }

  /** Undefined until a round has been conclusive. */
  get verdict(): ConditionState | undefined {
    return this.#verdict;
  }

  /** True while the last round's finding waits for the next round to confirm it. */
  get isPending(): boolean {
    return this.#suspicion !== undefined && this.#suspicion !== this.#verdict;
  }

  /** `cause; remedy`, also if it is not confirmed yet. */
  get problem(): string | undefined {
    const known = this.#suspicion ?? this.#verdict;
    return known === WORKS ? undefined : known?.message;
  }

  /** Takes the results of a round; `names` are those of all nodes that could have been probed. */
  evaluate(self: Peer, results: readonly Result[], names: ReadonlySet<string>): void {
    for (const name of this.#broken.keys()) if (!names.has(name)) this.#broken.delete(name);
    const failures = results.filter((result) => result.kind === 'failed');
    const reached = results.filter(({ kind }) => kind === 'reached');
    const previous = this.#suspicion;
    this.#suspicion = undefined;
    if (reached.length > 0 || results.length === 0) {
      // Ignore a peer that reaches no other node either: it reports its isolation itself.
      const pairs = failures.filter((one) => one.view === undefined || reachesOthers(one));
      for (const { kind, peer } of results) {
        if (kind !== 'silent' && !pairs.some((one) => one.peer === peer))
          this.#broken.delete(peer.name);
      }
      this.#evaluatePairs(self, pairs);
    } else if (!failures.every(hasWrongAddress)) {
      const found = isolation(self, failures, this.#settings);
      // When a finding is confirmed, keep its first message: the suggested address may differ from
      // peer to peer.
      const isConfirmed = previous?.status === found.status && previous.reason === found.reason;
      this.#suspicion = isConfirmed ? previous : found;
      if (isConfirmed) this.#verdict = previous;
    } else if (failures.length > 0) {
      this.#evaluatePairs(self, failures);
    }
  }

  #evaluatePairs(self: Peer, failures: readonly Failure[]): void {
    for (const { peer } of failures) {
      this.#broken.set(peer.name, { peer, rounds: (this.#broken.get(peer.name)?.rounds ?? 0) + 1 });
    }
    const peers = [...this.#broken.values()]
      .filter(({ rounds }) => rounds >= BROKEN_PAIR_ROUNDS)
      .map(({ peer }) => peer);
    const lasting = peers.map(({ name, address }) => `${name} (${address})`).sort();
    const more = lasting.length > NAMES_SHOWN_MAX ? ' and others' : '';
    const names = `${lasting.slice(0, NAMES_SHOWN_MAX).join(', ')}${more}`;
    const remedy = [self, ...peers].some(({ isUndialable }) => isUndialable)
      ? NAT_REMEDY
      : `check the --advertise-address there, and ${tunnelRemedy(this.#settings)}`;
    const message = `pods of this node do not reach those of ${names}; ${remedy}`;
    this.#verdict =
      lasting.length === 0 ? WORKS : { status: 'False', reason: 'SomeNodesUnreachable', message };
  }
}

/**
 * The condition of a node whose own firewall refuses the packets of pods. The probes do not show
 * that fault, because they end at a node and are not forwarded. `healthy` are the peers that have
 * answered, and report no fault of their own pod network.
 */
export function forwardingRefused(
  self: Peer,
  healthy: readonly Peer[],
  message: string,
): ConditionState {
  const hasWitness = healthy.some(({ takesPods }) => takesPods || !self.takesPods);
  return { status: hasWitness ? 'True' : 'Unknown', reason: FORWARDING_REFUSED, message };
}

/**
 * The node that the next round has to include: one that has answered, or else one that a peer
 * reaches. Without the second choice, this node would be blamed just because the firewalls of a few
 * peers drop probes.
 */
export function likelyToAnswer(results: readonly Result[]): string | undefined {
  const reached = results.find(({ kind }) => kind === 'reached')?.peer.name;
  const views = results.flatMap((result) => (result.kind === 'failed' && result.view) || []);
  return reached ?? views.flatMap(({ reachedNodes }) => reachedNodes)[0];
}

const reachesOthers = ({ view }: Failure): boolean => Boolean(view?.reachedNodes.length);

/** The peer's address is at fault, not this node's. */
const hasWrongAddress = ({ view, answersOutside }: Failure): boolean =>
  !answersOutside && view?.reachesAddress === true;

/**
 * The condition of a node that reaches none of its live peers. The message names no peers, since
 * they change from round to round.
 */
function isolation(
  self: Peer,
  failures: readonly Failure[],
  settings: TunnelSettings,
): ConditionState {
  const views = failures.flatMap(({ view }) => view ?? []);
  const isAddressWrong = views.length > 0 && views.every(({ reachesAddress }) => !reachesAddress);
  const sendsFromAnother = ({ source, answersOutside }: Failure) =>
    answersOutside && source !== undefined && source !== self.address;
  const hasWitness = failures
    .filter(({ peer, view }) => view !== undefined && (peer.takesPods || !self.takesPods))
    .some((one) => reachesOthers(one) || (isAddressWrong && sendsFromAnother(one)));
  const status = hasWitness ? 'True' : 'Unknown';
  const cause = "pods of this node reach no other node's pods";
  if (self.isUndialable || failures.every(({ peer }) => peer.isUndialable)) {
    const message = `${cause}, because WireGuard finds no path through NAT; ${NAT_REMEDY}`;
    return { status, reason: 'TunnelBlocked', message };
  }
  if (!isAddressWrong) {
    const message = `${cause}, because the tunnel from ${self.address} carries nothing; ${tunnelRemedy(settings)}`;
    return { status, reason: 'TunnelBlocked', message };
  }
  const better = failures.find(sendsFromAnother)?.source;
  const flag = better ? `--advertise-address=${better}` : 'an --advertise-address that they reach';
  const message = `${cause}, because the other nodes cannot reach its address ${self.address}; restart Skein there with ${flag}`;
  return { status, reason: 'AddressUnreachable', message };
}

function tunnelRemedy({ mode, encryption }: TunnelSettings): string {
  const ports = [
    ...(encryption === 'required' ? [] : [VXLAN_PORT]),
    ...(encryption === 'off' ? [] : WIREGUARD_PORTS),
  ];
  const firewalls = `let firewalls on and between the nodes pass UDP ${ports.join(', ')}, and TCP from the pod network to the API's port`;
  if (encryption !== 'off') return `${firewalls}, and run all nodes with --pod-network-encryption`;
  return mode === 'auto' ? `${firewalls}, and try --pod-network=vxlan` : firewalls;
}
