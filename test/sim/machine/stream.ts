/** Both ends of a stream of frames over the simulated network. */

import type { NodeId } from '../../../raft/types.ts';
import { StreamBase } from '../../../src/mesh/stream-base.ts';
import type { MeshStream } from '../../../src/mesh/types.ts';
import type { World } from '../world/world.ts';
import type { SimNetwork } from './network.ts';

/** The interface of a process to its streams. */
export type StreamOwner = {
  readonly self: NodeId;
  /** Runs `action` in a turn of the process, unless it has ended. */
  turn(action: () => void): void;
  /** The process sends a frame. */
  sends(stream: MeshStream, frame: Uint8Array): void;
  /** A frame is about to be read. */
  receives(stream: MeshStream, frame: Uint8Array): void;
};

export type StreamComponents = {
  readonly world: World;
  readonly network: SimNetwork;
  readonly protocol: string;
  /** True: frames may be lost, duplicated and reordered. */
  readonly datagram: boolean;
};

/** One end. */
export class SimStream extends StreamBase {
  readonly peer: NodeId;
  readonly protocol: string;
  readonly closed: AbortSignal;
  readonly #ending = new AbortController();
  readonly #owner: StreamOwner;
  readonly #components: StreamComponents;
  #other: SimStream | undefined;
  /** The wait for the network to take the last frame; undefined if the network has room. */
  #room: Promise<void> | undefined;
  #writers = new Set<(error: Error) => void>();

  private constructor(owner: StreamOwner, peer: NodeId, components: StreamComponents) {
    super();
    this.#owner = owner;
    this.peer = peer;
    this.protocol = components.protocol;
    this.#components = components;
    this.closed = this.#ending.signal;
  }

  /** Creates two connected ends. */
  static pair(left: StreamOwner, right: StreamOwner, components: StreamComponents) {
    const ours = new SimStream(left, right.self, components);
    const theirs = new SimStream(right, left.self, components);
    ours.#other = theirs;
    theirs.#other = ours;
    return [ours, theirs] as const;
  }

  write(frame: Uint8Array): boolean {
    if (this.closed.aborted) throw this.closedError();
    this.#owner.sends(this, frame);
    const waitMs = this.#carry(frame.length, (other) => other.inbox.push(frame));
    this.#room = waitMs > 0 ? this.#wait(waitMs) : undefined;
    return this.#room === undefined;
  }

  drained(): Promise<void> {
    if (this.closed.aborted) return Promise.reject(this.closedError());
    return this.#room ?? Promise.resolve();
  }

  async closeWrite(): Promise<void> {
    this.#carry(0, (other) => other.inbox.finish('clean'));
  }

  abort(): void {
    if (this.closed.aborted) return;
    this.inbox.clear();
    this.#shut();
    // The other end is informed if the network passes it.
    this.#carry(0, (other) => other.#shut());
  }

  /** The connection has broken; no message is sent. */
  break(): void {
    this.#owner.turn(() => this.#shut());
  }

  protected onTake(frame: Uint8Array): void {
    this.#owner.receives(this, frame);
  }

  protected override closedError(): Error {
    const { SkeinError } = this.#components.world.product;
    return new SkeinError('stream-closed', `the stream to ${this.peer} is closed`);
  }

  #wait(waitMs: number): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    // The writer need not call `drained`.
    promise.catch(() => {});
    this.#writers.add(reject);
    this.#components.world.after(waitMs, () => {
      if (this.#writers.delete(reject)) this.#owner.turn(resolve);
    });
    return promise;
  }

  #shut(): void {
    if (this.closed.aborted) return;
    this.#ending.abort();
    for (const reject of this.#writers) reject(this.closedError());
    this.#writers.clear();
    this.inbox.finish(this.closedError());
  }

  #carry(bytes: number, action: (other: SimStream) => void): number {
    const other = this.#other;
    if (other === undefined) return 0;
    const { network, datagram } = this.#components;
    return network.send({
      from: this.#owner.self,
      to: this.peer,
      bytes,
      datagram: datagram && bytes > 0,
      deliver: () => other.#owner.turn(() => action(other)),
      // A stream with a lost frame is broken.
      broken: () => {
        if (datagram) return;
        this.break();
        other.break();
      },
    });
  }
}
