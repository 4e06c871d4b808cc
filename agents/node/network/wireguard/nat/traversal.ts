/** What NAT adds to a WireGuard plan: endpoints that were found, relays, and their routes. */

import type { PodPath } from '../../../../../src/contracts/pod-paths.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import {
  canonicalIp,
  cidrContains,
  familyOf,
  hostCidr,
  joinHostPort,
  parseIp,
} from '../../../../../src/lib/ip.ts';
import type { Fragment } from '../../../common/nftables/table.ts';
import { type NetworkView, WIREGUARD_PORTS } from '../../encryption.ts';
import { type NetworkPlan, underlayOf } from '../../plan.ts';
import { type Detours, deviceOf, OVERHEAD_BYTES, type Peer, portOf, type Way } from '../decide.ts';
import type { OwnKey } from '../keys.ts';
import type { KeyRecord, NatRecord } from '../records.ts';
import type { Choice, Offer } from './candidates.ts';
import { PathFinder, type Target } from './path-finder.ts';
import { unpadded } from './path-mtu.ts';
import { PingSocket, splitEndpoint } from './ping-socket.ts';
import {
  decideRelays,
  loopRules,
  rankRelays,
  relayBetween,
  transitAddress,
  transitRoute,
} from './relays.ts';

export type TraversalDeps = {
  readonly clock: Clock;
  readonly isMetered: (node: string) => boolean;
  /** Asks for a reconcile. */
  readonly pathsChanged: () => void;
};

/** The input of one reconcile. */
export type Situation = {
  readonly view: NetworkView;
  readonly keys: readonly OwnKey[];
  /** This node's record as the others see it. */
  readonly published: KeyRecord | undefined;
  /** All other nodes that have a record. */
  readonly others: readonly Peer[];
  /** The subset of `others` that has a tunnel with this node. */
  readonly peers: readonly Peer[];
  /** The MTU of the WireGuard devices. */
  readonly mtu: number;
};

/** A peer with NAT at either end. */
type Pair = { readonly peer: Peer; readonly relay: Peer | undefined };

type Found = {
  readonly choice: Choice | undefined;
  readonly direct: readonly string[];
  readonly mtu?: number | undefined;
};

const PORT_MAX = 65_535;
const ENDPOINTS_SHOWN_MAX = 3;
/** Unspecified, loopback, link-local, multicast and broadcast addresses. */
const NO_PEERS = ['0.0.0.0/8', '127.0.0.0/8', '169.254.0.0/16', '224.0.0.0/3'].concat([
  '::/8',
  'fe80::/10',
  'ff00::/8',
]);

export class NatTraversal implements Detours {
  readonly #deps: TraversalDeps;
  readonly #socket: PingSocket;
  readonly #finder: PathFinder;
  #situation: Situation;
  #pairs: ReadonlyMap<string, Pair> = new Map();
  #relayedBy: ReadonlyMap<string | undefined, readonly Pair[]> = new Map();

  constructor(deps: TraversalDeps, situation: Situation) {
    this.#deps = deps;
    this.#situation = situation;
    this.#socket = new PingSocket((datagram, from) => this.#finder.receive(datagram, from));
    this.#finder = new PathFinder({
      clock: deps.clock,
      send: (datagram, endpoint) => this.#socket.send(datagram, endpoint),
      isUsable: (endpoint) => isUsable(endpoint, this.#situation.view),
      changed: deps.pathsChanged,
    });
  }

  /** Looks for paths to the peers from now on. Rejects with network-failed if it cannot listen. */
  async update(situation: Situation): Promise<void> {
    const { view, published, others, peers } = situation;
    const { name } = view.self;
    const hasMoved = view.outerAddress !== this.#situation.view.outerAddress;
    const self = { name, isUndialable: view.undialable.has(name), relays: published?.relays };
    const ranked = rankRelays(others);
    const pairs = peers
      .filter(({ isUndialable }) => isUndialable || self.isUndialable)
      .map((peer) => {
        const ends = [self, { ...peer, relays: peer.record.relays }];
        return { peer, relay: relayBetween(ranked, ends) };
      });
    this.#situation = situation;
    this.#pairs = new Map(pairs.map((pair) => [pair.peer.name, pair]));
    this.#relayedBy = Map.groupBy(pairs, ({ relay }) => relay?.name);
    await this.#socket.open(underlayOf(view.self));
    await this.#socket.open(familyOf(this.address));
    this.#finder.setTargets(pairs.flatMap((pair) => this.#targetsOf(pair)));
    if (hasMoved) this.#finder.search();
  }

  /** Leaves the devices as they are. */
  stop(): void {
    this.#finder.setTargets([]);
    this.#socket.close();
  }

  /** This node's transit address. */
  get address(): string {
    return transitAddress(this.#situation.view.self);
  }

  wayTo({ name, isUndialable, address }: Peer, generation: number): Way | undefined {
    if (!this.#pairs.has(name)) return undefined;
    const choice = this.#finder.candidatesOf(name, generation)?.choice;
    const advertised = isUndialable ? undefined : joinHostPort(address, portOf(generation));
    const mtu = this.#finder.mtuOf(name, generation);
    return {
      endpoint: choice?.endpoint ?? advertised,
      isFound: choice !== undefined,
      isConfirmed: choice?.state === 'confirmed',
      isSettled: choice?.isSettled ?? false,
      ...(mtu !== undefined && mtu < this.#situation.mtu && { mtu }),
    };
  }

  relayedBy({ name }: Peer): readonly string[] {
    return (this.#relayedBy.get(name) ?? []).map(({ peer }) => hostCidr(transitAddress(peer)));
  }

  /** Adds the routes to the peers' transit addresses, ahead of those that need them. */
  withTransit(plan: NetworkPlan): NetworkPlan {
    const routes = new Map(plan.routes.map((route) => [route.dst, route]));
    // Do not relay through a tunnel that is itself relayed: the path could loop back to this node.
    for (const { peer } of this.#pairs.values()) {
      for (const { generation } of this.#situation.keys) {
        if (this.#finder.candidatesOf(peer.name, generation)?.choice?.kind !== 'relayed') continue;
        for (const cidr of peer.podCidrs) {
          if (routes.get(cidr)?.dev === deviceOf(generation)) routes.delete(cidr);
        }
      }
    }
    const from = this.address;
    const transit = [...this.#pairs.values()].flatMap(
      ({ peer, relay }) => transitRoute({ from, to: transitAddress(peer) }, relay, routes) ?? [],
    );
    return { ...plan, routes: [...transit, ...plan.routes] };
  }

  /** The nftables rules that go with a result of `withTransit`. */
  rulesFor({ routes }: NetworkPlan): Fragment {
    const routed = new Set(routes.map(({ dst }) => dst));
    const all = [...this.#pairs.values()].map(({ peer }) => transitAddress(peer));
    return loopRules(all.filter((address) => !routed.has(address)));
  }

  /** The fields that NAT adds to this node's record. */
  record(): NatRecord {
    const { view, others, published } = this.#situation;
    if (!view.undialable.has(view.self.name)) return {};
    const choiceOf = (relay: Peer) => this.#pathOf(relay).choice;
    const relays = decideRelays(rankRelays(others), published?.relays ?? [], choiceOf);
    if (relays.length > 0) return { relays };
    // Publish the outer address only if there is no relay. With a relay, the pings carry the
    // address, and its changes need no write to the cluster.
    const outerAddress = view.outerAddress ?? published?.outerAddress;
    return outerAddress === undefined ? {} : { outerAddress };
  }

  /** Undefined if neither end is behind NAT. */
  describe(peer: Peer): PodPath | undefined {
    const { name: node } = peer;
    const pair = this.#pairs.get(node);
    if (pair === undefined) return undefined;
    const { choice, direct, mtu } = this.#pathOf(peer);
    const tried = direct.slice(0, ENDPOINTS_SHOWN_MAX).join(', ');
    const reason = tried
      ? `no UDP answer from ${tried}`
      : `nothing from ${node} has arrived at UDP ports ${WIREGUARD_PORTS.join(', ')}`;
    const via = pair.relay?.name;
    if (choice === undefined || choice.state === 'lost') {
      const relayed = via ? `nor through ${via}` : 'and no third node relays';
      return { node, transport: 'none', reason: `${reason}, ${relayed}` };
    }
    const { kind, endpoint, roundTripMs } = choice;
    const where = kind === 'relayed' && via ? { via, reason } : { endpoint };
    return { node, transport: 'wireguard', ...where, roundTripMs, ...(mtu && { mtu }) };
  }

  /** The path to a peer, from the newest device that has found one. */
  #pathOf({ name }: Peer): Found {
    const all = this.#situation.keys.flatMap(({ generation }): Found | [] => {
      const found = this.#finder.candidatesOf(name, generation);
      const mtu = this.#finder.mtuOf(name, generation);
      return found ? { choice: found.choice, direct: found.direct, mtu } : [];
    });
    return all.find(({ choice }) => choice) ?? all[0] ?? { choice: undefined, direct: [] };
  }

  #targetsOf({ peer, relay }: Pair): Target[] {
    const { view, keys, mtu } = this.#situation;
    const { name, address, isUndialable, record } = peer;
    const isMetered = [name, view.self.name].some(this.#deps.isMetered);
    const mtuMax = { direct: mtu, relayed: unpadded(mtu - OVERHEAD_BYTES[familyOf(this.address)]) };
    const common = { name, isOutside: !isUndialable, isMetered, via: relay?.name, mtuMax };
    return keys.flatMap((own) => {
      const theirs = record.keys.find(({ generation }) => generation === own.generation);
      if (theirs === undefined) return [];
      const at = (host: string) => joinHostPort(host, portOf(own.generation));
      const direct: Offer[] = [];
      // A node that can be dialled waits to hear from one that cannot.
      if (view.undialable.has(view.self.name)) {
        direct.push({ endpoint: at(address), kind: 'advertised' });
      }
      // Guess that the outer port equals the inner one: most routers keep the port if it is free.
      if (record.outerAddress) direct.push({ endpoint: at(record.outerAddress), kind: 'observed' });
      const known = direct.filter(({ endpoint }) => isUsable(endpoint, view));
      if (relay) known.push({ endpoint: at(transitAddress(peer)), kind: 'relayed' });
      return { ...common, own, publicKey: theirs.publicKey, known };
    });
  }
}

/** False for this host's own addresses, which a peer at another site may have too, and for pods. */
function isUsable(endpoint: string, { interfaces, podRanges }: NetworkView): boolean {
  const { host, port } = splitEndpoint(endpoint);
  if (parseIp(host) === undefined || !(port >= 1 && port <= PORT_MAX)) return false;
  if (endpoint !== joinHostPort(canonicalIp(host), port)) return false;
  if ([...NO_PEERS, ...podRanges].some((cidr) => cidrContains(cidr, host))) return false;
  return !interfaces.some(({ addr_info }) => addr_info?.some(({ local }) => local === host));
}
