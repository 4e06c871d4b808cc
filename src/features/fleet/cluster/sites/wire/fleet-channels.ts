/** The channels of the parts, which outlast the connections that carry them. */

import type {
  Channels,
  MeshStream,
  OpenOptions,
  RequestHandler,
  RequestOptions,
  StreamHandler,
  StreamOptions,
} from '../../../../../contracts/channels.ts';
import type {
  ConnectionHandlers,
  FleetConnection,
} from '../../../../../contracts/fleet-transport.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { invariant } from '../../../../../lib/invariant.ts';
import { HUB } from '../../common/context.ts';

export class FleetChannels implements Channels {
  readonly #connectionOf: (peer: string) => FleetConnection | undefined;
  readonly #methods = new Map<string, RequestHandler>();
  readonly #protocols = new Map<string, StreamOptions & { readonly handler: StreamHandler }>();

  constructor(connectionOf: (peer: string) => FleetConnection | undefined) {
    this.#connectionOf = connectionOf;
  }

  handle(protocol: string, handler: StreamHandler, options?: StreamOptions): void {
    invariant(!this.#protocols.has(protocol), 'a protocol has one handler', { protocol });
    this.#protocols.set(protocol, { ...options, handler });
  }

  serve(method: string, handler: RequestHandler): void {
    invariant(!this.#methods.has(method), 'a method has one handler', { method });
    this.#methods.set(method, handler);
  }

  async openStream(peer: string, protocol: string, options: OpenOptions): Promise<MeshStream> {
    return this.#reach(peer).openStream(protocol, options);
  }

  async request(
    peer: string,
    method: string,
    body: unknown,
    options: RequestOptions,
  ): Promise<unknown> {
    return this.#reach(peer).request(method, body, options);
  }

  /** What a connection of `peer` serves. Calls wait until `ready` has resolved. */
  handlersFor(peer: string, ready?: Promise<void>): ConnectionHandlers {
    return {
      request: (method) => {
        const handler = this.#methods.get(method);
        if (handler === undefined) return undefined;
        return async (body, signal) => {
          await ready;
          return handler(body, peer, signal);
        };
      },
      stream: (protocol) => {
        const served = this.#protocols.get(protocol);
        if (served === undefined || ready === undefined) return served;
        return { ...served, handler: (stream) => ready.then(() => served.handler(stream)) };
      },
    };
  }

  #reach(peer: string): FleetConnection {
    const connection = this.#connectionOf(peer);
    if (connection !== undefined) return connection;
    const who = peer === HUB ? 'the hub' : `the site ${peer}`;
    throw new SkeinError('peer-unreachable', `${who} is not connected`, { retryable: true });
  }
}
