/** What node agents may know of the cluster's members and the mesh. It needs no quorum. */

import * as v from 'valibot';
import type { Message } from '../../../src/actors/messages/message.ts';
import type { ClusterAddresses } from '../../../src/contracts/cluster-addresses.ts';
import type { Split } from '../../../src/contracts/split.ts';
import type { Infer } from '../../../src/lib/schema.ts';

export type Member = {
  /** Its peer id, which is also the key of its signatures. */
  readonly peer: string;
  readonly apiPort: number | undefined;
};

/** The key with which this node is a member. */
export type MemberIdentity = {
  /** This node's private key. */
  readonly secret: Uint8Array;
  sign(text: string): Promise<string>;
  verify(peer: string, text: string, signature: string): Promise<boolean>;
};

/** A link of the mesh, and what it shows of NAT. */
export type MeshLink = {
  /** Undefined for a witness. */
  readonly node: string | undefined;
  readonly isRelayed: boolean;
  readonly dialledBy: 'self' | 'peer';
  /** True if our address is translated on the way to the peer, even by one-to-one NAT. */
  readonly behindNat: boolean;
  readonly peerBehindNat: boolean;
  /** For a direct link: the peer's address as we see it. */
  readonly address?: string;
  /** Our address as the peer sees it. A peer of release 0.3.0 does not report it. */
  readonly seenAs?: string;
  /** Whether the peer can open a connection to this node. Absent if the peer has not tried. */
  readonly canDialUs?: boolean;
};

/** `--api-address` with its port: the address of the API that moves between the nodes. */
export type ApiAddress = { readonly address: string; readonly port: number };

/** The state of a replica's own API; see src/node/serving/api-fitness.ts. */
export interface OwnApi {
  /** True if the replica follows the cluster's state at this moment. */
  isCurrent(): boolean;
  /** True if the replica has been current for most of the last seconds, and so may have clients. */
  isFit(): boolean;
  /** Calls `changed` when `isFit()` has changed. Returns the function that stops it. */
  follow(changed: () => void): () => void;
}

/**
 * How long to pause after work that visits all `nodes` nodes. The pause grows with the cluster as
 * the work does, so the work takes the same share of the CPU in any cluster, however many nodes
 * change at once.
 */
export const restAfterNodesMs = (nodes: number): number => Math.min(5000, 5 * nodes);

/** A question of a node agent to the same agent on another node. Spread AGENT_MESSAGE into it. */
export type AgentMessage<A extends v.GenericSchema = v.GenericSchema> = Message<
  typeof AGENT_MESSAGE.body,
  A
>;

/** A worker's question is sent by its replica, which names the worker in `asker`. */
export const AGENT_MESSAGE = {
  senders: ['replica'],
  body: v.object({ asker: v.optional(v.string()) }),
} as const;

/** The `follow` methods return the function that stops them. */
export interface Members {
  /** The member that runs this node. */
  get(nodeName: string): Member | undefined;
  /** The number of replicas and trusted workers. */
  count(): number;
  /** True if that node runs with `--link metered`, as far as this one has heard. */
  isMetered(nodeName: string): boolean;
  /** The reserved addresses and ports of all nodes; the same object until they change. */
  addresses(): ClusterAddresses;
  /** Calls `changed` now, and after changes of the nodes' records; for workers at a limited rate. */
  follow(changed: () => void): () => void;
  /**
   * Calls `changed` with the names of the nodes that this one cannot reach, whenever they change.
   * At first it reaches all. `withAddresses` adds the addresses of those nodes; default false.
   */
  followOutOfReach(
    changed: (places: ReadonlySet<string>) => void,
    options?: { readonly withAddresses?: boolean },
  ): () => void;
  /**
   * Calls `changed` now if the cluster has an `--api-address`, and whenever that address may have
   * changed. On a worker, `changed` is never called.
   */
  followApiAddress(changed: (address: ApiAddress | null) => void): () => void;
  /** This node's ports for the mesh and WireGuard, which peers also reach through NAT. */
  readonly peerPorts: readonly { readonly protocol: 'tcp' | 'udp'; readonly port: number }[];
  /**
   * The mesh links in use. For a worker, these are the link to its home node and the links that
   * were opened on demand.
   */
  links(): readonly MeshLink[];
  /**
   * Pings over each of `links()`, and resolves within 2 s with the links whose peer has answered.
   */
  answeringLinks(): Promise<readonly MeshLink[]>;
  /** Calls `changed` after changes of `links()`. */
  followLinks(changed: () => void): () => void;
  /** True while this node knows a leader. */
  hasLeader(): boolean;
  /** Undefined on a worker. */
  readonly split?: Split | undefined;
  /** Undefined on a worker. */
  readonly ownApi?: OwnApi | undefined;
  /** Answers other nodes, whose name `handler` gets. A later call replaces the handler. */
  serve<A extends v.GenericSchema>(
    message: AgentMessage<A>,
    handler: (from: string, signal: AbortSignal) => Promise<Infer<A>>,
  ): void;
  /** Asks another node's handler. Rejects with peer-unreachable if that is no member. */
  request<A extends v.GenericSchema>(
    nodeName: string,
    message: AgentMessage<A>,
    signal: AbortSignal,
  ): Promise<Infer<A>>;
  /** Loads this node's key. */
  identity(): Promise<MemberIdentity>;
}
