/** Requests and streams between authenticated peers: the nodes of a cluster, or a hub and its sites. */

/** A stream of frames. Frames arrive whole and in order. */
export interface MeshStream {
  readonly peer: string;
  readonly protocol: string;
  /**
   * Queues a frame, whose bytes the caller must never change afterwards. False: wait for `drained`
   * before the next frame. Throws stream-closed or frame-too-large.
   */
  write(frame: Uint8Array): boolean;
  /** Resolves when the stream can take another frame. Rejects with stream-closed. */
  drained(): Promise<void>;
  /** `write`, and then `drained` if it is needed. Rejects instead of throwing. */
  send(frame: Uint8Array): Promise<void>;
  /**
   * Calls `onFrame` with each frame as it arrives, and at once with those that have arrived before.
   * The sender is never slowed down. Resolves when the other side has closed its writing half, and
   * rejects with stream-closed on a reset. If `onFrame` throws, the stream is aborted and the
   * result rejects with that error. A stream has one reader at a time.
   */
  receive(onFrame: (frame: Uint8Array) => void): Promise<void>;
  /** The frames for a reader that may be slow, for which the sender waits. Ends like `receive`. */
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
