/**
 * The mesh's public interface: authenticated peers, streams of frames with backpressure, requests
 * with deadlines, and gossip that may be lost or duplicated.
 */
import type { NodeId } from '../../raft/types.ts';

/** A libp2p peer id as text; the same string is the node's id in Raft. */
export type PeerId = NodeId;

/** A stream of frames. Frames arrive whole and in order. */
export interface MeshStream {
  readonly peer: PeerId;
  readonly protocol: string;
  /** Queues a frame; resolves when the stream can take another. Rejects with stream-closed. */
  send(frame: Uint8Array): Promise<void>;
  /** Ends when the other side has closed its writing half; throws stream-closed on a reset. */
  readonly frames: AsyncIterable<Uint8Array>;
  /** Closes our half: no more frames from us; the other half stays open. */
  closeWrite(): Promise<void>;
  abort(reason?: Error): void;
  /** Fires when the stream is over in both directions. */
  readonly closed: AbortSignal;
}

/** Both sides of a protocol must use the same options. */
export type StreamOptions = {
  /** Largest frame, either way. Default 4 MiB. */
  readonly frameBytesMax?: number;
};

/** Handles a stream that a peer opened; if it throws or rejects, the stream is aborted. */
export type StreamHandler = (stream: MeshStream) => void | Promise<void>;

export type RequestOptions = { readonly deadlineMs: number; readonly signal?: AbortSignal };

export type OpenOptions = RequestOptions &
  StreamOptions & {
    /**
     * True if the caller opens another stream when this one ends, and can lose frames: the mesh ends it
     * when a better link replaces a relayed one. Default false. Only in the mesh's own thread.
     */
    readonly reopens?: boolean;
  };

/**
 * Receives the decoded body and returns the response (any msgpack value), or throws a SkeinError,
 * whose code is sent.
 */
export type RequestHandler = (body: unknown, from: PeerId, signal: AbortSignal) => Promise<unknown>;

export type PeerEvent = {
  readonly kind: 'connected' | 'disconnected';
  readonly peer: PeerId;
  /** For a link that was closed because the peer fell silent: for how long it had been. */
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
  readonly addresses: readonly string[];
};

export interface Mesh {
  readonly self: PeerId;
  /** Multiaddrs at which others can dial us. */
  addresses(): readonly string[];
  /** Handles streams that peers open. Throws if the protocol already has a handler. */
  handle(protocol: string, handler: StreamHandler, options?: StreamOptions): void;
  openStream(peer: PeerId, protocol: string, options: OpenOptions): Promise<MeshStream>;
  /** Serves requests named `method`, over one multiplexed stream per peer. */
  serve(method: string, handler: RequestHandler): void;
  request(peer: PeerId, method: string, body: unknown, options: RequestOptions): Promise<unknown>;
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
