/** What the transport and its channels take from the driver, and what they tell it. */

import type { Message, NodeId } from '../../raft/types.ts';
import type { Clock } from '../lib/clock.ts';
import type { Logger } from '../lib/logger.ts';
import type { Random } from '../lib/random.ts';
import type { Mesh } from '../mesh/types.ts';
import type { ForkGuard } from './lineage/fork-guard.ts';
import type { LineageReport } from './lineage/lineage.ts';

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
