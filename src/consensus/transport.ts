/** Sends Raft messages over the mesh, with one `Channel` per peer, and receives them. */

import type { Message, NodeId } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Mesh, MeshStream } from '../mesh/types.ts';
import { Channel } from './channel.ts';
import type { ForkGuard } from './lineage/fork-guard.ts';
import type { LineageReport } from './lineage/lineage.ts';
import { decodeLineage, decodeMessages, RAFT_PROTOCOL } from './message-codec.ts';

export type TransportComponents = {
  readonly mesh: Mesh;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** True if frames may omit the ids; see `encodeMessages`. Default: never. */
  readonly anonymous?: () => boolean;
  /** False if nobody waits for the entries to `peer`; see awaited-peers.ts. Default: true. */
  readonly isAwaited?: (peer: NodeId) => boolean;
  /** Returns the lineage to send ahead of messages; undefined sends none. Default: none. */
  readonly lineage?: () => Pick<ForkGuard, 'epochs' | 'report'> | undefined;
};

export type TransportOptions = {
  /** Most messages queued for one peer. Default 4096. */
  readonly queueMessagesMax?: number;
  /** Most entry bytes queued for one peer. Default 16 MiB. */
  readonly queueBytesMax?: number;
  /** Most entry bytes in one frame; a larger message is sent alone. Default 512 KiB. */
  readonly frameBytesMax?: number;
  /** Deadline for opening a stream. Default 2 s. */
  readonly connectDeadlineMs?: number;
  /** Maximum backoff between attempts to connect. Default 1 s. */
  readonly reconnectMaxMs?: number;
  /** How long a commit index alone waits for other messages. Default 5 ms. */
  readonly lingerMs?: number;
  /**
   * How long entries that nobody waits for may wait for other messages. They only wait if earlier
   * entries were queued within this time. Default 12 ms.
   */
  readonly entriesLingerMs?: number;
};

/** Events for the driver. */
export type TransportEvents = {
  /** A validated message from a peer. */
  onMessage(message: Message): void;
  /** The lineage of a peer, before the messages that it sent after it. */
  onLineage?(peer: NodeId, report: LineageReport): void;
  /** Messages to `peer` were dropped, or its stream has ended. */
  onUnreachable(peer: NodeId): void;
};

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
