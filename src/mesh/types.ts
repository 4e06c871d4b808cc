/**
 * The mesh's public interface: authenticated peers, streams of frames with backpressure, requests
 * with deadlines, and gossip that may be lost or duplicated.
 */
import type { NodeId } from '../../raft/types.ts';
import type { Channels, RequestHandler } from '../contracts/channels.ts';

export type {
  MeshStream,
  OpenOptions,
  RequestHandler,
  RequestOptions,
  StreamHandler,
  StreamOptions,
} from '../contracts/channels.ts';

/** A libp2p peer id as text; the same string is the node's id in Raft. */
export type PeerId = NodeId;

export type PeerRole = 'replica' | 'worker' | 'witness';

/** Which requests of other nodes the mesh passes to a method's handler. */
export type RequestRules = {
  /** Other peers get not-admitted. Default: only replicas, so that no method is open by oversight. */
  readonly senders?: readonly PeerRole[];
  /** A larger request gets frame-too-large. Default: only the limit of all frames applies. */
  readonly bytesMax?: number;
};

export type PeerEvent = {
  readonly kind: 'connected' | 'disconnected';
  readonly peer: PeerId;
  /** For a link that was closed because the peer fell silent: how long the silence had lasted. */
  readonly silentMs?: number;
};

export type PeerInfo = {
  readonly peer: PeerId;
  readonly connected: boolean;
  /** The member that relays the link. Then the peer's host, and its pods, may be out of reach. */
  readonly via?: PeerId;
  /** Present if the peer's last hello message said that it pays for its traffic. */
  readonly metered?: true;
  /** Present for a witness: it has no Node, and serves only what witness-access.ts lists. */
  readonly witness?: true;
  /** For a witness without a direct link: why our last dial failed. Absent until one has. */
  readonly obstacle?: string;
  readonly addresses: readonly string[];
};

export interface Mesh extends Channels {
  readonly self: PeerId;
  /** For the mesh itself and the actor runtime. Other code declares a message: see src/actors. */
  serve(method: string, handler: RequestHandler, rules?: RequestRules): void;
  /** Multiaddrs at which others can dial us. */
  addresses(): readonly string[];
  publish(topic: string, data: Uint8Array): void;
  subscribe(topic: string, handler: (data: Uint8Array, from: PeerId) => void): () => void;
  /**
   * Replaces the set of admitted members, with address hints; connections of others are closed at
   * once. `witnesses` names those of them that are witnesses. Default: none.
   */
  admit(members: ReadonlyMap<PeerId, readonly string[]>, witnesses?: ReadonlySet<PeerId>): void;
  peers(): readonly PeerInfo[];
  onPeer(listener: (event: PeerEvent) => void): () => void;
  stop(): Promise<void>;
}
