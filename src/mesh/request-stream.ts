/**
 * The stream that carries our requests on one link. The first request opens it. If it breaks, the
 * next request opens a new stream.
 */

import type { Clock } from '../lib/clock.ts';
import type { SkeinError } from '../lib/errors.ts';
import type { FramedStream } from './framed-stream.ts';
import type { MeshLimits } from './limits.ts';
import { RpcClient } from './rpc-client.ts';
import type { RequestOptions } from './types.ts';

type Components = { readonly clock: Clock; readonly limits: MeshLimits };
type Open = (frameBytesMax: number, signal: AbortSignal) => Promise<FramedStream>;

type Phase =
  | { readonly kind: 'none' }
  | { readonly kind: 'opening'; readonly opened: Promise<RpcClient> }
  | { readonly kind: 'open'; readonly client: RpcClient };

export class RequestStream {
  readonly #components: Components;
  readonly #open: Open;
  #phase: Phase = { kind: 'none' };

  constructor(components: Components, open: Open) {
    this.#components = components;
    this.#open = open;
  }

  /** Number of pending requests; one while the stream is opened. */
  get outstanding(): number {
    if (this.#phase.kind === 'open') return this.#phase.client.outstanding;
    return this.#phase.kind === 'opening' ? 1 : 0;
  }

  /** As `RpcClient.request`; also rejects if the stream cannot be opened. */
  request(method: string, body: unknown, options: RequestOptions): Promise<unknown> {
    const phase = this.#phase;
    if (phase.kind === 'open' && !phase.client.closed)
      return phase.client.request(method, body, options);
    return this.#client().then((client) => client.request(method, body, options));
  }

  /** Rejects the pending requests with `error`. */
  stop(error: SkeinError): void {
    if (this.#phase.kind === 'open') this.#phase.client.stop(error);
  }

  async #client(): Promise<RpcClient> {
    if (this.#phase.kind === 'opening') return this.#phase.opened;
    const { clock, limits } = this.#components;
    const signal = AbortSignal.timeout(limits.handshakeMs);
    const opened = this.#open(limits.rpcFrameBytesMax, signal).then(
      (stream) => new RpcClient(stream, { clock, outstandingMax: limits.requestsOutstandingMax }),
    );
    this.#phase = { kind: 'opening', opened };
    try {
      const client = await opened;
      this.#phase = { kind: 'open', client };
      return client;
    } catch (error) {
      this.#phase = { kind: 'none' };
      throw error;
    }
  }
}
