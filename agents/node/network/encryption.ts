/** The interface between the network agent and `wireguard/`, which is loaded only when used. */

import type { PodPath } from '../../../src/contracts/pod-paths.ts';
import type { Interface, Uplink } from './links.ts';
import type { NetworkPlan, NodeNetwork } from './plan.ts';

/** `preferred` uses plaintext with nodes that publish no key; it is for switching on and off. */
export type EncryptionMode = 'off' | 'preferred' | 'required';

/** The input of one reconcile. */
export type NetworkView = {
  readonly self: NodeNetwork;
  readonly nodes: readonly NodeNetwork[];
  /** All ranges of pod IPs. */
  readonly podRanges: readonly string[];
  /** False while `nodes` may be incomplete or stale. */
  readonly synced: boolean;
  readonly interfaces: readonly Interface[];
  readonly uplink: Uplink;
  /** The names of the nodes that others cannot dial, this one included. */
  readonly undialable: ReadonlySet<string>;
  /** This node's address as members beyond its router see it. */
  readonly outerAddress?: string | undefined;
};

export interface Encryption {
  /** The largest packet that fits through every tunnel in use. */
  mtu(view: NetworkView): number;
  /** Installs the nftables rules. Rejects with network-failed. */
  guard(view: NetworkView): Promise<void>;
  /** Applies `plaintext`, with its routes moved to WireGuard. Calls must not overlap. */
  apply(view: NetworkView, plaintext: NetworkPlan): Promise<void>;
  /** The paths that differ from those of `plaintext`, as of the last `apply`. */
  paths(): readonly PodPath[];
  /** Ends the search for paths. Devices, routes and rules stay. */
  stop(): void;
}

/** UDP ports of `skein.wg0` and `skein.wg1`: above the ephemeral range, and not a VPN's 51820. */
export const WIREGUARD_PORTS = [61820, 61821] as const;
/**
 * The local UDP port of the pings that find paths through NAT. On the network, the pings use
 * WIREGUARD_PORTS.
 */
export const PING_PORT = 61822;
/** On a Node: its signed public keys. */
export const KEYS_ANNOTATION = 'skein.io/wireguard-keys';
/** On any Node: a new value rotates the keys of all nodes. */
export const ROTATE_ANNOTATION = 'skein.io/rotate-wireguard-keys';

/**
 * The file with the node's WireGuard private keys. It exists as long as any WireGuard device or
 * rule does, so it shows whether there is something to clean up.
 */
export const keyFileOf = (stateDir: string): string => `${stateDir}/wireguard-keys.json`;
