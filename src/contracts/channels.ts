/** Requests and streams between authenticated peers: the nodes of a cluster, or a hub and its sites. */

/** A stream of frames. Frames arrive whole and in order. */
export interface MeshStream {
  readonly peer: string;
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
     * True if the caller opens another stream when this one ends, and tolerates lost frames. The
     * mesh then ends the stream when a better link replaces a relayed link. Default false. Has an
     * effect only in the mesh's own thread.
     */
    readonly reopens?: boolean;
  };

/**
 * Receives the decoded body and returns the response (any msgpack value), or throws a SkeinError,
 * whose code is sent.
 */
export type RequestHandler = (body: unknown, from: string, signal: AbortSignal) => Promise<unknown>;

export interface Channels {
  /** Handles streams that peers open. Throws if the protocol already has a handler. */
  handle(protocol: string, handler: StreamHandler, options?: StreamOptions): void;
  openStream(peer: string, protocol: string, options: OpenOptions): Promise<MeshStream>;
  /** Serves requests named `method`, over one multiplexed stream per peer. */
  serve(method: string, handler: RequestHandler): void;
  request(peer: string, method: string, body: unknown, options: RequestOptions): Promise<unknown>;
}
