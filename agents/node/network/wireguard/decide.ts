/** Decides a node's keys, peers, routes and record from its peers' records (README). Pure. */

import { joinHostPort } from '../../../../src/lib/ip.ts';
import { WIREGUARD_PORTS } from '../encryption.ts';
import type { RoutePlan } from '../plan.ts';
import type { KeyPair, OwnKey } from './keys.ts';
import { fingerprintOf, type KeyRecord } from './records.ts';

/** Another node with a valid record. */
export type Peer = {
  readonly name: string;
  readonly address: string;
  readonly podCidrs: readonly string[];
  readonly record: KeyRecord;
};

export type PeerPlan = {
  readonly publicKey: string;
  readonly endpoint: string;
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

/** The device that holds the key of a generation. */
export const deviceOf = (generation: number): string => `${WIREGUARD_PREFIX}${generation % 2}`;

/**
 * True if the key is too old, or a rotation was requested since it was made. Also if the clock has
 * gone back before it: peers take a handshake with an earlier time than the key's last for a replay.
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
  // With a predecessor still held, its device may have routes: it cannot take the next key yet.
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

/** Routes to each peer over the newest key that it accepts. */
export function planTunnels(keys: readonly OwnKey[], peers: readonly Peer[]): TunnelPlan {
  const devices = keys.map((key) => planDevice(key, peers));
  const used = peers.flatMap(({ record, podCidrs }) => {
    const key = keys.find((one) => accepts(record, one));
    return key ? podCidrs.map((dst) => ({ dst, generation: key.generation })) : [];
  });
  const published = keys.map(({ generation, publicKey }, index) => ({
    generation,
    publicKey,
    accepts: (devices[index]?.peers ?? [])
      .filter((peer) => peer.keepalive || peer.publicKey < publicKey)
      .map((peer) => fingerprintOf(peer.publicKey)),
  }));
  const sending = Math.min(keys[0]?.generation ?? 0, ...used.map(({ generation }) => generation));
  const routes = used.map(({ dst, generation }) => ({ dst, dev: deviceOf(generation) }));
  return { devices, routes, record: { keys: published, sending } };
}

function planDevice(key: OwnKey, all: readonly Peer[]): DevicePlan {
  const port = WIREGUARD_PORTS[key.generation % 2 === 0 ? 0 : 1];
  const peers = all.flatMap(({ record, address, podCidrs }) =>
    record.keys
      .filter(({ generation }) => generation === key.generation)
      .map(({ publicKey }) => ({
        publicKey,
        endpoint: joinHostPort(address, port),
        allowedIps: podCidrs,
        keepalive: accepts(record, key),
      })),
  );
  return { name: deviceOf(key.generation), port, key, peers };
}

/** True if the record's node is ready to receive from `key`. */
export function accepts(record: KeyRecord, key: OwnKey): boolean {
  const theirs = record.keys.find(({ generation }) => generation === key.generation);
  return theirs?.accepts.includes(fingerprintOf(key.publicKey)) ?? false;
}
