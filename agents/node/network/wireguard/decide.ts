/** Decides a node's keys, peers, routes and record from its peers' records (README). Pure. */

import { familyOf, joinHostPort } from '../../../../src/lib/ip.ts';
import { WIREGUARD_PORTS } from '../encryption.ts';
import { IPV6_MTU_MIN, type RoutePlan } from '../plan.ts';
import type { KeyPair, OwnKey } from './keys.ts';
import { fingerprintOf, type KeyRecord } from './records.ts';

/** Another node with a valid record. */
export type Peer = {
  readonly name: string;
  readonly address: string;
  readonly podCidrs: readonly string[];
  readonly record: KeyRecord;
  readonly isUndialable: boolean;
  readonly isWorker: boolean;
};

/** The path to a peer's device, where one end is behind NAT. */
export type Way = {
  readonly endpoint: string | undefined;
  /**
   * `isFound` is true once an endpoint has answered. `isConfirmed` is true while that endpoint has
   * answered the last ping.
   */
  readonly isFound: boolean;
  readonly isConfirmed: boolean;
  /** True from a few seconds after the endpoint was found. */
  readonly isSettled: boolean;
  /** Default: that of the device. */
  readonly mtu?: number;
};

/** The paths through NAT that the code in `nat/` has found. */
export interface Detours {
  /** Undefined if the two nodes can dial each other. */
  wayTo(peer: Peer, generation: number): Way | undefined;
  /** The blocks of other nodes' addresses whose packets pass through this peer. */
  relayedBy(peer: Peer): readonly string[];
}

export type PeerPlan = {
  readonly publicKey: string;
  readonly endpoint: string | undefined;
  /** If true, an endpoint that the device has already learned is kept. Default false. */
  readonly roams?: boolean;
  readonly allowedIps: readonly string[];
  /** Turning it on starts the handshake, also after a reboot that the peer has not noticed. */
  readonly keepalive: boolean;
};

export type DevicePlan = {
  readonly name: string;
  readonly port: number;
  readonly key: KeyPair;
  readonly peers: readonly PeerPlan[];
};

export type TunnelPlan = {
  readonly devices: readonly DevicePlan[];
  readonly routes: readonly RoutePlan[];
  /** To be published once devices and routes are in place. */
  readonly record: KeyRecord;
};

export type RotationPolicy = {
  readonly nowMs: number;
  readonly keyAgeMsMax: number;
  /** The value of ROTATE_ANNOTATION on this node; empty if there is none. */
  readonly request: string;
  readonly newKeyPair: () => KeyPair;
};

export const WIREGUARD_PREFIX = 'skein.wg';

/** Outer IP and UDP headers, and WireGuard's header and authentication tag. */
export const OVERHEAD_BYTES = { IPv4: 60, IPv6: 80 } as const;

const NO_DETOURS: Detours = { wayTo: () => undefined, relayedBy: () => [] };

/** The port of the device that holds the key of a generation. */
export const portOf = (generation: number): number => WIREGUARD_PORTS[generation % 2 === 0 ? 0 : 1];

/** The device that holds the key of a generation. */
export const deviceOf = (generation: number): string => `${WIREGUARD_PREFIX}${generation % 2}`;

/**
 * True if the key must be rotated: it is too old, or a rotation was requested since it was made.
 * Also true if the clock has been set back to before the key was made, because peers reject a
 * handshake as a replay if its time is earlier than that of the key's last handshake.
 */
export function isDue(key: OwnKey, { nowMs, keyAgeMsMax, request }: RotationPolicy): boolean {
  const ageMs = nowMs - key.createdAtMs;
  return ageMs < 0 || ageMs >= keyAgeMsMax || (request !== '' && request !== key.request);
}

/** The peers that do not use `key` in both directions yet. */
export function laggingPeers(key: OwnKey, peers: readonly Peer[]): readonly Peer[] {
  return peers.filter(({ record }) => record.sending < key.generation || !accepts(record, key));
}

/** The keys to hold, newest first: that of the newest generation, and its predecessor if in use. */
export function decideKeys(
  held: readonly OwnKey[],
  peers: readonly Peer[],
  policy: RotationPolicy,
): readonly OwnKey[] {
  const [latest] = held;
  // Do not rotate while the previous key is still held. The next key would use that key's device,
  // which may still have routes.
  const rotates =
    latest &&
    held.length === 1 &&
    isDue(latest, policy) &&
    laggingPeers(latest, peers).length === 0;
  const generation = Math.max(
    (latest?.generation ?? 0) + (rotates ? 1 : 0),
    ...peers.map(({ record }) => record.keys[0]?.generation ?? 0),
  );
  const current =
    latest?.generation === generation
      ? latest
      : { ...policy.newKeyPair(), generation, createdAtMs: policy.nowMs, request: policy.request };
  const previous = held.find((key) => key.generation === generation - 1);
  return previous && laggingPeers(current, peers).length > 0 ? [current, previous] : [current];
}

/** Routes to each peer over the newest key that it accepts; behind NAT, once that has a path. */
export function planTunnels(
  keys: readonly OwnKey[],
  peers: readonly Peer[],
  detours: Detours = NO_DETOURS,
): TunnelPlan {
  const used = peers.flatMap((peer) => {
    const ways = keys
      .filter((key) => accepts(peer.record, key))
      .map(({ generation }) => ({ generation, way: detours.wayTo(peer, generation) }));
    const best = ways.find(({ way }) => way?.isFound ?? true) ?? ways[0];
    return best ? peer.podCidrs.map((dst) => ({ dst, ...best })) : [];
  });
  const published = keys.map((key) => ({
    generation: key.generation,
    publicKey: key.publicKey,
    accepts: peers.flatMap(({ record }) =>
      keysOf(record, key)
        .filter((publicKey) => accepts(record, key) || publicKey < key.publicKey)
        .map(fingerprintOf),
    ),
  }));
  const sending = Math.min(keys[0]?.generation ?? 0, ...used.map(({ generation }) => generation));
  const routes = used.map(({ dst, generation, way }) => ({
    dst,
    dev: deviceOf(generation),
    ...(way?.mtu !== undefined && {
      mtu: familyOf(dst) === 'IPv6' ? Math.max(way.mtu, IPV6_MTU_MIN) : way.mtu,
    }),
  }));
  const devices = keys.map((key) => planDevice(key, peers, detours));
  return { devices, routes, record: { keys: published, sending } };
}

function planDevice(key: OwnKey, all: readonly Peer[], detours: Detours): DevicePlan {
  const port = portOf(key.generation);
  const peers = all.flatMap((peer) =>
    keysOf(peer.record, key).map((publicKey): PeerPlan => {
      const way = detours.wayTo(peer, key.generation);
      const allowedIps = [...peer.podCidrs, ...detours.relayedBy(peer)];
      const keepalive = accepts(peer.record, key);
      if (way === undefined) {
        return { publicKey, endpoint: joinHostPort(peer.address, port), allowedIps, keepalive };
      }
      // Both ends find a path at the same moment, and two crossing handshakes cancel each other. So
      // the end with the smaller key starts, and the other waits until the path has settled.
      const isTurn = way.isSettled || (way.isFound && key.publicKey < publicKey);
      const { endpoint, isConfirmed } = way;
      return {
        publicKey,
        endpoint,
        roams: !isConfirmed,
        allowedIps,
        keepalive: keepalive && isTurn,
      };
    }),
  );
  return { name: deviceOf(key.generation), port, key, peers };
}

/** The public key that a record has for the device of `own`, if any. */
const keysOf = ({ keys }: KeyRecord, own: OwnKey): readonly string[] =>
  keys.filter(({ generation }) => generation === own.generation).map(({ publicKey }) => publicKey);

/** True if the record's node is ready to receive from `key`. */
export function accepts(record: KeyRecord, key: OwnKey): boolean {
  const theirs = record.keys.find(({ generation }) => generation === key.generation);
  return theirs?.accepts.includes(fingerprintOf(key.publicKey)) ?? false;
}
