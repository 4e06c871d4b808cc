/** Sends Raft messages over the mesh, with one `Channel` per peer, and receives them. */

import type { Message, NodeId } from '../../raft/types.ts';
import { messageOf } from '../lib/errors.ts';
import type { MeshStream } from '../mesh/types.ts';
import { Channel } from './channel.ts';
import { decodeLineage, decodeMessages, RAFT_PROTOCOL } from './message-codec.ts';
import type { TransportComponents, TransportEvents, TransportOptions } from './transport-types.ts';

/** Sends to and receives from all peers. */
export class Transport {
  readonly #components: TransportComponents;
  readonly #options: Required<TransportOptions>;
  readonly #events: TransportEvents;
  readonly #channels = new Map<NodeId, Channel>();
  readonly #inbound = new Set<MeshStream>();
  #stopped = false;

  constructor(
    components: TransportComponents,
    events: TransportEvents,
    options: TransportOptions = {},
  ) {
    this.#components = components;
    this.#events = events;
    this.#options = {
      queueMessagesMax: 4096,
      queueBytesMax: 16 * 1024 * 1024,
      frameBytesMax: 512 * 1024,
      connectDeadlineMs: 2_000,
      reconnectMaxMs: 1_000,
      lingerMs: 5,
      entriesLingerMs: 12,
      ...options,
    };
    components.mesh.handle(RAFT_PROTOCOL, (stream) => void this.#receive(stream));
  }

  /** Queues a message; never waits. */
  send(message: Message): void {
    if (!this.#stopped) this.#channelTo(message.to).send(message);
  }

  /** Opens the stream to a connected `peer` in advance, which saves its first message a round trip. */
  prepare(peer: NodeId): void {
    if (this.#stopped) return;
    const channel = this.#channelTo(peer);
    if (!channel.closed) return;
    const peers = this.#components.mesh.peers();
    if (peers.some((one) => one.peer === peer && one.connected)) channel.open();
  }

  /**
   * Sends our lineage even if no message is due for `peer`, unless the peer has the current one.
   */
  tellLineage(peer: NodeId): void {
    if (!this.#stopped) this.#channelTo(peer).retell();
  }

  /** `peer` waits for our state: sends lingering messages now. */
  hurry(peer: NodeId): void {
    this.#channels.get(peer)?.hurry();
  }

  /** The mesh has a connection to `peer` again: ends the backoff. */
  connected(peer: NodeId): void {
    this.#channels.get(peer)?.retryNow();
  }

  /** Closes the channels of former members. */
  keepOnly(members: ReadonlySet<NodeId>): void {
    for (const [peer, channel] of this.#channels) {
      if (members.has(peer)) continue;
      channel.stop();
      this.#channels.delete(peer);
    }
  }

  stop(): void {
    this.#stopped = true;
    for (const channel of this.#channels.values()) channel.stop();
    for (const stream of this.#inbound) stream.abort();
  }

  #channelTo(peer: NodeId): Channel {
    let channel = this.#channels.get(peer);
    if (channel === undefined) {
      channel = new Channel(peer, this.#components, this.#events, this.#options);
      this.#channels.set(peer, channel);
    }
    return channel;
  }

  async #receive(stream: MeshStream): Promise<void> {
    if (this.#stopped) return stream.abort();
    this.#inbound.add(stream);
    try {
      await stream.receive((frame) => this.#take(stream, frame));
    } catch (error) {
      const facts = { peer: stream.peer, reason: messageOf(error) };
      this.#components.logger.debug(facts, 'a raft stream ended');
    } finally {
      this.#inbound.delete(stream);
    }
  }

  #take(stream: MeshStream, frame: Uint8Array): void {
    const { mesh, logger } = this.#components;
    const { peer } = stream;
    const report = decodeLineage(frame);
    if (report !== undefined) {
      this.#events.onLineage?.(peer, report);
      return;
    }
    const messages = decodeMessages(frame, peer, mesh.self);
    if (typeof messages === 'string') {
      logger.warn({ peer, reason: messages }, 'refused a malformed raft frame');
      stream.abort();
      return;
    }
    for (const message of messages) {
      // Snapshots have their own protocol, which transfers their bytes first: a message without
      // them would end the process.
      if (message.type === 'snapshot') {
        logger.warn({ peer }, 'refused a snapshot message without its bytes');
      } else if (!this.#stopped) this.#events.onMessage(message);
    }
  }
}
